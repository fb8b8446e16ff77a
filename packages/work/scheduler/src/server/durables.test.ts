import assert from 'node:assert/strict'
import { it } from 'node:test'
import { HandledRun, type Attempt, type Run } from '../client/run.ts'
import { emptyCheckpoint } from '../../test/support/core/core.ts'
import { maxEntriesLength, watchWaitMs, type Checkpoint } from '../protocol/durable.ts'
import { TestCluster } from '../../test/support/server/cluster.ts'
import { maxSmallPayloadBytes } from '../protocol/worker-api.ts'

const job = 'saga:ship@1'

/** A durable firing whose handler runs until `end`. */
async function begin() {
  const cluster = await TestCluster.start()
  const { promise, resolve } = Promise.withResolvers<void>()
  let attempt!: Attempt
  const handler = (run: Run<unknown>) => {
    attempt = HandledRun.attemptOf(run)
    return promise
  }
  await cluster.addWorker('ann', { [job]: [{}, handler] })
  await cluster.call(job, { id: 'one' })
  return {
    cluster,
    save: (worker: string, more: Partial<Checkpoint>) =>
      cluster.scheduler.durables.save(worker, attempt.start.token, { ...emptyCheckpoint, ...more }),
    listen: (worker: string, seen: number) =>
      cluster.scheduler.histories.attempts.listen(worker, attempt.start.token, seen, false),
    signal: (signalId: string, text = signalId, isAction = false) =>
      cluster.scheduler.durables.signal(
        { job: 'saga:ship@2', id: 'one', signalId, text },
        isAction,
      ),
    end: (more: Partial<Checkpoint>) => {
      attempt.checkpoint = { ...emptyCheckpoint, ...more }
      resolve()
      return cluster.pass(0)
    },
  }
}

it("a save returns the new signals to the run's worker, also after a restart", async () => {
  const { cluster, save, signal } = await begin()
  await Promise.all([signal('a'), signal('b')])
  await cluster.restart()
  assert.deepEqual(
    (await save('ann', { seen: 1 }))!.signals.map(({ text }) => text),
    ['b'],
  )
  assert.equal(await save('bob', {}), undefined)
  assert.equal(await save('ann', { from: 1 }), undefined)
  await assert.rejects(save('ann', { entries: ['x'.repeat(maxEntriesLength)] }), {
    code: 'SETTEE_JOB_TOO_LARGE',
  })
})

it('the signal limit does not apply to operator actions, and after the end only a duplicate is accepted', async () => {
  const { signal, end } = await begin()
  for (let i = 0; i < 9; i++) await signal(`s${i}`, 'x'.repeat(30_000))
  await assert.rejects(signal('more'), {
    code: 'SETTEE_JOB_FULL',
    details: { cause: 'signalLimit' },
  })
  await signal('order', '', true)
  await end({ seen: 10 })
  assert.equal(await signal('s0'), false)
  await assert.rejects(signal('late'), { code: 'SETTEE_JOB_CONFLICT' })
})

it('a firing does not end while it has an unseen signal, stored or still being written', async () => {
  for (const isOnDisk of [true, false]) {
    const { cluster, signal } = await begin()
    const { durables } = cluster.scheduler
    const firing = durables.firingOf(job, 'one')
    const sent = signal('a')
    if (isOnDisk) await sent
    assert.equal(durables.settle(firing, emptyCheckpoint).wakeAt, 1)
    assert.equal(await sent, true)
    assert.equal(durables.settle(firing, { ...emptyCheckpoint, seen: 1 }).wakeAt, 0)
  }
})

it('a watch is answered after its time, and at the end with the entries', async () => {
  const { cluster, end } = await begin()
  const watch = (id: string) => cluster.scheduler.durables.watch(job, id)
  const [early] = await Promise.all([watch('one'), cluster.pass(watchWaitMs)])
  assert.deepEqual(early, { hasEnded: false, entries: [] })
  const [late] = await Promise.all([watch('one'), end({ entries: ['a'] })])
  assert.deepEqual(late, { hasEnded: true, entries: ['a'] })
  assert.deepEqual(await watch('one'), late)
  await assert.rejects(watch('two'), /"saga:ship" with id "two" was not started/)
})

it('listen returns at a signal, after its wait and at the end, and writes nothing', async () => {
  const { cluster, listen, signal, end } = await begin()
  const largest = 'x'.repeat(maxSmallPayloadBytes)
  const [woken] = await Promise.all([listen('ann', 0), signal('a', largest)])
  assert.equal(woken!.signalCount, 1)
  assert.equal(woken!.signals[0]!.text, largest)
  const lastWriteAt = cluster.scheduler.state.at
  const [quiet] = await Promise.all([listen('ann', 1), cluster.pass(watchWaitMs)])
  assert.deepEqual(quiet, { at: lastWriteAt + watchWaitMs, signals: [], signalCount: 1 })
  assert.equal(cluster.scheduler.state.at, lastWriteAt)
  assert.equal(await listen('bob', 0), undefined)
  const [ended] = await Promise.all([listen('ann', 1), end({ seen: 1 })])
  assert.equal(ended, undefined)
})
