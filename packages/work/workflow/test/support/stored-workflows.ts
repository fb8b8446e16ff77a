/**
 * The workflows whose histories are in test/fixtures. They assert what they receive, so a replay
 * that gives them anything else fails. Like the fixtures, they must not change.
 */
import assert from 'node:assert/strict'
import { refuse } from '@settee/kit'
import { isSetteeError } from '@settee/kit/internal'
import { defineWorkflow, workflowEvent } from '../../src/client/define.ts'
import type { Workflow } from '../../src/client/workflow-types.ts'

const amount = workflowEvent<bigint>('amount')
const never = workflowEvent('never')
const compensate = (): void => {}

export const child = defineWorkflow('child', async (flow, cents: bigint | undefined) => {
  return cents === undefined ? flow.waitFor(never) : new Map([['cents', cents]])
})

/** @param transact runs a global transaction in a step. Only a recording calls it. */
export function defineOrder(transact: () => unknown, mayPay: () => boolean): Workflow<Date> {
  return defineWorkflow('order', async (flow, orderedAt: Date) => {
    assert.deepEqual(orderedAt, new Date(5))
    await flow.step(`draw ${flow.uuid()} ${flow.random()} ${flow.now().getTime()}`, transact)
    assert.equal(flow.patched('fee'), true)
    const cents = await Promise.race([flow.waitFor(amount), flow.sleep(86_400_000)])
    assert.equal(cents, 7n)
    assert.equal(await flow.waitFor(never, { timeoutMs: 1 }), undefined)
    const branches = ['a', 'b'].map(async (name) => {
      const bytes = await flow.step('hold', () => Buffer.from(name), { compensate })
      await flow.step(`held ${bytes.toString()}`, () => {})
    })
    await Promise.all(branches)
    assert.deepEqual(await flow.child(child, 7n), new Map([['cents', 7n]]))
    const { id } = await flow.start(child, undefined)
    await flow.signal(child, id, never, undefined)
    const declined = await flow
      .step('card', () => Promise.reject(refuse('declined')))
      .catch((error: unknown) => error)
    assert.ok(isSetteeError(declined, 'SETTEE_SAGA_REFUSED'))
    await flow.step('pay', () => (mayPay() ? undefined : Promise.reject(refuse('no'))))
    try {
      await flow.child(child, undefined)
    } catch (error) {
      assert.ok(isSetteeError(error, 'SETTEE_WORKFLOW_CANCELLED'))
      await flow.cleanUp(() => flow.sleep(1))
    }
  })
}
