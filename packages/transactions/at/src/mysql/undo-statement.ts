/**
 * Undoes one statement if its rows still match its after image. Dirty rows are handled as the
 * operator has chosen.
 *
 * The records of a statement with a cascade form a group. Its rows may reference each other in a
 * cycle, and restoring a parent must not cascade again. So a group is undone with foreign keys off,
 * and undo-references.ts checks them afterwards.
 */
import { txMessageCatalog } from '@settee/tx/internal/resource'
import { errnoOf, type MysqlSession } from '@settee/drivers/internal/mysql'
import { messageOf } from '@settee/kit/internal'
import { dirtyStatement, partialReason, type DirtyImages } from '../dirty-report.ts'
import type { DirtyStatement, Repair } from '../undo-branch.ts'
import type { Row, StatementUndoLog } from '../undo/undo-log.ts'
import { isSameValue, isStoredForm } from './column-types.ts'
import { runInOneRoundTrip } from './compound-statement.ts'
import { changedColumns, fieldOf, keyOf, readRowsByKey, rowIdOf, storedColumns } from './images.ts'
import { isRefusal } from '../outside-writes.ts'
import { cascadesOf, mayRemoveKey, refusalOfEffect, updateOf } from './row-effects.ts'
import { findLoggedTable, type TableCache } from './table-meta.ts'
import type { Column, Table } from './table.ts'
import type { TriggerValues } from './trigger-values.ts'
import { mayKeepTriggerValue } from './triggers.ts'
import {
  buildCascadeChecks,
  buildOrphanChecks,
  runChecks,
  type ReferenceCheck,
} from './undo-references.ts'
import { changeRows, isPermanentFailure, type RowChange } from './undo-rows.ts'

interface RowStates {
  readonly before: Row | undefined
  readonly after: Row | undefined
  readonly now: Row | undefined
}

/** The `extension` of an undo record. It is also set for triggers, and without a primary key. */
export interface RecordExtension {
  /** The position of the record in its group, from 0. */
  readonly groupIndex?: number | undefined
  /** True if the rows of the two images correspond by position, and not by key. */
  readonly changesKey?: boolean | undefined
  /** The session's time zone, if the table depends on it and it is not the server's. */
  readonly timeZone?: string | undefined
  /** The foreign keys that the rows violated before the statement (violated-keys.ts). */
  readonly violatedKeys?: readonly string[] | undefined
}

interface UndoContext {
  readonly session: MysqlSession
  readonly tables: TableCache
  readonly triggerValues: TriggerValues
  /** True in phase one, which has already compared the tables with their cached metadata. */
  readonly isTrial: boolean
}

interface RecordUndo extends UndoContext {
  readonly repair: Repair | undefined
  /** Collects the checks that are due at the end; undefined while foreign keys are on. */
  readonly orphanChecks: ReferenceCheck[] | undefined
}

/** A record, and its table unless that has been dropped. */
type TableRecord = readonly [StatementUndoLog, Table | undefined]

function extensionOf({ extension = {} }: StatementUndoLog): RecordExtension {
  return extension
}

/** The function takes the records of one local transaction, from the last to the first. */
export function createRecordUndoer(
  context: UndoContext,
): (record: StatementUndoLog, repair: Repair | undefined) => Promise<DirtyStatement | undefined> {
  const group: TableRecord[] = []
  const checkedTables = new Set<Table>()
  return async (record, repair) => {
    if (rowsOf(record).length === 0) return undefined
    group.push([record, await findCurrentTable(context, record, checkedTables)])
    if ((extensionOf(record).groupIndex ?? 0) > 0) return undefined
    const records = group.splice(0)
    if (repair === undefined || repair.choice === 'before')
      return undoGroup(context, records, repair)
    await context.session.run('SAVEPOINT settee_repair')
    const dirty = await undoGroup(context, records, repair)
    if (dirty?.isRejected !== true) return dirty
    // The before image cannot be restored, but the operator's choice does not require it.
    await context.session.run('ROLLBACK TO SAVEPOINT settee_repair')
    for (const [one, table] of records) {
      if (table === undefined || columnsOf(table, rowsOf(one)[0]!) === undefined) continue
      for (const row of rowsOf(one)) repair.settled.add(rowIdOf(table, row))
    }
    return undefined
  }
}

