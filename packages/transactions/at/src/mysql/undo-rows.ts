/**
 * Restores rows. Constraints may require a certain order: another row may still hold a unique
 * value, or a parent row may be restored later. The server rolls back only the failed statement, so
 * such a row is retried after the others, for as long as each pass makes progress.
 */
import {
  errnoOf,
  nonStrictModeSql,
  strictModeSql,
  type MysqlSession,
} from '@settee/drivers/internal/mysql'
import type { Row } from '../undo/undo-log.ts'
import { isForbidden, quoteName, writeLiteral } from './column-types.ts'
import { keyCondition, keyOf, valueIn } from './images.ts'
import type { Column, Table } from './table.ts'
import {
  findFixedOffsets,
  instantIn,
  localTimeSql,
  seesTimeZone,
  setTimeZone,
} from './time-zones.ts'

/** A change of one row. `from` is undefined for an insertion, and `to` for a deletion. */
export interface RowChange {
  readonly from: Row | undefined
  readonly to: Row | undefined
}

/** Longest INSERT of several rows, in characters. */
const maxInsertLength = 256 * 1024

/**
 * Fewer rows are deleted one by one. If a DELETE names a large part of a table, MariaDB scans and
 * locks all rows, and the statement takes no index hint.
 */
const minDeleteRows = 100

/**
 * The errors that another order of the rows may avoid: a duplicate key, an existing child row, and
 * a missing parent row.
 */
const orderErrors: ReadonlySet<number> = new Set([1062, 1451, 1452])

/**
 * @param timeZone that of the statement that is undone; undefined for that of the server.
 * @throws the server's error for a row that cannot be restored in any order.
 */
export async function changeRows(
  session: MysqlSession,
  table: Table,
  columns: readonly Column[],
  changes: readonly RowChange[],
  timeZone: string | undefined,
): Promise<void> {
  const apply: Apply = (some) => runEach(session, table, columns, some)
  if (!seesTimeZone(table)) return changeInAnyOrder(session, changes, apply)
  await setTimeZone(session, timeZone)
  try {
    const rows = changes.flatMap(({ to }) => to ?? [])
    const offsets = await findFixedOffsets(session, table, rows)
    await changeInAnyOrder(session, changes, async (some) => {
      for (const [offset, group] of Map.groupBy(some, ({ to }) => to && offsets.get(to))) {
        if (offsets.size > 0) await setTimeZone(session, offset ?? timeZone)
        await apply(group)
      }
    })
  } finally {
    await setTimeZone(session, '+00:00').catch(() => session.destroy())
  }
}

type Apply = (changes: readonly RowChange[]) => Promise<void>

async function changeInAnyOrder(
  session: MysqlSession,
  changes: readonly RowChange[],
  apply: Apply,
): Promise<void> {
  // Usually all rows can be restored together.
  const isDone = await tryInBulk(session, changes, apply)
  if (isDone) return
  let pendingChanges = changes
  let failure: unknown
  while (pendingChanges.length > 0) {
    const failedChanges: RowChange[] = []
    for (const change of pendingChanges) {
      try {
        await apply([change])
      } catch (error) {
        if (!orderErrors.has(errnoOf(error) ?? 0)) throw error
        failure = error
        failedChanges.push(change)
      }
    }
    if (failedChanges.length === pendingChanges.length) throw failure
    pendingChanges = failedChanges
  }
}

/**
 * If the changes are all insertions, or many deletions, tries to apply them with few statements.
 * Returns whether that succeeded.
 */
async function tryInBulk(
  session: MysqlSession,
  changes: readonly RowChange[],
  apply: Apply,
): Promise<boolean> {
  const isInsert = changes.length > 1 && changes.every(({ from }) => from === undefined)
  const isDelete = changes.length >= minDeleteRows && changes.every(({ to }) => to === undefined)
  if (!isInsert && !isDelete) return false
  await session.run('SAVEPOINT settee_undo')
  try {
    await apply(changes)
    return true
  } catch (error) {
    if (!orderErrors.has(errnoOf(error) ?? 0)) throw error
    await session.run('ROLLBACK TO SAVEPOINT settee_undo')
    return false
  }
}

