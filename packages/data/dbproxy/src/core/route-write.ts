/** The part of routing an INSERT, UPDATE or DELETE that does not depend on parameter values. */
import { refuse } from '../errors.ts'
import { tableOf, type ColumnFacts, type Context } from './context.ts'
import type { Table } from './layout.ts'
import type { KeyedTable } from './narrow.ts'
import type { Assignment, Change, Insert, InsertRow } from './outline.ts'
import type { CheckedUpdate, Routing, WrittenKey } from './statement-routing.ts'
import { findChangedKeys, findCrossShardKeys } from './unique-keys.ts'
import type { Analysis, UseFinder } from './uses.ts'
import { checkSideEffects, divergentCopiesError } from './write-checks.ts'
import { hasDifferingDefault, hasTimeDefault } from './write-checks.ts'

export function keyedTableOf(table: Table, context: Context): KeyedTable {
  const facts = context.factsOf(table)
  const key = facts?.columns.find(({ name }) => name === table.key?.toLowerCase())
  return {
    table,
    type: table.type,
    hasLooseCollation: facts?.hasLooseKeyCollation ?? false,
    isBinary: table.type === 'uuid' && key?.isBinaryUuid === true,
    dropsOffset: context.grammar.name === 'postgres',
    keyBounds: facts?.keyBounds,
    keyStep: facts?.keyStep ?? 1,
  }
}

export function movesRowError(start: number, { key, name }: Table): Error {
  const reason = `changing "${key}" could move a row of "${name}" to another shard`
  return refuse(
    start,
    reason,
    'remove the column from SET, or delete and insert the row in one transaction',
  )
}

export function routeChange(change: Change, finder: UseFinder, context: Context): Partial<Routing> {
  const analysis = finder.analyze(change.query, undefined, change.targets)
  const writtenKeys: WrittenKey[] = []
  let checkedUpdate: CheckedUpdate | undefined
  let [isBroadcast, usesTime, needsPlanning] = [false, false, false]
  for (const { tableUse, alias } of analysis.bindings) {
    if (tableUse === undefined || !change.targets.includes(alias)) continue
    const { table, start } = tableUse
    const assignments = change.assignments.filter(
      ({ column, value }) =>
        alias === (column.table ?? alias) &&
        !(value.column?.column === column.column && alias === (value.column.table ?? alias)),
    )
    const updates = assignments.map(({ column }) => column.column)
    const deletes = change.assignments.length === 0
    checkSideEffects({ name: tableUse, table, deletes, updates }, context)
    if (table === undefined) continue
    usesTime ||= !deletes && mayStoreTime(table, context)
    if (table.kind === 'everywhere') {
      isBroadcast = true
      checkBroadcastDefaults(table, assignments, context)
      if (change.query.hasLimit) throw divergentCopiesError(start, 'LIMIT')
    }
    if (!deletes) checkKeyOnUpdate(table, change.assignments, start, context)
    const keys = findAssignedKeys(table, assignments, context)
    const uniqueKeys = deletes ? [] : findChangedKeys(table, updates, context)
    writtenKeys.push(...keys)
    needsPlanning ||= uniqueKeys.length > 0
    if (keys.length + uniqueKeys.length === 0) continue
    if (checkedUpdate !== undefined && uniqueKeys.length + checkedUpdate.uniqueKeys.length > 0)
      throw refuse(start, 'the statement changes keys of two tables', 'use one UPDATE for each')
    checkedUpdate = { table, alias, start, assignments, uniqueKeys }
  }
  return { analysis, writtenKeys, isBroadcast, usesTime, checkedUpdate, needsPlanning }
}

function findAssignedKeys(
  table: Table,
  assignments: readonly Assignment[],
  context: Context,
): WrittenKey[] {
  return assignments
    .filter(({ column }) => column.column === table.key?.toLowerCase())
    .map(({ value, start }) => ({
      keyedTable: keyedTableOf(table, context),
      operand: value.operand,
      start,
    }))
}

/**
 * Refuses an update if the shard key has MySQL's ON UPDATE CURRENT_TIMESTAMP, which would change
 * the key without moving the row.
 */
function checkKeyOnUpdate(
  table: Table,
  assignments: readonly Assignment[],
  start: number,
  context: Context,
): void {
  const key = table.key?.toLowerCase()
  const hasOnUpdateTime = context
    .factsOf(table)
    ?.columns.some((one) => one.name === key && one.hasOnUpdateTime)
  if (hasOnUpdateTime !== true || assignments.some(({ column }) => column.column === key)) return
  const reason = `the ON UPDATE clause of "${table.key}" could move a row of "${table.name}" to another shard`
  throw refuse(start, reason, 'remove that clause from the column')
}

/**
 * MySQL: whether a write to the table may store the current time even though the statement calls no
 * time function.
 */
function mayStoreTime(table: Table, context: Context): boolean {
  const facts = context.grammar.name === 'mysql' ? context.factsOf(table) : undefined
  const usesCurrentTime = (one: ColumnFacts): boolean =>
    one.hasOnUpdateTime || hasTimeDefault(context, one)
  return facts !== undefined && (facts.hasTriggers || facts.columns.some(usesCurrentTime))
}

/**
 * Checks `SET a = DEFAULT` on a broadcast table. In PostgreSQL, a time default is refused too,
 * because each shard would use its own time.
 */
