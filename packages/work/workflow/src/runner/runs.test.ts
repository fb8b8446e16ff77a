import assert from 'node:assert/strict'
import { it } from 'node:test'
import { drive, nothing } from '../../test/support/driven-workflow.ts'
import { defineWorkflow, workflowEvent } from '../client/define.ts'

const go = workflowEvent('go')
const limited = { run: { deadlineAt: 100 } }

it('after a downtime, an event counts only if it came before the time limit', async () => {
  for (const [at, ending] of [
    [99, 'succeeded'],
    [101, 'cancelled'],
  ] as const) {
    const order = await drive(async (flow) => flow.waitFor(go), limited)
    order.instance.signals.push({ at, length: 1, event: 'go' })
    await order.advance(1000)
    assert.equal(order.ending, ending)
  }
})

it('a worker that comes after the time limit does not call the next step', async () => {
  const order = await drive(async (flow) => {
    await flow.sleep(10)
    await flow.step('pay', nothing, { kind: 'pivot' })
  }, limited)
  await order.advance(1000)
  assert.deepEqual([order.calls, order.ending], [[], 'cancelled'])
})

it('the time limit cancels once a running pivot has been refused', async () => {
  const order = await drive(async (flow) => {
    await flow.step('pay', nothing, { kind: 'pivot' }).catch(() => flow.waitFor(go))
  }, limited)
  await order.advance(1000)
  assert.deepEqual([order.instance.problem?.kind, order.instance.wakeAt], ['overdue', Infinity])
  await order.end('pay#1', 'failed')
  assert.deepEqual([order.instance.problem, order.ending], [undefined, 'cancelled'])
})

it('the time limit undoes nothing during a bug, or after the pivot of an earlier generation', async () => {
  const stuck = await drive(async () => Promise.reject(new TypeError('bug')), limited)
  const payload = '[0,{"isParsed":false,"pivot":"pay#1"}]'
  const bound = await drive(async (flow) => flow.waitFor(go), {
    ...limited,
    payload,
    generation: 1,
  })
  for (const [order, kind] of [
    [stuck, 'bug'],
    [bound, 'overdue'],
  ] as const) {
    await order.advance(1000)
    assert.deepEqual([order.ending, order.instance.problem?.kind], ['running', kind])
  }
})

it('a later run ignores the replies to an earlier one, and the cancellation of its parent', async () => {
  const child = defineWorkflow('child', async () => {})
  const order = await drive(async (flow) => flow.child(child, undefined), {
    run: { number: 2, requestHash: 7 },
  })
  await order.endChild('child(child)#1', { status: 'succeeded' })
  await order.send({ order: 'cancel', isFromParent: true })
  assert.equal(order.ending, 'running')
  await order.send({
    reply: { tag: '2-7.0/child(child)#1', kind: 'ended', result: '{"status":"succeeded"}' },
  })
  assert.equal(order.ending, 'succeeded')
})
