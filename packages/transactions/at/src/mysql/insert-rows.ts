/**
 * Runs INSERT and REPLACE and records the rows that they insert, change or delete.
 *
 * The rows are found by the key values in the statement, before and after it runs. MariaDB could
 * return them with RETURNING, but MySQL cannot, and the caller's result would lose affectedRows and
 * insertId, so both servers are treated alike. Generated keys come from the result: the first is
 * its insertId, and those of one statement are consecutive (but see generated-numbers.ts). The
 * number of rows found is checked against affectedRows.
 *
 * ```
 * INSERT                    run, read by key                            → INSERT
 * INSERT IGNORE, … SELECT   read by key, run, read by key: the new ones → INSERT
 * ON DUPLICATE KEY UPDATE   read by all unique keys, run, read again    → UPDATE, INSERT
 * REPLACE                   the same                                    → DELETE, INSERT
 * ```
 */
import { refuse } from '@settee/drivers/internal'
import type { StatementResult } from '@settee/drivers/internal/mysql'
import { txError } from '@settee/tx/internal/resource'
import { inQuotes } from '../in-quotes.ts'
import { isSameValue, quoteName } from './column-types.ts'
import { hasConcurrentInsert } from './concurrent-inserts.ts'
import {
  needsCheck,
  runFollowedBy,
  runInternal,
  verifyChecks,
  type Change,
  type Execution,
  type TableChange,
} from './execution.ts'
import { withFixedClock } from './fixed-clock.ts'
import { findGeneratedIds, mayInterleave } from './generated-numbers.ts'
import {
  imageColumns,
  imageOf,
  inCondition,
  keyCondition,
  keyOf,
  recordedColumns,
  sourceOf,
  storedColumns,
  type Image,
} from './images.ts'
import {
  keyMatch,
  queryRows,
  refuseUnknown,
  valueRows,
  type InsertRow,
  type InsertRows,
} from './insert-keys.ts'
import type { InsertPlan } from './plan.ts'
import { recordChange } from './record-change.ts'
import { deletion, insertion, updateOf, type Effect } from './row-effects.ts'
import { keyColumnOf, refuseNewKey } from './same-key.ts'
import type { Fragment } from './sql-fragment.ts'
import { isUnpredictable } from './stored-key.ts'
import type { Column, Table, UniqueKey } from './table.ts'
import { triggerColumns } from './triggers.ts'

interface Insert {
  readonly execution: Execution
  readonly plan: InsertPlan
  readonly table: Table
  readonly rows: readonly InsertRow[]
  /** The keys by which rows are found. */
  readonly keys: readonly UniqueKey[]
  /**
   * For each row, the condition that finds it; undefined for a row that has only a generated key.
   */
  readonly matches: readonly (Fragment | undefined)[]
  /**
   * True if other sessions may get AUTO_INCREMENT values between the values of this statement's
   * rows.
   */
  readonly isInterleaved: boolean
}

export async function runInsert(
  execution: Execution,
  plan: InsertPlan,
  table: Table,
): Promise<Change> {
  const isUpsert = plan.isReplace || plan.onDuplicate !== undefined
  const keys = table.uniqueKeys.filter(({ name, isPartial }) =>
    isUpsert ? !isPartial : name === table.keyName,
  )
  const { rows, text } = await readRows(execution, plan, table, keys)
  checkRowCount(execution, rows.length)
  const matches = rows.map((row) => matchOf(table, keys, row, isUpsert))
  const isAutoIncrementQuery = plan.source.kind === 'query' && matches.includes(undefined)
  const isInterleaved = isAutoIncrementQuery && (await mayInterleave(execution))
  const insert = { execution, plan, table, rows, keys, matches, isInterleaved }
  checkUniformKeys(insert)
  const assignedKey = triggerColumns(table, 'INSERT').find(({ isPrimaryKey }) => isPrimaryKey)
  if (assignedKey !== undefined && matches.includes(undefined)) throw refuseUnknown(assignedKey)
  const mayExist =
    isUpsert || assignedKey !== undefined || plan.isIgnore || plan.source.kind === 'query'
  const run = async (): Promise<Change> => {
    const before = mayExist ? await readMatches(insert) : emptyImage(table)
    const affected = effectsOf(plan, table).map((effect) => ({ table, effect, rows: before.rows }))
    return recordChange(execution, affected, async () => {
      const check = execution.environment.tables.checkOf(table, isUpsert)
      const checks = needsCheck(execution, check) ? [check] : []
      const result = await runFollowedBy(execution, text, checks[0]?.statements ?? [])
      verifyChecks(execution, checks, result.answers)
      return readChanges(insert, result, before)
    })
  }
  const clockColumn = findClockColumn(insert)
  if (clockColumn === undefined) return run()
  return withFixedClock(execution.session, 0, (isFixed) =>
    isFixed ? run() : Promise.reject(refuseUnknown(clockColumn)),
  )
}

