import assert from 'node:assert/strict'
import { it } from 'node:test'
import { TestCluster } from '../../test/support/server/cluster.ts'
import { HandledRun, type Handler } from '../client/run.ts'
import type { JobOptions } from '../core/options.ts'
import { never } from '../protocol/durable.ts'

const lingerMs = 50
const call = { job: 'mail', id: 'a', payload: '', trace: '', at: 0, delayMs: 0, priority: 0 }

/** Starts a worker whose handlers wait until the test calls their entry in `ends`. */
async function setUp(jobs: Record<string, JobOptions>) {
  const cluster = await TestCluster.start({}, lingerMs)
  const ends: ((wakeAt?: number) => void)[] = []
  const handler: Handler<unknown> = async (run) => {
    const attempt = HandledRun.attemptOf(run)
    const wakeAt = await new Promise<number | undefined>((resolve) => ends.push(resolve))
    const { sagaHistory } = attempt.start
    if (sagaHistory === undefined) return
    const [from, seen] = [sagaHistory.entries.length, sagaHistory.signals.length]
    attempt.checkpoint = { from, entries: ['done'], seen, wakeAt: wakeAt ?? 0, problemJson: '' }
  }
  const declared = Object.entries(jobs).map(([name, options]) => [name, [options, handler]])
  const worker = await cluster.addWorker('ann', Object.fromEntries(declared) as never)
  return { cluster, worker, ends }
}

it('a job starts in the flush of its enqueue, and its end shares the next flush', async () => {
  const { cluster, ends } = await setUp({ mail: {} })
  assert.equal(await cluster.countFlushes(() => cluster.call('mail')), 1)
  assert.equal(await cluster.countFlushes(() => ends[0]!()), 0)
  assert.deepEqual(cluster.timelineOf('mail'), ['active: running'])
  assert.equal(await cluster.countFlushes(() => cluster.call('mail')), 1)
  ends[1]!()
  await cluster.pass(0)
  assert.deepEqual(cluster.timelineOf('mail'), ['succeeded: succeeded', 'active: running'])
  await cluster.pass(lingerMs)
  assert.deepEqual(cluster.timelineOf('mail'), ['succeeded: succeeded', 'succeeded: succeeded'])
})

it('nothing shows an enqueue before its flush, and a crash removes it with its start', async () => {
  const { cluster, ends } = await setUp({ mail: {} })
  const { scheduler } = cluster
  scheduler.enqueue(call).catch(() => {})
  scheduler.writer.flush()
  // The first enqueue of a journal also writes `useBlocks`.
  assert.equal(scheduler.writer.pendingCount, 3)
  assert.equal(scheduler.receipts.check(call), 'stored')
  assert.equal(scheduler.state.firings.size, 0)
  await cluster.restart()
  await cluster.pass(3000)
  assert.deepEqual([cluster.timelineOf('mail'), ends], [[], []])
})

it('an end that a crash has removed is reported again, and the job runs once', async () => {
  const { cluster, ends } = await setUp({ mail: {} })
  await cluster.call('mail')
  const { scheduler } = cluster
  assert.equal(await cluster.countFlushes(() => ends[0]!()), 0)
  cluster.journal.fail()
  await cluster.restart()
  assert.notEqual(cluster.scheduler, scheduler)
  assert.deepEqual(cluster.timelineOf('mail'), ['active: running'])
  await cluster.pass(3000)
  assert.deepEqual([cluster.timelineOf('mail'), ends.length], [['succeeded: succeeded'], 1])
})

it('two enqueues of one id in one record start one run, and the next run has its own id', async () => {
  const { cluster, ends } = await setUp({ mail: {} })
  const enqueue = (id: string) => cluster.scheduler.enqueue({ ...call, id })
  assert.deepEqual(await Promise.all(['a', 'a', 'b'].map(enqueue)), [1, 1, 2])
  await cluster.pass(0)
  assert.deepEqual(cluster.timelineOf('mail'), ['active: running', 'active: running'])
  assert.equal(ends.length, 2)
})

for (const [reason, options] of Object.entries<JobOptions>({
  'the limit of its job': { concurrency: 1 },
  'a follow-up job': { next: ['other'] },
  'a queued firing': { overlap: 'queue' },
})) {
  it(`no run waits for a lingering end because of ${reason}`, async () => {
    const { cluster, ends } = await setUp({ mail: options, other: {} })
    await cluster.call('mail')
    if (options.next === undefined) await cluster.call('mail')
    assert.equal(ends.length, 1)
    await cluster.countFlushes(() => ends[0]!())
    assert.equal(ends.length, 2)
  })
}

for (const moment of ['before', 'after']) {
  it(`a watch that arrives ${moment} the report does not wait for a lingering end`, async () => {
    const { cluster, ends } = await setUp({ mail: {}, 'pay@1': {} })
    await cluster.call('mail')
    await cluster.call('pay@1', { id: 'a' })
    // The worker must not hold the second report behind this one.
    assert.equal(await cluster.countFlushes(() => ends[0]!()), 0)
    const results: unknown[] = []
    const watch = () =>
      void cluster.scheduler.durables.watch('pay@1', 'a').then((one) => results.push(one))
    for (const action of moment === 'before' ? [watch, ends[1]!] : [ends[1]!, watch])
      await cluster.countFlushes(action)
    assert.deepEqual(results, [{ hasEnded: true, entries: ['done'] }])
  })
}

for (const pauseMs of [0, lingerMs]) {
  it(`a signal ${pauseMs} ms after a suspension starts the next run in its own flush`, async () => {
    const { cluster, ends } = await setUp({ 'pay@1': {} })
    await cluster.call('pay@1', { id: 'a' })
    assert.equal(await cluster.countFlushes(() => ends[0]!(never)), 0)
    await cluster.pass(pauseMs)
    const signal = { job: 'pay@1', id: 'a', signalId: 's', text: 'paid' }
    assert.equal(await cluster.countFlushes(() => cluster.scheduler.durables.signal(signal)), 1)
    assert.equal(ends.length, 2)
  })
}

it('a short sleep does not linger', async () => {
  const { cluster, ends } = await setUp({ 'pay@1': {} })
  await cluster.call('pay@1')
  assert.equal(await cluster.countFlushes(() => ends[0]!(cluster.clock.now() + 5)), 1)
})

it('a worker stops without waiting for a lingering end', async () => {
  const { cluster, worker, ends } = await setUp({ mail: {} })
  await cluster.call('mail')
  await cluster.countFlushes(() => ends[0]!())
  let hasStopped = false
  await cluster.countFlushes(() => void worker.stop(1000).then(() => (hasStopped = true)))
  assert.ok(hasStopped)
})
