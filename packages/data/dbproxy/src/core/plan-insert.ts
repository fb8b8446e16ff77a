/** Plans an INSERT: generates the missing ids, and splits the rows by shard. */
import { refuse } from '../errors.ts'
import { commas, compose, replace, type Piece } from './compose.ts'
import { tableOf, type Context } from './context.ts'
import type { Execution } from './execution.ts'
import { readInteger } from './keys.ts'
import type { Table } from './layout.ts'
import { findWrittenShard, type KeyedTable } from './narrow.ts'
import type { Insert, InsertRow, Operand } from './outline.ts'
import { checkOfInsert, locateValues, type StoredValueOf } from './plan-insert-keys.ts'
import { refuseAutoIncrement, planInsertSelect } from './plan-insert-select.ts'
import { asStoredValue, returnAddresses } from './plan-unique.ts'
import { lockConflicts } from './plan-upsert.ts'
import type { Range } from './ranges.ts'
import { columnsOf, idColumnsOf, keyedTableOf, movesRowError } from './route-write.ts'
import { findShard } from './routing.ts'
import type { Routing } from './statement-routing.ts'
import {
  asKeyText,
  chunksOf,
  createRepeatabilityTest,
  type IdDemand,
  type WritePlan,
} from './write-plan.ts'

type Value = InsertRow['values'][number]

/**
 * The maximum number of values that one query evaluates. PostgreSQL returns at most 1,664 columns.
 */
const valuesPerQuery = 1000
/** The number of snowflake ids in one millisecond. */
const maxConsecutiveSnowflakes = 4096

export function planInsert(
  insert: Insert,
  routing: Routing,
  execution: Execution,
  findScatterShards: () => readonly number[],
): WritePlan {
  const table = tableOf(execution.context, insert.table)
  if (insert.select !== undefined || table === undefined)
    return planInsertSelect(insert, routing, execution, findScatterShards)
  return evaluateValues(insert, table, execution, (evaluated) =>
    checkZeroMode(evaluated, table, execution, (isZeroGenerated) =>
      lockConflicts(
        evaluated,
        () => findStoredValues(evaluated, [], execution),
        execution,
        (shardsByRow) =>
          planRows(evaluated, routing, execution, {
            demands: demandsOf(evaluated, table, execution, isZeroGenerated),
            shardsByRow,
          }),
      ),
    ),
  )
}

/** Lets a server evaluate the shard keys and ids that are expressions, such as `lower($1)`. */
function evaluateValues(
  insert: Insert,
  table: Table,
  execution: Execution,
  next: (insert: Insert) => WritePlan,
): WritePlan {
  const { sql, outline, context, read } = execution
  const columns = columnsOf(insert, table, context)
  const keyedTable = keyedTableOf(table, context)
  const keyAt = columns.indexOf(table.key?.toLowerCase() ?? '')
  const idsAt = idColumnsOf(table, context).map((name) => columns.indexOf(name))
  const isSelfContained = createSelfContainedTest(insert, execution)
  const needsEvaluation = (value: Value, at: number): boolean => {
    if (value.isDefault || (at !== keyAt && !idsAt.includes(at))) return false
    // A bare parameter is not evaluated, because in a SELECT, PostgreSQL would give it the type
    // text.
    const isBare =
      context.grammar.name === 'postgres' &&
      value.operand?.kind === 'parameter' &&
      !value.operand.cast
    const isUnknown =
      at === keyAt
        ? findWrittenShard(value.operand, keyedTable, read) === 'unknown'
        : !value.operand
    return isUnknown && !isBare && isSelfContained(value)
  }
  const pendingValues = insert.rows.flatMap(({ values }) =>
    values.flatMap((value, at) =>
      needsEvaluation(value, at) ? { value, isKey: at === keyAt } : [],
    ),
  )
  if (pendingValues.length === 0) return next(insert)
  const queries = chunksOf(pendingValues, valuesPerQuery).map((chunk) => {
    const texts = chunk.map(({ value, isKey }) =>
      asKeyText(value, isKey ? keyedTable : {}, context),
    )
    return { shard: table.shards[0]!, sql: compose(sql, outline, ['SELECT ', commas(texts)]) }
  })
  return {
    kind: 'lookup',
    queries,
    locks: false,
    next(results) {
      const texts = results.flatMap(([row = []]) => row)
      const evaluated = new Map(
        pendingValues.map(({ value, isKey }, at): [Value, Value] => {
          const [text, { start }] = [texts[at], value]
          const cast = isKey ? keyedTable.type : 'integer'
          const operand: Operand =
            typeof text === 'string'
              ? { kind: 'string', text, start, cast }
              : { kind: 'null', start }
          return [value, { ...value, operand }]
        }),
      )
      const rows = insert.rows.map((row) => ({
        ...row,
        values: row.values.map((value) => evaluated.get(value) ?? value),
      }))
      return next({ ...insert, rows })
    },
  }
}

