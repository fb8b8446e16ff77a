/**
 * Undoes the changes of a branch: checks that every row still matches its after image, deletes the
 * rows that the branch wrote, and inserts the previous rows.
 *
 * All checks come first, then all deletions, then all insertions. So the order of the rows cannot
 * violate a unique index, even if two rows swapped a value. Triggers must not fire, because their
 * effects are in the log too. SQLite cannot disable them, so they are dropped and recreated within
 * the same transaction. For the same reason foreign keys are not enforced during the undo (see
 * undo.ts), and are checked on the restored rows at the end. Seata's equivalent:
 * org.apache.seata.rm.datasource.undo.AbstractUndoExecutor.
 */
import type { DatabaseSync, SQLInputValue } from 'node:sqlite'
import { messageOf, type SetteeError } from '@settee/kit/internal'
import { txError } from '@settee/tx/internal/resource'
import type { DirtyRow, RepairChoice } from '@settee/tx/internal/resource'
import {
  describeDirtyRows,
  DirtyRowsError,
  needsOperator,
  partialReason,
  type DirtyImages,
  type SqlWriter,
} from '../dirty-report.ts'
import type { BranchUndoLog, Row, StatementUndoLog } from '../undo/undo-log.ts'
import { findBrokenReferences, type ChangedRow } from './foreign-keys.ts'
import { prepareExact, prepareExactArrays } from './exact-statements.ts'
import {
  fromUndoValue,
  isSameValue,
  jdbcTypeOf,
  type SqliteValue,
  toLockText,
  toUndoValue,
} from './sqlite-value.ts'
import { quoteName, readTableSchema, readTriggers, type TableSchema } from './table-schema.ts'

/** A row as it is in the database, by the names of its columns. */
type Image = ReadonlyMap<string, SqliteValue>

/** The undo of one row. */
interface RowUndo {
  readonly table: TableSchema
  /** The row to delete; undefined if the branch deleted it. */
  readonly current: Image | undefined
  /** The row to insert; undefined if the branch inserted it. */
  readonly restored: Image | undefined
}

export interface UndoRowsOptions {
  /** Whether the database normally enforces foreign keys. */
  readonly enforcesReferences: boolean
  /** The operator's choice for dirty rows; undefined until there is one. */
  readonly choice: RepairChoice | undefined
}

/**
 * Runs inside a transaction of the caller, which must roll it back when this throws.
 * @throws SETTEE_TX_DIRTY_DATA when a row matches neither its after nor its before image, or when
 *   another row blocks it; the details name the table and the key.
 */
export function undoRows(
  database: DatabaseSync,
  log: BranchUndoLog,
  { enforcesReferences, choice }: UndoRowsOptions,
): void {
  const plan = planUndo(database, log, choice)
  if (plan.error !== undefined) {
    throw new DirtyRowsError(plan.error, describeDirtyRows(plan.dirty, sqlWriter))
  }
  for (let undos: readonly RowUndo[] = plan.undos; ;) {
    database.exec('SAVEPOINT settee_undo')
    const blockedRows = applyUndos(database, undos, enforcesReferences)
    const [firstError] = blockedRows.values()
    if (firstError === undefined) return
    if (choice === undefined || choice === 'before') throw firstError
    // These rows cannot be restored, but the operator's choice does not require it. Retry without
    // them.
    database.exec('ROLLBACK TO settee_undo')
    undos = undos.filter((undo) => !blockedRows.has(undo))
  }
}

/** Returns the rows that another writer has changed. */
export function findDirtyRows(database: DatabaseSync, log: BranchUndoLog): readonly DirtyRow[] {
  return describeDirtyRows(planUndo(database, log, undefined).dirty, sqlWriter)
}

function planUndo(database: DatabaseSync, log: BranchUndoLog, choice: Plan['choice']): Plan {
  const plan: Plan = { choice, undos: [], dirty: [], error: undefined }
  for (const statement of log.statements) planStatement(database, statement, plan)
  return plan
}

