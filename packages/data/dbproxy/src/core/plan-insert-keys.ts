/** Adds to the plan of an INSERT what is needed to claim its values of cross-shard keys. */
import { compose, type Piece } from './compose.ts'
import type { Execution } from './execution.ts'
import type { Table } from './layout.ts'
import type { Insert } from './outline.ts'
import { anyOf, asStoredValue, chooseLocators, keyCheckOf, locate } from './plan-unique.ts'
import { locatorCells, quoteColumn, readRowsWhere, rowsPerQuery } from './plan-unique.ts'
import type { RowCondition } from './plan-unique.ts'
import { columnsOf } from './route-write.ts'
import type { UniqueKey } from './key-definitions.ts'
import {
  checkSupported,
  findChangedKeys,
  findCrossShardKeys,
  isSetByTrigger,
} from './unique-keys.ts'
import { chunksOf, createRepeatabilityTest } from './write-plan.ts'
import type { KeyCheck, WritePart, WritePlan, Writes } from './write-plan.ts'

/** SQL for the value that a row stores in a column. Undefined unless it is known in advance. */
export type StoredValueOf = (row: number, column: string) => Piece | undefined

/**
 * Returns undefined if the INSERT cannot break a key.
 * @param generatedColumns the columns in which all rows get a generated id, which is unique.
 */
export function checkOfInsert(
  insert: Insert,
  table: Table,
  generatedColumns: readonly string[],
  execution: Execution,
): KeyCheck | undefined {
  const { context } = execution
  const updatedKeys = findUpdatedKeys(insert, table, execution)
  const isGenerated = ({ column = '', prefixLength }: UniqueKey['parts'][number]): boolean =>
    generatedColumns.includes(column) &&
    prefixLength === undefined &&
    !isSetByTrigger(context.factsOf(table)!, column)
  const allKeys = findCrossShardKeys(table, context)
  checkSupported(table, allKeys, insert.table.start)
  const keys = allKeys.filter((key) => updatedKeys.includes(key) || !key.parts.some(isGenerated))
  if (keys.length === 0) return undefined
  const isArbiter = ({ parts }: UniqueKey): boolean =>
    parts.every(({ column = '' }) => insert.conflict?.includes(column) ?? true)
  const upsertKeys = insert.mayConflict || insert.replaces ? keys.filter(isArbiter) : []
  const { hasReturning, target, mayConflict, replaces } = insert
  const isUpdate = updatedKeys.length > 0
  const isCountExact = !mayConflict && !replaces
  return {
    ...keyCheckOf(table, target, keys, execution),
    upsertKeys,
    hasReturning,
    isUpdate,
    isCountExact,
  }
}

function findUpdatedKeys(insert: Insert, table: Table, { context }: Execution): UniqueKey[] {
  const columns = insert.assignments.map(({ column }) => column.column)
  return insert.mayConflict ? findChangedKeys(table, columns, context) : []
}

/** MySQL: finds the rows of VALUES again. */
export function locateValues(
  insert: Insert,
  writes: Writes,
  storedValueOf: StoredValueOf,
  execution: Execution,
): WritePlan {
  const { context } = execution
  const check = writes.check!
  const { table } = check
  const facts = context.factsOf(table)!
  const conditionOf = (row: number, columns: readonly string[]): RowCondition =>
    locate(
      columns.map((column) => ({ column, sql: quoteColumn(table, column, context) })),
      columns.map((column) => storedValueOf(row, column)),
    )
  const isKnown = (row: number, column = ''): boolean =>
    storedValueOf(row, column) !== undefined && !isSetByTrigger(facts, column)
  const shardKey = table.key!.toLowerCase()
  // Other types, such as JSON, may be stored as a value that is not equal to the given one.
  const exactColumns = facts.columns.filter((one) => one.storedSql).map(({ name }) => name)
  const primaryFirst = facts.uniqueKeys.toSorted(
    (one, other) => Number(other.isPrimary) - Number(one.isPrimary),
  )
  const conditionsOf = (row: number): RowCondition[] => {
    const knownKeys = primaryFirst
      .filter(({ parts }) => parts.every((one) => !one.prefixLength && isKnown(row, one.column)))
      .map(({ parts }) => parts.map(({ column }) => column!))
    // An upsert may have changed a row that has only one of the keys in common with the new row.
    const keys = insert.mayConflict ? knownKeys : knownKeys.slice(0, 1)
    const isExact = insert.mayConflict ? keys.length === facts.uniqueKeys.length : keys.length > 0
    const columns = [shardKey, ...exactColumns.filter((column) => isKnown(row, column))]
    return [...keys, ...(isExact ? [] : [columns])].map((one) => conditionOf(row, one))
  }
  const partOf = (part: WritePart, updatedRows: readonly RowCondition[] = []): WritePart => {
    const exact = [...part.rows!.flatMap(conditionsOf), ...updatedRows]
    const wide = [...part.rows!.map((row) => conditionOf(row, [shardKey])), ...exact]
    const readBack = [exact, wide].map((conditions) => readRowsWhere(check, conditions, execution))
    return { ...part, readBack }
  }
  const assignsKey = insert.assignments.length > 0 && findUpdatedKeys(insert, table, execution)[0]
  if (!assignsKey) return { ...writes, parts: writes.parts.map((part) => partOf(part)) }
  return locateConflicts(insert, writes, { conditionsOf, partOf }, execution)
}