function rowsOf({ beforeImage, afterImage }: StatementUndoLog): readonly Row[] {
  return beforeImage.rows.length > 0 ? beforeImage.rows : afterImage.rows
}

/** Reloads the table if the undo depends on triggers or foreign keys, and these have changed. */
async function findCurrentTable(
  { session, tables, isTrial }: UndoContext,
  record: StatementUndoLog,
  checkedTables: Set<Table>,
): Promise<Table | undefined> {
  const { extension, sqlType, tableName, afterImage } = record
  const table = await findLoggedTable(session, tables, tableName)
  if (table === undefined || isTrial || checkedTables.has(table)) return table
  const names = afterImage.rows[0]?.fields.map(({ name }) => name) ?? []
  if (
    extension === undefined &&
    sqlType !== 'INSERT' &&
    !mayRemoveKey(table, updateOf(table, names))
  )
    return table
  checkedTables.add(table)
  const check = tables.checkOf(table, true)
  try {
    check.verify((await runInOneRoundTrip(session, check.statements)).answers)
  } catch (error) {
    if (!isRefusal(error)) throw error
  }
  return findLoggedTable(session, tables, tableName)
}

interface Failure extends DirtyStatement {
  /** True if a constraint or a trigger rejects the restored rows. */
  readonly isRejected?: boolean
}

function rejection(...details: Parameters<typeof dirtyStatement>): Failure {
  return { ...dirtyStatement(...details), isRejected: true }
}

async function undoGroup(
  context: UndoContext,
  records: readonly TableRecord[],
  repair: Repair | undefined,
): Promise<Failure | undefined> {
  const { session } = context
  const last = records[0]!
  if (!needsForeignKeysOff(last))
    return undoRecord({ ...context, repair, orphanChecks: undefined }, last)
  const orphanChecks: ReferenceCheck[] = []
  const failures: Failure[] = []
  await session.run('SET foreign_key_checks = 0')
  try {
    for (const record of records) {
      const failure = await undoRecord({ ...context, repair, orphanChecks }, record)
      if (failure !== undefined) failures.push(failure)
    }
  } finally {
    await session.run('SET foreign_key_checks = 1').catch(() => session.destroy())
  }
  if (failures.length > 0) return { ...failures[0]!, rows: failures.flatMap(({ rows }) => rows) }
  const reason = await runChecks(session, orphanChecks)
  return reason === undefined ? undefined : rejection(last[0], reason)
}

function needsForeignKeysOff([record, table]: TableRecord): boolean {
  const { groupIndex, violatedKeys } = extensionOf(record)
  if (groupIndex !== undefined || violatedKeys !== undefined) return true
  if (table?.mayHaveHiddenCascades !== false) return false
  // A trigger may assign a column whose changes cascade.
  if (record.sqlType === 'UPDATE') return cascadesOf(table, updateOf(table, [])).length > 0
  // InnoDB cannot delete a row that references itself, nor cascade more than 15 levels deep.
  return (
    record.sqlType === 'INSERT' && table.references.some(({ child }) => child.sql === table.sql)
  )
}

