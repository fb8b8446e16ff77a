/**
 * Phase one of AT mode: commits a local transaction as a branch. All databases share this code.
 *
 * ```
 * BEGIN → statements with images → register branch → INSERT undo_log, COMMIT
 * ```
 *
 * If a step after the registration has certainly failed, the branch is reported as PhaseOne_Failed.
 * If the connection breaks during COMMIT, the outcome is unknown and nothing is reported: phase two
 * then checks whether the undo row exists.
 */
import { refuse, type Conflict, type Outcome } from '@settee/drivers/internal'
import { isSetteeError, type SetteeError } from '@settee/kit/internal'
import {
  BranchType,
  lockOnlyXid,
  txError,
  txMessageCatalog,
  type InternalRegistration,
} from '@settee/tx/internal/resource'
import type { Long } from '@settee/wire/internal'
import type { BlockedStatements } from './blocked-statements.ts'
import { reportFailed, type LockEnvironment } from './global-lock.ts'
import type { LockFirst } from './lock-first.ts'
import { lockKeysOf, type LockableRecords } from './lock-keys.ts'
import type { OutsideTables } from './outside-tables.ts'
import type { OutsideWriteMonitor } from './outside-writes.ts'
import { noteCommit } from './retry-on-lock-conflict.ts'
import { changedColumnsOf } from './reads/changed-columns.ts'
import { waitForHolder } from './holder-wait.ts'
import { waitWithRowLocks } from './row-lock-wait.ts'
import { describeStatements } from './statement-text.ts'
import { encodeUndoLog, type SeataNamespace } from './undo/jackson-codec.ts'
import type { BranchKey, BranchUndoLog, StatementUndoLog } from './undo/undo-log.ts'
import { watchUndoLog } from './watch.ts'

export interface AtLimits {
  /** Maximum wait for global locks while the statement holds no row locks, in ms. */
  readonly lockWaitMs: number
  /** Maximum wait for global locks at COMMIT, while row locks are held, in ms. */
  readonly lockWaitWithRowLocksMs: number
  /** Maximum number of rows that one statement may change. */
  readonly maxRows: number
  /** Largest undo log of a branch, in characters. */
  readonly maxUndoLength: number
}

/** The dependencies and limits that all branches of one resource share. */
export interface BranchEnvironment extends LockEnvironment {
  readonly limits: AtLimits
  /** The Java package prefix of the Seata clients that may read the undo logs. */
  readonly undoNamespace: SeataNamespace
  readonly outsideWrites: OutsideWriteMonitor
  readonly outsideTables: OutsideTables
  readonly lockFirst?: LockFirst | undefined
  readonly blockedStatements: BlockedStatements
  /** Identifies the database of one connection. Only that connection's environment has it. */
  readonly readStamp?: (() => string | Promise<string>) | undefined
}

/** An undo record in phase one. */
export interface RecordedStatement extends StatementUndoLog {
  /** The global locks that it needs besides those of its rows. They are not part of the undo log. */
  readonly locks?: readonly LockableRecords[]
}

/** The changes of a local transaction. */
export interface LocalChanges {
  readonly xid: string
  /** In execution order. */
  readonly statements: readonly StatementUndoLog[]
  readonly lockKeys: string
}

/** The database-specific operations that end a local transaction. */
export interface LocalCompletion<Result> {
  /** Commits without writing an undo log. */
  commit(): Promise<Result>
  /** Writes the undo log, as JSON, and commits. Uses one round trip if possible. */
  commitWithLog(branch: BranchKey, log: string): Promise<Result>
  /** Rolls back after `error`. Never rejects, so that the caller still receives `error`. */
  rollBack(error: unknown): Promise<void>
  /** Whether `error` proves that nothing was committed. A lost connection does not prove it. */
  isDefiniteFailure(error: unknown): boolean
  /** Whether `error` means that the branch already has an undo row, left by an earlier rollback. */
  isDuplicateUndoRow(error: unknown): boolean
}

/**
 * Registers the branch, writes its undo log and commits. The local transaction ends in every case.
 * @param lockWaitMs maximum wait for global locks in ms, with the row locks held.
 */