/** @returns the rows that cannot be restored, each with its error. */
function applyUndos(
  database: DatabaseSync,
  undos: readonly RowUndo[],
  enforcesReferences: boolean,
): ReadonlyMap<RowUndo, SetteeError> {
  const blockedRows = new Map<RowUndo, SetteeError>()
  const tables = new Set(undos.map(({ table }) => table.name))
  const triggers = readTriggers(database, tables)
  for (const { schema, name } of triggers)
    database.exec(`DROP TRIGGER ${schema}.${quoteName(name)}`)
  for (const undo of undos) deleteRow(database, undo)
  // Insert the updated rows first, with their previous hidden rowid. Otherwise SQLite could assign
  // that rowid to a restored deleted row.
  const [presentRows, deletedRows] = [
    undos.filter(isPresent),
    undos.filter((undo) => !isPresent(undo)),
  ]
  for (const undo of [...presentRows, ...deletedRows]) {
    const error = insertRow(database, undo)
    if (error !== undefined) blockedRows.set(undo, error)
  }
  for (const { createSql } of triggers) database.exec(createSql)
  if (!enforcesReferences || blockedRows.size > 0) return blockedRows
  for (const { row, reason } of findBrokenReferences(database, undos.map(toChangedRow))) {
    const { table, current, restored } = row.undo
    blockedRows.set(
      row.undo,
      dirtyRowError(table.name, keyText(table, (current ?? restored)!), reason),
    )
  }
  return blockedRows
}

/** The rows to undo, and the dirty rows that prevent it. */
interface Plan {
  readonly choice: RepairChoice | undefined
  readonly undos: RowUndo[]
  readonly dirty: DirtyImages[]
  /** The error of the first dirty row. */
  error: SetteeError | undefined
}

function planStatement(database: DatabaseSync, statement: StatementUndoLog, plan: Plan): void {
  const { sqlType, tableName, beforeImage, afterImage } = statement
  const table = readTableSchema(database, tableName)
  if (table?.kind !== 'table') {
    if (plan.choice === 'now') return
    throw dirtyRowError(tableName, '', 'the table does not exist any more')
  }
  const rowCount = sqlType === 'DELETE' ? beforeImage.rows.length : afterImage.rows.length
  for (let i = 0; i < rowCount; i++) {
    const before = sqlType === 'INSERT' ? undefined : beforeImage.rows[i]
    const after = sqlType === 'DELETE' ? undefined : afterImage.rows[i]
    try {
      planRow(database, { table, sqlType, before, after }, plan)
    } catch (error) {
      // A row of a table that was altered cannot be compared. If the operator has chosen `now`, the
      // row stays as it is.
      if (plan.choice !== 'now' || !needsOperator(error)) throw error
    }
  }
}

interface LoggedRow {
  readonly table: TableSchema
  readonly sqlType: StatementUndoLog['sqlType']
  readonly before: Row | undefined
  readonly after: Row | undefined
}

function planRow(database: DatabaseSync, row: LoggedRow, plan: Plan): void {
  const { table } = row
  const before = toImage(table, row.before)
  const after = toImage(table, row.after)
  const key = (after ?? before)!
  const current = findRow(database, table, key)
  if (matchesImage(current, after)) {
    plan.undos.push({
      table,
      current,
      restored: before && new Map([...(current ?? []), ...before]),
    })
    return
  }
  if (matchesImage(current, before) || plan.choice === 'now') return
  const isPartial = row.sqlType === 'UPDATE' && key.size < table.columns.length
  if (plan.choice !== undefined) {
    const chosenImage = plan.choice === 'before' ? before : after
    if (isPartial && current === undefined) {
      throw dirtyRowError(table.name, keyText(table, key), partialReason)
    }
    plan.undos.push({
      table,
      current,
      restored: chosenImage && new Map([...(current ?? []), ...chosenImage]),
    })
    return
  }
  const reason =
    current === undefined
      ? 'the row was deleted outside of the global transaction'
      : 'the row was changed outside of the global transaction'
  plan.error ??= dirtyRowError(table.name, keyText(table, key), reason)
  plan.dirty.push({
    statement: { sqlType: row.sqlType, tableName: table.name },
    tableSql: quoteName(table.name),
    isPartial,
    before: row.before,
    after: row.after,
    now: current && toRow(current, (row.after ?? row.before)!),
  })
}

/** The current row with the columns of an image. */
function toRow(current: Image, { fields }: Row): Row {
  return {
    fields: fields.map(({ name, isPrimaryKey }) => {
      const value = current.get(name) ?? null
      return { name, isPrimaryKey, jdbcType: jdbcTypeOf(value), value: toUndoValue(value) }
    }),
  }
}

