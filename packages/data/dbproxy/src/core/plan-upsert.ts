/**
 * Sends a row of an upsert to the shard of the row with which it conflicts. That row is locked first,
 * so the server skips the new row or updates the existing one, and never stores the new row there.
 */
import { commas, compose, type Piece } from './compose.ts'
import { tableOf } from './context.ts'
import type { Execution } from './execution.ts'
import { findColumnKeys, type UniqueKey } from './key-definitions.ts'
import type { Insert } from './outline.ts'
import type { StoredValueOf } from './plan-insert-keys.ts'
import { anyOf } from './plan-unique.ts'
import { columnsOf, idColumnsOf } from './route-write.ts'
import { findChangedKeys, findCrossShardKeys } from './unique-keys.ts'
import { chunksOf, type WritePlan } from './write-plan.ts'

/** Each row of the statement is one column of the lookup. */
const rowsPerLookup = 100

/** The cross-shard keys by which the statement's rows may be sent to another shard. */
export function findFollowedKeys({ outline: { body }, context }: Execution): UniqueKey[] {
  if (body.kind !== 'insert' || !body.mayConflict || body.select !== undefined) return []
  const table = tableOf(context, body.table)
  const facts = table && context.factsOf(table)
  if (table?.key === undefined || facts === undefined) return []
  const changedColumns = body.assignments.map(({ column }) => column.column)
  const changesKey =
    body.assignedColumns.includes(table.key.toLowerCase()) ||
    (changedColumns.length > 0 && findChangedKeys(table, changedColumns, context).length > 0)
  if (changesKey) return []
  const columns = columnsOf(body, table, context)
  const isOmitted = (name: string): boolean =>
    body.rows.every(({ values }) => values[columns.indexOf(name)]?.isDefault !== false)
  const isNewOrNull = ({ column, isGenerated }: UniqueKey['parts'][number]): boolean =>
    column !== undefined &&
    isGenerated !== true &&
    isOmitted(column) &&
    (idColumnsOf(table, context).includes(column) ||
      facts.columns.some(
        ({ name, defaultSql = 'NULL' }) => name === column && defaultSql === 'NULL',
      ))
  const arbiters = facts.uniqueKeys
    .filter(({ parts }) =>
      parts.every(({ column = '' }) => body.conflict?.includes(column) ?? true),
    )
    .filter((key) => key.areNullsEqual || key.isComputed || !key.parts.some(isNewOrNull))
  // If several keys may conflict, one database would choose among the rows to update.
  if (body.assignedColumns.length > 0 && arbiters.length > 1) return []
  return findCrossShardKeys(table, context).filter(
    (key) =>
      arbiters.includes(key) &&
      findColumnKeys([key]).length > 0 &&
      !key.isComputed &&
      key.parts.every(({ prefixLength }) => prefixLength === undefined),
  )
}

/** @param next gets the shard of each row that conflicts, by the row's index. */
export function lockConflicts(
  insert: Insert,
  findStoredValues: () => StoredValueOf,
  execution: Execution,
  next: (shardsByRow: ReadonlyMap<number, number>) => WritePlan,
): WritePlan {
  const { sql, outline, context, conflicts = [] } = execution
  if (conflicts.length === 0) return next(new Map())
  const keys = findFollowedKeys(execution)
  const storedValueOf = findStoredValues()
  const conditionOf = ({ parts }: UniqueKey, row: number): Piece | undefined => {
    const values = parts.map(({ column }) => storedValueOf(row, column!))
    if (values.includes(undefined)) return undefined
    return parts.map(({ sql: column, kind }, at) => {
      // MySQL would compare a string with a number as numbers.
      const isString = context.grammar.name === 'mysql' && (kind === 'collated' || kind === 'bytes')
      return [at === 0 ? '' : ' AND ', column, isString ? ' = CONCAT(' : ' = (', values[at]!, ')']
    })
  }
  const queries = conflicts.flatMap(({ keyName, shard }) => {
    const key = keys.find(({ name }) => name === keyName)
    const rows = insert.rows.flatMap((_, row) => {
      const condition = key && conditionOf(key, row)
      return condition === undefined ? [] : [{ row, condition }]
    })
    return chunksOf(rows, rowsPerLookup).map((chunk) => {
      const cells = chunk.map(({ row, condition }) => [
        'CASE WHEN ',
        condition,
        ` THEN '${row}' END`,
      ])
      const where = anyOf(chunk)
      const select = [
        'SELECT ',
        commas(cells),
        ' FROM ',
        insert.target,
        ' WHERE ',
        where,
        ' FOR UPDATE',
      ]
      return { shard, sql: compose(sql, outline, select) }
    })
  })
  if (queries.length === 0) return next(new Map())
  return {
    kind: 'lookup',
    queries: queries.sort((a, b) => a.shard - b.shard),
    locks: true,
    next(results) {
      const shardsByRow = new Map<number, number>()
      for (const [at, rows] of results.entries())
        for (const cell of rows.flat())
          if (cell !== null) shardsByRow.set(Number(cell), queries[at]!.shard)
      return next(shardsByRow)
    },
  }
}
