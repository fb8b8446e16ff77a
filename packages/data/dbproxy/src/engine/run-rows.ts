/**
 * Runs a statement to which the sharding rules apply: reads the catalog, caches the route, and
 * plans.
 */
import { afterOtherWriters, checkBroadcastChoices } from '../core/broadcast-checks.ts'
import { compose, replace, type Sql } from '../core/compose.ts'
import { tableOf, type Context, type TableFacts } from '../core/context.ts'
import type { Execution } from '../core/execution.ts'
import { isPure } from '../core/fast-path-support.ts'
import type { Table } from '../core/layout.ts'
import type { ReadOperand } from '../core/narrow.ts'
import type { Insert, Outline, Source } from '../core/outline.ts'
import { checkViewsAndRoutines, isOnFirstShardOnly } from '../core/plan-schema.ts'
import { planStatement, type Plan } from '../core/plan.ts'
import { anyShard, findShard, routeStatement } from '../core/routing.ts'
import type { Routing } from '../core/statement-routing.ts'
import type { WritePlan } from '../core/write-plan.ts'
import { refuse } from '../errors.ts'
import { hasOtherTime, withTransactionTime } from './transaction-time.ts'
import { withNewKeysChecked } from './check-keys.ts'
import { checkLogic } from './check-logic.ts'
import { checkStatement } from './check-rules.ts'
import { expandViews } from './expand-views.ts'
import { findInsertSelectRefusal, selectIntoValues } from './insert-select.ts'
import { runQuery } from './links.ts'
import type { Side } from './components.ts'
import { readByIndex } from './read-by-index.ts'
import { followConflicts } from './repeat-upsert.ts'
import { repeatAfterGivingWay, watchForNewKeys } from './repeat-write.ts'
import { runPlan, write, type RunContext } from './run-plan.ts'
import { changeSchema } from './run-schema.ts'
import { withGeneratedIds } from './sequence-calls.ts'
import { callsDatabase, withDatabaseName } from './session-values.ts'
import type { AnyCall, AnyOutcome, SessionContext } from './session-context.ts'
import { readOperand, type Traits } from './route-cache.ts'

/** @param originalCall as in {@link RunContext}. */
export async function runWithRules(
  session: SessionContext,
  outline: Outline,
  call: AnyCall,
  originalCall: AnyCall | undefined,
): Promise<AnyOutcome> {
  const { engine, frontend } = session
  const isMoving = outline.tables.some(({ name }) => engine.rules.moving.includes(name))
  const side = isMoving ? await session.side() : 'to'
  const { context, isCacheable } = await loadContext(session, outline, call, side)
  await checkStatement(engine, outline, side, context)
  const unqualifiedCall = withoutDatabase(outline, call, context)
  if (unqualifiedCall !== undefined) return runAgain(session, unqualifiedCall, undefined)
  const { body } = outline
  if (body.kind === 'schema') {
    const change = { text: call.text, isAtomic: body.isAtomic }
    return withNewKeysChecked(session, change, () => changeSchema(session, body, outline, call))
  }
  const expandedSql = await expand(session, outline, call, context)
  if (expandedSql !== undefined)
    return runAgain(session, { ...expandedSql, form: call.form }, undefined)
  const read: ReadOperand = (operand, type) => readOperand(operand, type, call.values, frontend)
  const execution = { sql: call, outline, context, read }
  const rewritten =
    engine.dialect.name === 'postgres' ? await rewrite(session, execution) : undefined
  if (rewritten !== undefined && 'kind' in rewritten) return write(session, rewritten, call)
  if (rewritten !== undefined)
    return runAgain(session, { ...rewritten, form: call.form }, undefined)
  const routing = routeStatement(outline, context, () => false)
  if (routing.isBroadcast) checkBroadcastChoices(outline, call.text, context)
  const isStateful =
    outline.variables !== 'none' ||
    outline.calls.some(({ name }) => engine.dialect.stateful.test(name))
  const usesTime = routing.usesTime && engine.dialect.name === 'postgres'
  const traits = { ...traitsOf(outline, context, isStateful), isMoving, usesTime }
  if (!isStateful && isCacheable && call === originalCall) {
    engine.routeCache.keep(call.text, call.values.length > 0, { ...traits, side, routing, outline })
  }
  const shard = findShard(routing, read)
  const sqlWithTime =
    usesTime && needsTransactionTime(session, traits, shard)
      ? await withTransactionTime(session, execution)
      : undefined
  if (sqlWithTime !== undefined)
    return runAgain(session, { ...sqlWithTime, form: call.form }, undefined)
  const plan: Plan = shard === undefined ? planAcross(execution, routing) : { kind: 'one', shard }
  const runContext = {
    traits,
    call,
    originalCall,
    tables: outline.tables,
    checkNewKeys: watchForNewKeys(session, execution),
  }
  const runOnce = (current: Plan): Promise<AnyOutcome> =>
    isStateful
      ? runStateful(session, current, { outline, context }, runContext)
      : readByIndex(session, current, execution, (one) => runPlan(session, one, runContext))
  const run = (): Promise<AnyOutcome> =>
    plan.kind === 'one' ? runOnce(plan) : followConflicts(session, execution, plan, runOnce)
  return repeatAfterGivingWay(session, execution, run, () => runAgain(session, call, originalCall))
}

