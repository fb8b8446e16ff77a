/**
 * Proves that a trigger, rule or policy needs no row of another shard. Each of its statements is
 * routed like a client's, with the shard key of the activating row as the only parameter.
 */
import { isSetteeError } from '@settee/kit/internal'
import { checkBroadcastChoices } from './broadcast-checks.ts'
import { callsInCode, codeOf } from './constraints.ts'
import type { Context } from './context.ts'
import type { Table } from './layout.ts'
import type { Logic } from './logic.ts'
import type { Condition, Outline } from './outline.ts'
import { checkViewsAndRoutines, isOnFirstShardOnly } from './plan-schema.ts'
import { idColumnsOf } from './route-write.ts'
import { callsOf, isRow, readCode, tokensOf, type Code, type Token } from './routine-code.ts'
import { routeStatement } from './routing.ts'
import type { Routing } from './statement-routing.ts'
import { findCrossShardKeys } from './unique-keys.ts'
import { leadersOf, type Use } from './uses.ts'
import { differsByShard, isTimeFunction } from './write-checks.ts'

export interface ProofContext extends Context {
  /** Returns undefined unless the text is one valid statement. */
  readonly parse: (text: string) => Outline | undefined
}

/** The reason continues a sentence about the logic. */
export type Problem = readonly [reason: string, remedy?: string]

/** Either the problem, or the statements and names through which further logic may run. */
export type Proof =
  | { readonly problem: Problem }
  | { readonly outlines: readonly Outline[]; readonly names: readonly string[] }

const codeCache = new WeakMap<Logic, Code>()

/** @param owner the rule of the activating row's table, if it has one. */
export function proveLocal(logic: Logic, owner: Table | undefined, context: ProofContext): Proof {
  if (logic.source === null)
    return { problem: ['is hidden from this database user, or not written in SQL'] }
  const code = codeCache.get(logic) ?? readCode(sourceOf(logic, owner), context.grammar.name)
  codeCache.set(logic, code)
  const names = code.tokens.flatMap(({ text, kind }) => (kind === 'other' ? [] : text))
  const isDistributed = (name: string): boolean =>
    !isOnFirstShardOnly(context.layout.get(name)) || context.definitions.shardedAccess.has(name)
  const isDynamic = /^(?:EXECUTE|PREPARE)$/.test(code.obstacle ?? '')
  if (isOnFirstShardOnly(owner) && !isDynamic && !names.some(isDistributed))
    return { outlines: [], names }
  const problem = findCodeProblem(code, owner, context) ?? findCallProblem(code, owner, context)
  if (problem !== undefined) return { problem }
  const outlines: Outline[] = []
  for (const tokens of code.statements) {
    const text = textOf(tokens, code, owner, context)
    const outline = context.parse(text)
    const failure = outline
      ? findStatementProblem({ text, outline, isPolicy: logic.kind === 'policy' }, owner, context)
      : notUnderstood(text)
    if (failure !== undefined) return { problem: failure }
    outlines.push(outline!)
  }
  return { outlines, names: callsOf(code.tokens) }
}

