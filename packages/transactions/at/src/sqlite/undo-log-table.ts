/**
 * The table undo_log. It has one row for each branch, which records the branch's changes until its
 * global transaction ends. Seata's equivalent: script/db/mysql.sql and
 * org.apache.seata.rm.datasource.undo.UndoLogManager.
 */
import {
  describeDroppedTable,
  markOf,
  readMarksSql,
  txError,
  type UndoLogKey,
} from '@settee/tx/internal/resource'
import type { DatabaseSync } from 'node:sqlite'
import { checkUndoContext, undoContext } from '../undo/undo-context.ts'
import type { BranchKey } from '../undo/undo-log.ts'
import { prepareExact } from './exact-statements.ts'

const createSql = `
CREATE TABLE IF NOT EXISTS undo_log (
  branch_id     BIGINT       NOT NULL,
  xid           VARCHAR(128) NOT NULL,
  context       VARCHAR(128) NOT NULL,
  rollback_info LONGBLOB     NOT NULL,
  log_status    INT          NOT NULL,
  log_created   DATETIME     NOT NULL,
  log_modified  DATETIME     NOT NULL,
  CONSTRAINT ux_undo_log UNIQUE (xid, branch_id)
);
CREATE INDEX IF NOT EXISTS ix_log_created ON undo_log (log_created);`

const logStatus = { normal: 0n, globalFinished: 1n } as const

export interface UndoLogTable {
  /** Stores the log of phase one; its time is `nowMs` since the Unix epoch. */
  insert(branch: BranchKey, log: string, nowMs: number): void
  /** Inserts the rollback marker, which makes a late phase one fail. */
  insertRollbackMarker(branch: BranchKey, nowMs: number): void
  /**
   * The log of a branch: undefined if it has no row, null if it has a rollback marker.
   * @throws SETTEE_TX_BAD_UNDO_LOG when it was written in a form that cannot be read.
   */
  find(branch: BranchKey): string | null | undefined
  /** The branches that have an undo log. */
  list(limit: number): readonly BranchKey[]
  delete(branch: BranchKey): void
  /**
   * Deletes at most `limit` rollback markers older than `beforeMs`, and returns their number. Undo
   * logs are kept regardless of age: they hold the only copy of the previous rows until their
   * transaction ends.
   */
  deleteOlder(beforeMs: number, limit: number): number
  /** Undo logs that are at least `ageMs` old at `nowMs`, the oldest first. */
  findOld(nowMs: number, ageMs: number, limit: number): readonly UndoLogKey[]
}

const sqliteBusy = 5

/** An empty table in place of a dropped one would make every open rollback look finished. */
function createOnce(database: DatabaseSync): void {
  const mark = markOf('undo_log', database.prepare(readMarksSql).get())
  const findTable = "SELECT 1 FROM main.sqlite_schema WHERE name = 'undo_log'"
  if (mark.state === 'set' && database.prepare(findTable).get() === undefined) {
    const harm = 'the changes of open transactions stay after their rollback'
    throw txError(
      'SETTEE_TX_SQLITE_UNUSABLE',
      describeDroppedTable('undo_log', harm, mark.removeSql),
    )
  }
  database.exec(createSql)
  try {
    if (mark.state === 'missing') database.exec(mark.addSql)
  } catch (error) {
    // Another process is writing. The next start adds the mark.
    if ((error as { readonly errcode?: number }).errcode !== sqliteBusy) throw error
  }
}

/**
 * Creates the table, unless the database has had it before.
 * @throws SETTEE_TX_SQLITE_UNUSABLE if it has been dropped.
 */
export function createUndoLogTable(database: DatabaseSync): UndoLogTable {
  createOnce(database)
  const insertRow = prepareExact(
    database,
    `INSERT INTO main.undo_log
       (branch_id, xid, context, rollback_info, log_status, log_created, log_modified)
     VALUES ($1, $2, $3, $4, $5, $6, $6)`,
  )
  const selectRow = prepareExact(
    database,
    `SELECT context, log_status, rollback_info FROM main.undo_log
     WHERE xid = $1 AND branch_id = $2`,
  )
  const deleteRow = prepareExact(
    database,
    `DELETE FROM main.undo_log WHERE xid = $1 AND branch_id = $2`,
  )
  const deleteOldRows = prepareExact(
    database,
    `DELETE FROM main.undo_log WHERE rowid IN
       (SELECT rowid FROM main.undo_log
        WHERE log_created < $1 AND log_status <> ${logStatus.normal}
        ORDER BY log_created LIMIT $2)`,
  )

  const findRows = prepareExact(
    database,
    `SELECT xid, branch_id, log_created FROM main.undo_log
     WHERE log_created < $1 AND log_status = ${logStatus.normal}
       AND branch_id <= ${Number.MAX_SAFE_INTEGER}
     ORDER BY log_created LIMIT $2`,
  )

  function insert(branch: BranchKey, log: string, status: bigint, nowMs: number): void {
    insertRow.run({
      $1: BigInt(branch.branchId),
      $2: branch.xid,
      $3: undoContext,
      $4: Buffer.from(log),
      $5: status,
      $6: timestampOf(nowMs),
    })
  }

  return {
    insert: (branch, log, nowMs) => insert(branch, log, logStatus.normal, nowMs),
    insertRollbackMarker: (branch, nowMs) => insert(branch, '{}', logStatus.globalFinished, nowMs),
    find({ xid, branchId }) {
      const row = selectRow.get({ $1: xid, $2: BigInt(branchId) })
      if (row === undefined) return undefined
      if (row['log_status'] !== logStatus.normal) return null
      checkUndoContext(String(row['context']))
      const log = row['rollback_info']
      return log instanceof Uint8Array ? Buffer.from(log).toString() : String(log)
    },
    list: (limit) => listRows(database, limit),
    delete({ xid, branchId }) {
      deleteRow.run({ $1: xid, $2: BigInt(branchId) })
    },
    deleteOlder(beforeMs, limit) {
      return Number(deleteOldRows.run({ $1: timestampOf(beforeMs), $2: limit }).changes)
    },
    findOld: (nowMs, ageMs, limit) =>
      findRows.all({ $1: timestampOf(nowMs - ageMs), $2: limit }).map((row) => ({
        xid: String(row['xid']),
        branchId: Number(row['branch_id']),
        ageMs: nowMs - Date.parse(`${String(row['log_created']).replace(' ', 'T')}Z`),
      })),
  }
}

function listRows(database: DatabaseSync, limit: number): readonly BranchKey[] {
  const sql = `SELECT xid, branch_id FROM main.undo_log WHERE log_status = ${logStatus.normal} LIMIT ${limit}`
  const rows = prepareExact(database, sql).all()
  return rows.map((row) => ({ xid: String(row['xid']), branchId: row['branch_id'] as bigint }))
}

/** Formats a time in UTC, such as `2026-01-31 12:00:00.000`. Such texts sort chronologically. */
function timestampOf(ms: number): string {
  return new Date(ms).toISOString().replace('T', ' ').slice(0, 23)
}
