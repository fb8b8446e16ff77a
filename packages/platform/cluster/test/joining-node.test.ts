import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createApp } from '@settee/boot'
import { describeEarlierNode } from '@settee/boot/internal/earlier-nodes'
import { freePort } from '@settee/databases/free-port'
import { sharePostgres } from '@settee/databases/shared'
import { until } from '@settee/test-support/until'
import { cluster } from '../src/module.ts'
import { TestCluster } from '../src/testing.ts'

const database = await sharePostgres()
after(() => database.stop())

test('the leader knows the release of a joining node before it has reached that node', async () => {
  const app = createApp({ name: 'node', version: '0.4.0' }).use(cluster)
  await using nodes = new TestCluster(database.url, app)
  const leader = (await nodes.start(0)).context.cluster!
  await nodes.start(1, { 'cluster.advertise': `127.0.0.1:${await freePort()}` })
  assert.equal((await until(() => leader.peers[0])).isReachable, false)
  assert.equal(describeEarlierNode(leader.peers, 4), undefined)
  assert.match(describeEarlierNode(leader.peers, 5)!, /is of release 0\.4\.0/)
})