/** Undoes a record, or returns the reason and the dirty rows that prevent it. */
async function undoRecord(
  undo: RecordUndo,
  [record, table]: TableRecord,
): Promise<Failure | undefined> {
  const { session, repair } = undo
  const columns = table === undefined ? undefined : columnsOf(table, rowsOf(record)[0]!)
  if (table === undefined || columns === undefined) {
    return repair?.choice === 'now'
      ? undefined
      : dirtyStatement(record, txMessageCatalog.format('at.tableChanged'))
  }
  const statement = undo.triggerValues.applyTo(record)
  const states = await readStates(session, table, columns, statement)
  const changedRows = states.filter((row) => !isSameRow(table, row.before, row.after))
  const dirtyRows = changedRows.filter(
    (row) => !matchesImage(table, row.now, row.after) && !matchesImage(table, row.now, row.before),
  )
  const isPartial = statement.sqlType === 'UPDATE' && columns.length < storedColumns(table).length
  if (dirtyRows.length > 0 && repair === undefined) {
    const images = dirtyRows.map((row) => ({ statement, tableSql: table.sql, isPartial, ...row }))
    return dirtyStatement(statement, txMessageCatalog.format('at.rowsChanged'), images)
  }
  const changes = changedRows.flatMap((row) => changeOf(table, row, repair) ?? [])
  if (isPartial && changes.some(({ from, to }) => from === undefined && to !== undefined)) {
    return dirtyStatement(statement, partialReason)
  }
  return applyChanges(undo, table, columns, statement, changes)
}

/** Applies `changes`, or returns what prevents them. */
async function applyChanges(
  undo: RecordUndo,
  table: Table,
  columns: readonly Column[],
  statement: StatementUndoLog,
  changes: readonly RowChange[],
): Promise<Failure | undefined> {
  const { session, orphanChecks, triggerValues } = undo
  const { timeZone, violatedKeys = [] } = extensionOf(statement)
  if (orphanChecks === undefined) {
    const reason = await runChecks(session, buildCascadeChecks(table, changes))
    if (reason !== undefined) return rejection(statement, reason)
  } else orphanChecks.push(...(await buildOrphanChecks(session, table, changes, violatedKeys)))
  try {
    await changeRows(session, table, columns, changes.toReversed(), timeZone)
    if (table.triggers.every((trigger) => trigger.columns.length === 0)) return undefined
    for (const { from: stored, to: written } of await correctTriggers(
      session,
      table,
      columns,
      changes,
      timeZone,
    )) {
      if (stored === undefined)
        return rejection(statement, txMessageCatalog.format('at.keyAssigned'))
      const column = findLostColumn(table, { from: stored, to: written })
      if (column !== undefined && undo.repair?.choice !== 'before')
        return rejection(
          statement,
          txMessageCatalog.format('at.valueAssigned', { column: column.name }),
          [imagesOf(table, statement, stored, written)],
        )
      triggerValues.add(table, written!, stored)
    }
    return undefined
  } catch (error) {
    if (!isPermanentFailure(error)) throw error
    const isDuplicateKey = errnoOf(error) === 1062
    return rejection(
      statement,
      isDuplicateKey ? txMessageCatalog.format('at.uniqueValueTaken') : messageOf(error),
      changes.map(({ from, to }) => imagesOf(table, statement, from, to)),
    )
  }
}

/**
 * Reads the restored rows. If a trigger has overwritten values, such as a creation time or the time
 * at which a status has changed, this tries to restore them with a further UPDATE.
 * @returns the changes that would still be needed to restore the rows exactly.
 */
async function correctTriggers(
  session: MysqlSession,
  table: Table,
  columns: readonly Column[],
  changes: readonly RowChange[],
  timeZone: string | undefined,
): Promise<readonly RowChange[]> {
  const written = changes.flatMap(({ to }) => to ?? [])
  const readRemaining = async (): Promise<readonly RowChange[]> => {
    const stored = await readRowsByKey(session, table, columns, written)
    return written
      .map((to) => ({ from: stored.get(keyOf(table, to)), to }))
      .filter(({ from, to }) => !matchesImage(table, from, to))
  }
  const remaining = await readRemaining()
  const isCorrectable =
    remaining.length > 0 &&
    remaining.every(({ from }) => from !== undefined) &&
    (changes.every(({ from }) => from === undefined) ||
      remaining.some((row) => findLostColumn(table, row) !== undefined)) &&
    refusalOfEffect(table, { event: 'UPDATE', columns: [] }) === undefined
  if (!isCorrectable) return remaining
  await session.run('SAVEPOINT settee_correction')
  try {
    await changeRows(session, table, columns, remaining, timeZone)
    const corrected = await readRemaining()
    if (corrected.every((row) => row.from !== undefined && !findLostColumn(table, row)))
      return corrected
  } catch (error) {
    if (!isPermanentFailure(error)) throw error
  }
  await session.run('ROLLBACK TO SAVEPOINT settee_correction')
  return remaining
}

