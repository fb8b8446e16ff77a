/** Tests workflows whose data is in the table, and a control plane whose memory is full. */
import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { until } from '@settee/test-support/until'
import { createLatch, id, WorkflowFixture } from '../test/support/workflow-fixture.ts'
import { defineWorkflow, transactions, workflowEvent, type SetteeError } from './index.ts'

const fixture = WorkflowFixture.share()
const go = workflowEvent<unknown>('go')
const large = 'x'.repeat(100_000)

/** Changes limits of the scheduler until the test ends. */
function setLimits(t: TestContext, changes: Partial<typeof fixture.scheduler.limits>): void {
  const { limits } = fixture.scheduler
  const earlier = { ...limits }
  Object.assign(limits, changes)
  t.after(() => void Object.assign(limits, earlier))
}

const usedBytes = (): number => fixture.scheduler.state.histories!.sizeBytes

it('the outcome of a step is recorded although the reserve was used up while it ran', async (t) => {
  const latch = createLatch()
  const pay = t.mock.fn(latch.run)
  const workflow = defineWorkflow('reserve', async (flow) => {
    await flow.step('pay', pay)
    await flow.waitFor(go)
  })
  await fixture.start(t, workflow)
  await latch.entered
  setLimits(t, { maxHistoryBytes: 1 })
  latch.release()
  await fixture.suspendedAt(workflow, 'waitFor(go)#1')
  assert.equal(pay.mock.callCount(), 1)
})

it('without room, a large input of a child is an error, and a large result ends the workflow', async (t) => {
  const latch = createLatch()
  const child = defineWorkflow('part', async (_, input: string) => input.length)
  const workflow = defineWorkflow('whole', async (flow, input: string) => {
    await flow.step('load', latch.run)
    const code = await flow.child(child, input).catch((error: SetteeError) => error.code)
    return [code, large]
  })
  await fixture.start(t, workflow, { input: large.repeat(6), others: [child] })
  await latch.entered
  setLimits(t, { maxHistoryBytes: usedBytes() })
  latch.release()
  assert.deepEqual(await fixture.result(workflow), ['SETTEE_WORKFLOW_TOO_LARGE', large])
})

it('a large signal whose workflow ends before the commit is kept whole for an operator', async (t) => {
  const workflow = defineWorkflow('brief', (flow) => flow.waitFor(go))
  await fixture.start(t, workflow)
  const committed = transactions(fixture.test.app.context).run({ name: 'send' }, async () => {
    await fixture.client.signal(workflow, id, go, large)
    const signal = { job: 'workflow:brief@1', id, signalId: 's', text: '{"event":"go"}' }
    await fixture.scheduler.durables.signal(signal)
    await until(async () => (await fixture.firingOf(workflow)).phase === 'succeeded')
  })
  await committed
  const { state } = fixture.scheduler
  await fixture.advanceUntil(() => state.histories!.staged.size === 0)
  const kept = [...state.firings.values()].filter(({ job }) => /undelivered.*brief/.test(job.name))
  assert.deepEqual(JSON.parse(kept.map(({ payload }) => payload).join('')), {
    event: 'go',
    value: large,
  })
})

it('a test keeps waiting workflows in memory, because its clock would outrun the table', async (t) => {
  const workflow = defineWorkflow('idle', (flow) => flow.waitFor(go))
  await fixture.start(t, workflow)
  await fixture.test.advance(70_000)
  const { state, eviction } = fixture.scheduler
  assert.deepEqual([state.stubs.size, [...eviction.incidents()]], [0, []])
})

it('an evicted parent gets the result of its child, or a cancellation from a transaction', async (t) => {
  const undo = t.mock.fn(() => {})
  const child = defineWorkflow('evicted-child', (flow) => flow.waitFor(go))
  const parent = defineWorkflow('evicted-parent', async (flow) => {
    await flow.step('hold', () => {}, { compensate: undo })
    return flow.child(child, undefined, { id: flow.id })
  })
  await fixture.start(t, parent, { others: [child] })
  await fixture.client.start(parent, undefined, { id: 'other' })
  setLimits(t, { evictAfterMs: 1 })
  const { state } = fixture.scheduler
  const names = ['parent@/w', 'parent@/other', 'child@/w', 'child@/other']
  await fixture.advanceUntil(() =>
    names.every((one) => state.stubs.find(`workflow:evicted-${one}`)),
  )
  const result = fixture.client.result(parent, id)
  await fixture.client.signal(child, id, go, 'done')
  assert.equal(await fixture.advanceDuring(result), 'done')
  const tx = transactions(fixture.test.app.context)
  await tx.run({ name: 'withdraw' }, () => fixture.client.cancel(parent, 'other', { reason: 'no' }))
  assert.equal(await fixture.ending(parent, 'other'), 'cancelled: no')
  assert.equal(await fixture.ending(child, 'other'), 'cancelled: its parent was cancelled')
  assert.equal(undo.mock.callCount(), 1)
})
