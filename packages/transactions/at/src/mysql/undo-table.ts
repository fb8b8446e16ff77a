/**
 * The table `undo_log` in MySQL and MariaDB, and the statements on it. A log that is larger than a
 * protocol packet is split over several rows:
 *
 * ```
 * branch_id 71  serializer=jackson&compressorType=ZIP&map=4194304&subId=81,82   first part
 *           81  branchId=71                                                     second part
 *           82  branchId=71                                                     third part
 * ```
 *
 * Java clients can read this layout. If the ids do not fit into the column (VARCHAR(128)), the
 * context has `subIds=81-95` instead, which only Settee reads; Seata cannot write such a log at
 * all. The ids ascend, because Seata joins the parts in index order.
 *
 * Seata's equivalent: script/db/mysql.sql and org.apache.seata.rm.datasource.undo.mysql.
 */
import { errnoOf, type MysqlSession, type RawValue } from '@settee/drivers/internal/mysql'
import type { Random } from '@settee/kit/internal'
import { txError, type UndoLogKey } from '@settee/tx/internal/resource'
import type { PackedUndoLog } from '../undo/compression.ts'
import { readUndoContext, undoContext } from '../undo/undo-context.ts'
import type { UndoRow } from '../undo-branch.ts'
import type { BranchKey } from '../undo/undo-log.ts'
import { quoteName } from './column-types.ts'
import type { InternalStatement } from './compound-statement.ts'

/** log_status of a row that holds an undo log. */
const statusNormal = 0
/** log_status of a rollback marker: a row that keeps a late phase one from writing its undo log. */
const statusFinished = 1

/** The DDL that creates the undo table, if it is missing. Run it in a migration. */
export function mysqlUndoLogDdl(table = 'undo_log'): string {
  return `CREATE TABLE IF NOT EXISTS ${table} (
  branch_id     BIGINT       NOT NULL,
  xid           VARCHAR(128) NOT NULL,
  context       VARCHAR(128) NOT NULL,
  rollback_info LONGBLOB     NOT NULL,
  log_status    INT          NOT NULL,
  log_created   DATETIME(6)  NOT NULL,
  log_modified  DATETIME(6)  NOT NULL,
  PRIMARY KEY (xid, branch_id),
  KEY ix_log_created (log_created)
) ENGINE = InnoDB DEFAULT CHARSET = utf8mb4`
}

/** The name is inserted into SQL, so only plain identifiers are allowed. */
export function checkUndoLogTable(table: string): void {
  if (/^[A-Za-z_]\w*(\.[A-Za-z_]\w*)?$/.test(table)) return
  throw txError(
    'SETTEE_TX_UNSUPPORTED_SQL',
    `undoLogTable is ${JSON.stringify(table)}, but must be a plain name such as undo_log or ` +
      'app.undo_log',
  )
}

export interface UndoTable {
  /** The value of the option `undoLogTable`. */
  readonly name: string
  /** Whether the table exists. Only a positive result is cached. */
  exists(session: MysqlSession): Promise<boolean>
  /** Longest statement that the server accepts, in bytes. */
  maxStatementBytes(session: MysqlSession): Promise<number>
  /** Whether the table has AUTO_INCREMENT, as in older Seata schemas. Set by {@link exists}. */
  readonly hasAutoIncrement: boolean
  /** The INSERT statements that write a log. The branch's main row comes last. */
  insertOf(
    session: MysqlSession,
    branch: BranchKey,
    log: PackedUndoLog,
  ): Promise<readonly InternalStatement[]>
  /** Inserts the rollback marker, which keeps a late phase one from committing. */
  insertRollbackMarker(session: MysqlSession, branch: BranchKey): Promise<void>
  /**
   * Reads the row of a branch, with its parts joined. By default it locks the row until the local
   * transaction ends.
   */
  select(
    session: MysqlSession,
    branch: BranchKey,
    options?: { readonly isLocking: boolean },
  ): Promise<UndoRow | undefined>
  /** The branches that have an undo log; none if this user finds no such table. */
  list(session: MysqlSession, limit: number): Promise<readonly BranchKey[]>
  /** The branches of a global transaction that have an undo log, the latest first. */
  findBranches(session: MysqlSession, xid: string): Promise<readonly BranchKey[]>
  delete(session: MysqlSession, branches: readonly BranchKey[]): Promise<void>
  /**
   * Deletes at most `limit` rollback markers older than `saveDays` days, and returns their number.
   * Undo logs are kept regardless of age, because their rollback may be waiting for an operator.
   */
  deleteOld(session: MysqlSession, saveDays: number, limit: number): Promise<number>
  /** Rows that hold an undo log and are at least `ageMs` old. */
  findOld(session: MysqlSession, ageMs: number, limit: number): Promise<readonly UndoLogKey[]>
}