function sourceOf({ kind, table, source }: Logic, owner: Table | undefined): string {
  if (kind === 'trigger') return source!
  // PostgreSQL prints a comparison of varchar columns with casts.
  const text =
    owner?.type === 'text' ? source!.replaceAll(/(?<![\w"])\(([\w."]+)\)::text/g, '$1') : source!
  if (kind === 'rule') return text.replace(/^.*?\bAS\s+ON\s+\w+\s+TO\s+(?:"[^"]*"|[^\s"])+/is, '')
  const spelled = text.match(/(?<=")[^"]+(?="\.)/g)?.find((name) => name.toLowerCase() === table)
  return `SELECT FROM "${spelled ?? table}" WHERE ${text}`
}

function notUnderstood(text: string): Problem {
  return [`has a statement that cannot be analyzed (${text.replaceAll(/\s+/g, ' ').slice(0, 60)})`]
}

function findCodeProblem(
  { obstacle, assigned, tokens }: Code,
  owner: Table | undefined,
  context: Context,
): Problem | undefined {
  if (obstacle !== undefined) return [`uses ${obstacle} in a way that cannot be analyzed`]
  if (owner?.key === undefined) return undefined
  const key = owner.key.toLowerCase()
  if (assigned.includes('*'))
    return [`may replace the row, and with it "${owner.key}"`, 'assign single columns of NEW']
  if (assigned.includes(key))
    return [`sets "${owner.key}" after the shard of the row has been chosen`]
  // In MySQL, a variable hides a column of the same name.
  const variable = tokens.find(
    ({ text }, at) =>
      tokens[at - 1]?.text === 'declare' &&
      context.layout.values().some((table) => table.key?.toLowerCase() === text),
  )
  return (
    variable && [`has a variable with the name of the shard key "${variable.text}"`, 'rename it']
  )
}

function findCallProblem(
  { tokens, source }: Code,
  owner: Table | undefined,
  context: Context,
): Problem | undefined {
  const calls = callsOf(tokens)
  const shardedCall = calls.find((name) => context.definitions.shardedAccess.has(name))
  if (shardedCall !== undefined) return [`calls ${shardedCall}(), which would see one shard only`]
  if (owner?.kind === 'everywhere') {
    // MySQL's triggers use the time that the engine sets, but PostgreSQL's triggers use the time of
    // their own shard.
    const isPostgres = context.grammar.name === 'postgres'
    const call = callsInCode(codeOf(source)).find(
      (name) =>
        name !== 'pg_notify' &&
        (differsByShard(context, name) || (isPostgres && isTimeFunction(context, name))),
    )
    return call ? [`calls ${call}(), which could make the copies of the table differ`] : undefined
  }
  const isNotify = ({ text, kind }: Token): boolean => kind === 'word' && text === 'notify'
  return findStateProblem(tokens.some(isNotify) ? [...calls, 'pg_notify'] : calls, owner, context)
}

/** Finds a call, also inside the called routines, whose state or audience is one server. */
export function findStateProblem(
  calls: readonly string[],
  owner: Table | undefined,
  { definitions, grammar }: Context,
): Problem | undefined {
  if (isOnFirstShardOnly(owner) || owner!.kind === 'everywhere') return undefined
  const reached = new Set(calls)
  for (const name of reached) {
    const tokens = tokensOf(definitions.sources.get(name) ?? '', grammar.name)
    for (const call of callsOf(tokens)) reached.add(call)
    if (tokens.some(({ text, kind }) => kind === 'word' && text === 'notify'))
      reached.add('pg_notify')
  }
  if (reached.has('pg_notify'))
    return ['sends a notification, but clients listen on the first shard only']
  const call = reached
    .values()
    .find((name) => /^(?:nextval|setval|get_lock|pg_\w*advisory\w+)$/.test(name))
  if (call === undefined || owner!.shards.length === 1) return undefined
  return [`calls ${call}(), whose state each shard has separately`]
}

/** Builds a statement that the dialect can parse, with a parameter for the row's shard key. */
function textOf(
  tokens: readonly Token[],
  { source }: Code,
  owner: Table | undefined,
  context: Context,
): string {
  const parameter = context.grammar.name === 'postgres' ? '$1' : '?'
  const key = owner?.key?.toLowerCase()
  const columns = owner && context.factsOf(owner)?.columns
  const parts = tokens.map(({ start, end }, at) =>
    start === tokens[at - 1]?.end ? source.slice(start, end) : ` ${source.slice(start, end)}`,
  )
  if (tokens[0]!.text === 'perform') parts[0] = 'SELECT'
  for (const at of tokens.keys()) {
    if (!isRow(tokens[at]) || tokens[at + 1]?.text !== '.') continue
    const name = tokens[at + 2]?.text
    const names = name === '*' ? (columns?.map((column) => column.name) ?? ['']) : [name]
    // Any other column is a value that is not known.
    const values = names.map((one) => (one === key ? parameter : 'settee_row.value'))
    parts.splice(at, 3, ` ${values.join()}`, '', '')
  }
  return parts.join('').replaceAll(/\bcoalesce\s*\(\s*(\$1|\?)\s*,\s*\1\s*\)/gi, (_, one) => one)
}

function findStatementProblem(
  { text, outline, isPolicy }: { text: string; outline: Outline; isPolicy: boolean },
  owner: Table | undefined,
  context: Context,
): Problem | undefined {
  if (!/^(?:select|insert|change)$/.test(outline.body.kind)) return notUnderstood(text)
  try {
    checkViewsAndRoutines(outline, context)
    const routing = routeStatement(outline, context, () => false)
    if (routing.isBroadcast && owner?.kind !== 'everywhere')
      return [
        `uses "${writtenTableOf(outline, routing).name}", but would change only one copy of it`,
      ]
    if (owner?.kind === 'everywhere') checkBroadcastChoices(outline, text, context)
    const ownRow = isPolicy ? routing.analysis?.bindings[0]?.tableUse : undefined
    const stranger = routing.uses.find(
      (use) => use !== ownRow && !isOnShardOfRow(use, { routing, outline, ownRow }, owner),
    )
    if (stranger !== undefined) return explainStranger(stranger, owner, isPolicy)
    return routing.needsPlanning ? findPlanningProblem(outline, routing, context) : undefined
  } catch (error) {
    if (!isSetteeError(error, 'SETTEE_DBPROXY_REFUSED')) throw error
    const { reason, wayOut } = error.details as { reason: string; wayOut: string }
    return [`has a statement that is refused, because ${reason}`, wayOut]
  }
}

function writtenTableOf({ body }: Outline, { uses, analysis }: Routing): Use {
  if (body.kind !== 'change') return uses.at(-1)!
  return analysis!.bindings.find(({ alias }) => body.targets.includes(alias))!.tableUse!
}

function isOnShardOfRow(
  use: Use,
  statement: { routing: Routing; outline: Outline; ownRow: Use | undefined },
  owner: Table | undefined,
): boolean {
  const { routing, outline, ownRow } = statement
  const { table } = use
  if (table?.kind === 'everywhere') return true
  const [shards, ownShards] = [table?.shards ?? [0], owner?.shards ?? [0]]
  if (shards.length === 1 && shards.join() === ownShards.join()) return true
  if (table?.kind !== 'sharded' || table.distribution !== owner?.distribution) return false
  if (ownRow !== undefined) return leadersOf(use).includes(ownRow)
  const keepsKey = routing.writtenKeys.every(({ operand }) => operand?.kind === 'parameter')
  const isInserted = outline.body.kind === 'insert' && use.start === outline.body.table.start
  const filters = routing.shardedUses.find((one) => one.use === use)?.filters ?? []
  return keepsKey && (isInserted || filters.some(isOwnKey))
}

function isOwnKey(filter: Condition): boolean {
  if (filter.kind === 'in') return filter.operands.every(({ kind }) => kind === 'parameter')
  if (filter.kind === 'and') return filter.parts.some(isOwnKey)
  return filter.kind === 'or' && filter.parts.every(isOwnKey)
}

function explainStranger(
  { name, table }: Use,
  owner: Table | undefined,
  isPolicy: boolean,
): Problem {
  const reason = `uses "${name}", but would see its rows on one shard only`
  if (table?.key === undefined || table.distribution !== owner?.distribution) return [reason]
  const own = `${isPolicy ? owner.name : 'NEW'}.${owner.key}`
  return [reason, `write ${name}.${table.key} = ${own}, or move this logic into the application`]
}

/** Ids and unique keys across shards need the engine, which does not see a trigger's statements. */
function findPlanningProblem(
  outline: Outline,
  routing: Routing,
  context: Context,
): Problem | undefined {
  const { name, table } = writtenTableOf(outline, routing)
  const { body } = outline
  const ids = table!.kind === 'everywhere' ? idColumnsOf(table!, context) : Object.keys(table!.ids)
  if (body.kind === 'insert' && ids.length > 0) {
    const reason = `inserts into "${name}", whose column "${ids[0]}" each shard would count separately`
    return [reason, 'use a primary key that includes the shard key, without generated ids']
  }
  const [key] = findCrossShardKeys(table!, context)
  if (key === undefined) return undefined
  const reason = `writes to "${name}", whose unique key "${key.name}" it would check on one shard only`
  return [reason, `add "${table!.key}" to that key, or set uniquePerShard in the table's rule`]
}