/** A column that must get its earlier value, but has another one. */
function findLostColumn(table: Table, { from, to }: RowChange): Column | undefined {
  const assigned = table.triggers.flatMap(({ columns }) => columns)
  return changedColumns(table, from!, to!).find(
    (one) => assigned.includes(one) && !mayKeepTriggerValue(table, one),
  )
}

function imagesOf(
  table: Table,
  statement: StatementUndoLog,
  now: Row | undefined,
  before: Row | undefined,
): DirtyImages {
  return { statement, tableSql: table.sql, before, after: now, now }
}

/** The change to make to a row; undefined if the row stays as it is. */
function changeOf(
  table: Table,
  { before, after, now }: RowStates,
  repair: Repair | undefined,
): RowChange | undefined {
  const name = rowIdOf(table, (before ?? after)!)
  if (repair?.settled.has(name) === true) return undefined
  if (matchesImage(table, now, after)) return { from: now, to: before }
  if (matchesImage(table, now, before) || repair === undefined) return undefined
  if (repair.choice === 'before') return { from: now, to: before }
  // Earlier statements must skip this row, because the operator did not choose their before image.
  repair.settled.add(name)
  return repair.choice === 'after' ? { from: now, to: after } : undefined
}

/** The columns of an image; undefined if one of them no longer exists. */
function columnsOf(table: Table, row: Row): readonly Column[] | undefined {
  const columns = row.fields.map(({ name }) => table.columns.find((column) => column.name === name))
  const hasKey = table.primaryKey.every((column) => columns.includes(column))
  return hasKey && columns.every((column) => column !== undefined) ? columns : undefined
}

/** The before, after and current state of each row, in the statement's order. */
async function readStates(
  session: MysqlSession,
  table: Table,
  columns: readonly Column[],
  statement: StatementUndoLog,
): Promise<readonly RowStates[]> {
  const { beforeImage, afterImage } = statement
  const before = byKey(table, beforeImage.rows)
  const after = byKey(table, afterImage.rows)
  const rows = [...new Map([...before, ...after]).entries()]
  const now = await readRowsByKey(
    session,
    table,
    columns,
    rows.map(([, row]) => row),
  )
  if (extensionOf(statement).changesKey === true) {
    return afterImage.rows.map((row, i) => {
      const oldKey = keyOf(table, beforeImage.rows[i]!)
      const restored = after.has(oldKey) ? undefined : now.get(oldKey)
      return {
        before: beforeImage.rows[i],
        after: row,
        now: now.get(keyOf(table, row)) ?? restored,
      }
    })
  }
  return rows.map(([key]) => ({
    before: before.get(key),
    after: after.get(key),
    now: now.get(key),
  }))
}

function byKey(table: Table, rows: readonly Row[]): Map<string, Row> {
  return new Map(rows.map((row) => [keyOf(table, row), row]))
}

/**
 * Whether the current row matches an image. This allows for rounding, because the undo of a later
 * statement may have rounded the row's values.
 */
function matchesImage(table: Table, now: Row | undefined, image: Row | undefined): boolean {
  return isSameRow(table, now, image, isStoredForm)
}

function isSameRow(
  table: Table,
  left: Row | undefined,
  right: Row | undefined,
  isEqual = isSameValue,
): boolean {
  if (left === undefined || right === undefined) return left === right
  return left.fields.every((field) => {
    const column = table.columns.find(({ name }) => name === field.name)
    const match = fieldOf(right, field.name)
    return (
      column !== undefined && match !== undefined && isEqual(column.type, field.value, match.value)
    )
  })
}
