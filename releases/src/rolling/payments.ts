/** The workflows of the rolling upgrade. They use nothing that 0.3.0 lacks. */
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type pg from 'pg'
import { barrier, defineWorkflow, refuse, workflowEvent } from 'settee'
import type { Flow, Step, Workflow } from 'settee'

/** What a payment does after its debit. A `dormant` one sleeps until it is cancelled. */
export const scenarios = ['sleeping', 'dormant', 'waiting', 'stepping', 'compensating'] as const
export type Scenario = (typeof scenarios)[number]

export interface Payment {
  readonly scenario: Scenario
  /** A held payment stays in its scenario until the table `hold` is emptied. */
  readonly isHeld: boolean
}

/**
 * The first step chooses `token` at random, without a barrier. So the effects of a payment that has
 * lost its history have different tokens, although the barrier prevents their repetition.
 */
interface Reference {
  readonly id: string
  readonly token: string
}

export const approved = workflowEvent<string>('approved')
/** It is sent before `approved`, and read after it. */
export const noted = workflowEvent<string>('noted')

const heldCount = 12
const yearMs = 365 * 86_400_000
const pollMs = 5000
const patient = { maxAttempts: 100, timeoutMs: 3_600_000 }

export function heldIdsOf(scenario: Scenario): string[] {
  return Array.from({ length: heldCount }, (_, i) => `held-${scenario}-${i}`)
}

function createBank(pool: pg.Pool, application: string) {
  const once = barrier(pool)
  const isOnHold = async (kind: string) =>
    (await pool.query('SELECT FROM hold WHERE kind = $1', [kind])).rowCount !== 0
  /** A held step has committed its effect, and does not return while `hold` lists its kind. */
  const book =
    (kind: string, { id, token }: Reference, isHeld = false) =>
    async (step: Step<unknown>): Promise<void> => {
      const insert = 'INSERT INTO payment_effects VALUES ($1, $2, $3, $4)'
      await once(step, async (db) => {
        await db.query(insert, [id, kind, token, application])
      })
      while (isHeld && (await isOnHold(kind)))
        await sleep(pollMs, undefined, { signal: step.signal })
    }
  return { isOnHold, book }
}

export function definePayments(
  pool: pg.Pool,
  application: string,
): { payment: Workflow<Payment, string>; statement: Workflow<Reference, void> } {
  const { isOnHold, book } = createBank(pool, application)
  const statement = defineWorkflow('statement', (flow, reference: Reference) =>
    flow.step('statement', book('statement', reference, true), patient),
  )

  async function wait(flow: Flow, { scenario, isHeld }: Payment): Promise<string> {
    if (scenario === 'waiting')
      return `${await flow.waitFor(approved)} ${await flow.waitFor(noted)}`
    if (scenario === 'dormant') await flow.sleep(yearMs)
    if (scenario === 'sleeping') {
      do await flow.sleep(pollMs)
      while (isHeld && (await flow.step('check', () => isOnHold('sleep'), patient)))
    }
    return scenario
  }

  const payment = defineWorkflow('payment', async (flow, input: Payment) => {
    const isHeldIn = (scenario: Scenario): boolean => input.isHeld && input.scenario === scenario
    const reference = { id: flow.id, token: await flow.step('token', () => randomUUID(), patient) }
    const compensate = book('refund', reference, isHeldIn('compensating'))
    await flow.step('debit', book('debit', reference), { ...patient, compensate })
    if (input.scenario === 'compensating') throw refuse('this payment is refused on purpose')
    const result = await wait(flow, input)
    await flow.step('credit', book('credit', reference, isHeldIn('stepping')), patient)
    await flow.child(statement, reference)
    return result
  })
  return { payment, statement }
}