/** Returns a test for whether any shard can evaluate a value, with the same result each time. */
function createSelfContainedTest(insert: Insert, execution: Execution): (value: Value) => boolean {
  const isRepeatable = createRepeatabilityTest(execution, insert.rest.subqueries)
  return (value) =>
    value.operand !== undefined || (value.column === undefined && isRepeatable(value))
}

/**
 * Reads the session's SQL mode if a row has the id 0. MySQL generates an id for the value 0 unless
 * NO_AUTO_VALUE_ON_ZERO is set, which dump files do.
 */
function checkZeroMode(
  insert: Insert,
  table: Table,
  { context, read }: Execution,
  next: (isZeroGenerated: boolean) => WritePlan,
): WritePlan {
  const autoIncrementColumn =
    context.grammar.name === 'mysql'
      ? context.factsOf(table)?.columns.find((one) => one.isAutoIncrement)
      : undefined
  const at =
    autoIncrementColumn === undefined
      ? -1
      : columnsOf(insert, table, context).indexOf(autoIncrementColumn.name)
  const isZero = ({ operand }: Partial<Value> = {}): boolean =>
    operand !== undefined && readInteger(read(operand, 'integer')) === 0
  if (!insert.rows.some(({ values }) => isZero(values[at]))) return next(false)
  const sql = { text: 'SELECT @@SESSION.sql_mode', values: [] }
  return {
    kind: 'lookup',
    queries: [{ shard: table.shards[0]!, sql }],
    locks: false,
    next: ([result]) => next(!result![0]![0]!.includes('NO_AUTO_VALUE_ON_ZERO')),
  }
}

function planRows(
  insert: Insert,
  routing: Routing,
  execution: Execution,
  {
    demands,
    shardsByRow,
  }: { demands: readonly IdDemand[]; shardsByRow: ReadonlyMap<number, number> },
): WritePlan {
  const { context, sql, read, outline } = execution
  const table = tableOf(context, insert.table)!
  const fill = (ids: readonly (readonly string[])[]): WritePlan => {
    const filledColumns = demands
      .map(({ column, rows }, index) => ({
        column,
        ids: new Map(rows.map((row, at) => [row, ids[index]![at]!])),
      }))
      .filter((one) => one.ids.size > 0)
    const rowsByShard = groupRowsByShard(insert, filledColumns, shardsByRow, execution)
    const shards = [...rowsByShard.keys()]
    // Subqueries are evaluated on the shard that receives the row.
    const subqueryShard = findShard(
      { ...routing, needsPlanning: false, writtenKeys: [], idOperands: [] },
      read,
    )
    const foreignUse = routing.uses.find(
      (use) => use.table?.kind !== 'everywhere' && use.start !== insert.table.start,
    )
    if (foreignUse !== undefined && shards.some((shard) => shard !== subqueryShard)) {
      const reason = `the statement reads "${foreignUse.name}" on a different shard than the shard of a new row`
      throw refuse(foreignUse.start, reason, 'select the value first, and pass it as a parameter')
    }
    for (const { column, value, start } of insert.assignments) {
      if (column.column !== table.key?.toLowerCase()) continue
      const keyShard = findWrittenShard(value.operand, keyedTableOf(table, context), read)
      if (shards.some((shard) => shard !== keyShard)) throw movesRowError(start, table)
    }
    const generatedColumns = filledColumns
      .filter((one) => one.ids.size === insert.rows.length)
      .map(({ column }) => column.toLowerCase())
    const check = checkOfInsert(insert, table, generatedColumns, execution)
    const isMysql = context.grammar.name === 'mysql'
    const parts = [...rowsByShard]
      .map(([shard, rows]) => {
        const text = buildInsertSql(insert, rows, filledColumns, execution)
        const statement = check && !isMysql ? returnAddresses(text, check) : text
        return { shard, rows, sql: compose(sql, outline, statement) }
      })
      .toSorted((a, b) => a.shard - b.shard)
    const { isBroadcast, usesTime } = routing
    const writes = { kind: 'write', parts, isBroadcast, usesTime, check } as const
    if (check === undefined || !isMysql) return writes
    return locateValues(
      insert,
      writes,
      findStoredValues(insert, filledColumns, execution),
      execution,
    )
  }
  if (demands.length === 0) return fill([])
  const usesLastId = outline.calls.some(({ name }) => name === 'last_insert_id')
  return { kind: 'ids', demands, mayConflict: insert.mayConflict, usesLastId, fill }
}