/** An upsert may replace the values by which it has found a row, so that row is read first. */
function locateConflicts(
  insert: Insert,
  writes: Writes,
  rows: {
    conditionsOf(this: void, row: number): RowCondition[]
    partOf(this: void, part: WritePart, updatedRows: readonly RowCondition[]): WritePart
  },
  { sql, outline, context }: Execution,
): WritePlan {
  const check = writes.check!
  const isKept = (name: string): boolean =>
    !insert.assignments.some(({ column }) => column.column === name)
  const locators = chooseLocators(check, isKept, context)
  const select = [
    'SELECT ',
    locatorCells(locators, (one) => one.sql),
    ` FROM ${check.target} WHERE `,
  ]
  const queries = writes.parts.flatMap(({ shard, rows: indexes }) =>
    chunksOf(indexes!.flatMap(rows.conditionsOf), rowsPerQuery).map((chunk) => ({
      shard,
      sql: compose(sql, outline, [select, anyOf(chunk), ' FOR UPDATE']),
    })),
  )
  return {
    kind: 'lookup',
    queries,
    locks: true,
    next(results) {
      const conditionsOn = (shard: number): RowCondition[] =>
        results
          .filter((_, at) => queries[at]!.shard === shard)
          .flatMap((result) => result.map((row) => locate(locators, row)))
      const parts = writes.parts.map((part) => rows.partOf(part, conditionsOn(part.shard)))
      return { ...writes, parts }
    },
  }
}

/** MySQL: runs the SELECT of an INSERT in advance, to learn by which values its rows can be found. */
export function locateSelected(
  insert: Insert,
  writes: Writes,
  execution: Execution,
  next: (writes: Writes) => WritePlan,
): WritePlan {
  const { sql, outline, context } = execution
  const check = writes.check!
  const { table } = check
  const columns = columnsOf(insert, table, context)
  const isRepeatable = createRepeatabilityTest(execution)(insert.source)
  const isKnown = (name: string): boolean =>
    columns.includes(name) &&
    !insert.assignments.some(({ column }) => column.column === name) &&
    (isRepeatable || name === table.key!.toLowerCase())
  const locators = chooseLocators(check, isKnown, context)
  const cells = locatorCells(locators, ({ column }) =>
    asStoredValue(`c${columns.indexOf(column)}`, table, column, context),
  )
  const query = compose(sql, outline, [
    `WITH settee_rows (${columns.map((_, at) => `c${at}`).join()}) AS (`,
    insert.source,
    ') SELECT ',
    cells,
    ' FROM settee_rows',
  ])
  return {
    kind: 'lookup',
    queries: writes.parts.map(({ shard }) => ({ shard, sql: query })),
    locks: false,
    next(results) {
      const parts = writes.parts.map((part, at) => {
        const rows = new Map(results[at]!.map((row) => [row.join(), locate(locators, row)]))
        const readBack = [readRowsWhere(check, [...rows.values()], execution)]
        // An upsert counts an updated or replaced row twice.
        const maxCount = results[at]!.length * (check.isCountExact === true ? 1 : 2)
        return { ...part, readBack, maxCount }
      })
      return next({ ...writes, parts })
    },
  }
}
