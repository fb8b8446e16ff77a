/**
 * Routes schema changes, and refuses other statements that would see only part of a sharded table.
 */
import { refuse } from '../errors.ts'
import type { Layout, Table } from './layout.ts'
import { callsInCode, codeOf } from './constraints.ts'
import { isVolatile, tableOf, type Context } from './context.ts'
import type { Outline, SchemaChange } from './outline.ts'
import {
  checkPartitions,
  findKeyProblems,
  placementOf,
  type KeyProblem,
} from './plan-key-change.ts'
import type { Named } from './ranges.ts'

/** Every database needs its own instance of this table. */
const perShardTable = 'undo_log'

/** The tables that the catalog of the first shard does not list. */
export function findTablesNotOnFirstShard(layout: Layout): Table[] {
  return [...layout.values()].filter(({ shards }) => !shards.includes(0))
}

export function isOnFirstShardOnly(table: Table | undefined): boolean {
  return table === undefined || (table.shards.length === 1 && table.shards[0] === 0)
}

/**
 * Returns the shards of the changed tables, or all shards for types, functions and similar objects.
 */
export function shardsOfSchemaChange(
  change: SchemaChange,
  outline: Outline,
  context: Context,
): readonly number[] {
  const allShards = context.shardNames.map((_, index) => index)
  const distributedTables = outline.tables.filter(
    (name) => !isOnFirstShardOnly(tableOf(context, name)),
  )
  const [firstTable] = distributedTables
  const targets = change.isView && firstTable !== undefined ? distributedTables : change.targets
  const [shards = allShards, ...otherTargetShards] = targets.map((name) =>
    name.name === perShardTable ? allShards : (tableOf(context, name)?.shards ?? [0]),
  )
  if (firstTable === undefined) return change.isTemporary ? [0] : shards
  if (change.isTemporary || change.copiesRows) {
    const reason = `the statement would see the rows of "${firstTable.name}" on one shard only`
    const remedy = change.copiesRows
      ? 'create an ordinary table with a list of columns, and fill it with INSERT'
      : 'create a table with a different name, and insert into it'
    throw refuse(firstTable.start, reason, remedy)
  }
  const isEverywhere = distributedTables.every(
    (name) => tableOf(context, name)!.kind === 'everywhere',
  )
  const requiredShardSets = isEverywhere
    ? otherTargetShards
    : distributedTables.map((name) => tableOf(context, name)!.shards)
  const isSameShards = (other: readonly number[]): boolean => other.join() === shards.join()
  if (
    otherTargetShards.every(isSameShards) &&
    requiredShardSets.every(
      (other) => isSameShards(other) || (other.length === allShards.length && shards.length > 1),
    )
  ) {
    return shards
  }
  const reason = `"${firstTable.name}" is not on the same shards as another table of the statement`
  throw refuse(
    firstTable.start,
    reason,
    'change one table per statement, and define no foreign key between these tables',
  )
}

/** Refuses a change that would put rows under another rule. */
export function checkPlacement(change: SchemaChange, text: string, context: Context): void {
  const [old] = change.targets
  if (old === undefined) return
  checkPartitions(codeOfChange(text), old, context)
  const placement = placementOf(tableOf(context, old))
  if (change.newNames.every((name) => placementOf(context.layout.get(name)) === placement)) return
  throw refuse(
    old.start,
    'the rule of the new table name expects the rows on different shards',
    'give both names the same rule',
  )
}