async function runEach(
  session: MysqlSession,
  table: Table,
  columns: readonly Column[],
  changes: readonly RowChange[],
): Promise<void> {
  for (const { sql, isNonStrict } of statementsOf(table, columns, changes)) {
    if (!isNonStrict) {
      await session.run(sql)
      continue
    }
    await session.run(nonStrictModeSql)
    try {
      await session.run(sql)
    } finally {
      await session.run(strictModeSql)
    }
  }
}

interface Statement {
  readonly sql: string
  /** True if it writes a value that the column's type forbids, and so needs a non-strict mode. */
  readonly isNonStrict: boolean
}

function* statementsOf(
  table: Table,
  columns: readonly Column[],
  changes: readonly RowChange[],
): Generator<Statement> {
  const addedRows = changes.flatMap(({ from, to }) => (from === undefined && to ? [to] : []))
  const removedRows = changes.flatMap(({ from, to }) => (to === undefined && from ? [from] : []))
  if (removedRows.length > 0) {
    yield {
      sql: `DELETE FROM ${table.sql} WHERE ${keyCondition(table, removedRows)}`,
      isNonStrict: false,
    }
  }
  yield* insertsOf(table, columns, addedRows)
  for (const { from, to } of changes) {
    if (from === undefined || to === undefined) continue
    const setColumns =
      keyOf(table, from) === keyOf(table, to)
        ? columns.filter(({ isPrimaryKey }) => !isPrimaryKey)
        : columns
    if (setColumns.length === 0) continue
    const list = setColumns.map(
      (column) => `${quoteName(column.name)} = ${literal(table, column, to)}`,
    )
    yield {
      sql: `UPDATE ${table.sql} SET ${list.join(', ')} WHERE ${keyCondition(table, [from])}`,
      isNonStrict: needsNonStrictMode(columns, to),
    }
  }
}

function* insertsOf(
  table: Table,
  columns: readonly Column[],
  rows: readonly Row[],
): Generator<Statement> {
  const names = columns.map(({ name }) => quoteName(name)).join(', ')
  let values: string[] = []
  let length = 0
  let isNonStrict = false
  for (const row of rows) {
    const text = `(${columns.map((column) => literal(table, column, row)).join(', ')})`
    if (values.length > 0 && length + text.length > maxInsertLength) {
      yield { sql: `INSERT INTO ${table.sql} (${names}) VALUES ${values.join(', ')}`, isNonStrict }
      values = []
      length = 0
      isNonStrict = false
    }
    values.push(text)
    length += text.length
    isNonStrict ||= needsNonStrictMode(columns, row)
  }
  if (values.length === 0) return
  yield { sql: `INSERT INTO ${table.sql} (${names}) VALUES ${values.join(', ')}`, isNonStrict }
}

function literal(table: Table, column: Column, row: Row): string {
  const instant = seesTimeZone(table) ? instantIn(row, column) : undefined
  return instant === undefined
    ? writeLiteral(column.type, valueIn(row, column.name))
    : localTimeSql(instant)
}

function needsNonStrictMode(columns: readonly Column[], row: Row): boolean {
  return columns.some(({ name, type }) => isForbidden(type, valueIn(row, name)))
}

/**
 * Whether a retry cannot succeed: a constraint or a trigger rejects the rows, a value no longer
 * fits its column, or a privilege was revoked.
 */
export function isPermanentFailure(error: unknown): boolean {
  // SIGNAL can choose any error number.
  const isSignal =
    error instanceof Error && 'sqlState' in error && String(error.sqlState).startsWith('45')
  return isSignal || permanentErrors.has(errnoOf(error) ?? 0)
}

const permanentErrors: ReadonlySet<number> = new Set([
  1048, // NULL in a NOT NULL column
  1062, // duplicate key
  1142, // no privilege on the table
  1143, // no privilege on a column
  1264, // out of range
  1265, // truncated
  1292, // invalid date or number
  1364, // no default
  1366, // invalid string or number
  1406, // too long
  1416, // invalid geometry
  1451, // a child row exists
  1452, // the parent row is missing
  1643, // SIGNAL of the class "not found"
  1644, // SIGNAL
  1906, // a generated column
  3105, // a generated column
  3140, // invalid JSON
  3141, // invalid JSON
  3643, // wrong spatial reference system
  3819, // a CHECK constraint fails
  4025, // a CHECK constraint fails
])
