/** How PostgreSQL runs and ends the local transaction of a branch (../branch.ts). */
import type { Outcome } from '@settee/drivers/internal'
import {
  sqlState,
  type Connection,
  type PgClient,
  type PgResult,
} from '@settee/drivers/internal/postgres'
import { messageOf } from '@settee/kit/internal'
import { waitForGlobalLocks, changesOf, commitBranch, type LocalCompletion } from '../branch.ts'
import { LocalTransaction } from '../local-transaction.ts'
import { packUndoLog } from '../undo/compression.ts'
import type { DeferredBeginSession } from './deferred-begin.ts'
import { isDefiniteFailure } from './definite-failure.ts'
import { foundRowsOf } from '../reads/found-rows.ts'
import type { AtEnvironment } from './environment.ts'
import { loadEngine } from './load-engine.ts'
import type { ChangePlan, OpaquePlan } from './plan.ts'
import type { Change } from './record/change.ts'
import type { Recording } from './record/recording.ts'
import { isAltered } from './record/refusals.ts'

/** A local transaction, with what must be done before its undo log is written. */
export class PostgresTransaction extends LocalTransaction {
  deferred: Change['deferred']
  /** True if the session's role may be one that cannot write the undo log. */
  needsUndoRole = false

  addChange({ undo, deferred, needsUndoRole }: Change): void {
    this.add(undo)
    if (this.deferred !== 'triggers') this.deferred = deferred ?? this.deferred
    this.needsUndoRole ||= needsUndoRole === true
  }
}

export interface BranchWork extends Pick<Recording, 'query' | 'send'> {
  readonly xid: string
  readonly plan: ChangePlan
}

/** Runs one statement as a separate branch. */
export async function runStatementAsBranch(
  environment: AtEnvironment,
  client: DeferredBeginSession,
  work: BranchWork,
  isRepeated = false,
): Promise<Outcome<PgResult>> {
  const { query, send } = work
  const local = new PostgresTransaction(work.xid, environment.clock.monotonic())
  const { prepareChange } = await loadEngine()
  const change = await prepareChange({ environment, client, query, send }, work.plan)
  client.beginWithNext()
  let result: PgResult
  try {
    const changeResult = await runChange(environment, client, local, work, change)
    result = changeResult.result
    local.addChange(changeResult)
    const conflict = await waitForGlobalLocks(environment, work.xid, changeResult.locked, 0)
    if (conflict !== undefined) {
      if (isNoWait(work.plan)) throw conflict.error
      await client.query({ text: 'ROLLBACK' })
      local.reads.noteConflict(conflict)
      return { conflict }
    }
  } catch (error) {
    await rollBack(client, error)
    invalidateTables(environment, error)
    if (isRepeated || !isAltered(error)) throw error
    return runStatementAsBranch(environment, client, work, true)
  }
  const outcome = await commitLocal(environment, client, local, 0)
  if ('result' in outcome) return { result }
  local.reads.noteConflict(outcome.conflict)
  return outcome
}

/** A connection that is running a statement. Only what is cached can be looked up on it. */
const busyConnection: Connection = { query: () => Promise.reject(new Error('it is busy')) }

/** Runs a prepared change, and tracks what it waits for and what it reads. */
export async function runChange(
  { reads, readStamp, blockedStatements }: AtEnvironment,
  client: Connection,
  { xid, reads: local }: PostgresTransaction,
  { plan, query: { values } }: Pick<BranchWork, 'plan' | 'query'>,
  change: () => Promise<Change>,
): Promise<Change> {
  const statement = { xid, plan, values, local, readStamp }
  const stopWatching = blockedStatements.watch(xid, () =>
    reads.findTargets(busyConnection, statement),
  )
  try {
    const done = await change().finally(stopWatching)
    await reads.noteChange(client, statement, foundRowsOf(done))
    return done
  } catch (error) {
    // The application may conclude from a violated constraint that a row exists.
    if (sqlState(error)?.startsWith('23'))
      await reads
        .noteChange(busyConnection, { ...statement, readStamp: undefined }, undefined)
        .catch(() => {})
    throw error
  }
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
  local: PostgresTransaction,
  lockWaitMs: number,
): Promise<Outcome<PgResult>> {
  const commit = (): Promise<Outcome<PgResult>> => {
    const changes = changesOf(local.xid, local.statements)
    return commitBranch(environment, changes, createCompletion(environment, client), lockWaitMs)
  }
  if (local.deferred === undefined && !local.needsUndoRole) return commit()
  return prepareCommit(environment, client, local).then(commit, async (error: unknown) => {
    await rollBack(client, error)
    throw error
  })
}

/** The plan of a statement that fires deferred triggers. */
export const deferredTriggersPlan: OpaquePlan = { kind: 'OPAQUE', calls: [] }

/**
 * Runs the deferred work before the registration: the writes of triggers must be recorded, and a
 * constraint lock only protects a value that the server has already checked.
 */
async function prepareCommit(
  environment: AtEnvironment,
  client: PgClient,
  local: PostgresTransaction,
): Promise<void> {
  const query = { text: 'SET CONSTRAINTS ALL IMMEDIATE' }
  if (local.deferred === 'constraints') await client.query(query)
  if (local.deferred === 'triggers') {
    const { prepareChange } = await loadEngine()
    const change = await prepareChange({ environment, client, query }, deferredTriggersPlan)
    local.addChange(await change())
  }
  if (local.needsUndoRole && local.statements.length > 0)
    await environment.roles.setUndoRole(client)
}

function createCompletion(environment: AtEnvironment, client: PgClient): LocalCompletion<PgResult> {
  const { undoTable } = environment
  return {
    commit: () => client.query({ text: 'COMMIT' }),
    commitWithLog: async (branch, log) =>
      undoTable.insertAndCommit(client, branch, await packUndoLog(log)),
    rollBack(error) {
      invalidateTables(environment, error)
      return rollBack(client, error)
    },
    isDefiniteFailure: (error) => isDefiniteFailure(client, error),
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

/** Clears the caches after an error that shows that a table, column, schema or right is gone. */
export function invalidateTables({ tables, roles }: AtEnvironment, error: unknown): void {
  const state = sqlState(error)
  if (state === '42P01' || state === '42703' || state === '3F000') tables.clear()
  if (state === '42501') roles.clear()
}