/** A NULL counts as unknown, because it identifies no row. */
function findStoredValues(
  insert: Insert,
  filledColumns: readonly FilledColumn[],
  execution: Execution,
): StoredValueOf {
  const { context, read } = execution
  const table = tableOf(context, insert.table)!
  const columns = columnsOf(insert, table, context)
  const isSelfContained = createSelfContainedTest(insert, execution)
  return (row, column) => {
    const id = filledColumns.find((one) => one.column.toLowerCase() === column)?.ids.get(row)
    if (id !== undefined) return id.includes('-') ? uuidLiteral(id, column, table, context) : id
    const value = insert.rows[row]!.values[columns.indexOf(column)]
    if (value?.isDefault !== false || !isSelfContained(value)) return undefined
    if (value.operand !== undefined && read(value.operand, 'text') === null) return undefined
    return asStoredValue(value, table, column, context)
  }
}

interface FilledColumn {
  readonly column: string
  /** The generated ids, by row index. */
  readonly ids: ReadonlyMap<number, string>
}

function demandsOf(
  insert: Insert,
  table: Table,
  { context, read }: Execution,
  isZeroGenerated: boolean,
): IdDemand[] {
  const names = idColumnsOf(table, context)
  const columns = names.length === 0 ? [] : columnsOf(insert, table, context)
  return names.flatMap((name) => {
    const at = columns.indexOf(name)
    const { start } = insert.table
    const facts = context.factsOf(table)?.columns.find((one) => one.name === name)
    const [column = name, kind] =
      Object.entries(table.ids).find(([one]) => one.toLowerCase() === name) ?? []
    const generatesForZero = isZeroGenerated && facts?.isAutoIncrement === true
    const cells = insert.rows.map(({ values }) => values[at])
    const isBlank = (cell: Value | undefined): boolean => {
      const value = cell?.operand && read(cell.operand, 'integer')
      return (
        cell?.isDefault !== false ||
        value === null ||
        (generatesForZero && readInteger(value) === 0)
      )
    }
    const rows = cells.flatMap((cell, index) => (isBlank(cell) ? index : []))
    const explicitCells = kind === 'sequence' ? cells.filter((cell) => !isBlank(cell)) : []
    const explicitIds = explicitCells.flatMap((cell) => {
      if (cell!.operand === undefined) {
        const reason = `the sequence of "${table.name}.${name}" cannot skip this id, because its value is not known in advance`
        throw refuse(
          cell!.start,
          reason,
          'omit the id, or select the value first and pass it as a parameter',
        )
      }
      const id = readInteger(read(cell!.operand, 'integer'))
      // An id that is too large for the column must not exhaust the sequence.
      return id !== undefined && id <= (facts?.maxValue ?? id) ? BigInt(id) : []
    })
    if (rows.length + explicitIds.length === 0) return []
    if (kind === undefined) throw refuseAutoIncrement(insert, table, name)
    if (
      kind === 'snowflake' &&
      context.grammar.name === 'mysql' &&
      rows.length > maxConsecutiveSnowflakes
    ) {
      const reason = `drivers expect consecutive ids after insertId, but at most ${maxConsecutiveSnowflakes} snowflake ids are consecutive`
      throw refuse(start, reason, 'insert fewer rows at a time')
    }
    return { table: table.name, column, kind, rows, explicitIds }
  })
}

function groupRowsByShard(
  insert: Insert,
  filledColumns: readonly FilledColumn[],
  shardsByRow: ReadonlyMap<number, number>,
  { context, read }: Execution,
): Map<number, number[]> {
  const table = tableOf(context, insert.table)!
  const allRows = insert.rows.map((_, index) => index)
  if (table.key === undefined) return new Map(table.shards.map((shard) => [shard, allRows]))
  const key = table.key.toLowerCase()
  const keyedTable = keyedTableOf(table, context)
  const at = columnsOf(insert, table, context).indexOf(key)
  const ids = filledColumns.find(({ column }) => column.toLowerCase() === key)?.ids
  const rowsByShard = new Map<number, number[]>()
  for (const [index, row] of insert.rows.entries()) {
    const text = ids?.get(index)
    const { start = insert.table.start, operand: explicitOperand } = row.values[at] ?? {}
    const operand: Operand | undefined =
      text === undefined ? explicitOperand : { kind: 'string', text, start, cast: keyedTable.type }
    const shard =
      shardsByRow.get(index) ??
      findWrittenShard(operand, keyedTable, text === undefined ? read : () => text)
    if (typeof shard === 'string')
      throw unroutableKeyError(start, at < 0 ? 'null' : shard, keyedTable)
    if (rowsByShard.has(shard)) rowsByShard.get(shard)!.push(index)
    else rowsByShard.set(shard, [index])
  }
  return rowsByShard
}

