/** Races between a worker's report and other events, which random faults rarely produce. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createChance } from '@settee/sim/chance'
import { World } from '../../../scheduler/test/support/simulation.ts'
import { RandomSaga } from '../../test/support/random-saga.ts'
import { TestCluster } from './cluster.ts'

/** Returns the first random saga that begins with a wait, so that its first attempt suspends it. */
function drawWaiting(): RandomSaga {
  for (let seed = 1; ; seed++) {
    const saga = new RandomSaga(createChance(seed, 'waiting'), 'ship')
    const { kind, key } = saga.leaves[0]!
    if (kind === 'wait' && !key.includes('/')) return saga
  }
}

const saga = drawWaiting()

/** Starts the saga without faults, and runs until a worker has been given its first attempt. */
async function startSaga() {
  const world = new World(1, 0)
  const cluster = new TestCluster(world, [saga])
  const { machine } = cluster
  const runUntil = async (isReached: () => boolean): Promise<void> => {
    const { explanation } = await world.run(() => (isReached() ? '' : 'the scenario goes on'))
    assert.equal(explanation, '')
  }
  world.spawn(cluster.conduct(saga, 'one', 60_000))
  await runUntil(() => machine.auditor.attempts.lastToken > 0)
  const attempt = machine.auditor.attempts.attempts.get(machine.auditor.attempts.lastToken)!
  return { world, machine, attempt, runUntil }
}

it('a report is durable if the scheduler is killed in the turn in which its flush ends', async () => {
  let hasMetFlush = false
  // Try the moment after each event, until the kill falls on the flush.
  for (let eventCount = 0; !hasMetFlush; eventCount++) {
    const { world, machine, attempt, runUntil } = await startSaga()
    const { scheduler, freezer } = machine.incarnation!
    await runUntil(() => scheduler.writer.pendingCount > 0)
    const killAfter = world.queue.eventCount + eventCount
    await runUntil(() => world.queue.eventCount >= killAfter)
    assert.equal(attempt.ending, 'running')
    // The kill and the disk operation that ends meanwhile both wait for the same moment.
    freezer.freeze(200)
    freezer.whenAwake(() => machine.crash('kill'))
    await runUntil(() => machine.incarnation === undefined)
    hasMetFlush = scheduler.writer.pendingCount === 0
    await runUntil(() => machine.incarnation !== undefined)
    if (hasMetFlush) assert.equal(attempt.ending, 'succeeded')
  }
})

it('a firing is cancelled if its attempt succeeds after the cancellation, but asks to resume', async () => {
  const { machine, attempt, runUntil } = await startSaga()
  const { writer } = machine.incarnation!.scheduler
  const { firing } = attempt.run
  const { decide } = writer
  const cancelFirst: typeof decide = (kind, content) => {
    if (kind === 'save') decide('cancel', { job: saga.job, firing: firing.id, isDeadOnly: false })
    decide(kind, content)
  }
  Object.assign(writer, { decide: cancelFirst })
  await runUntil(() => attempt.ending !== 'running')
  assert.deepEqual([attempt.ending, firing.phase], ['succeeded', 'cancelled'])
  assert.ok(firing.history!.wakeAt > 0)
})
