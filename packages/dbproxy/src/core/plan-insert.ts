/** An INSERT gets the ids that it lacks, and each shard gets its rows of it. */
import { refuse } from '../errors.ts'
import { commas, compose, replace, type Piece, type Sql } from './compose.ts'
import { tableOf } from './context.ts'
import type { Table } from './layout.ts'
import { placeWritten, type Keyed } from './narrow.ts'
import type { Insert, InsertRow, Operand, Range } from './outline.ts'
import type { Execution } from './plan.ts'
import { columnsOf, findShard, idColumnsOf, isBlankId, keyedOf, type Routing } from './routing.ts'
import type { IdKind } from './rules.ts'

export interface WritePart {
  readonly shard: number
  readonly sql: Sql
  /** Where its rows stand in the client's INSERT. */
  readonly rows?: readonly number[]
}

export interface IdDemand {
  readonly table: string
  readonly column: string
  readonly kind: IdKind
  /** Those that get one. */
  readonly rows: readonly number[]
}

export type WritePlan =
  /** `isCopy`: each shard does the same, and the answer is that of one. */
  | { readonly kind: 'write'; readonly parts: readonly WritePart[]; readonly isCopy: boolean }
  | {
      readonly kind: 'ids'
      readonly demands: readonly IdDemand[]
      /** Then only the server knows which row an id stands for. */
      readonly mayConflict: boolean
      /** @param ids for each demand. */
      fill(ids: readonly (readonly string[])[]): WritePlan & { kind: 'write' }
    }

export function planInsert(
  insert: Insert,
  routing: Routing,
  execution: Execution,
  spread: () => readonly number[],
): WritePlan {
  const { context, sql, read } = execution
  const table = tableOf(context, insert.table)
  const demands = table === undefined ? [] : demandsOf(insert, table, execution)
  const whole = (shards: readonly number[]): WritePlan => ({
    kind: 'write',
    parts: shards.map((shard) => ({ shard, sql })),
    isCopy: routing.isCopy,
  })
  if (insert.select !== undefined || table === undefined) {
    if (routing.isCopy) return whole(table!.shards)
    const { anchor, isOpen } = routing.analysis ?? {}
    const isAligned = table?.kind === 'sharded' && routing.written.length === 0
    const isAlone = insert.rest.subqueries.length === 0
    if (isAligned && isAlone && (anchor === undefined || isOpen === true)) return whole(spread())
    const reason = `rows of the query would have to travel to the shard of ${insert.table.name}`
    throw refuse(insert.table.start, reason, 'select them first, and insert them as VALUES')
  }
  const fill = (ids: readonly (readonly string[])[]): WritePlan & { kind: 'write' } => {
    const filled = demands.map(({ column, rows }, index) => ({
      column,
      ids: new Map(rows.map((row, at) => [row, ids[index]![at]!])),
    }))
    const rowsOf = placeRows(insert, table, filled, execution)
    // Subqueries are evaluated where the row goes.
    const needed = findShard({ ...routing, isNeverPlain: false, written: [], idOperands: [] }, read)
    const stray = routing.uses.find(
      (use) => use.table?.kind !== 'everywhere' && use.start !== insert.table.start,
    )
    if (stray !== undefined && [...rowsOf.keys()].some((shard) => shard !== needed)) {
      const reason = `it reads ${stray.name} on another shard than a new row goes to`
      throw refuse(stray.start, reason, 'select the value first, and pass it')
    }
    const parts = [...rowsOf].map(([shard, rows]) => ({
      shard,
      rows,
      sql: compose(sql, execution.outline, textOf(insert, rows, filled, execution)),
    }))
    return {
      kind: 'write',
      parts: parts.toSorted((a, b) => a.shard - b.shard),
      isCopy: routing.isCopy,
    }
  }
  return demands.length === 0
    ? fill([])
    : { kind: 'ids', demands, mayConflict: insert.mayConflict, fill }
}

interface Filled {
  readonly column: string
  /** By row. */
  readonly ids: ReadonlyMap<number, string>
}

function demandsOf(insert: Insert, table: Table, { context, read }: Execution): IdDemand[] {
  const names = idColumnsOf(table, context)
  const columns = names.length === 0 ? [] : columnsOf(insert, table, context)
  return names.flatMap((name) => {
    const at = columns.indexOf(name)
    const isCounted = context
      .factsOf(table)
      ?.columns.some((one) => one.name === name && one.isCounted)
    const zeroCounts = isCounted === true && context.grammar.name === 'mysql'
    const isBlank = ({ values }: InsertRow): boolean => {
      const { operand, isDefault = true } = values[at] ?? {}
      const value = operand && read(operand, 'integer')
      return isDefault || value === null || (zeroCounts && (value === 0 || value === '0'))
    }
    const rows = insert.rows.flatMap((row, index) => (isBlank(row) ? index : []))
    const given = insert.select?.outputs[at]?.operand
    const isSelected = at >= 0 && (given === undefined || !isBlankId(given, read))
    if (insert.select === undefined ? rows.length === 0 : isSelected) return []
    const [column, kind] =
      Object.entries(table.ids).find(([one]) => one.toLowerCase() === name) ?? []
    if (kind !== undefined && insert.select === undefined)
      return { table: table.name, column: column!, kind, rows }
    throw refuse(
      insert.table.start,
      `each database would count ${table.name}.${name} up by itself`,
      kind === undefined
        ? `give its rule ids: { ${name}: 'sequence' }`
        : 'insert the rows as VALUES',
    )
  })
}

