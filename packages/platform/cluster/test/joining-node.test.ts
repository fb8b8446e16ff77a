import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createApp } from '@settee/boot'
import { freePort } from '@settee/databases/free-port'
import { sharePostgres } from '@settee/databases/shared'
import type { SetteeError } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { cluster } from '../src/module.ts'
import { TestCluster } from './support/test-cluster.ts'

const database = await sharePostgres()
after(() => database.stop())

test('the leader knows the release of a joining node before it has reached that node', async () => {
  const app = createApp({ name: 'node', version: '0.4.0' }).use(cluster)
  await using nodes = new TestCluster(database.url, app)
  const leader = (await nodes.start(0)).context.cluster!
  await nodes.start(1, { 'cluster.advertise': `127.0.0.1:${await freePort()}` })
  assert.equal((await until(() => leader.peers[0])).isReachable, false)
  assert.equal(leader.peers[0]!.version, '0.4.0')
})

const ofRelease = (version: string) => createApp({ name: 'node', version }).use(cluster)

test('a node that is too old is refused, and learns the way', async () => {
  await using nodes = new TestCluster(database.url, ofRelease('0.5.0'))
  const leader = (await nodes.start(0)).context.cluster!
  const old = (await nodes.start(1, {}, ofRelease('0.3.0'))).context.cluster!
  await assert.rejects(old.connect(leader.self, 'status'), {
    message: /is of Settee 0\.3\.0 or earlier.*upgrade through 0\.4\.0/,
  })
  assert.deepEqual([leader.peers, nodes.failures], [[], []])
})

test('a node does not join a leader that is too old', async () => {
  await using nodes = new TestCluster(database.url, ofRelease('0.3.0'))
  await nodes.start(0)
  await nodes.start(1, {}, ofRelease('0.5.0')).catch((error: Error) => nodes.failures.push(error))
  const failure = await until(() => nodes.failures[0])
  assert.equal((failure as SetteeError).code, 'SETTEE_CLUSTER_OLDER_RELEASE')
  assert.match(failure.message, /^the leader .* upgrade through 0\.4\.0/)
})
