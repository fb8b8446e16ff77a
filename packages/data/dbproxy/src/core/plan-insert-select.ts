/**
 * Plans INSERT … SELECT. It runs unchanged if the new rows belong on the shard that selects them.
 */
import { refuse } from '../errors.ts'
import { compose } from './compose.ts'
import { tableOf } from './context.ts'
import type { Execution } from './execution.ts'
import { readInteger } from './keys.ts'
import type { Table } from './layout.ts'
import type { Insert } from './outline.ts'
import { checkOfInsert, locateSelected } from './plan-insert-keys.ts'
import { returnAddresses } from './plan-unique.ts'
import { columnsOf, idColumnsOf, sequenceColumnsOf } from './route-write.ts'
import { findShard, isBlankId } from './routing.ts'
import type { Routing } from './statement-routing.ts'
import type { IdDemand, WritePlan, Writes } from './write-plan.ts'

/** For PostgreSQL, the engine applies this remedy automatically where it can. */
const valuesRemedy = 'select the rows first, and insert them with VALUES'

export function planInsertSelect(
  insert: Insert,
  routing: Routing,
  execution: Execution,
  findScatterShards: () => readonly number[],
): WritePlan {
  const table = tableOf(execution.context, insert.table)
  if (table !== undefined) checkSelect(insert, table, execution)
  const { isBroadcast, usesTime } = routing
  const shards = isBroadcast
    ? table!.shards
    : shardsOf(insert, routing, execution, findScatterShards)
  const { sql, outline, context } = execution
  const isMysql = context.grammar.name === 'mysql'
  const check = table && checkOfInsert(insert, table, [], execution)
  const statement =
    check && !isMysql
      ? compose(sql, outline, returnAddresses({ start: 0, end: outline.end }, check))
      : sql
  const parts = shards.map((shard) => ({ shard, sql: statement }))
  const writes = { kind: 'write', parts, isBroadcast, usesTime, check } as const
  if (table === undefined) return writes
  const next = (located: Writes): WritePlan => skipExplicitIds(insert, table, execution, located)
  return check && isMysql ? locateSelected(insert, writes, execution, next) : next(writes)
}

export function refuseAutoIncrement(
  { table: { start } }: Insert,
  table: Table,
  column: string,
): Error {
  const hasRule = Object.keys(table.ids).some((one) => one.toLowerCase() === column)
  const remedy = hasRule
    ? 'insert the rows with VALUES'
    : `add ids: { ${column}: 'sequence' } to the table's rule`
  return refuse(
    start,
    `each shard would generate its own values for "${table.name}.${column}"`,
    remedy,
  )
}

function checkSelect(insert: Insert, table: Table, { context, outline, read }: Execution): void {
  const { start, name } = insert.table
  const select = insert.select!
  for (const column of idColumnsOf(table, context)) {
    const at = columnsOf(insert, table, context).indexOf(column)
    const explicitValue = select.outputs[at]?.operand
    if (at < 0 || (explicitValue !== undefined && isBlankId(explicitValue, read)))
      throw refuseAutoIncrement(insert, table, column)
  }
  // A SELECT that reads no table is only a small list of values. The refusal below makes the engine
  // rewrite it as VALUES, whose ids can be checked.
  const isValueList = context.grammar.name === 'postgres' && outline.tables.length === 1
  if (isValueList && sequenceColumnsOf(table).length > 0)
    throw refuse(start, `a conflicting row of "${name}" could be on another shard`, valuesRemedy)
  const queries = [select, ...insert.rest.with.map(({ query }) => query)]
  if (table.kind === 'everywhere' && table.shards.length > 1 && queries.some((one) => one.hasLimit))
    throw refuse(
      start,
      `LIMIT could select different rows for each copy of "${name}"`,
      valuesRemedy,
    )
}

function shardsOf(
  insert: Insert,
  routing: Routing,
  { context, read }: Execution,
  findScatterShards: () => readonly number[],
): readonly number[] {
  const shard = findShard({ ...routing, needsPlanning: false, idOperands: [] }, read)
  if (shard !== undefined) return [Math.max(shard, 0)]
  const { anchor, isSeparable } = routing.analysis ?? {}
  const isAligned =
    tableOf(context, insert.table)?.kind === 'sharded' && routing.writtenKeys.length === 0
  const hasNoSubqueries = insert.rest.subqueries.length === 0
  if (isAligned && hasNoSubqueries && (anchor === undefined || isSeparable === true))
    return findScatterShards()
  const { start, name } = insert.table
  throw refuse(
    start,
    `the selected rows may belong on a different shard of "${name}" than the shard that selects them`,
    valuesRemedy,
  )
}

/** Advances each sequence past the ids that the SELECT supplies. */
function skipExplicitIds(
  insert: Insert,
  table: Table,
  execution: Execution,
  writes: Writes,
): WritePlan {
  const { sql, outline, context } = execution
  const sequences = Object.keys(table.ids).filter((name) => table.ids[name] === 'sequence')
  if (sequences.length === 0) return writes
  const columns = columnsOf(insert, table, context)
  const columnIndexes = sequences.map((name) => columns.indexOf(name.toLowerCase()))
  // In PostgreSQL, the column list of a WITH query may name only the first columns. That is needed
  // because the SELECT may return fewer columns than the table has.
  const count = context.grammar.name === 'mysql' ? columns.length : Math.max(...columnIndexes) + 1
  const names = Array.from({ length: count }, (_, at) => `c${at}`).join()
  const maxExpressions = columnIndexes.map((at) => `max(c${at})`).join()
  const query = compose(sql, outline, [
    insert.head,
    `SELECT * FROM (WITH settee_rows (${names}) AS (`,
    insert.source,
    `) SELECT ${maxExpressions} FROM settee_rows) settee_ids`,
  ])
  return {
    kind: 'lookup',
    queries: writes.parts.map(({ shard }) => ({ shard, sql: query })),
    locks: false,
    next(results) {
      const demands = sequences.map((column, at): IdDemand => {
        const explicitIds = results.flatMap(([row]) => readInteger(row?.[at]) ?? []).map(BigInt)
        return {
          table: table.name,
          column,
          kind: 'sequence',
          rows: [],
          explicitIds,
          isUpperBound: true,
        }
      })
      return { kind: 'ids', demands, mayConflict: false, usesLastId: false, fill: () => writes }
    },
  }
}