function planAcross(execution: Execution, { isBroadcast }: Routing): Plan {
  const plan = planStatement(execution)
  return isBroadcast
    ? afterOtherWriters(plan as WritePlan, execution.outline, execution.context)
    : plan
}

/**
 * PostgreSQL: rewrites the statement, replacing sequence calls with generated ids, or the SELECT of
 * an INSERT with VALUES. Returns undefined if neither is needed.
 */
async function rewrite(
  session: SessionContext,
  execution: Execution,
): Promise<Sql | WritePlan | undefined> {
  const sqlWithIds = await withGeneratedIds(session, execution)
  const refusal = sqlWithIds === undefined ? findInsertSelectRefusal(execution) : undefined
  if (refusal === undefined) return sqlWithIds
  return (
    (await withTransactionTime(session, execution)) ?? selectIntoValues(session, execution, refusal)
  )
}

function needsTransactionTime(
  session: SessionContext,
  { isWrite }: Traits,
  shard: number | undefined,
): boolean {
  if (shard !== undefined) return hasOtherTime(session, shard)
  return isWrite || session.transaction !== undefined
}

async function runAgain(
  session: SessionContext,
  call: AnyCall,
  originalCall: AnyCall | undefined,
): Promise<AnyOutcome> {
  const parsed = await session.parse(call.text)
  if (parsed.kind === 'one') return runWithRules(session, parsed.outline, call, originalCall)
  throw refuse(
    0,
    'the statement cannot be parsed after it has been rewritten for the shards',
    'name the tables directly, without a database prefix',
  )
}

function usesOtherShards({ tables }: Outline, context: Context): boolean {
  return tables.some((name) => !isOnFirstShardOnly(tableOf(context, name)))
}

/** Replaces views, or the name of the database. Returns undefined if neither is needed. */
async function expand(
  session: SessionContext,
  outline: Outline,
  call: AnyCall,
  context: Context,
): Promise<Sql | undefined> {
  const expandedSql = await expandViews(session, outline, call, context)
  if (expandedSql !== undefined) return expandedSql
  checkViewsAndRoutines(outline, context)
  if (!callsDatabase(outline, context)) return undefined
  const isElsewhere = outline.tables.length === 0 && session.preferredShard !== 0
  return isElsewhere || usesOtherShards(outline, context)
    ? withDatabaseName(outline, call, context)
    : undefined
}

/**
 * MySQL: removes database prefixes, because each shard's database has its own name. Undefined if
 * there are none.
 */
function withoutDatabase(outline: Outline, call: AnyCall, context: Context): AnyCall | undefined {
  const qualifiers = outline.qualifiers.filter(
    ({ schema }) => schema === context.definitions.database,
  )
  if (qualifiers.length === 0 || !usesOtherShards(outline, context)) return undefined
  const text = replace(
    { start: 0, end: outline.end },
    qualifiers.map((range) => [range, '']),
  )
  return { ...compose(call, outline, text), form: call.form }
}

/**
 * `isCacheable`: a route that is derived from this context may be cached for other sessions and
 * statements.
 */
async function loadContext(
  session: SessionContext,
  outline: Outline,
  { text }: AnyCall,
  side: Side,
): Promise<{ context: Context; isCacheable: boolean }> {
  const { engine, transaction } = session
  const { catalog } = engine
  const { version } = catalog
  const base = session.contextOf(side)
  const facts = new Map<Table, TableFacts | undefined>()
  const hasOwnSchema = transaction?.hasChangedSchema === true
  for (const name of outline.body.kind === 'schema' ? [] : outline.tables) {
    const table = tableOf(base, name)
    if (table === undefined || facts.has(table)) continue
    const heldLink = hasOwnSchema ? await transaction.join(table.shards[0]!, false) : undefined
    const pendingFacts = heldLink
      ? catalog.readTable(table, (sql) => runQuery(heldLink, sql))
      : catalog.loadTable(table)
    facts.set(table, await pendingFacts)
  }
  const context: Context = { ...base, factsOf: (table) => facts.get(table) }
  await checkLogic(session, text, outline, context)
  const isCacheable =
    !hasOwnSchema &&
    version === catalog.version &&
    ![...facts.values()].includes(undefined) &&
    !callsDatabase(outline, context)
  return { context, isCacheable }
}

