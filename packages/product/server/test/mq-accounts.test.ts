/** Imported RocketMQ accounts in a cluster. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { createControlPlane } from '../src/index.ts'
import { call, quiet, startPair } from './support/nodes.ts'

test('a new leader has the accounts, and can decrypt their secret keys', async (t) => {
  const database = await sharePostgres()
  t.after(() => database.stop())
  await using nodes = new TestCluster(database.url, createControlPlane())
  const [leader, follower] = await startPair(nodes, {
    ...quiet,
    'config.key': 'k'.repeat(32),
    'remoting.enabled': 'true',
    'rocketmq.enabled': 'true',
  })
  const rights = { defaultTopic: 'PUB', defaultGroup: 'DENY', topics: [], groups: [], address: '' }
  const accounts = [{ accessKey: 'order-app', secretKey: 'hush-hush', isAdmin: false, ...rights }]
  const countChanges = async () =>
    (await call<{ changes: object[] }>(follower, 'POST /mq/accounts/import', { accounts })).changes
      .length
  assert.equal(await countChanges(), 1)
  await leader.stop()
  assert.equal(await countChanges(), 0)
})