export interface UndoTableOptions {
  /** The table name, optionally qualified with a database. */
  readonly name: string
  /** The resource's own database. */
  readonly database: string | undefined
  readonly random: Random
}

/**
 * The fraction of a packet that one part may use. It is below one half, because hexadecimal
 * encoding doubles the size of a part.
 */
const packetFraction = 0.4

const whereTableSql = 'WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ?'

/** The length of the column `context`. */
const maxContextLength = 128

/**
 * The upper bound for the first id of a log's parts. The shorter the ids, the more of them fit into
 * the context.
 */
const maxPartId = 1_000_000_000

/** @param database the resource's own database. */
export function undoTableSql(name: string, database: string | undefined): string {
  const [table = '', schema = database] = name.split('.').toReversed()
  return schema === undefined ? quoteName(table) : `${quoteName(schema)}.${quoteName(table)}`
}

/**
 * Uses UTC, like the phase-two connections, because the application's session may use any zone.
 * @param values the branch id, xid, context, log and status, as SQL.
 */
export function buildUndoInsert(tableSql: string, values: string): string {
  return (
    `INSERT INTO ${tableSql} (branch_id, xid, context, rollback_info, log_status, log_created, ` +
    `log_modified) VALUES (${values}, UTC_TIMESTAMP(6), UTC_TIMESTAMP(6))`
  )
}

export function createUndoTable({ name, database, random }: UndoTableOptions): UndoTable {
  const [table = '', schema = database] = name.split('.').toReversed()
  const sql = undoTableSql(name, database)
  let tableExists = false
  let hasAutoIncrement = false
  let packetBytes: number | undefined

  function insertRow({ branch, log }: LogRow, status: number): InternalStatement {
    return {
      sql: buildUndoInsert(sql, '?, ?, ?, ?, ?'),
      values: [branch.branchId, branch.xid, log.context, log.bytes, status],
    }
  }

  async function maxStatementBytes(session: MysqlSession): Promise<number> {
    if (packetBytes === undefined) {
      const { rows } = await session.run('SELECT @@max_allowed_packet')
      packetBytes = Number(rows[0]![0])
    }
    return packetBytes
  }

  return {
    name,
    maxStatementBytes,
    async exists(session) {
      if (tableExists) return true
      const { rows } = await session.run(
        `SELECT AUTO_INCREMENT, (SELECT COUNT(*) FROM information_schema.COLUMNS ${whereTableSql} ` +
          `AND EXTRA LIKE '%auto_increment%') FROM information_schema.TABLES ${whereTableSql}`,
        [schema, table, schema, table],
      )
      // Check both sources: MySQL's cached AUTO_INCREMENT counter may be stale, and MySQL may hide
      // a primary key column that it generated itself.
      hasAutoIncrement = rows.some(
        ([next, columnCount]) => next !== null || Number(columnCount) > 0,
      )
      tableExists = rows.length > 0
      return tableExists
    },
    get hasAutoIncrement() {
      return hasAutoIncrement
    },
    async insertOf(session, branch, log) {
      const parts = splitLog(branch, log, await maxStatementBytes(session), random)
      const [first, ...otherParts] = parts.map((part) => insertRow(part, statusNormal))
      return [...otherParts, first!]
    },
    async insertRollbackMarker(session, branch) {
      const log = { context: undoContext, bytes: Buffer.from('{}') }
      const { sql: text, values } = insertRow({ branch, log }, statusFinished)
      await session.run(text, values)
    },
    select: (session, ...rest) => selectRow(session, sql, ...rest),
    list: (session, limit) => listRows(session, sql, limit),
    findBranches: (session, xid) => selectBranches(session, sql, xid),
    delete: (session, branches) => deleteRows(session, sql, branches),
    async deleteOld(session, saveDays, limit) {
      const { affectedRows } = await session.run(
        `DELETE FROM ${sql} WHERE log_created <= NOW(6) - INTERVAL ? DAY ` +
          `AND log_status <> ${statusNormal} LIMIT ?`,
        [saveDays, limit],
      )
      return affectedRows
    },
    findOld: (session, ageMs, limit) => selectOld(session, sql, ageMs, limit),
  }
}

