/** Reads from the catalog what logic-walk.ts needs for a statement, and runs its checks. */
import { isSetteeError } from '@settee/kit/internal'
import { codeOf } from '../core/constraints.ts'
import type { Context, Definitions, TableFacts } from '../core/context.ts'
import { tableOf } from '../core/context.ts'
import type { Table } from '../core/layout.ts'
import { accessesOf, accessesOfWords, LogicWalk, type Access } from '../core/logic-walk.ts'
import type { LogicByTable } from '../core/logic.ts'
import { readNewLogic } from '../core/new-logic.ts'
import type { Outline } from '../core/outline.ts'
import { isOnFirstShardOnly, wordsIn } from '../core/plan-schema.ts'
import { isOperator } from '../core/sharded-access.ts'
import { refuse } from '../errors.ts'
import type { RunSql } from './components.ts'
import { runQuery } from './links.ts'
import type { SessionContext } from './session-context.ts'

/** What has been parsed or read for one version of the definitions. */
interface Memo {
  readonly outlines: Map<string, Outline | undefined>
  /** The logic that a transaction sees after its own schema changes, by shard. */
  readonly ownLogic: Map<number, LogicByTable>
}

const memos = new WeakMap<Definitions, Memo>()

/**
 * @param outline undefined for a statement that is not analyzed.
 * @throws SETTEE_DBPROXY_REFUSED if the statement would activate or create logic that may need rows
 *   of other shards.
 */
export async function checkLogic(
  session: SessionContext,
  text: string,
  outline: Outline | undefined,
  context: Context,
): Promise<void> {
  if (context.layout.values().every(isOnFirstShardOnly)) return
  if (outline?.body.kind === 'schema' && !/^\s*TRUNCATE\b/i.test(text))
    return checkNewLogic(session, text, outline, context)
  checkOperators(text, context)
  const isAnalyzed = outline !== undefined && outline.body.kind !== 'schema'
  for (const access of isAnalyzed ? accessesOf(outline) : wordAccessesOf(text)) {
    const { name, start } = access
    const hasSource = context.definitions.sources.has(name)
    const table = context.layout.get(name)
    const isTable = outline?.tables.some((one) => one.start === start) ?? true
    if (!isTable && !hasSource && isAnalyzed) continue
    const logic = await loadLogic(session, table?.shards ?? [0], context)
    if (!hasSource && !logic.has(name)) continue
    await walkWithFacts(session, context, { logic, start }, (walk) => walk.visit(access))
  }
}

/** A definition activates nothing, except that of a MySQL event, which later runs by itself. */
function wordAccessesOf(text: string): Access[] {
  const accesses = accessesOfWords([...wordsIn(text)])
  const isEvent = /^\s*(?:create|alter)\s+(?:definer\s*=\s*\S+\s+)?event\b/i.test(text)
  const dynamic = isEvent ? accesses.find(({ name }) => name === 'execute') : undefined
  if (dynamic !== undefined) {
    const reason = 'an event runs on the first shard only, and its dynamic SQL cannot be analyzed'
    throw refuse(dynamic.start, reason, 'write the statements without EXECUTE')
  }
  if (!isEvent && /^(?:create|alter|drop|grant|revoke|lock|unlock)$/.test(accesses[0]?.name ?? ''))
    return []
  return [...new Map(accesses.toReversed().map((access) => [access.name, access])).values()]
}

function checkOperators(text: string, { definitions }: Context): void {
  for (const [name, access] of definitions.shardedAccess) {
    const start = isOperator(name) ? codeOf(text).indexOf(name) : -1
    if (start < 0) continue
    const reason = `the operator ${name} runs on one shard only, but uses ${access}`
    throw refuse(start, reason, 'access the underlying tables directly')
  }
}

async function checkNewLogic(
  session: SessionContext,
  text: string,
  outline: Outline,
  context: Context,
): Promise<void> {
  for (const logic of readNewLogic(text, outline, context)) {
    const owner = tableOf(context, { name: logic.table, schema: undefined, start: 0 })
    const scope = { logic: new Map(), start: 0, toleratesMissingTables: true }
    await walkWithFacts(session, context, scope, (walk) => walk.check(logic, owner))
  }
}

/**
 * The walk is synchronous, and finds out only on its way which tables it needs. It is repeated
 * until it has asked for no table that was not loaded.
 */
async function walkWithFacts(
  session: SessionContext,
  context: Context,
  scope: { logic: LogicByTable; start: number; toleratesMissingTables?: boolean },
  run: (walk: LogicWalk) => void,
): Promise<void> {
  const { catalog, dialect } = session.engine
  const parser = await dialect.loadParser()
  const { outlines } = memoOf(context)
  const parse = (text: string): Outline | undefined => {
    const parsed = outlines.has(text) ? undefined : parser(text, '')
    if (parsed) outlines.set(text, parsed.kind === 'one' ? parsed.outline : undefined)
    return outlines.get(text)
  }
  const facts = new Map<Table, TableFacts | undefined>()
  for (;;) {
    const missing = new Set<Table>()
    const factsOf = (table: Table): TableFacts | undefined => {
      if (!facts.has(table)) missing.add(table)
      return facts.get(table)
    }
    try {
      run(new LogicWalk({ ...context, factsOf, parse }, scope.logic, scope.start))
    } catch (error) {
      if (!isSetteeError(error, 'SETTEE_DBPROXY_REFUSED')) throw error
      // A migration may create a trigger before the tables that it uses.
      const isEarly = scope.toleratesMissingTables && [...facts.values()].includes(undefined)
      if (missing.size === 0 && isEarly !== true) throw error
    }
    if (missing.size === 0) return
    for (const table of missing) {
      const own = await ownConnection(session, table.shards[0]!)
      facts.set(table, await (own ? catalog.readTable(table, own) : catalog.loadTable(table)))
    }
  }
}

async function loadLogic(
  session: SessionContext,
  shards: readonly number[],
  context: Context,
): Promise<LogicByTable> {
  const { catalog, dialect } = session.engine
  const own = await ownConnection(session, shards[0]!)
  if (own === undefined) return catalog.loadLogic(shards)
  const { ownLogic } = memoOf(context)
  if (!ownLogic.has(shards[0]!)) ownLogic.set(shards[0]!, await dialect.readLogic(own))
  return ownLogic.get(shards[0]!)!
}

/** Only the transaction's own connection sees its schema changes. Undefined if it has made none. */
async function ownConnection(
  { transaction }: SessionContext,
  shard: number,
): Promise<RunSql | undefined> {
  if (transaction?.hasChangedSchema !== true) return undefined
  const heldLink = await transaction.join(shard, false)
  return (sql) => runQuery(heldLink, sql)
}

function memoOf({ definitions }: Context): Memo {
  const memo = memos.get(definitions) ?? { outlines: new Map(), ownLogic: new Map() }
  memos.set(definitions, memo)
  return memo
}
