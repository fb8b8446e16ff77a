/** Decides whether a statement that names no written table can be sent unchanged. */
import { refuse, type EndRead } from '@settee/drivers/internal'
import type { Connection, OnRead, PgQuery } from '@settee/drivers/internal/postgres'
import { branchXid } from '@settee/tx/internal/resource'
import type { ReadingStatement } from '../reads/read-tracker.ts'
import { Effect } from './catalog/routine-source.ts'
import type { AtEnvironment } from './environment.ts'
import { isTransactionPlan, plansOf, type OpaquePlan, type PassPlan, type Plan } from './plan.ts'

/**
 * Returns an opaque plan if the statement's functions or views may write.
 * @throws SETTEE_TX_UNSUPPORTED_SQL if they write, and the statement's rows are fetched later.
 */
export async function resolvePass(
  { tables }: AtEnvironment,
  client: Connection,
  plan: PassPlan,
): Promise<PassPlan | OpaquePlan> {
  const { effect, refusal } = await tables.routines.check(client, plan.calls)
  if (effect === Effect.none) return plan
  if (plan.isStreamed !== true) return { kind: 'OPAQUE', calls: plan.calls, sources: plan.sources }
  if (effect === Effect.writes || refusal !== undefined) throw refuseCursor()
  return plan
}

/** Whether postgres.js may send a statement unchanged, on any connection of its pool. */
export async function passesOnPool(
  environment: AtEnvironment,
  pool: Connection,
  { text, values }: PgQuery,
  onRead: OnRead,
): Promise<boolean> {
  const plan = await environment.planOf(pool, text)
  if (isTransactionPlan(plan)) {
    throw refuse(
      `${plan.kind} on a pool`,
      'the next query may run on a different connection',
      'use sql.begin() or sql.reserve()',
    )
  }
  for (const one of plansOf(plan)) {
    if (one.kind !== 'PASS' || (await resolvePass(environment, pool, one)) !== one) return false
  }
  await beginRead(environment, pool, { plan, values, xid: branchXid(), local: undefined }, onRead)
  return true
}

/** Call it before the driver sends a statement unchanged. */
export async function beginRead(
  { reads, readStamp }: AtEnvironment,
  client: Connection,
  statement: Pick<ReadingStatement, 'xid' | 'values' | 'local'> & { readonly plan: Plan },
  onRead?: OnRead,
): Promise<void> {
  const ends: EndRead[] = []
  for (const plan of plansOf(statement.plan)) {
    const end = 'calls' in plan && (await reads.begin(client, { ...statement, plan, readStamp }))
    if (end) ends.push(end)
  }
  if (ends.length === 0) return
  // The results of several statements cannot be told apart.
  onRead?.(statement.plan.kind === 'MANY' ? () => ends.forEach((end) => end()) : ends[0]!)
}

export function refuseCursor(): Error {
  return refuse(
    'a cursor or stream that writes or locks',
    'it talks to the server directly and bypasses the undo log',
    'use query(text, values), or run it outside of the global transaction',
  )
}