function traitsOf(
  outline: Outline,
  context: Context,
  isStateful: boolean,
): Omit<Traits, 'isMoving' | 'usesTime'> {
  const { body, calls, tables } = outline
  const isWrite =
    body.kind !== 'select' || calls.some(({ name }) => context.definitions.volatile.has(name))
  const mayAutoIncrement =
    body.kind === 'insert' &&
    (tableOf(context, body.table)?.kind ?? 'single') === 'single' &&
    (isStateful || !suppliesAllIds(body, context))
  const isPlainRead = !isWrite && !body.locks && !isStateful
  const hasNoEffects =
    isPlainRead &&
    tables.every(
      (name) => tableOf(context, name) !== undefined && !context.definitions.views?.has(name.name),
    ) &&
    calls.every(({ name }) => isPure(context, name) || context.grammar.aggregates.has(name))
  const rows = body.kind === 'select' && body.locks ? 'locked rows' : 'rows'
  const reads = body.kind !== 'select' ? undefined : tables.length === 0 ? 'no rows' : rows
  const takesSnapshot =
    context.grammar.name === 'mysql' && reads !== 'rows'
      ? findHiddenRead(outline, context)
      : undefined
  return { isWrite, isPlainRead, hasNoEffects, reads, takesSnapshot, mayAutoIncrement }
}

/** PostgreSQL: such an INSERT leaves `lastval()` unchanged. */
function suppliesAllIds(insert: Insert, { definitions }: Context): boolean {
  const hasPlainValues = insert.overrideAt !== undefined
  const isSupplied = (at: number): boolean =>
    hasPlainValues && insert.rows.every(({ values }) => values[at]?.isDefault === false)
  const serialColumns = definitions.serialColumns?.get(insert.table.name)
  if (serialColumns === undefined) return false
  return serialColumns.every((one) => isSupplied(insert.columns?.indexOf(one.name) ?? one.position))
}

/** MySQL: a SELECT locks no rows in its subqueries and routines. A write does. */
function findHiddenRead({ body, calls }: Outline, context: Context): Traits['takesSnapshot'] {
  if (body.kind !== 'select') return undefined
  const hasQuery = (source: Source): boolean =>
    'left' in source ? [source.left, source.right].some(hasQuery) : source.kind !== 'table'
  const { subqueries, with: withTables, from } = body.query
  if (body.locks && (subqueries.length + withTables.length > 0 || from.some(hasQuery)))
    return 'surely'
  return calls.some(({ name }) => context.definitions.sources.has(name)) ? 'perhaps' : undefined
}

/** Runs a statement that uses variables, sequences, session locks or the last insert id. */
async function runStateful(
  session: SessionContext,
  plan: Plan,
  { outline, context }: { readonly outline: Outline; readonly context: Context },
  runContext: RunContext,
): Promise<AnyOutcome> {
  const { variables, calls } = outline
  const hasVariables = variables === 'sets' || (variables === 'reads' && session.hasOwnVariables)
  const call = calls.find(
    ({ name }) => context.grammar.stateful.test(name) && /val$|_(?:un)?lock|config/.test(name),
  )
  if ((hasVariables || call !== undefined) && usesOtherShards(outline, context)) {
    checkRunsOnFirst(plan, hasVariables ? undefined : call)
  }
  session.hasOwnVariables ||= hasVariables
  const shard = plan.kind === 'one' ? shardOfState(session, plan.shard, outline) : undefined
  const usesLastId = calls.some(({ name }) => name === 'last_insert_id')
  if (usesLastId) {
    for (const one of shard === undefined ? session.engine.shards.keys() : [shard])
      await session.syncLastInsertId(one)
    session.lastInsert = shard ?? (plan.kind === 'general' ? plan.host : session.lastInsert)
  }
  const outcome = await runPlan(
    session,
    shard === undefined ? plan : { kind: 'one', shard },
    runContext,
  )
  if (usesLastId) recordAssignedId(session, outline, outcome)
  if (hasVariables || /(?<!xact)_lock/.test(call?.name ?? '')) session.markIrreplaceable()
  return outcome
}

/** An UPDATE reports the value that it has given to LAST_INSERT_ID() as its insert id. */
function recordAssignedId(session: SessionContext, { body }: Outline, outcome: AnyOutcome): void {
  if (body.kind !== 'change' || outcome.kind !== 'read') return
  const { insertId = '0' } = outcome.reader.summary
  if (insertId !== '0') session.lastInsert = insertId
}

/** The first shard has the session's state, but lastval() is on the shard of the last INSERT. */
function shardOfState(
  { lastInsert, engine }: SessionContext,
  shard: number,
  { calls }: Outline,
): number {
  if (shard !== anyShard) return shard
  const statefulCalls = calls.filter(({ name }) => engine.dialect.stateful.test(name))
  const isLastval =
    statefulCalls.length > 0 && statefulCalls.every(({ name }) => name === 'lastval')
  return isLastval && engine.dialect.name === 'postgres' && typeof lastInsert === 'number'
    ? lastInsert
    : 0
}

/**
 * @param call the function call that needs the first shard. Undefined if variables need the first
 *   shard.
 */
function checkRunsOnFirst(plan: Plan, call: Outline['calls'][number] | undefined): void {
  // Django resets a sequence with `SELECT setval(…, max(id)) FROM t`, which is safe because only
  // the host evaluates it.
  if (plan.kind === 'general' && plan.host === 0 && call?.name === 'setval') return
  const subject =
    call === undefined ? "the session's variables" : `the state that ${call.name}() uses`
  const remedy = 'select the value first, and pass it as a parameter'
  throw refuse(call?.start ?? 0, `only the first shard has ${subject}`, remedy)
}
