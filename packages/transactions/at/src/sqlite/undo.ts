/**
 * Phase two on a SQLite database: rolls a branch back by its undo log.
 */
import type { RepairChoice } from '@settee/tx/internal/resource'
import {
  checkRowsUnchanged,
  dirtyReportOf,
  needsOperator,
  withDirtyRows,
  type DirtyReport,
} from '../dirty-report.ts'
import { decodeUndoLog } from '../undo/jackson-codec.ts'
import type { BranchKey, BranchUndoLog } from '../undo/undo-log.ts'
import type { Connection } from './connection.ts'
import { findDirtyRows, undoRows } from './undo-rows.ts'

/**
 * Logs up to this length can always be read, even if maxUndoLength was lowered after they were
 * written.
 */
const minReadableLength = 64 * 2 ** 20

export interface UndoOptions {
  readonly nowMs: number
  /** Longest undo log that phase one stores, in characters. */
  readonly maxUndoLength: number
  /** The operator's choice for dirty rows. */
  readonly choice: RepairChoice | undefined
  /** The digest of the dirty rows for which the operator has chosen. */
  readonly digest?: string | undefined
}

/**
 * Rolls a branch back; the caller holds the lease of the connection. If there is no undo log, it
 * writes a rollback marker, which makes a late phase one fail.
 * @returns the report if an operator must decide; nothing has changed then.
 * @throws errors that a retry may overcome, such as a busy file.
 */
export async function undoBranch(
  connection: Connection,
  branch: BranchKey,
  options: UndoOptions,
): Promise<{ readonly dirty: DirtyReport | undefined }> {
  const { database } = connection
  // Turn foreign keys off, because the undo log already contains the cascaded changes. This must
  // happen before BEGIN: the pragma has no effect inside a transaction.
  const enforcesReferences = database.prepare('PRAGMA foreign_keys').get()!['foreign_keys'] === 1
  if (enforcesReferences) database.exec('PRAGMA foreign_keys = OFF')
  try {
    await connection.begin()
    undoInTransaction(connection, branch, options, enforcesReferences)
    database.exec('COMMIT')
    return { dirty: undefined }
  } catch (error) {
    connection.rollback()
    const dirty = dirtyReportOf(branch, error)
    if (dirty === undefined) throw error
    return { dirty }
  } finally {
    if (enforcesReferences) database.exec('PRAGMA foreign_keys = ON')
  }
}

function undoInTransaction(
  { database, undoLogs }: Connection,
  branch: BranchKey,
  { nowMs, maxUndoLength, choice, digest }: UndoOptions,
  enforcesReferences: boolean,
): void {
  const log = undoLogs.find(branch)
  if (log === null) return
  if (log === undefined) {
    undoLogs.insertRollbackMarker(branch, nowMs)
    return
  }
  const decodedLog = readLogOrDiscard(log, maxUndoLength, choice)
  // The transaction has the write lock of the whole database.
  const dirtyRows = decodedLog && digest !== undefined ? findDirtyRows(database, decodedLog) : []
  if (digest !== undefined) checkRowsUnchanged(dirtyRows, digest)
  try {
    if (decodedLog !== undefined) undoRows(database, decodedLog, { enforcesReferences, choice })
  } catch (error) {
    throw withDirtyRows(error, dirtyRows)
  }
  undoLogs.delete(branch)
}

/** @throws SETTEE_TX_BAD_UNDO_LOG. */
export function readLog(text: string, maxUndoLength: number): BranchUndoLog {
  return decodeUndoLog(text, { maxLength: Math.max(maxUndoLength, minReadableLength) })
}

/** The operator may discard an unreadable log by choosing `now`; the rows then stay as they are. */
function readLogOrDiscard(
  text: string,
  maxUndoLength: number,
  choice: RepairChoice | undefined,
): BranchUndoLog | undefined {
  try {
    return readLog(text, maxUndoLength)
  } catch (error) {
    if (choice !== 'now' || !needsOperator(error)) throw error
    return undefined
  }
}