const sqlWriter: SqlWriter = {
  name: quoteName,
  literal({ value }) {
    if (value === null) return 'NULL'
    switch (value.javaType) {
      case 'java.lang.Long':
      case 'java.lang.Double':
        return value.text
      case 'javax.sql.rowset.serial.SerialBlob':
        return `x'${value.text}'`
      default:
        return `'${value.text.replaceAll("'", "''")}'`
    }
  },
}

function matchesImage(current: Image | undefined, image: Image | undefined): boolean {
  if (current === undefined || image === undefined) return current === image
  for (const [name, value] of image) if (!isSameValue(current.get(name)!, value)) return false
  return true
}

function toImage(table: TableSchema, row: Row | undefined): Image | undefined {
  if (row === undefined) return undefined
  const image = new Map<string, SqliteValue>()
  for (const { name, value } of row.fields) {
    if (!table.columns.includes(name)) {
      throw dirtyRowError(table.name, '', `the column "${name}" does not exist any more`)
    }
    image.set(name, fromUndoValue(value))
  }
  if (table.keyColumns.length === 0 || !table.keyColumns.every((name) => image.has(name))) {
    throw dirtyRowError(
      table.name,
      '',
      'the primary key of the table differs from the one in the undo log',
    )
  }
  return image
}

/** Reads the row with this key, including its hidden rowid if the table has one. */
function findRow(database: DatabaseSync, table: TableSchema, key: Image): Image | undefined {
  const names = storedNames(table)
  const sql =
    `SELECT ${names.map(quoteName).join(', ')} FROM main.${quoteName(table.name)} ` +
    `WHERE ${keyCondition(table)}`
  const statement = prepareExactArrays(database, sql)
  const values = statement.get(...keyValues(table, key)) as unknown as SqliteValue[] | undefined
  if (values === undefined) return undefined
  return new Map(names.map((name, i) => [name, values[i]!]))
}

function isPresent({ current }: RowUndo): boolean {
  return current !== undefined
}

function deleteRow(database: DatabaseSync, { table, current }: RowUndo): void {
  if (current === undefined) return
  const sql = `DELETE FROM main.${quoteName(table.name)} WHERE ${keyCondition(table)}`
  prepareExact(database, sql).run(...keyValues(table, current))
}

/** @returns the error if a constraint rejects the row. */
function insertRow(database: DatabaseSync, { table, restored }: RowUndo): SetteeError | undefined {
  if (restored === undefined) return undefined
  const names = [...restored.keys()]
  const sql =
    `INSERT INTO main.${quoteName(table.name)} (${names.map(quoteName).join(', ')}) ` +
    `VALUES (${names.map(() => '?').join(', ')})`
  try {
    prepareExact(database, sql).run(...([...restored.values()] as SQLInputValue[]))
    return undefined
  } catch (error) {
    // SQLITE_CONSTRAINT: another writer has added a row that conflicts with the old one.
    const isConstraint =
      error instanceof Error && 'errcode' in error && (Number(error.errcode) & 0xff) === 19
    if (!isConstraint) throw error
    const reason = `the row cannot be restored: ${messageOf(error)}`
    return dirtyRowError(table.name, keyText(table, restored), reason)
  }
}

function storedNames(table: TableSchema): string[] {
  return table.rowidName === undefined ? [...table.columns] : [table.rowidName, ...table.columns]
}

function keyCondition(table: TableSchema): string {
  return table.keyColumns.map((name) => `${quoteName(name)} = ?`).join(' AND ')
}

function keyValues(table: TableSchema, image: Image): SQLInputValue[] {
  return table.keyColumns.map((name) => image.get(name)! as SQLInputValue)
}

function keyText(table: TableSchema, image: Image): string {
  return table.keyColumns.map((name) => toLockText(image.get(name)!)).join('_')
}

interface UndoneRow extends ChangedRow {
  readonly undo: RowUndo
}

function toChangedRow(undo: RowUndo): UndoneRow {
  return { undo, tableName: undo.table.name, removed: undo.current, restored: undo.restored }
}

function dirtyRowError(tableName: string, key: string, reason: string): SetteeError {
  const row = key === '' ? `table "${tableName}"` : `row ${key} of table "${tableName}"`
  return txError('SETTEE_TX_DIRTY_DATA', `${row} cannot be rolled back: ${reason}`, {
    details: { tableName, key, reason },
  })
}