/** A key column by which rows are found, and which gets the current time as its default. */
function findClockColumn({ rows, keys, matches }: Insert): Column | undefined {
  if (matches[0] === undefined) return undefined
  for (const { columns } of keys) {
    for (const column of columns) {
      if (column.clockDefault === undefined) continue
      const values = rows.map((row) => row.valueOf(column))
      if (values.some((value) => value.kind === 'sql' && value.readsClock === true)) return column
    }
  }
  return undefined
}

/** What the statement may do to the rows of its table. */
export function effectsOf({ isReplace, onDuplicate }: InsertPlan, table: Table): readonly Effect[] {
  if (onDuplicate === undefined) return isReplace ? [insertion, deletion] : [insertion]
  const names = onDuplicate.filter(({ isSame }) => !isSame).map(({ name }) => name)
  return [insertion, updateOf(table, names)]
}

async function readChanges(
  insert: Insert,
  result: StatementResult,
  before: Image,
): Promise<readonly TableChange[]> {
  const { execution, plan, rows, table } = insert
  const isUpsert = plan.isReplace || plan.onDuplicate !== undefined
  const after = await readAfter(insert, result, before)
  if (isUpsert) {
    await checkAllRowsFound(insert, { before, after })
    if (await hasConcurrentInsert(execution, table, before.rows, withoutKeys(table, after, before)))
      throw concurrentChangeError(table)
    return plan.isReplace
      ? buildReplaceChange(insert, result, before, after)
      : buildUpsertChange(insert, result, before, after)
  }
  const existingKeys = new Set(before.rows.map((row) => keyOf(table, row)))
  const insertedRows = after.rows.filter((row) => !existingKeys.has(keyOf(table, row)))
  const isPlainInsert = !plan.isIgnore && plan.source.kind === 'rows'
  const expected = result.affectedRows === -1 ? rows.length : result.affectedRows
  if (insertedRows.length !== expected || (isPlainInsert && insertedRows.length !== rows.length)) {
    throw rowsNotFoundError(table)
  }
  return [{ table, before: [], after: insertedRows }]
}

function readRows(
  execution: Execution,
  plan: InsertPlan,
  table: Table,
  keys: readonly UniqueKey[],
): Promise<InsertRows> {
  return plan.source.kind === 'rows'
    ? valueRows(execution, plan, table, keys)
    : queryRows(execution, plan, table, keys)
}

function checkRowCount({ environment }: Execution, count: number): void {
  const { maxRows } = environment.limits
  if (count <= maxRows) return
  throw refuse(
    `INSERT of more than ${maxRows} rows`,
    'every changed row is recorded and locked until the global transaction ends',
    'insert fewer rows at a time or raise maxRows',
  )
}

/** The condition that finds a new row, or the rows that it would conflict with. */
function matchOf(
  table: Table,
  keys: readonly UniqueKey[],
  row: InsertRow,
  isUpsert: boolean,
): Fragment | undefined {
  const parts = keys.flatMap((key) => {
    const match = keyMatch(table, key, row, isUpsert)
    return match === undefined ? [] : [match]
  })
  if (parts.length === 0) return undefined
  return parts.flatMap((part, i) => (i === 0 ? part : [' OR ', ...part]))
}

/** Requires that either all rows or none have a generated key. */
function checkUniformKeys({ matches }: Insert): void {
  const count = matches.filter((match) => match === undefined).length
  if (count === 0 || count === matches.length) return
  throw refuse(
    'an INSERT that mixes explicit and generated keys',
    'AT mode cannot determine the generated keys',
    'insert the two kinds of rows with separate statements',
  )
}

function emptyImage(table: Table): Image {
  return { tableName: table.name, rows: [] }
}

/** Reads and locks the rows whose keys match the key values in the statement. */
function readMatches({ execution, table, keys, matches }: Insert): Promise<Image> {
  const knownMatches = matches.filter((match) => match !== undefined)
  if (knownMatches.length === 0) return Promise.resolve(emptyImage(table))
  return readWhere(
    execution,
    table,
    knownMatches.flatMap((match, i) => (i === 0 ? match : [' OR ', ...match])),
    keys.every(({ name }) => name === table.keyName),
  )
}

