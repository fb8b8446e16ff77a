import assert from 'node:assert/strict'
import { it } from 'node:test'
import { callOf, job, signalOf, startOf } from '../../test/support/server/histories.ts'
import { findId, PartitionedCluster } from '../../test/support/server/partitioned.ts'
import { HandledRun, type Run } from '../client/run.ts'
import { never } from '../protocol/durable.ts'
import { decodeReply } from '../histories/protocol/history.ts'
import type { Envelope } from '../core/partitions/commands.ts'

const waitForever = (): Promise<void> => new Promise(() => {})

/** Delivers message 1 of partition 0. */
function deliverSignal(cluster: PartitionedCluster, id: string) {
  const limits = { maxUnseen: 10, maxLength: 1000 }
  const envelope: Envelope = {
    sequence: 1,
    sentAt: 0,
    target: { job, id },
    sender: { job, id: 'sender' },
    tag: 'tag',
    message: { kind: 'signal', signal: { signalId: 's', text: 'pay', isAction: false, limits } },
  }
  return cluster.call(0, 'deliver', { from: 0, envelopes: [envelope], hops: 0 })
}

for (const hasFilter of [true, false]) {
  it(`a late copy of a refused message has no effect at a later owner ${hasFilter ? 'with' : 'without'} a filter`, async () => {
    const cluster = new PartitionedCluster()
    const id = findId(job, [1, 2])
    await cluster.grow(2)
    await cluster.clusters[0]!.addWorker('ann', { [job]: [{}, waitForever] })
    await cluster.pass(250)
    assert.deepEqual(await deliverSignal(cluster, id), [
      { tag: 'tag', kind: 'missing', result: '' },
    ])
    const settled = { from: 0, settledUpTo: 1, unsettled: [] }
    await cluster.clusters[1]!.scheduler.writer.submit('forget', settled)
    if (!hasFilter) cluster.refused.add('listIds')
    await cluster.grow(3)
    assert.equal(await cluster.ask('launch', { call: callOf(id) }), 'stored')
    await cluster.restart(2)
    assert.deepEqual(await deliverSignal(cluster, id), [null])
    assert.deepEqual(cluster.clusters[2]!.scheduler.durables.firingOf(job, id).history!.signals, [])
  })
}

it('a repeated message finds its receipt after a growth, although its target is missing', async () => {
  const cluster = new PartitionedCluster()
  const id = findId(job, [1, 2])
  await cluster.grow(2)
  await cluster.clusters[0]!.addWorker('ann', { [job]: [{}, waitForever] })
  await cluster.pass(250)
  const replies = await deliverSignal(cluster, id)
  await cluster.grow(3)
  await cluster.ask('launch', { call: callOf(id) })
  assert.deepEqual(await deliverSignal(cluster, id), replies)
})

it('a message gets its reply if the target has ended and its rows are gone', async () => {
  const evictionTuning = { inlineLength: 0 }
  const cluster = new PartitionedCluster({ evictAfterMs: 1, maxEvicted: 10, evictionTuning })
  const id = findId(job, [0])
  await cluster.grow(2)
  const main = cluster.clusters[0]!
  const suspend = (run: Run<unknown>): void => {
    const checkpoint = { from: 0, entries: ['step'], seen: 0, wakeAt: never, problemJson: '' }
    HandledRun.attemptOf(run).checkpoint = checkpoint
  }
  await main.addWorker('ann', { [job]: [{}, suspend] })
  await cluster.ask('launch', { call: callOf(id) })
  await cluster.pass(1500)
  const { id: firing } = await main.scheduler.durables.find(job, id)
  await main.scheduler.writer.submit('cancel', { job, firing, isDeadOnly: false })
  main.table.rows.clear()
  await cluster.restart(0)
  await assert.rejects(main.scheduler.durables.find(job, id), { code: 'SETTEE_JOB_NOT_FOUND' })
  assert.deepEqual(await deliverSignal(cluster, id), [{ tag: 'tag', kind: 'closed', result: '' }])
})

it('a signal to a workflow in the same partition overtakes no message in the outbox', async () => {
  const cluster = new PartitionedCluster()
  await cluster.grow(2)
  const { scheduler } = cluster.clusters[1]!
  await cluster.clusters[0]!.addWorker('ann', { [job]: [{}, waitForever] })
  await cluster.pass(250)
  const [sender, id] = [findId(job, [1], 'sender'), findId(job, [1])]
  await cluster.clusters[1]!.addWorker('bob', { [job]: [{}, waitForever] })
  await cluster.ask('launch', { call: callOf(sender) })
  await cluster.pass(250)
  const { token } = scheduler.durables.firingOf(job, sender).runs[0]!
  const signal = (from: number, text: string) => {
    const progress = { from, entries: [text], seen: 0, wakeAt: 0, problemJson: '' }
    const effects = [signalOf(text, id)]
    return scheduler.histories.attempts.append('bob', token, { ...progress, effects })
  }
  cluster.partitions[1]!.pause.begin('backup', 1000)
  await signal(0, 'first')
  await cluster.ask('launch', { call: callOf(id) })
  await signal(1, 'second')
  await cluster.pass(3000)
  const { signals } = scheduler.durables.firingOf(job, id).history!
  assert.deepEqual(
    signals.map(({ text }) => text),
    ['first', 'second'],
  )
})