export async function commitBranch<Result>(
  environment: BranchEnvironment,
  { xid, statements, lockKeys }: LocalChanges,
  completion: LocalCompletion<Result>,
  lockWaitMs: number,
): Promise<Outcome<Result>> {
  if (statements.length === 0) return { result: await completion.commit() }
  let branchId: Long
  try {
    branchId = await register(environment, {
      xid,
      branchType: BranchType.AT,
      resourceId: environment.resourceId,
      lockKeys,
      lockWaitMs,
      holdsRowLocks: true,
      statement: describeStatements(statements),
      changes: changedColumnsOf(statements),
      ...(environment.readStamp && { stamp: await environment.readStamp() }),
      ...(statements.some(({ extension }) => extension !== undefined) && { isExtended: true }),
    })
  } catch (error) {
    await completion.rollBack(error)
    if (!isSetteeError(error, 'SETTEE_TX_LOCK_CONFLICT')) throw error
    return { conflict: { error, lockKeys, isRead: false } }
  }
  noteCommit()
  if (xid === lockOnlyXid) return { result: await completion.commit() }
  try {
    const log = encodeWithinLimit(environment, { xid, branchId, statements })
    const write = (): Promise<Result> => completion.commitWithLog({ xid, branchId }, log)
    return { result: await watchUndoLog(environment, 'write', write) }
  } catch (error) {
    // A Settee error is a definite failure, because it is thrown before anything is sent to the
    // database.
    const isDefiniteFailure = isSetteeError(error) || completion.isDefiniteFailure(error)
    // Whatever the outcome, the next user of the connection must not find an open transaction.
    await completion.rollBack(error)
    if (isDefiniteFailure) await reportFailed(environment, xid, branchId)
    throw completion.isDuplicateUndoRow(error) ? rolledBackEarlyError(xid, branchId, error) : error
  }
}

/**
 * Registers a branch. The first attempt does not wait, so that its refusal names the holder. That
 * costs an extra round trip only when the branch has to wait anyway.
 */
function register(environment: BranchEnvironment, branch: InternalRegistration): Promise<Long> {
  const { port } = environment
  if (branch.lockWaitMs === 0) return port.registerBranch(branch)
  const attempt = { ...branch, lockWaitMs: 0 }
  return port.registerBranch(attempt).catch(async (error: unknown) => {
    const isLockConflict = isSetteeError(error, 'SETTEE_TX_LOCK_CONFLICT')
    if (!isLockConflict || error.details['failFast'] === true) throw error
    if (branch.xid !== lockOnlyXid)
      return waitForHolder(environment, { ...branch, error }, () => port.registerBranch(branch))
    await waitWithRowLocks(environment, branch.xid, branch, branch.lockWaitMs)
    return 0
  })
}

/** The changes of `statements`, with the global locks of their rows. */
export function changesOf(xid: string, statements: readonly RecordedStatement[]): LocalChanges {
  const locked = statements.map(changedRows)
  for (const { locks } of statements) if (locks !== undefined) locked.push(...locks)
  return { xid, statements, lockKeys: lockKeysOf(locked) }
}

export function changedRows({
  sqlType,
  beforeImage,
  afterImage,
}: StatementUndoLog): LockableRecords {
  return sqlType === 'DELETE' ? beforeImage : afterImage
}

function encodeWithinLimit(
  { limits, undoNamespace }: BranchEnvironment,
  log: BranchUndoLog,
): string {
  const subject = 'a local transaction'
  let text: string
  try {
    text = encodeUndoLog(log, undoNamespace)
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
    throw refuse(
      subject,
      'its undo log exceeds the maximum length of a string',
      'change fewer rows at a time',
    )
  }
  if (text.length <= limits.maxUndoLength) return text
  throw refuse(
    subject,
    `its undo log has ${text.length} characters, but the limit is ${limits.maxUndoLength}`,
    'change fewer rows at a time or raise maxUndoLength',
  )
}

function rolledBackEarlyError(xid: string, branchId: Long, cause: unknown): SetteeError {
  return txError(
    'SETTEE_TX_BRANCH_REFUSED',
    txMessageCatalog.format('at.rolledBackEarly', { branchId, xid }),
    { cause },
  )
}

/**
 * Checks whether another global transaction holds rows that SELECT … FOR UPDATE has locked, and
 * waits for those rows.
 * @param waitMs maximum wait; 0 checks once.
 */
export async function waitForGlobalLocks(
  environment: BranchEnvironment,
  xid: string,
  lockedRows: readonly LockableRecords[],
  waitMs: number,
): Promise<Conflict | undefined> {
  if (lockedRows.length === 0) return undefined
  const { port, resourceId } = environment
  const lockKeys = lockKeysOf(lockedRows)
  if (await port.isLockable(xid, resourceId, lockKeys, await environment.readStamp?.()))
    return undefined
  try {
    if (waitMs === 0) {
      throw txError(
        'SETTEE_TX_LOCK_CONFLICT',
        `another global transaction holds rows that SELECT … FOR UPDATE returned: ` +
          `${lockKeys.slice(0, 200)}; try again after that transaction has ended`,
      )
    }
    await waitWithRowLocks(environment, xid, { lockKeys }, waitMs)
    return undefined
  } catch (error) {
    if (!isSetteeError(error, 'SETTEE_TX_LOCK_CONFLICT')) throw error
    return { error, lockKeys, isRead: true }
  }
}