async function readWhere(
  execution: Execution,
  table: Table,
  condition: Fragment,
  isByKey: boolean,
): Promise<Image> {
  const columns = recordedColumns(table)
  const list = imageColumns(columns, 't')
  const { rows } = await runInternal(execution, [
    `SELECT ${list} FROM ${sourceOf(table, isByKey)} WHERE `,
    ...condition,
    ' FOR UPDATE',
  ])
  return imageOf(table, columns, rows)
}

/** Reads the current state of the inserted rows and of the rows in the before image. */
async function readAfter(insert: Insert, result: StatementResult, before: Image): Promise<Image> {
  const { execution, table, matches } = insert
  if (matches.length === 0) return emptyImage(table)
  if (matches[0] === undefined) return readAutoIncrementRows(insert, result)
  const matchedImage = await readMatches(insert)
  const missingRows = withoutKeys(table, before, matchedImage)
  if (missingRows.length === 0) return matchedImage
  const movedImage = await readWhere(execution, table, [keyCondition(table, missingRows)], true)
  return { ...matchedImage, rows: [...matchedImage.rows, ...movedImage.rows] }
}

/**
 * Checks the images when they have fewer rows than the statement. That is harmless if rows of the
 * statement conflicted with each other. But if a row was stored under another key and is missing
 * from the images, this throws.
 */
async function checkAllRowsFound(
  { execution, matches, plan, rows, table }: Insert,
  { before, after }: { readonly before: Image; readonly after: Image },
): Promise<void> {
  const foundCount =
    after.rows.length + (plan.isReplace ? 0 : withoutKeys(table, before, after).length)
  if (foundCount >= rows.length) return
  const keys = new Set(table.uniqueKeys.flatMap(({ columns }) => columns.map(nameOf)))
  const setsKey = plan.onDuplicate?.some(({ isSame, name }) => !isSame && keys.has(lower(name)))
  const knownMatches = matches.filter((match) => match !== undefined)
  if (setsKey === true || knownMatches.length < rows.length) throw rowsNotFoundError(table)
  // The stored form of these keys cannot be predicted. If one of their values is not found, the
  // server may have converted it and changed another row.
  const unpredictableMatches = table.uniqueKeys
    .filter(({ columns }) => columns.some(({ type }) => isUnpredictable(type)))
    .flatMap((key) => rows.map((row) => keyMatch(table, key, row, true)))
  const expected = [...knownMatches, ...unpredictableMatches.filter((match) => match !== undefined)]
  const counts = expected.flatMap((match, i): Fragment => [
    i === 0 ? 'SELECT ' : ' + ',
    `EXISTS (SELECT 1 FROM ${table.sql} WHERE `,
    ...match,
    ')',
  ])
  const { rows: countRows } = await runInternal(execution, counts)
  if (Number(countRows[0]![0]) < expected.length) throw rowsNotFoundError(table)
}

const lower = (name: string): string => name.toLowerCase()
const nameOf = ({ name }: Column): string => lower(name)

function withoutKeys(table: Table, image: Image, excluded: Image): Image['rows'] {
  const keys = new Set(excluded.rows.map((row) => keyOf(table, row)))
  return image.rows.filter((row) => !keys.has(keyOf(table, row)))
}

/** Reads the rows with generated keys, starting from the first key. */
async function readAutoIncrementRows(insert: Insert, result: StatementResult): Promise<Image> {
  const { execution, isInterleaved, rows, table } = insert
  if (result.affectedRows === 0) return emptyImage(table)
  const autoIncrementColumn = table.primaryKey.find(({ isAutoIncrement }) => isAutoIncrement)
  // The conditions may lack the other columns of the key.
  const isByKey = autoIncrementColumn === table.primaryKey[0]
  if (autoIncrementColumn === undefined) throw rowsNotFoundError(table)
  const firstId = await readFirstGeneratedId(execution, result)
  if (isInterleaved) {
    const count = result.affectedRows === -1 ? rows.length : result.affectedRows
    const generatedIds = await findGeneratedIds(execution, table, autoIncrementColumn, {
      first: firstId,
      count,
    })
    if (generatedIds === undefined)
      throw insert.plan.isReplace || insert.plan.onDuplicate
        ? unseenRowError(table)
        : concurrentChangeError(table)
    const condition = inCondition(quoteName(autoIncrementColumn.name), generatedIds)
    return readWhere(execution, table, [condition], isByKey)
  }
  const step = BigInt(execution.state.autoIncrementIncrement)
  const conditions = rows.flatMap((row, i): Fragment => {
    const idCondition = [`${quoteName(autoIncrementColumn.name)} = ${firstId + BigInt(i) * step}`]
    const otherKeyConditions = table.primaryKey
      .filter((column) => column !== autoIncrementColumn)
      .flatMap((column) => otherMatch(row, column))
    return [i === 0 ? '(' : ' OR (', ...idCondition, ...otherKeyConditions, ')']
  })
  return readWhere(execution, table, conditions, isByKey)
}

