/** How PostgreSQL runs and ends the local transaction of a branch (../branch.ts). */
import type { Outcome } from '@settee/drivers/internal'
import {
  sqlState,
  type PgClient,
  type PgQuery,
  type PgResult,
} from '@settee/drivers/internal/postgres'
import { messageOf } from '@settee/kit/internal'
import { waitForGlobalLocks, changesOf, commitBranch, type LocalCompletion } from '../branch.ts'
import { LocalTransaction } from '../local-transaction.ts'
import { packUndoLog } from '../undo/compression.ts'
import type { DeferredBeginSession } from './deferred-begin.ts'
import type { AtEnvironment } from './environment.ts'
import { prepareChange } from './images.ts'
import type { ChangePlan } from './plan.ts'

/** Runs one statement as a separate branch. */
export async function runStatementAsBranch(
  environment: AtEnvironment,
  client: DeferredBeginSession,
  work: { readonly xid: string; readonly plan: ChangePlan; readonly query: PgQuery },
): Promise<Outcome<PgResult>> {
  const local = new LocalTransaction(work.xid)
  const change = await prepareChange(environment, client, work.plan, work.query)
  client.beginWithNext()
  let result: PgResult
  try {
    const changeResult = await change()
    result = changeResult.result
    local.add(changeResult.undo)
    const conflict = await waitForGlobalLocks(environment, work.xid, changeResult.locked, 0)
    if (conflict !== undefined) {
      if (isNoWait(work.plan)) throw conflict.error
      await client.query({ text: 'ROLLBACK' })
      return { conflict }
    }
  } catch (error) {
    await rollBack(client, error)
    invalidateTables(environment, error)
    throw error
  }
  const outcome = await commitLocal(environment, client, local, 0)
  return 'conflict' in outcome ? outcome : { result }
}

/** Whether the statement has NOWAIT. */
export function isNoWait(plan: ChangePlan): boolean {
  return plan.kind === 'LOCK' && plan.isNoWait
}

/**
 * Commits a local transaction as a branch.
 * @param lockWaitMs maximum wait for global locks in ms, with the row locks held.
 */
export function commitLocal(
  environment: AtEnvironment,
  client: PgClient,
  { xid, statements }: LocalTransaction,
  lockWaitMs: number,
): Promise<Outcome<PgResult>> {
  const completion = createCompletion(environment, client)
  return commitBranch(environment, changesOf(xid, statements), completion, lockWaitMs)
}

function createCompletion(
  { undoTable }: AtEnvironment,
  client: PgClient,
): LocalCompletion<PgResult> {
  return {
    commit: () => client.query({ text: 'COMMIT' }),
    commitWithLog: async (branch, log) =>
      undoTable.insertAndCommit(client, branch, await packUndoLog(log)),
    rollBack: (error) => rollBack(client, error),
    // The failure is certain if nothing was sent, or if the server reported the failure and is
    // still connected.
    isDefiniteFailure: (error) =>
      isUnsent(error) ||
      (client.isLost?.() === false ? sqlState(error) !== undefined : hasErrorSeverity(error)),
    isDuplicateUndoRow: (error) => undoTable.isDuplicateUndoRow(error),
  }
}

/** Rolls back after `error`; the caller still receives `error`. */
export async function rollBack(client: PgClient, error: unknown): Promise<void> {
  try {
    await client.query({ text: 'ROLLBACK' })
  } catch (rollbackError) {
    if (error instanceof Error) error.cause ??= messageOf(rollbackError)
  }
}

/** Clears the table cache after an error that shows that a table or column has changed. */
export function invalidateTables({ tables }: AtEnvironment, error: unknown): void {
  const state = sqlState(error)
  if (state === '42P01' || state === '42703') tables.clear()
}

/** Matches the driver's error for a connection that was already broken. */
function isUnsent(error: unknown): boolean {
  return error instanceof Error && error.message.endsWith('is not queryable')
}

/** Whether the severity is ERROR, as opposed to FATAL, which ends the connection. */
function hasErrorSeverity(error: unknown): boolean {
  return error instanceof Error && 'severity' in error && error.severity === 'ERROR'
}
