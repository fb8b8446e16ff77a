/**
 * Refuses writes whose effects would differ from shard to shard because of functions, defaults
 * or foreign keys, regardless of the written values.
 */
import { refuse } from '../errors.ts'
import { callsInCode, codeOf, type Cascade } from './constraints.ts'
import { isVolatile, type ColumnFacts, type Context } from './context.ts'
import type { Layout, Table } from './layout.ts'
import type { Outline } from './outline.ts'
import type { TableName } from './ranges.ts'
import type { Use } from './uses.ts'

/** Functions whose value is fixed for a transaction (PostgreSQL) or a statement (MySQL). */
const timeFunctions = {
  postgres:
    /^(?:now|transaction_timestamp|(?:current_(?:date|time(?:stamp)?)|localtime(?:stamp)?)(?:_n)?)$/,
  mysql:
    /^(?:now|curdate|curtime|(?:current|utc)_(?:date|time(?:stamp)?)|localtime(?:stamp)?|unix_timestamp)$/,
}

/** Functions that return information about the server or the login. */
const serverFunctions = {
  postgres: /^(?:version|inet_(?:client|server)_\w+|(?:session_|system_)?user|gen_\w+)$/,
  mysql: /^(?:version|schema|(?:session_|system_)?user|encrypt|load_file)$/,
}

/**
 * Whether the function returns the current time. The engine gives all shards of a write the same
 * time.
 */
export function isTimeFunction({ grammar }: Context, name: string): boolean {
  return timeFunctions[grammar.name].test(name)
}

/** Whether a call may return different results on two shards, even if both use the same time. */
export function differsByShard(context: Context, name: string): boolean {
  if (isTimeFunction(context, name)) return false
  return (
    isVolatile(context, name) ||
    context.definitions.varying.has(name) ||
    serverFunctions[context.grammar.name].test(name)
  )
}

export function hasTimeDefault(context: Context, column: ColumnFacts): boolean {
  return (
    !column.isAutoIncrement && defaultCallsOf(column).some((name) => isTimeFunction(context, name))
  )
}

export function hasDifferingDefault(context: Context, column: ColumnFacts): boolean {
  return defaultCallsOf(column).some((name) => differsByShard(context, name))
}

function defaultCallsOf({ defaultSql }: ColumnFacts): string[] {
  return defaultSql === undefined ? [] : callsInCode(codeOf(defaultSql))
}

export function divergentCopiesError(start: number, cause: string): Error {
  const reason = `${cause} could make the copies of a table with the rule "everywhere" differ`
  return refuse(start, reason, 'compute the values first, and pass them as parameters')
}

/** Checks a write to a broadcast table. */
export function checkBroadcastWrite(
  outline: Outline,
  uses: readonly Use[],
  context: Context,
): void {
  const otherTable = uses.find(({ table }) => table?.kind !== 'everywhere')
  if (otherTable !== undefined)
    throw divergentCopiesError(otherTable.start, `the table "${otherTable.name}"`)
  const { body } = outline
  const values = body.kind === 'insert' ? body.rows.flatMap((row) => row.values) : []
  const terms = 'assignments' in body ? body.assignments.map(({ value }) => value) : []
  const nowLiteral = [...values, ...terms].find(
    ({ operand }) => operand?.kind === 'string' && /^now$/i.test(operand.text),
  )
  if (nowLiteral !== undefined && context.grammar.name === 'postgres')
    throw divergentCopiesError(nowLiteral.operand!.start, "'now'")
  const call = outline.calls.find(({ name }) => differsByShard(context, name))
  if (call !== undefined) throw divergentCopiesError(call.start, `${call.name}()`)
}

/** What a statement does to one table. */
export interface Effect {
  readonly name: Pick<TableName, 'name' | 'start'>
  /** Undefined for a table without a rule. */
  readonly table: Table | undefined
  readonly deletes: boolean
  /** The columns that the statement sets in existing rows. */
  readonly updates: readonly string[]
}

/** Refuses foreign key actions that would have to move a row. */
export function checkSideEffects(effect: Effect, context: Context): void {
  if (context.shardNames.length === 1) return
  const { name, table } = effect
  const facts = table && context.factsOf(table)
  const cascade = findKeyCascade(effect, facts?.cascades ?? [], context)
  if (cascade === undefined) return
  throw refuse(
    name.start,
    `a foreign key would change "${cascade.table}.${cascade.column}" and leave those rows on their old shard`,
    'remove the column from SET, or delete and insert those rows in one transaction',
  )
}

/**
 * Follows foreign keys from the changed rows, and returns the first cascade that would change a
 * shard key.
 */
function findKeyCascade(
  { name, deletes, updates }: Effect,
  cascades: readonly Cascade[],
  { layout }: Context,
): Cascade | undefined {
  // The column name `*` represents a deleted row.
  const changes = new Set(
    [...updates, ...(deletes ? ['*'] : [])].map((one) => `${name.name} ${one}`),
  )
  for (const change of changes) {
    for (const cascade of cascades) {
      const { parent, parentColumn, column } = cascade
      const isDelete = change === `${parent} *`
      if (!isDelete && change !== `${parent} ${parentColumn}`) continue
      const action = isDelete ? cascade.onDelete : cascade.onUpdate
      if (action === 'restrict' || action === 'no action') continue
      const isRemoved = isDelete && action === 'cascade'
      changes.add(`${cascade.table} ${isRemoved ? '*' : column}`)
      if (!isRemoved && movesRows(cascade, action, layout)) return cascade
    }
  }
  return undefined
}

function movesRows(
  { table, column, parent, parentColumn }: Cascade,
  action: Cascade['onUpdate'],
  layout: Layout,
): boolean {
  const [child, source] = [layout.get(table), layout.get(parent)]
  // A row with a NULL shard key may stay on any shard, because no statement is routed by NULL.
  if (action === 'set null' || child?.key?.toLowerCase() !== column) return false
  // If the parent row stays on its shard, its child rows also stay on the correct shard.
  const isColocated =
    source?.distribution === child.distribution && source.key?.toLowerCase() === parentColumn
  return action !== 'cascade' || !isColocated
}