/** In lower case, without strings, quotes and comments. */
export function codeOfChange(text: string): string {
  return codeOf(text.replaceAll(/^\s*#.*/gm, '')).toLowerCase()
}

/** An ALTER TABLE that is correct only if no row of its table matches `where`. */
export interface Backfill {
  readonly table: Table
  readonly where: string
  readonly refusal: Error
}

/**
 * Detects an ALTER TABLE in which each shard would fill a new or converted column independently, or
 * that changes the shard key.
 */
export function findBackfills(
  { targets: [name] }: SchemaChange,
  text: string,
  context: Context,
): Backfill[] {
  const table = name && tableOf(context, name)
  const code = codeOfChange(text)
  if (
    table === undefined ||
    table.shards.length === 1 ||
    !/^\s*alter\s+(?:\w+\s+)*?table\b/.test(code)
  )
    return []
  // Each action begins with one of these keywords, which cannot be unquoted identifiers.
  const actions = code.split(/(?=\b(?:add|alter|drop)\s|,\s*(?:modify|change)\s)/)
  const problems = actions.flatMap((action): KeyProblem[] => {
    const [reason, remedy] = findActionProblem(action, table, context) ?? []
    return reason === undefined ? [] : [{ reason, remedy: remedy! }]
  })
  const key = context.grammar.quote(table.key ?? '')
  return [...problems, ...findKeyProblems(code, table, context)].map(
    ({ reason, remedy, where = 'TRUE' }) => ({
      table,
      where: where.replaceAll('%s', () => key),
      refusal: refuse(name!.start, reason, remedy),
    }),
  )
}

function findActionProblem(
  action: string,
  table: Table,
  context: Context,
): [reason: string, remedy: string] | undefined {
  const isAdded =
    /^add\s+(?!(?:constraint|check|unique|primary|foreign|index|key|generated|partition)\b)/.test(
      action,
    )
  const [, column, using] =
    /^alter\s+(?:column\s+)?(\S+)\s.*?\btype\s.*?\busing\s(.*)/s.exec(action) ?? []
  const calls = callsInCode(using ?? (isAdded ? action.replace(/\bon\s+update\s+\w+/, '') : ''))
  const isAutoNumbered =
    isAdded &&
    /\s(?:(?:small|big)?serial[248]?|as\s+identity|auto_increment|next\s+value)\b/.test(
      action.replace(/^add\s+(?:column\s+)?\S+/, ''),
    )
  const backfillRemedy =
    'add the column without a generated value, fill it with UPDATE, and then alter the column'
  if (isAutoNumbered || calls.includes('nextval'))
    return [`each shard would number its rows of "${table.name}" from 1`, backfillRemedy]
  const call =
    table.kind === 'everywhere'
      ? calls.find((one) => isVolatile(context, one) || context.definitions.varying.has(one))
      : undefined
  if (call !== undefined)
    return [`${call} would fill each copy of "${table.name}" with different values`, backfillRemedy]
  const isCast = using?.replace(/::[\w\s()]+[,;]?\s*$/, '').trim() === column
  if (using === undefined || isCast || column !== table.key?.toLowerCase()) return undefined
  return [
    `changing "${table.key}" could move rows of "${table.name}" to another shard`,
    'copy the rows into a new table',
  ]
}

/** Yields the words of a text that may be identifiers, in lower case. */
export function* wordsIn(text: string): Generator<Named> {
  for (const match of text.matchAll(/[\p{L}\p{N}_$]+/gu)) {
    yield { name: match[0].toLowerCase(), start: match.index }
  }
}

/**
 * For a statement that cannot be analyzed: the first word that could refer to rows outside the
 * first shard.
 */
export function findDistributedName(text: string, context: Context): Named | undefined {
  for (const word of wordsIn(text)) {
    const isDistributed = !isOnFirstShardOnly(context.layout.get(word.name))
    if (isDistributed || context.definitions.shardedAccess.has(word.name)) return word
  }
  return undefined
}

export function unanalyzableError(
  { name, start }: Named,
  subject = 'this kind of statement',
): Error {
  const reason = `${subject} would see "${name}" on one shard only`
  return refuse(
    start,
    reason,
    'use a plain SELECT, INSERT, UPDATE or DELETE; to load a whole table, use settee dbproxy move',
  )
}

/**
 * Refuses views and routines that use sharded tables, because they would see only one shard's rows.
 */
export function checkViewsAndRoutines({ tables, calls }: Outline, context: Context): void {
  const { shardedAccess } = context.definitions
  const views = tables.filter((name) => tableOf(context, name) === undefined)
  const match = [...views, ...calls].find(({ name }) => shardedAccess.has(name))
  if (match === undefined) return
  const table = shardedAccess.get(match.name)!
  const remedy = views.some((view) => view === match) ? `give the view a rule, or ` : ''
  const reason = `"${match.name}" runs on one shard only, but uses ${table}`
  throw refuse(match.start, reason, `${remedy}access the underlying tables directly`)
}
