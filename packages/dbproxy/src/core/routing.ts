/**
 * What is known of a SELECT, INSERT, UPDATE or DELETE without its values, and is kept for its text.
 * {@link findShard} then says for each execution whether it can go to one shard as it is.
 */
import { refuse } from '../errors.ts'
import { isVolatile, tableOf, type Context } from './context.ts'
import type { Table } from './layout.ts'
import { intersect, narrowAll, placeWritten } from './narrow.ts'
import type { Keyed, ReadOperand, Shards } from './narrow.ts'
import type {
  Change,
  Condition,
  Insert,
  InsertRow,
  Operand,
  Outline,
  Query,
  Term,
} from './outline.ts'
import { leadersOf, UseFinder, type Analysis, type Use } from './uses.ts'

/** A key that the statement stores. */
export interface Written {
  readonly keyed: Keyed
  readonly operand: Operand | undefined
  readonly start: number
}

export interface Routing {
  readonly uses: readonly Use[]
  /** Of its query, if it has one. */
  readonly analysis: Analysis | undefined
  readonly borrower: Query | undefined
  /** Those that a table on one shard demands. */
  readonly fixed: readonly number[]
  readonly narrowed: readonly {
    readonly use: Use
    readonly keyed: Keyed
    readonly filters: readonly Condition[]
  }[]
  readonly written: readonly Written[]
  /** Those that have all of its tables. */
  readonly possible: Shards
  /** Values of id columns; when one is blank, it needs an id. */
  readonly idOperands: readonly Operand[]
  /** Whatever the values, it goes to several shards or is rewritten. */
  readonly isNeverPlain: boolean
  /** It changes a table that is everywhere. */
  readonly isCopy: boolean
}

/** It names no table, or only such as are everywhere. */
export const anyShard = -1

const noRows: Partial<Routing> = {}

/** @throws SETTEE_DBPROXY_REFUSED. */
export function routeStatement(
  outline: Outline,
  context: Context,
  isZero: (term: Term) => boolean,
): Routing {
  const { body } = outline
  const finder = new UseFinder(context, isZero)
  let found = noRows
  if (body.kind === 'select') found = { analysis: finder.analyze(body.query) }
  else if (body.kind === 'change') found = routeChange(body, finder, context)
  else if (body.kind === 'insert') found = routeInsert(body, finder, context)
  const { uses } = finder
  if (found !== noRows) checkAllSeen(outline, finder, context)
  const isCopy = found.isCopy === true && context.shardNames.length > 1
  // Who locks copies must meet all others who do.
  const isLockedCopy =
    body.kind === 'select' && body.locks && uses.every(({ table }) => table?.kind === 'everywhere')
  if (isCopy) checkCopy(outline, uses, context)
  return {
    uses,
    analysis: found.analysis,
    fixed: [...new Set(uses.flatMap(({ table }) => fixedShardsOf(table, isLockedCopy)))],
    borrower: finder.borrower,
    narrowed: uses
      .filter(({ table }) => table?.kind === 'sharded')
      .filter((use) => body.kind !== 'insert' || use.start !== body.table.start)
      .map((use) => {
        const leaders = leadersOf(use)
        const isLoose = leaders.some(({ table }) => context.factsOf(table!)?.isKeyLoose === true)
        const keyed = { ...keyedOf(use.table!, context), isLoose }
        return { use, keyed, filters: leaders.flatMap(({ filters }) => filters).flatMap(partsOf) }
      }),
    written: found.written ?? [],
    possible: uses.reduce<Shards>((all, { table }) => intersect(all, table?.shards), undefined),
    idOperands: found.idOperands ?? [],
    isNeverPlain: isCopy || found.isNeverPlain === true,
    isCopy,
  }
}

/** A table in a place of the grammar that no outline knows must not pass for absent. */
function checkAllSeen({ tables }: Outline, { uses, withNames }: UseFinder, context: Context): void {
  const seen = new Set([...uses.map(({ name }) => name), ...withNames])
  const unseen = tables.find((one) => tableOf(context, one) !== undefined && !seen.has(one.name))
  if (unseen === undefined) return
  throw refuse(unseen.start, `it is not clear what ${unseen.name} is used for here`, 'leave it out')
}