function unroutableKeyError(
  start: number,
  problem: string,
  { table, type, hasLooseCollation, isBinary }: KeyedTable,
): Error {
  const key = `${table.name}.${table.key}`
  if (problem === 'null')
    return refuse(
      start,
      `a row without a value for the shard key "${key}" cannot be routed`,
      'give the column a value',
    )
  if (problem === 'outside')
    return refuse(
      start,
      `the rule assigns no shard to this value of "${key}"`,
      'add the value to the rule',
    )
  if (problem === 'cut' && isBinary)
    return refuse(start, `"${key}" stores 16 bytes, not text`, 'pass the bytes, or UUID_TO_BIN(?)')
  if (problem === 'cut')
    return refuse(start, `this value of "${key}" does not fit into its column`, 'widen the column')
  if (problem === 'rounded') {
    return refuse(
      start,
      `rounding this value of "${key}" could change its shard`,
      'pass the value as the column stores it',
    )
  }
  const collationHint =
    hasLooseCollation === true
      ? '; for non-ASCII characters, the column needs a binary collation'
      : ''
  const zoneHint = type === 'timestamptz' ? ' with a time zone offset' : ''
  const remedy = `pass the value as a literal or parameter of the type ${type}${zoneHint}${collationHint}`
  return refuse(
    start,
    `the shard for this value of "${key}" cannot be determined in advance`,
    remedy,
  )
}

function buildInsertSql(
  insert: Insert,
  rows: readonly number[],
  filledColumns: readonly FilledColumn[],
  { context, outline }: Execution,
): Piece {
  const { quote } = context.grammar
  const { columnsEnd } = insert
  const table = tableOf(context, insert.table)!
  const columns = filledColumns.length === 0 ? [] : columnsOf(insert, table, context)
  const columnIndexOf = ({ column }: FilledColumn): number => columns.indexOf(column.toLowerCase())
  const isSet = insert.columns !== undefined && columnsEnd === undefined
  const rowOf = (index: number): Piece => {
    const row = insert.rows[index]!
    const edits: [Range, Piece][] = []
    const addedValues: string[] = []
    for (const filledColumn of filledColumns) {
      const id = filledColumn.ids.get(index)
      if (id === undefined) continue
      const literal = id.includes('-') ? uuidLiteral(id, filledColumn.column, table, context) : id
      const value = row.values[columnIndexOf(filledColumn)]
      if (value !== undefined) edits.push([value, literal])
      else addedValues.push(isSet ? `${quote(filledColumn.column)} = ${literal}` : literal)
    }
    return replace(row, [
      ...edits,
      append(isSet ? row.end : row.end - 1, row.values.length, addedValues),
    ])
  }
  const allRows = { start: insert.rows[0]!.start, end: insert.rows.at(-1)!.end }
  const edits: [Range, Piece][] = [[allRows, commas(rows.map(rowOf))]]
  const missingColumns = filledColumns
    .filter((one) => columnIndexOf(one) < 0)
    .map(({ column }) => quote(column))
  if (columnsEnd !== undefined) edits.push(append(columnsEnd, columns.length, missingColumns))
  if (insert.overrideAt !== undefined && filledColumns.length > 0) {
    edits.push([{ start: insert.overrideAt, end: insert.overrideAt }, 'OVERRIDING SYSTEM VALUE '])
  }
  return replace({ start: 0, end: outline.end }, edits)
}

function uuidLiteral(id: string, column: string, table: Table, context: Context): string {
  const facts = context.factsOf(table)?.columns.find(({ name }) => name === column.toLowerCase())
  return facts?.isBinaryUuid === true ? `x'${id.replaceAll('-', '')}'` : `'${id}'`
}

/** Returns an edit that appends to a list with `count` items that ends at the offset `end`. */
function append(end: number, count: number, addedValues: readonly string[]): [Range, Piece] {
  return [
    { start: end, end },
    addedValues.map((one, index) => (count + index > 0 ? `, ${one}` : one)),
  ]
}