interface LogRow {
  readonly branch: BranchKey
  readonly log: PackedUndoLog
}

/** Splits a log into rows: the branch's main row, and one row for each further part. */
function splitLog(
  branch: BranchKey,
  { bytes, context }: PackedUndoLog,
  statementBytes: number,
  random: Random,
): readonly LogRow[] {
  const limit = Math.floor(statementBytes * packetFraction)
  const count = Math.ceil(bytes.length / limit)
  if (count <= 1) return [{ branch, log: { bytes, context } }]
  const firstId = 1 + Math.floor(random.float() * maxPartId)
  const ids = Array.from({ length: count - 1 }, (_, i) => firstId + i)
  const first = {
    context: splitContext(context, statementBytes, ids),
    bytes: bytes.subarray(0, limit),
  }
  const otherParts = ids.map((branchId, i) => ({
    branch: { xid: branch.xid, branchId },
    log: {
      context: partContext(branch),
      bytes: bytes.subarray((i + 1) * limit, (i + 2) * limit),
    },
  }))
  return [{ branch, log: first }, ...otherParts]
}

/** No database is selected, or the table does not exist, or the user has no privilege on it. */
const missingTableErrors: ReadonlySet<number | undefined> = new Set([1046, 1146, 1142])

async function listRows(
  session: MysqlSession,
  sql: string,
  limit: number,
): Promise<readonly BranchKey[]> {
  try {
    const { rows } = await session.run(
      `SELECT xid, branch_id FROM ${sql} WHERE log_status = ${statusNormal} ` +
        `AND context NOT LIKE 'branchId=%' LIMIT ${limit}`,
    )
    return rows.map(([xid, id]) => ({ xid: String(xid), branchId: BigInt(String(id)) }))
  } catch (error) {
    if (!missingTableErrors.has(errnoOf(error))) throw error
    return []
  }
}

async function selectRow(
  session: MysqlSession,
  sql: string,
  { xid, branchId }: BranchKey,
  { isLocking } = { isLocking: true },
): Promise<UndoRow | undefined> {
  const { rows } = await session.run(
    `SELECT context, rollback_info, log_status FROM ${sql} ` +
      `WHERE xid = ? AND branch_id = ?${isLocking ? ' FOR UPDATE' : ''}`,
    [xid, branchId],
  )
  const row = rows[0]
  if (row === undefined) return undefined
  const context = String(row[0])
  return {
    isRollbackMarker: Number(row[2]) !== statusNormal,
    async readLog() {
      const parts = await selectParts(session, sql, xid, partIdsOf(context))
      return { context, bytes: Buffer.concat([bytesOf(row[1]!), ...parts]) }
    },
  }
}