function otherMatch(row: InsertRow, column: Column): Fragment {
  const value = row.valueOf(column)
  // The clock has moved on, but the generated number identifies the row.
  if (value.kind === 'sql' && value.readsClock === true) return []
  if (value.kind === 'sql') return [` AND ${quoteName(column.name)} = `, ...value.sql]
  throw refuse(
    'an INSERT',
    `the value of key column ${inQuotes(column.name)} is not known`,
    'specify the value in the statement',
  )
}

async function readFirstGeneratedId(
  { session }: Execution,
  result: StatementResult,
): Promise<bigint> {
  if (result.affectedRows !== -1) return BigInt(result.insertId)
  // With RETURNING the result has rows and no insertId.
  const { rows } = await session.run('SELECT LAST_INSERT_ID()')
  return BigInt(String(rows[0]![0]))
}

function buildUpsertChange(
  { plan, rows, table }: Insert,
  { affectedRows }: StatementResult,
  before: Image,
  after: Image,
): readonly TableChange[] {
  const afterByKey = new Map(after.rows.map((row) => [keyOf(table, row), row]))
  const insertedRows = withoutKeys(table, after, before)
  const updatedRows = before.rows.map((row) => {
    const match = afterByKey.get(keyOf(table, row))
    if (match !== undefined) return match
    const [key] = plan.onDuplicate!.flatMap(({ name }) => keyColumnOf(table, name) ?? [])
    throw key === undefined ? rowsNotFoundError(table) : refuseNewKey(table, key)
  })
  // In affectedRows each row of the statement counts once, and once more if it changes an existing
  // row. A higher count means that a row was changed without an image. The check is skipped if rows
  // of the statement conflict with each other, because such rows are counted more often.
  const changedRows = updatedRows.filter((row, i) => !isSameRow(table, row, before.rows[i]!))
  const maxAffectedRows = rows.length + changedRows.length
  const hasAllRows = insertedRows.length + updatedRows.length >= rows.length
  if (affectedRows !== -1 && hasAllRows && affectedRows > maxAffectedRows)
    throw unseenRowError(table)
  // Between the two images, another session may have given one of the key values to a further row.
  // That row looks inserted, so a rollback would delete it.
  const hasConflict = before.rows.length > 0 && triggerColumns(table, 'INSERT').length === 0
  const conflictCount = Math.max(changedRows.length, Number(hasConflict))
  const maxInsertedCount = Math.min(
    rows.length - conflictCount,
    affectedRows === -1 ? Infinity : affectedRows - 2 * changedRows.length,
  )
  if (insertedRows.length > Math.max(maxInsertedCount, 0)) throw concurrentChangeError(table)
  return [
    { table, before: before.rows, after: updatedRows },
    { table, before: [], after: insertedRows },
  ]
}

function buildReplaceChange(
  { rows, table }: Insert,
  { affectedRows }: StatementResult,
  before: Image,
  after: Image,
): readonly TableChange[] {
  if (affectedRows > 0 && after.rows.length === 0) throw rowsNotFoundError(table)
  const hasAllRows = after.rows.length >= rows.length
  if (affectedRows !== -1 && hasAllRows && affectedRows > before.rows.length + rows.length) {
    throw unseenRowError(table)
  }
  return [
    { table, before: before.rows, after: [] },
    { table, before: [], after: after.rows },
  ]
}

function isSameRow(table: Table, left: Image['rows'][number], right: typeof left): boolean {
  return storedColumns(table).every(({ type }, i) =>
    isSameValue(type, left.fields[i]!.value, right.fields[i]!.value),
  )
}

function rowsNotFoundError(table: Table): Error {
  return refuse(
    `an INSERT into table ${inQuotes(table.name)}`,
    'AT mode cannot find all of its rows, because the server converted their keys when it stored them',
    'pass the keys in the exact type and format of their columns',
  )
}

/** The error for an upsert that has changed a row without an image. */
function unseenRowError(table: Table): Error {
  if (!table.uniqueKeys.some(({ isPartial }) => isPartial)) return concurrentChangeError(table)
  return refuse(
    `an upsert into table ${inQuotes(table.name)}`,
    'it conflicted on a column prefix or an expression',
    'read the row with SELECT … FOR UPDATE and choose between INSERT and UPDATE',
  )
}

function concurrentChangeError(table: Table): Error {
  return txError(
    'SETTEE_TX_LOCK_CONFLICT',
    `another session changed rows of table ${inQuotes(table.name)} while the statement ran; try again`,
  )
}
