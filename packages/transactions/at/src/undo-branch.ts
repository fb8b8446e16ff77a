/**
 * Phase two, rollback: undoes a branch's changes with its undo log, in one local transaction.
 *
 * ```
 * undo row?  no  → write a rollback marker, which keeps a late phase one from committing
 *            a rollback marker (log_status ≠ 0) → nothing to do
 *            yes → statements from the last to the first:  now = before → nothing to do
 *                                                          now = after  → undo
 *                                                          else         → dirty, give up
 *                  delete the undo row
 * ```
 * Seata's equivalent: org.apache.seata.rm.datasource.undo.AbstractUndoLogManager.undo.
 */
import type { SetteeError } from '@settee/kit/internal'
import { BranchStatus } from '@settee/tx/internal/resource'
import type { ChangedRows, DirtyRow, RepairChoice } from '@settee/tx/internal/resource'
import type { BranchEnvironment } from './branch.ts'
import {
  checkRowsUnchanged,
  describeChanges,
  describeDirtyRows,
  dirtyReportOf,
  DirtyRowsError,
  sendDirtyReport,
  undoFailure,
  withDirtyRows,
  type DirtyImages,
  type DirtyReport,
  type SqlWriter,
} from './dirty-report.ts'
import { unpackUndoLog, type PackedUndoLog } from './undo/compression.ts'
import { readUndoLog, type ReadUndoLogOptions } from './undo/read-undo-log.ts'
import type { BranchKey, BranchUndoLog, StatementUndoLog } from './undo/undo-log.ts'

/** The row of a branch in the undo table. */
export interface UndoRow {
  /**
   * True for a rollback marker, which has no log and only keeps a late phase one from committing.
   */
  readonly isRollbackMarker: boolean
  /** @throws SETTEE_TX_BAD_UNDO_LOG when a part of the log is missing. */
  readLog(): Promise<PackedUndoLog>
}

/** A statement whose undo needs an operator. */
export interface DirtyStatement {
  readonly error: SetteeError
  /** Empty if the failure does not concern individual rows. */
  readonly rows: readonly DirtyImages[]
}

/** The operator's choice, and its progress while the statements of the branch are undone. */
export interface Repair {
  readonly choice: RepairChoice
  /** Table and key of the rows that already have their final state. */
  readonly settled: Set<string>
}

/** The database-specific operations of one rollback, inside its local transaction. */
export interface UndoWork {
  /** The row of the branch, locked until the local transaction ends. */
  select(branch: BranchKey): Promise<UndoRow | undefined>
  insertRollbackMarker(branch: BranchKey): Promise<void>
  delete(branch: BranchKey): Promise<void>
  /** Undoes the statements of a branch, or returns the reasons and the dirty rows that prevent it. */
  undo(
    statements: readonly StatementUndoLog[],
    choice: RepairChoice | undefined,
  ): Promise<readonly DirtyStatement[]>
  /**
   * Returns what `undo` would return without a choice, and changes nothing. The rows stay locked
   * until the local transaction ends.
   */
  preview(statements: readonly StatementUndoLog[]): Promise<readonly DirtyStatement[]>
  /** Runs the checks that are due at the end of the transaction, such as deferred constraints. */
  finish(): Promise<void>
}

/** The database-specific operations for rolling back branches. */
export interface UndoDialect {
  /**
   * Runs `work` in a new local transaction, with settings under which every value of an undo log is
   * unambiguous, regardless of the application's settings. Set `hasPreview` if `work` calls `preview`.
   */
  inTransaction(work: (undo: UndoWork) => Promise<void>, hasPreview?: boolean): Promise<void>
  /** Whether a retry cannot succeed, as when a constraint rejects a restored row. */
  isPermanentFailure(error: unknown): boolean
  /** Whether a late phase one has written its undo row concurrently. */
  isDuplicateUndoRow(error: unknown): boolean
  readonly writer: SqlWriter
}

export interface UndoOptions {
  readonly onDirty: (report: DirtyReport) => void
  /** The operator's choice for dirty rows. */
  readonly choice?: RepairChoice | undefined
  /** The digest of the dirty rows for which the operator has chosen. */
  readonly digest?: string | undefined
}

/** Maximum number of attempts when a late phase one commits its undo row concurrently. */
const maxAttempts = 3