function fixedShardsOf(table: Table | undefined, isLockedCopy: boolean): readonly number[] {
  return table === undefined || isLockedCopy ? [0] : table.kind === 'single' ? table.shards : []
}

function partsOf(filter: Condition): readonly Condition[] {
  return filter.kind === 'and' ? filter.parts : [filter]
}

export function keyedOf(table: Table, context: Context): Keyed {
  const facts = context.factsOf(table)
  return {
    table,
    type: table.type,
    isLoose: facts?.isKeyLoose ?? false,
    dropsOffset: context.grammar.name === 'postgres',
    keyBounds: facts?.keyBounds,
    keyDecimals: facts?.keyDecimals ?? 6,
  }
}

/** The one shard that can answer it as it is, or {@link anyShard}. */
export function findShard(routing: Routing, read: ReadOperand): number | undefined {
  if (routing.isNeverPlain || routing.fixed.length > 1) return undefined
  let shard = routing.fixed[0] ?? anyShard
  for (const { keyed, filters } of routing.narrowed) {
    const shards = narrowAll(filters, keyed, read) ?? keyed.table.shards
    const next = shards[0] ?? shard
    if (shards.length > 1 || (shard !== anyShard && next !== shard)) return undefined
    shard = next
  }
  for (const { keyed, operand } of routing.written) {
    const next = placeWritten(operand, keyed, read)
    if (typeof next === 'string' || (shard !== anyShard && next !== shard)) return undefined
    shard = next
  }
  for (const operand of routing.idOperands) if (isBlankId(operand, read)) return undefined
  return settle(routing, shard)
}

/** A table of which no row matters must still be there. */
function settle({ possible, narrowed }: Routing, shard: number): number | undefined {
  if (shard === anyShard) return narrowed.length === 0 ? shard : possible?.[0]
  return possible === undefined || possible.includes(shard) ? shard : undefined
}

/** NULL, or the 0 for which MySQL would count up; planning knows where that is so. */
export function isBlankId(operand: Operand, read: ReadOperand): boolean {
  const value = read(operand, 'integer')
  return value === null || value === 0 || value === '0'
}

function routeChange(change: Change, finder: UseFinder, context: Context): Partial<Routing> {
  const analysis = finder.analyze(change.query, undefined, change.targets)
  const targets = analysis.bindings.filter(({ alias }) => change.targets.includes(alias))
  const written: Written[] = []
  for (const { column, value, start } of change.assignments) {
    for (const { named, alias } of targets) {
      const table = named?.table
      if (table?.key?.toLowerCase() !== column.column || alias !== (column.table ?? alias)) continue
      const isKept =
        value.column?.column === column.column && alias === (value.column.table ?? alias)
      if (!isKept) written.push({ keyed: keyedOf(table, context), operand: value.operand, start })
    }
  }
  const copies = targets.flatMap(({ named }) => (named?.table?.kind === 'everywhere' ? named : []))
  for (const { table, start } of change.assignments.length === 0 ? [] : copies) {
    const isSet = (name: string): boolean =>
      change.assignments.some((one) => one.column.column === name)
    // Such as DEFAULT.
    const isDrawn = (name: string): boolean =>
      change.assignments.some(({ column, value }) => column.column === name && !value.operand)
    const stamped = context
      .factsOf(table!)
      ?.columns.find(
        (one) => (one.isStamped && !isSet(one.name)) || (one.isVolatile && isDrawn(one.name)),
      )
    if (stamped !== undefined) throw differs(start, `the column ${stamped.name}`)
  }
  if (copies[0] !== undefined && change.query.hasLimit) throw differs(copies[0].start, 'LIMIT')
  return { analysis, written, isCopy: copies.length > 0 }
}

/** The columns of an INSERT, in its order. */
export function columnsOf(insert: Insert, table: Table, context: Context): readonly string[] {
  const facts = context.factsOf(table)
  const columns =
    insert.columns ?? (facts?.isOrderKnown ? facts.columns.map(({ name }) => name) : undefined)
  if (columns !== undefined) return columns
  throw refuse(
    insert.table.start,
    `the columns of ${table.name} are not known`,
    'list them, or create the table first',
  )
}

