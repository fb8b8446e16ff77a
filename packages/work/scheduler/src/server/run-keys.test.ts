import assert from 'node:assert/strict'
import { it } from 'node:test'
import { TestCluster } from '../../test/support/server/cluster.ts'
import type { Run } from '../client/run.ts'

/** Each first attempt fails, and is retried after at most a second. */
async function addWorker(cluster: TestCluster, job: string): Promise<string[]> {
  const keys: string[] = []
  const handler = (run: Run<unknown>): void => {
    assert.equal(run.job, job)
    keys.push(run.idempotencyKey)
    assert.ok(run.attempt > 1)
  }
  await cluster.addWorker('ann', { [job]: [{ backoff: { minMs: 1000, maxMs: 1000 } }, handler] })
  return keys
}

for (const [job, id, isUpgraded, key] of [
  ['pay', 'café 50%', true, 'job pay/café 50%/0'],
  ['pay', '订单-1', true, 'job pay/_-1~jxAyWc_B4lu2FSpnt5-au8/0'],
  ['扣', 'a', true, 'job %E6%89%A3/a/0'],
  ['pay', '订单-1', false, 'job pay/订单-1/0'],
  ['扣', 'a', false, 'job 扣/a/0'],
] as const) {
  it(`a run that began ${isUpgraded ? 'after' : 'before'} the upgrade keeps the key ${key}`, async () => {
    const cluster = await TestCluster.start()
    if (!isUpgraded) await cluster.storeOldCall(job, id)
    const keys = await addWorker(cluster, job)
    await (isUpgraded ? cluster.call(job, { id }) : cluster.pass(0))
    assert.deepEqual(keys, [key])
    await cluster.scheduler.catalog.edit(job, { maxAttempts: 9 })
    await cluster.restart()
    await cluster.pass(40_000)
    assert.deepEqual(keys, [key, key])
  })
}

for (const [isOld, key] of [
  [true, 'job 扣/a/0'],
  [false, 'job %E6%89%A3/a/0'],
]) {
  it(`a run that was enqueued before its job was declared gets the key ${key}`, async () => {
    const cluster = await TestCluster.start()
    await (isOld ? cluster.storeOldCall('扣', 'a') : cluster.call('扣', { id: 'a' }))
    const keys = await addWorker(cluster, '扣')
    await cluster.pass(40_000)
    assert.deepEqual(keys, [key, key])
  })
}