async function deleteRows(
  session: MysqlSession,
  sql: string,
  branches: readonly BranchKey[],
): Promise<void> {
  const xids = [...new Set(branches.map(({ xid }) => xid))]
  // Branch ids are unique across transactions, so xids and ids need not be matched as pairs.
  await session.run(
    `DELETE FROM ${sql} WHERE xid IN (${placeholders(xids)}) AND ` +
      `(branch_id IN (${placeholders(branches)}) OR context IN (${placeholders(branches)}))`,
    [...xids, ...branches.map(({ branchId }) => branchId), ...branches.map(partContext)],
  )
}

async function selectBranches(
  session: MysqlSession,
  sql: string,
  xid: string,
): Promise<readonly BranchKey[]> {
  const { rows } = await session.run(
    `SELECT branch_id FROM ${sql} WHERE xid = ? AND log_status = ${statusNormal} ` +
      "AND context NOT LIKE 'branchId=%' ORDER BY branch_id DESC",
    [xid],
  )
  return rows.map(([id]) => ({ xid, branchId: BigInt(String(id)) }))
}

async function selectOld(
  session: MysqlSession,
  sql: string,
  ageMs: number,
  limit: number,
): Promise<readonly UndoLogKey[]> {
  const { rows } = await session.run(
    'SELECT xid, branch_id, TIMESTAMPDIFF(MICROSECOND, log_created, NOW(6)) DIV 1000 ' +
      `FROM ${sql} WHERE log_status = ${statusNormal} AND branch_id > ${maxPartId} ` +
      `AND branch_id <= ${Number.MAX_SAFE_INTEGER} ` +
      'AND log_created <= NOW(6) - INTERVAL ? SECOND ORDER BY log_created LIMIT ?',
    [ageMs / 1000, limit],
  )
  return rows.map(([xid, branchId, age]) => ({
    xid: String(xid),
    branchId: Number(branchId),
    ageMs: Number(age),
  }))
}

function placeholders(values: readonly unknown[]): string {
  return values.map(() => '?').join(', ')
}

function partContext({ branchId }: BranchKey): string {
  return `branchId=${branchId}`
}

function splitContext(context: string, packetBytes: number, ids: readonly number[]): string {
  const start = `${context}&map=${packetBytes}`
  const contextWithIds = `${start}&subId=${ids.join(',')}`
  if (contextWithIds.length <= maxContextLength) return contextWithIds
  return `${start}&subIds=${ids[0]}-${ids.at(-1)}`
}

function partIdsOf(context: string): readonly string[] {
  const range = /(?:^|&)subIds=(\d{1,10})-(\d{1,10})(?:&|$)/.exec(context)
  if (range === null) return readUndoContext(context).subIds
  const first = Number(range[1])
  const count = Number(range[2]) - first + 1
  if (count < 1 || count > maxParts) throw damagedLogError(`its context lists ${count} parts`)
  return Array.from({ length: count }, (_, i) => String(first + i))
}

/** A sanity limit, which exceeds the number of parts of the largest possible log. */
const maxParts = 100_000

async function selectParts(
  session: MysqlSession,
  sql: string,
  xid: string,
  ids: readonly string[],
): Promise<Buffer[]> {
  const parts: Buffer[] = []
  // Read the parts one by one, because each nearly fills a packet.
  for (const id of ids) {
    const { rows } = await session.run(
      `SELECT rollback_info FROM ${sql} WHERE xid = ? AND branch_id = ?`,
      [xid, id],
    )
    if (rows[0] === undefined) throw damagedLogError(`its part ${id} is missing`)
    parts.push(bytesOf(rows[0][0]!))
  }
  return parts
}

function bytesOf(value: RawValue): Buffer {
  return typeof value === 'string' ? Buffer.from(value) : (value ?? Buffer.alloc(0))
}

function damagedLogError(reason: string): Error {
  return txError(
    'SETTEE_TX_BAD_UNDO_LOG',
    `the undo log cannot be used: ${reason}; inspect the rows in undo_log and check which client ` +
      'wrote them',
  )
}