/** Rolls a branch back. Rejects on failures that the coordinator should retry. */
export async function undoBranch(
  environment: BranchEnvironment,
  dialect: UndoDialect,
  branch: BranchKey,
  { choice, digest, onDirty }: UndoOptions,
): Promise<BranchStatus> {
  const { port, resourceId, limits } = environment
  const options = { maxUndoLength: limits.maxUndoLength, choice, digest }
  for (let remainingAttempts = maxAttempts - 1; ; remainingAttempts--) {
    try {
      await dialect.inTransaction(
        (work) => undoInTransaction(dialect, work, branch, options),
        digest !== undefined,
      )
      return BranchStatus.PhaseTwo_Rollbacked
    } catch (error) {
      const report = dirtyReportOf(branch, error)
      if (report !== undefined) {
        onDirty(report)
        await sendDirtyReport(port, resourceId, report)
        return BranchStatus.PhaseTwo_RollbackFailed_Unretryable
      }
      if (!dialect.isDuplicateUndoRow(error) || remainingAttempts === 0) throw error
    }
  }
}

/** Lists the rows that a branch has changed, for the operator who decides about them. */
export async function describeBranch(
  { limits }: BranchEnvironment,
  dialect: UndoDialect,
  branch: BranchKey,
): Promise<ChangedRows> {
  let statements: readonly StatementUndoLog[] = []
  await dialect.inTransaction(async (work) => {
    statements = await readRecords(await work.select(branch), branch, limits.maxUndoLength)
  })
  return describeChanges(statements)
}

/** The records of a branch's row in the undo table; none if it has no log. */
export async function readRecords(
  row: UndoRow | undefined,
  branch: BranchKey,
  maxUndoLength: number,
): Promise<readonly StatementUndoLog[]> {
  if (row?.isRollbackMarker !== false) return []
  return (await readRow(row, branch, { maxUndoLength, choice: undefined })).statements
}

function readRow(
  row: UndoRow,
  branch: BranchKey,
  options: ReadUndoLogOptions,
): Promise<BranchUndoLog> {
  return readUndoLog(branch, options, async (maxBytes) =>
    unpackUndoLog(await row.readLog(), maxBytes),
  )
}

async function undoInTransaction(
  dialect: UndoDialect,
  work: UndoWork,
  branch: BranchKey,
  options: ReadUndoLogOptions & Pick<UndoOptions, 'digest'>,
): Promise<void> {
  const row = await work.select(branch)
  if (row === undefined) return work.insertRollbackMarker(branch)
  if (row.isRollbackMarker) return
  const log = await readRow(row, branch, options)
  const describe = (dirtyStatements: readonly DirtyStatement[]): readonly DirtyRow[] =>
    describeDirtyRows(
      dirtyStatements.flatMap(({ rows }) => rows),
      dialect.writer,
    )
  let lockedRows: readonly DirtyRow[] = []
  try {
    if (options.digest !== undefined) {
      lockedRows = describe(await work.preview(log.statements))
      checkRowsUnchanged(lockedRows, options.digest)
    }
    const dirtyStatements = await work.undo(log.statements, options.choice)
    if (dirtyStatements.length > 0)
      throw new DirtyRowsError(dirtyStatements[0]!.error, describe(dirtyStatements))
    await work.finish()
  } catch (error) {
    throw withDirtyRows(dialect.isPermanentFailure(error) ? undoFailure(error) : error, lockedRows)
  }
  await work.delete(branch)
}

/** Continues after a dirty statement, so that the operator sees all dirty rows. */
export async function undoInReverse(
  statements: readonly StatementUndoLog[],
  choice: RepairChoice | undefined,
  undoOne: (
    statement: StatementUndoLog,
    repair: Repair | undefined,
  ) => Promise<DirtyStatement | undefined>,
): Promise<readonly DirtyStatement[]> {
  const repair = choice === undefined ? undefined : { choice, settled: new Set<string>() }
  const dirtyStatements: DirtyStatement[] = []
  for (const statement of statements.toReversed()) {
    const dirty = await undoOne(statement, repair)
    if (dirty === undefined) continue
    dirtyStatements.push(dirty)
    // Some servers reject all further statements once a constraint has failed.
    if (dirty.rows.length === 0) break
  }
  return dirtyStatements
}