function placeRows(
  insert: Insert,
  table: Table,
  filled: readonly Filled[],
  { context, read }: Execution,
): Map<number, number[]> {
  const all = insert.rows.map((_, index) => index)
  if (table.key === undefined) return new Map(table.shards.map((shard) => [shard, all]))
  const key = table.key.toLowerCase()
  const keyed = keyedOf(table, context)
  const at = columnsOf(insert, table, context).indexOf(key)
  const ids = filled.find(({ column }) => column.toLowerCase() === key)?.ids
  const rowsOf = new Map<number, number[]>()
  for (const [index, row] of insert.rows.entries()) {
    const text = ids?.get(index)
    const { start = insert.table.start, operand: given } = row.values[at] ?? {}
    const operand: Operand | undefined =
      text === undefined ? given : { kind: 'string', text, start }
    const shard = placeWritten(operand, keyed, text === undefined ? read : () => text)
    if (typeof shard === 'string') throw unplaced(start, at < 0 ? 'null' : shard, keyed)
    if (rowsOf.has(shard)) rowsOf.get(shard)!.push(index)
    else rowsOf.set(shard, [index])
  }
  return rowsOf
}

function unplaced(start: number, why: string, { table, type, isLoose }: Keyed): Error {
  const key = `${table.name}.${table.key}`
  if (why === 'null') return refuse(start, `a row without ${key} has no shard`, 'give it a value')
  if (why === 'outside') return refuse(start, `no shard takes this ${key}`, 'add it to the rule')
  if (why === 'cut') return refuse(start, `this ${key} does not fit into its column`, 'widen that')
  if (why === 'rounded') {
    return refuse(start, `${key} may be rounded into another shard`, 'cut its fraction off')
  }
  const loose = isLoose === true ? '; beyond ASCII, the column needs a binary collation' : ''
  const zone = type === 'timestamptz' ? ' with its offset' : ''
  const wayOut = `pass it as a literal or parameter of the type ${type}${zone}${loose}`
  return refuse(start, `the shard of this ${key} cannot be known beforehand`, wayOut)
}

function textOf(
  insert: Insert,
  rows: readonly number[],
  filled: readonly Filled[],
  { context, outline }: Execution,
): Piece {
  const { quote } = context.grammar
  const { columnsEnd } = insert
  const table = tableOf(context, insert.table)!
  const columns = filled.length === 0 ? [] : columnsOf(insert, table, context)
  const placeOf = ({ column }: Filled): number => columns.indexOf(column.toLowerCase())
  const isSet = insert.columns !== undefined && columnsEnd === undefined
  const rowOf = (index: number): Piece => {
    const row = insert.rows[index]!
    const edits: [Range, Piece][] = []
    const added: string[] = []
    for (const one of filled) {
      const id = one.ids.get(index)
      if (id === undefined) continue
      const literal = id.includes('-') ? `'${id}'` : id
      const value = row.values[placeOf(one)]
      if (value !== undefined) edits.push([value, literal])
      else added.push(isSet ? `${quote(one.column)} = ${literal}` : literal)
    }
    return replace(row, [...edits, append(isSet ? row.end : row.end - 1, row.values.length, added)])
  }
  const all = { start: insert.rows[0]!.start, end: insert.rows.at(-1)!.end }
  const edits: [Range, Piece][] = [[all, commas(rows.map(rowOf))]]
  const missing = filled.filter((one) => placeOf(one) < 0).map(({ column }) => quote(column))
  if (columnsEnd !== undefined) edits.push(append(columnsEnd, columns.length, missing))
  if (insert.overrideAt !== undefined && filled.length > 0) {
    edits.push([{ start: insert.overrideAt, end: insert.overrideAt }, 'OVERRIDING SYSTEM VALUE '])
  }
  return replace({ start: 0, end: outline.end }, edits)
}

/** Adds to a list that has `count` members and ends at `end`. */
function append(end: number, count: number, added: readonly string[]): [Range, Piece] {
  return [{ start: end, end }, added.map((one, index) => (count + index > 0 ? `, ${one}` : one))]
}
