/**
 * Keeps the copies of a broadcast table equal when a write reads rows. Each copy stores its rows in
 * its own order and has its own query plans, so a write is refused if SQL leaves its result open.
 */
import { refuse } from '../errors.ts'
import { codeOf } from './constraints.ts'
import { isAggregate, tableOf, type Context, type TableFacts } from './context.ts'
import { findColumnKeys } from './key-definitions.ts'
import { leavesOf, queriesIn } from './outline-walk.ts'
import type { Change, ColumnName, Condition, Outline, Query, Source } from './outline.ts'
import type { WritePlan } from './write-plan.ts'

/** Functions whose result depends on the order of their input rows. */
const orderDependent =
  /^(?:row_number|ntile|lag|lead|(?:first|last|nth|any)_value|group_concat|mode|(?!range_)\w*agg(?:_\w+)?)$/
const roundingAggregates = /^(?:sum|avg|std\w*|var\w+|corr|covar_\w+|regr_\w+)$/
const physicalPatterns = {
  postgres:
    /\b(?:ctid|[xc]m(?:in|ax)|tableoid|tablesample|skip\s+locked|array\s*\(\s*select|rows\s+(?:between|unbounded|current|\d+))\b/i,
  mysql:
    /\b(?:skip\s+locked|rows\s+(?:between|unbounded|current|\d+)|update\s+(?:low_priority\s+)?ignore)\b|:=|@@(?:\w+\.)?(?:server_\w+|hostname|port)/i,
}

/** @throws SETTEE_DBPROXY_REFUSED. */
export function checkBroadcastChoices(outline: Outline, text: string, context: Context): void {
  const { body, calls, tables } = outline
  const match = physicalPatterns[context.grammar.name].exec(codeOf(text))
  if (match !== null) throw choiceError(match.index, match[0].toUpperCase())
  if (tables.length <= (body.kind === 'select' ? 0 : 1)) return
  const call = calls.find(
    ({ name }) => orderDependent.test(name) || context.definitions.aggregates.has(name),
  )
  if (call !== undefined) throw choiceError(call.start, `${call.name}()`)
  const roots = body.kind === 'insert' ? [body.rest, body.select ?? []].flat() : []
  for (const query of ('query' in body ? [body.query] : roots).flatMap(queriesIn))
    checkQuery(query, outline, context)
  if (body.kind === 'change') checkJoins(body, context)
  if (body.kind !== 'insert' || !(body.mayConflict || body.replaces)) return
  if (body.select !== undefined && readsTables(body.select) && !isOrdered(body.select, context))
    throw choiceError(body.select.start, 'the order in which rows conflict', orderRemedy)
}

/**
 * Makes a write that reads tables wait, on each shard, for the transactions that have written to
 * them. Otherwise it could see such a transaction on the shards where it has committed, but not on
 * the others.
 */
export function afterOtherWriters(plan: WritePlan, outline: Outline, context: Context): WritePlan {
  const tables = outline.tables.filter((name) => tableOf(context, name) !== undefined)
  if (tables.length < 2) return plan
  const { quote, name: dialect } = context.grammar
  const paths = tables.map(({ schema, name, spelled = name }) =>
    [schema ?? [], spelled].flat().map(quote).join('.'),
  )
  const texts = [...new Set(paths)]
    .toSorted()
    .map((path) =>
      dialect === 'postgres'
        ? `LOCK TABLE ${path} IN SHARE ROW EXCLUSIVE MODE`
        : `SELECT COUNT(*) FROM ${path} FOR UPDATE`,
    )
  const queries = context.shardNames.flatMap((_, shard) =>
    texts.map((text) => ({ shard, sql: { text, values: [] } })),
  )
  return { kind: 'lookup', queries, locks: true, next: () => plan }
}

const orderRemedy = 'select from one table, and end the ORDER BY with its primary key'

function choiceError(start: number, cause: string, remedy?: string): Error {
  const reason = `${cause} could make the copies of a table with the rule "everywhere" differ`
  return refuse(start, reason, remedy ?? 'select the values first, and pass them as parameters')
}

function readsTables(query: Query): boolean {
  return queriesIn(query).some(({ from }) =>
    from.flatMap(leavesOf).some(({ kind }) => kind === 'table'),
  )
}

function checkQuery(query: Query, outline: Outline, context: Context): void {
  const { start, outputs, distinct, groupBy, calls } = query
  if (!readsTables(query)) return
  const choosesRows =
    query.hasLimit || query.offset !== undefined || (distinct ?? outputs) !== outputs
  if (choosesRows && !isOrdered(query, context))
    throw choiceError(start, 'a choice among rows in an incomplete order', orderRemedy)
  const floats = outline.tables
    .flatMap((name) => factsOf({ kind: 'table', table: name }, context)?.columns ?? [])
    .flatMap(({ name, isFloat }) => (isFloat === true ? name : []))
  const sum = calls.find(
    ({ name, columns }) =>
      roundingAggregates.test(name) && columns.some(({ column }) => floats.includes(column)),
  )
  if (sum !== undefined) throw choiceError(start, `${sum.name}() of floating-point numbers`)
  // MySQL may take a column that is not grouped from any row of the group.
  const isGrouped = groupBy !== undefined || calls.some(({ name }) => isAggregate(context, name))
  if (!isGrouped || context.grammar.name === 'postgres') return
  const grouped = (groupBy ?? []).map(
    (term) => (term.column ?? outputs[Number(textOf(term)) - 1]?.column)?.column,
  )
  const loose = outputs.find(
    ({ column, star, name }) =>
      star !== undefined || (column && !grouped.includes(column.column) && !grouped.includes(name)),
  )
  if (loose !== undefined) throw choiceError(start, 'a column that is not in GROUP BY', 'add it')
}

function textOf({ operand }: Query['outputs'][number] | NonNullable<Query['offset']>): string {
  return operand?.kind === 'number' ? operand.text : ''
}

/** Whether rows that the ORDER BY leaves tied have the same outputs. */
function isOrdered({ from, outputs, orderBy, groupBy }: Query, context: Context): boolean {
  // A name in ORDER BY refers to an output before a column.
  const sorted = orderBy.flatMap((term) => {
    const named = outputs.find(({ name }) => !term.column?.table && name === term.column?.column)
    const output = term.column ? named : outputs[Number(textOf(term)) - 1]
    return (output ?? term).column ?? []
  })
  const isSorted = (name: ColumnName | undefined): boolean =>
    sorted.some(
      ({ table, column }) =>
        column === name?.column &&
        ((from.length === 1 && !('on' in from[0]!)) || table === name.table),
    )
  if (outputs.length > 0 && outputs.every(({ column, operand }) => operand ?? isSorted(column)))
    return true
  if (groupBy !== undefined) return groupBy.every(({ column }) => isSorted(column))
  const facts = from.length === 1 ? factsOf(from[0]!, context) : undefined
  const isRequired = (name: string): boolean =>
    facts!.columns.some((one) => one.name === name && one.isRequired === true)
  return findColumnKeys(facts?.uniqueKeys ?? []).some((columns) =>
    columns.every((column) => isRequired(column) && isSorted({ table: undefined, column })),
  )
}

/** An UPDATE takes its values from any one of the rows that a join matches. */
function checkJoins({ query, targets, assignments }: Change, context: Context): void {
  if (assignments.every(({ value }) => value.operand !== undefined)) return
  const conditionsOf = (source: Source): Condition[] =>
    'on' in source
      ? [
          source.on,
          ...source.using.map((column): Condition => usingCondition(column)),
          ...[source.left, source.right].flatMap(conditionsOf),
        ]
      : []
  const conditions = [query.where, ...query.from.flatMap(conditionsOf)].flatMap(conjunctsOf)
  const leaves = query.from.flatMap(leavesOf).filter((one) => 'alias' in one)
  const fixed = new Set(targets.length === 1 ? targets : leaves.slice(0, 1).map((one) => one.alias))
  const isFixed = (alias: string, name: string): boolean =>
    conditions.some((one) => {
      const isOwn = ({ table = alias, column }: ColumnName): boolean =>
        table === alias && column === name
      const isKnown = ({ table }: ColumnName): boolean => table === undefined || fixed.has(table)
      if (one.kind === 'in') return one.operands.length === 1 && isOwn(one.column)
      if (one.kind !== 'same') return false
      return (isOwn(one.column) && isKnown(one.other)) || (isOwn(one.other) && isKnown(one.column))
    })
  for (const _ of leaves)
    for (const leaf of leaves)
      if (keysOf(leaf, context).some((key) => key.every((name) => isFixed(leaf.alias, name))))
        fixed.add(leaf.alias)
  const loose = leaves.find(({ alias }) => !fixed.has(alias))
  if (loose === undefined) return
  const cause = `a join that may match several rows of "${loose.alias}"`
  throw choiceError(query.start, cause, 'join on its primary key or another unique key')
}

function usingCondition(name: string): Condition {
  const column = { table: undefined, column: name }
  return { kind: 'same', column, other: column }
}

function conjunctsOf(condition: Condition): Condition[] {
  return condition.kind === 'and' ? condition.parts.flatMap(conjunctsOf) : [condition]
}

/** The sets of columns that determine one row. Values from the statement need none. */
function keysOf(source: Source, context: Context): (readonly string[])[] {
  if (source.kind === 'opaque') return source.queries.some(readsTables) ? [] : [[]]
  if (source.kind !== 'derived') return findColumnKeys(factsOf(source, context)?.uniqueKeys ?? [])
  const { query } = source
  const { outputs, groupBy, calls } = query
  const isOneRow = groupBy === undefined && calls.some(({ name }) => isAggregate(context, name))
  if (isOneRow || !readsTables(query)) return [[]]
  const names = groupBy?.map((term) => {
    const output = outputs.find(({ column }) => column && column.column === term.column?.column)
    return (output ?? outputs[Number(textOf(term)) - 1])?.name?.toLowerCase() ?? ''
  })
  return names === undefined || source.isRenamed ? [] : [names]
}

function factsOf(
  source: Source | Pick<Source & { kind: 'table' }, 'kind' | 'table'>,
  context: Context,
): TableFacts | undefined {
  const table = source.kind === 'table' ? tableOf(context, source.table) : undefined
  return table && context.factsOf(table)
}
