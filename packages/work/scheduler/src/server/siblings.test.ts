/** Ordinary jobs whose names differ only after an `@`. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { contentOf } from '../../test/support/core/content.ts'
import { Core } from '../../test/support/core/core.ts'
import { goldenDurableSnapshot } from '../../test/support/core/golden.ts'
import { hourMs, TestCluster } from '../../test/support/server/cluster.ts'
import { findId, PartitionedCluster } from '../../test/support/server/partitioned.ts'
import { idOfCall } from '../core/call-ids.ts'
import type { Call } from '../protocol/worker-api.ts'
import { createMachine } from './machine.ts'

const [eu, us] = ['invoice@eu', 'invoice@us']
const defaults = { payload: '', trace: '', at: 0, priority: 0 }

function callOf(job: string, id: string, delayMs = 0): Call {
  return { ...defaults, job, id, delayMs }
}

async function addWorker(cluster: TestCluster): Promise<string[]> {
  const ran: string[] = []
  const handler = (run: { idempotencyKey: string }): void => void ran.push(run.idempotencyKey)
  await cluster.addWorker('ann', { [eu]: [{}, handler], [us]: [{}, handler] })
  return ran
}

it('each runs once for the same id, also after a restart', async () => {
  const cluster = await TestCluster.start()
  const ran = await addWorker(cluster)
  const enqueue = (...jobs: string[]) =>
    Promise.all(jobs.map((job) => cluster.scheduler.receipts.enqueue(callOf(job, 'a'))))
  assert.deepEqual(await enqueue(eu, us, us), ['stored', 'stored', 'duplicate'])
  await cluster.pass(0)
  await cluster.restart()
  assert.deepEqual(await enqueue(eu, us), ['duplicate', 'duplicate'])
  assert.deepEqual(ran, ['job invoice@eu/a/0', 'job invoice@us/a/0'])
})

it('the command of earlier releases shares an id, also one that is no longer recent', () => {
  const core = new Core()
  const apply = (kind: 'call' | 'callSibling', job: string, key: string) =>
    core.apply(kind, { ...defaults, cause: 'call', job, key })
  assert.deepEqual([apply('call', eu, 'a'), apply('call', us, 'a')], [1, 1])
  for (const key of 'bcde') apply('call', 'other', key)
  assert.equal(core.state.recentCalls.get('invoice@/a'), undefined)
  assert.equal(apply('call', us, 'a'), 1)
  assert.deepEqual([apply('callSibling', eu, 'a'), apply('callSibling', us, 'a')], [1, 6])
})

it('an id in an old snapshot belongs to its own job, or to all once its firing is gone', () => {
  const [machine, restored] = [createMachine(4), createMachine(4)]
  machine.restore(Buffer.from(goldenDurableSnapshot, 'hex'))
  const stamp = { at: 1000, steadyMs: 50 }
  const content = { ...defaults, cause: 'call', job: 'ship@2', key: 'k2' } as const
  machine.apply({ ...stamp, commands: [{ kind: 'callSibling', content }] })
  restored.restore(machine.snapshot() as Uint8Array)
  assert.equal(contentOf(restored.state), contentOf(machine.state))
  const idsOf = (key: string) =>
    ['ship@1', 'ship@2'].map((job) => idOfCall(restored.state, job, key))
  assert.deepEqual(idsOf('k1'), [1, undefined])
  assert.deepEqual(idsOf('k2'), [2, 3])
  const all = { job: 'ship@1', firing: 0, isDeadOnly: false }
  for (const kind of ['cancel', 'remove'] as const)
    restored.apply({ ...stamp, commands: [{ kind, content: all }] })
  assert.deepEqual(idsOf('k1'), [1, 1])
  assert.deepEqual(idsOf('k2'), [2, 3])
})

it('evicted firings with the same id stay apart', async () => {
  const cluster = await TestCluster.start({ evictAfterMs: 1000, maxEvicted: 10 })
  const ran = await addWorker(cluster)
  for (const [i, job] of [eu, us].entries()) {
    if (job === eu) await cluster.storeOldCall(job, 'a', cluster.scheduler.now + hourMs)
    else assert.equal(await cluster.scheduler.receipts.enqueue(callOf(job, 'a', hourMs)), 'stored')
    await cluster.pass(5000)
    assert.equal(cluster.scheduler.state.stubs.size, i + 1)
  }
  await cluster.restart()
  for (const job of [eu, us])
    assert.equal((await cluster.scheduler.eviction.peek(job, 'a'))!.job.name, job)
  await cluster.jump(hourMs)
  await cluster.pass(5000)
  assert.deepEqual(ran.toSorted(), ['job invoice@eu/a/0', 'job invoice@us/a/0'])
})

it('after a growth, an id stays in its partition, and a sibling gets it in the new one', async () => {
  const all = new PartitionedCluster()
  await all.grow(1)
  const main = all.clusters[0]!
  await addWorker(main)
  const ids = ['old', 'new'].map((prefix) => findId('invoice@', [1], prefix))
  await main.storeOldCall(eu, ids[0]!)
  await main.call(eu, { id: ids[1]! })
  await all.grow(2)
  await all.pass(2000)
  for (const id of ids) {
    assert.equal(await all.ask('enqueue', callOf(eu, id)), 'duplicate')
    assert.equal(await all.ask('enqueue', callOf(us, id)), 'stored')
    assert.equal(await all.ask('enqueue', callOf(us, id)), 'duplicate')
  }
  const countsOf = (job: string) => all.clusters.map((one) => one.firingsOf(job).length)
  assert.deepEqual(countsOf(eu), [2, 0])
  assert.deepEqual(countsOf(us), [0, 2])
})