/** The columns that a rule gives ids, and those that each database would count up by itself. */
export function idColumnsOf(table: Table, context: Context): readonly string[] {
  const counted = table.kind === 'single' ? [] : (context.factsOf(table)?.columns ?? [])
  const names = counted.filter(({ isCounted }) => isCounted).map(({ name }) => name)
  return [...new Set([...Object.keys(table.ids).map((name) => name.toLowerCase()), ...names])]
}

function routeInsert(insert: Insert, finder: UseFinder, context: Context): Partial<Routing> {
  const table = tableOf(context, insert.table)
  const { start, name } = insert.table
  const outer = { bindings: [], with: insert.rest.with, outer: undefined }
  const analysis = insert.select && finder.analyze(insert.select, outer)
  finder.analyze(insert.rest)
  finder.uses.push({ name, start, table, filters: [], follows: [] })
  if (table === undefined || (table.kind === 'single' && Object.keys(table.ids).length === 0)) {
    return { analysis }
  }
  const columns = columnsOf(insert, table, context)
  const valuesOf = (column: string): (Partial<InsertRow['values'][number]> | undefined)[] => {
    const at = columns.indexOf(column)
    if (insert.select === undefined) return insert.rows.map(({ values }) => values[at])
    const { outputs } = insert.select
    return [
      outputs.some(({ star }) => star !== undefined) ? (at < 0 ? undefined : {}) : outputs[at],
    ]
  }
  const ids = idColumnsOf(table, context).flatMap(valuesOf)
  const found = {
    analysis,
    idOperands: ids.flatMap((value) => value?.operand ?? []),
    isNeverPlain: ids.some((value) => value === undefined || value.isDefault === true),
  }
  if (table.kind === 'everywhere') {
    const filled = idColumnsOf(table, context)
    const isLeft = (column: string): boolean =>
      !filled.includes(column) &&
      valuesOf(column).some((one) => one?.isDefault ?? one === undefined)
    const column = context
      .factsOf(table)
      ?.columns.find(
        (one) => (one.isVolatile && isLeft(one.name)) || (one.isStamped && insert.mayConflict),
      )
    if (column !== undefined) throw differs(start, `the default of ${column.name}`)
    return { ...found, isCopy: true }
  }
  if (table.key === undefined) return found
  checkConflict(insert, table)
  const keyed = keyedOf(table, context)
  const keys = valuesOf(table.key.toLowerCase())
  const source = keys[0] && analysis?.keyOf(keys[0])
  if (source?.use?.table?.distribution === table.distribution) return found
  const written = keys.map((value) => ({
    keyed,
    operand: value?.operand,
    start: value?.start ?? start,
  }))
  return { ...found, written }
}

function checkConflict({ conflict, overwrites, table: { start } }: Insert, table: Table): void {
  const key = table.key!.toLowerCase()
  if (conflict !== undefined && !conflict.includes(key)) {
    const reason = `the conflicting row of ${table.name} could be on another shard`
    throw refuse(start, reason, `make ${table.key} a part of the unique key and of ON CONFLICT`)
  }
  const moving = overwrites.find(({ name }) => name === key)
  if (moving !== undefined) throw movesRow(moving.start, table)
}

export function movesRow(start: number, { key, name }: Table): Error {
  const reason = `a new ${key} could move a row of ${name} to another shard`
  return refuse(
    start,
    reason,
    'leave it out of SET, or delete and insert the row in one transaction',
  )
}

function checkCopy(outline: Outline, uses: readonly Use[], context: Context): void {
  const other = uses.find(({ table }) => table?.kind !== 'everywhere')
  if (other !== undefined) throw differs(other.start, `the table ${other.name}`)
  const { body } = outline
  const values = body.kind === 'insert' ? body.rows.flatMap((row) => row.values) : []
  const terms = body.kind === 'change' ? body.assignments.map(({ value }) => value) : values
  const now = terms.find(({ operand }) => operand?.kind === 'string' && /^now$/i.test(operand.text))
  if (now !== undefined && context.grammar.name === 'postgres')
    throw differs(now.operand!.start, "'now'")
  const call = outline.calls.find(({ name }) => isVolatile(context, name))
  if (call !== undefined) throw differs(call.start, `${call.name}()`)
}

function differs(start: number, what: string): Error {
  const reason = `${what} could make the copies of a table that is everywhere differ`
  return refuse(start, reason, 'work the values out first, and pass them')
}
