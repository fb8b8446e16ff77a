import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createLatch, id, WorkflowFixture } from '../test/support/workflow-fixture.ts'
import { defineWorkflow, refuse, workflowEvent } from './index.ts'

const fixture = WorkflowFixture.share()

it('a cancellation is refused while a grandchild waits after its pivot', async (t) => {
  const done: string[] = []
  const receipt = workflowEvent('receipt')
  const wire = defineWorkflow('wire', async (flow) => {
    await flow.step('wire', () => done.push('wired'), { kind: 'pivot' })
    await flow.waitFor(receipt)
  })
  const payment = defineWorkflow('payment', (flow) => flow.child(wire, undefined, { id }))
  const order = defineWorkflow('order', async (flow) => {
    await flow.step('hold', () => done.push('held'), { compensate: () => done.push('released') })
    await flow.child(payment, undefined)
  })
  await fixture.start(t, order, { others: [payment, wire] })
  await fixture.advanceUntil(() => done.includes('wired'))
  await assert.rejects(fixture.client.cancel(order, id), {
    code: 'SETTEE_WORKFLOW_CONFLICT',
    message: /descendant "wire" with id "w", the pivot "wire#1"/,
  })
  await fixture.client.signal(wire, id, receipt, undefined)
  assert.deepEqual([await fixture.ending(order), done], ['succeeded', ['held', 'wired']])
})

it('a parent does not compensate if the pivot of its child has succeeded after continueAsNew', async (t) => {
  const done: string[] = []
  const pivot = createLatch()
  const payout = defineWorkflow('payout', async (flow, isFirst: boolean) => {
    if (!isFirst) return
    void flow.step('wire', pivot.run, { kind: 'pivot' })
    return flow.continueAsNew(false)
  })
  const claim = defineWorkflow('claim', async (flow) => {
    await flow.step('hold', () => done.push('held'), { compensate: () => done.push('released') })
    await flow.child(payout, true)
    await flow.step('notify', () => Promise.reject(refuse('the address is unknown')))
  })
  await fixture.start(t, claim, { others: [payout] })
  await pivot.entered
  pivot.release()
  assert.deepEqual([(await fixture.problemOf(claim)).key, done], ['notify#1', ['held']])
})