function checkBroadcastDefaults(
  table: Table,
  assignments: readonly Assignment[],
  context: Context,
): void {
  for (const { column, isDefault, start } of assignments) {
    const facts = context.factsOf(table)?.columns.find(({ name }) => name === column.column)
    if (!isDefault || facts === undefined) continue
    const isTime = context.grammar.name === 'postgres' && hasTimeDefault(context, facts)
    if (isTime || hasDifferingDefault(context, facts))
      throw divergentCopiesError(start, `the default of "${facts.name}"`)
  }
}

/** The columns of an INSERT, in its order. */
export function columnsOf(insert: Insert, table: Table, context: Context): readonly string[] {
  const facts = context.factsOf(table)
  const columns =
    insert.columns ?? (facts?.isOrderKnown ? facts.columns.map(({ name }) => name) : undefined)
  if (columns !== undefined) return columns
  throw refuse(
    insert.table.start,
    `the columns of "${table.name}" are not known`,
    'list the columns, or create the table first',
  )
}

/**
 * The columns for which the rule generates ids, and the columns that each shard would
 * auto-increment on its own.
 */
export function idColumnsOf(table: Table, context: Context): readonly string[] {
  const candidateColumns = table.kind === 'single' ? [] : (context.factsOf(table)?.columns ?? [])
  const names = candidateColumns
    .filter(({ isAutoIncrement }) => isAutoIncrement)
    .map(({ name }) => name)
  return [...new Set([...Object.keys(table.ids).map((name) => name.toLowerCase()), ...names])]
}

export function sequenceColumnsOf({ ids }: Table): string[] {
  return Object.keys(ids).flatMap((name) => (ids[name] === 'sequence' ? name.toLowerCase() : []))
}

type Value = Partial<InsertRow['values'][number]> | undefined

/** Returns the column's value in each row. A SELECT counts as one row. */
function valuesOf(insert: Insert, at: number): Value[] {
  if (insert.select === undefined) return insert.rows.map(({ values }) => values[at])
  const { outputs } = insert.select
  const isOpaque = outputs.length === 0 || outputs.some(({ star }) => star !== undefined)
  return [isOpaque && at >= 0 ? {} : outputs[at]]
}

export function routeInsert(insert: Insert, finder: UseFinder, context: Context): Partial<Routing> {
  const table = tableOf(context, insert.table)
  const { start, name } = insert.table
  const outer = { bindings: [], with: insert.rest.with, outer: undefined }
  const analysis = insert.select && finder.analyze(insert.select, outer)
  finder.analyze(insert.rest)
  finder.uses.push({ name, start, table, filters: [], follows: [] })
  const updates = insert.assignments.map(({ column }) => column.column)
  const effect = { name: insert.table, table, deletes: insert.replaces, updates }
  checkSideEffects(effect, context)
  const columnFacts = (table && context.factsOf(table)?.columns) ?? []
  if (table === undefined || (table.kind === 'single' && Object.keys(table.ids).length === 0)) {
    return { analysis, usesTime: columnFacts.some((one) => hasTimeDefault(context, one)) }
  }
  const columns = columnsOf(insert, table, context)
  const valuesIn = (column: string): Value[] => valuesOf(insert, columns.indexOf(column))
  const isOmitted = (column: string): boolean =>
    valuesIn(column).some((one) => one === undefined || one.isDefault === true)
  const idColumns = idColumnsOf(table, context)
  const defaultedColumns = columnFacts.filter(
    (one) => !idColumns.includes(one.name) && isOmitted(one.name),
  )
  const timeColumn = defaultedColumns.find((one) => hasTimeDefault(context, one))
  const routing = {
    analysis,
    idOperands: idColumns.flatMap(valuesIn).flatMap((value) => value?.operand ?? []),
    needsPlanning:
      idColumns.some(isOmitted) ||
      sequenceColumnsOf(table).length > 0 ||
      findCrossShardKeys(table, context).length > 0,
    usesTime: timeColumn !== undefined || mayStoreTime(table, context),
  }
  if (table.kind === 'everywhere') {
    // In PostgreSQL, the engine can give a time default the same value on all shards only by
    // writing the value into VALUES, which an INSERT … SELECT lacks.
    const unsharedTimeColumn =
      context.grammar.name === 'postgres' && insert.select ? timeColumn : undefined
    const column =
      defaultedColumns.find((one) => hasDifferingDefault(context, one)) ?? unsharedTimeColumn
    if (column !== undefined) throw divergentCopiesError(start, `the default of "${column.name}"`)
    checkBroadcastDefaults(table, insert.assignments, context)
    return { ...routing, isBroadcast: true }
  }
  if (table.key === undefined) return routing
  if (updates.length > 0) checkKeyOnUpdate(table, insert.assignments, start, context)
  const writtenKeys = findInsertedKeys(insert, table, analysis, context)
  return {
    ...routing,
    writtenKeys: [...writtenKeys, ...findAssignedKeys(table, insert.assignments, context)],
  }
}

/**
 * Returns the shard keys of the new rows, or an empty list if a SELECT copies the keys from rows on
 * the same shard.
 */
function findInsertedKeys(
  insert: Insert,
  table: Table,
  analysis: Analysis | undefined,
  context: Context,
): WrittenKey[] {
  const keys = valuesOf(insert, columnsOf(insert, table, context).indexOf(table.key!.toLowerCase()))
  const source = keys[0] && analysis?.keyOf(keys[0])
  if (source?.use?.table?.distribution === table.distribution) return []
  const keyedTable = keyedTableOf(table, context)
  return keys.map((value) => ({
    keyedTable,
    operand: value?.operand,
    start: value?.start ?? insert.table.start,
  }))
}