it('a parent gets the last signal of a child before its end, also after a change of leader', async () => {
  const cluster = new PartitionedCluster()
  await cluster.grow(2)
  const [parent, child] = [findId(job, [0], 'parent'), findId(job, [1], 'child')]
  const handle = (run: Run<unknown>): void => {
    const attempt = HandledRun.attemptOf(run)
    const { key, history } = attempt.start
    const isNew = history!.entries.length === 0
    const effect = key === parent ? startOf(child) : signalOf('last', parent)
    attempt.checkpoint = {
      from: history!.entries.length,
      entries: isNew ? ['sent'] : [],
      effects: isNew ? [effect] : [],
      seen: history!.signals.length,
      wakeAt: key === parent ? never : 0,
      problemJson: '',
    }
  }
  await cluster.clusters[0]!.addWorker('ann', { [job]: [{}, handle] })
  await cluster.pass(250)
  await cluster.ask('launch', { call: callOf(parent) })
  await cluster.pass(250)
  cluster.refused.add('deliver')
  await cluster.clusters[1]!.addWorker('bob', { [job]: [{}, handle] })
  await cluster.pass(250)
  assert.equal(cluster.clusters[1]!.scheduler.state.partition!.outbox.size, 2)
  await cluster.restart(1)
  cluster.refused.clear()
  await cluster.pass(1500)
  const { signals } = cluster.clusters[0]!.scheduler.durables.firingOf(job, parent).history!
  assert.deepEqual(
    signals.map(({ text }) => decodeReply(text)?.kind ?? text),
    ['last', 'ended'],
  )
})

it('after a job has got an order, a new firing waits for the retry of one in another partition', async () => {
  const cluster = new PartitionedCluster()
  await cluster.grow(2)
  const runs: string[] = []
  const handle = (run: Run<unknown>): void => {
    const { key } = HandledRun.attemptOf(run).start
    runs.push(key.slice(0, 3))
    if (key.startsWith('old') && run.attempt === 1) throw new Error('try again')
  }
  for (const one of cluster.clusters)
    await one.addWorker('ann', { pay: [{ backoff: { minMs: 4000, maxMs: 4000 } }, handle] })
  await cluster.ask('enqueue', callOf(findId('pay', [1], 'old'), '', 'pay'))
  await cluster.pass(250)
  await cluster.clusters[0]!.scheduler.catalog.edit('pay', { overlap: 'queue' })
  await cluster.pass(250)
  await cluster.ask('enqueue', callOf('new', '', 'pay'))
  await cluster.pass(6000)
  assert.deepEqual(runs, ['old', 'old', 'new'])
})

for (const lead of [0, 5]) {
  it(`partition 0 learns a placement that it has lost, ${lead} versions ahead`, async () => {
    const cluster = new PartitionedCluster()
    await cluster.grow(2)
    const [main, other] = cluster.clusters
    const { layout } = other!.scheduler.state.partition!
    const version = layout.version + 1 + lead
    const families = [{ name: 'mail', isGathered: false, since: version }]
    await other!.scheduler.writer.submit('layout', { ...layout, version, families })
    const call = { ...callOf(findId('mail', [1])), job: 'mail' }
    await other!.scheduler.enqueue(call)
    await main!.scheduler.writer.submit('layout', { ...layout, version: layout.version + 2 })
    await cluster.restart(0)
    await cluster.pass(1000)
    assert.equal(await cluster.ask('enqueue', call), 'duplicate')
    assert.deepEqual(
      other!.scheduler.state.partition!.layout,
      main!.scheduler.state.partition!.layout,
    )
  })
}

it('a growth does not take over the journal of an earlier cluster', async () => {
  const cluster = new PartitionedCluster()
  await cluster.grow(2)
  await assert.rejects(cluster.call(1, 'sync', { journalId: '' }), /an earlier cluster/)
})

it('a firing is found after a growth, although its id has been forgotten', async () => {
  const cluster = new PartitionedCluster({ evictAfterMs: 1, maxEvicted: 100, rememberedCalls: 1 })
  const id = findId('mail', [1, 2])
  await cluster.grow(2)
  await cluster.clusters[0]!.addWorker('ann', { mail: [{}, waitForever] })
  await cluster.pass(250)
  await cluster.ask('enqueue', { ...callOf(id, '1', 'mail'), delayMs: 3_600_000 })
  const { scheduler, clock } = cluster.clusters[1]!
  await cluster.ask('enqueue', callOf(findId('mail', [1], 'other'), '1', 'mail'))
  clock.advance(720_000)
  await scheduler.writer.durable()
  await cluster.grow(3)
  await cluster.pass(1000)
  assert.equal(scheduler.state.recentCalls.find(`mail/${id}`), undefined)
  assert.partialDeepStrictEqual(await cluster.ask('status', { job: 'mail', id }), {
    status: 'deferred',
  })
  const change = { job: 'mail', requestId: '', change: { kind: 'cancel', id } }
  assert.equal(await cluster.ask('change', change), 1)
})
