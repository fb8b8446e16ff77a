/**
 * The slow path of a statement: parses it and dispatches by its kind.
 *
 *     reads and writes   run-rows.ts ─► run-plan.ts      session state   session.ts
 *     schema changes     run-schema.ts                   anything else   the first shard
 */
import { assert, isSetteeError, messageOf } from '@settee/kit/internal'
import { digestOf } from '@settee/sql/internal/text'
import type { Outline, TableList } from '../core/outline.ts'
import { findDistributedName, unanalyzableError, wordsIn } from '../core/plan-schema.ts'
import type { Named } from '../core/ranges.ts'
import { checkTableCount } from '../core/statement-limits.ts'
import { checkLogic } from './check-logic.ts'
import { checkRules } from './check-rules.ts'
import { guardOwnTables } from './guard-own-tables.ts'
import { hasOtherTime } from './transaction-time.ts'
import { withNewKeysChecked } from './check-keys.ts'
import { namesXid, runJoin } from './join.ts'
import { readAll } from './links.ts'
import { completedReader } from './read-shards.ts'
import type { Side } from './components.ts'
import { limitRows } from './row-limit.ts'
import { forward, utilityTraits, writeTraits } from './run-plan.ts'
import { runWithRules } from './run-rows.ts'
import { runSetting } from './run-setting.ts'
import { runTableList, showTables, unlockTables, useDatabase } from './run-tables.ts'
import { runBlock } from './run-schema.ts'
import { isCountCall, withCounts } from './session-values.ts'
import type { AnyCall, AnyOutcome, SessionControl } from './session-context.ts'

export async function runStatement(session: SessionControl, call: AnyCall): Promise<AnyOutcome> {
  const outcome = await runObserved(session, call)
  const isKept = outcome.kind === 'read' && session.engine.dialect.name === 'mysql'
  session.lastResult = isKept ? { text: call.text, reader: outcome.reader } : undefined
  return outcome
}

async function runObserved(session: SessionControl, call: AnyCall): Promise<AnyOutcome> {
  const { onStatement, dialect } = session.engine
  if (session.transaction?.joined?.mode === 'at') return runUnderAt(session, call)
  if (onStatement === undefined) return run(session, call)
  const text = digestOf(call.text, dialect.name === 'mysql' ? 'mysql' : 'postgresql')
  session.verdict = undefined
  try {
    return await run(session, call)
  } catch (error) {
    if (isSetteeError(error) && /^SETTEE_(?:SQL|DBPROXY_REFUSED)/.test(error.code)) {
      session.verdict = undefined
      onStatement({ text, verdict: 'refused', reason: error.message })
    }
    throw error
  } finally {
    if (session.verdict !== undefined) onStatement({ text, verdict: session.verdict })
  }
}

/** The frontend may forward a statement only if AT mode has nothing to record for it. */
async function runUnderAt(session: SessionControl, call: AnyCall): Promise<AnyOutcome> {
  const outcome = await run(session, call)
  if (outcome.kind !== 'pass') return outcome
  const heldLink = session.transaction?.members.find(({ link }) => link === outcome.link)
  const reader = await heldLink?.atBranch?.run(call, { form: call.form, hiddenCount: 0 })
  if (reader === undefined) return outcome
  const rows = await readAll(reader, Infinity)
  return { kind: 'read', reader: completedReader(reader.summary, reader.head, rows) }
}

/** Returns a shard that has the tables of the text. */
export function shardToDescribe(session: SessionControl, text: string): number {
  const { engine, usesOtherDatabase, preferredShard } = session
  const layout = engine.rules[engine.watch?.side(true) ?? 'to']!
  const tables = wordsIn(text).map(({ name }) => layout.get(name))
  const shards = tables.find((table) => table && table.kind !== 'everywhere')?.shards ?? [0]
  if (usesOtherDatabase || shards.includes(0)) return 0
  return shards.includes(preferredShard) ? preferredShard : shards[0]!
}

/** The first word of the text that could refer to rows outside the first shard. */
export function findSharded(session: SessionControl, text: string): Named | undefined {
  const sides: Side[] = session.engine.rules.from === undefined ? ['to'] : ['to', 'from']
  return sides.flatMap((side) => findDistributedName(text, session.contextOf(side)) ?? [])[0]
}

async function run(session: SessionControl, call: AnyCall): Promise<AnyOutcome> {
  const { routeCache } = session.engine
  const cachedRoute = session.cachedRouteOf(call.text)
  const shard = cachedRoute && routeCache.shardOf(cachedRoute, call.values, session.frontend)
  if (
    cachedRoute !== undefined &&
    shard !== undefined &&
    !(cachedRoute.usesTime && hasOtherTime(session, shard))
  ) {
    session.checkUsable()
    const isCurrent = !cachedRoute.isMoving || (await session.side()) === cachedRoute.side
    if (isCurrent) return forward(session, shard, cachedRoute, call)
  }
  const outline = cachedRoute?.outline
  const parsed = outline ? { kind: 'one' as const, outline } : await session.parse(call.text)
  if (parsed.kind === 'many') return parsed
  if (session.frontend.isIntercepted === undefined && namesXid(call.text))
    return runJoin(session, call)
  const body = parsed.kind === 'one' ? parsed.outline.body : undefined
  if (body?.kind === 'control') {
    if (body.action === 'begin') await unlockTables(session)
    return session.control(body, call.text)
  }
  session.checkUsable()
  await session.engine.state.refresh(body?.kind !== 'select')
  await session.loadDefinitions()
  if (parsed.kind === 'unreadable') return runUnanalyzed(session, call, parsed.error)
  return routeByLastStatement(session, parsed.outline, call) ?? guard(session, parsed.outline, call)
}

async function guard(
  session: SessionControl,
  outline: Outline,
  call: AnyCall,
): Promise<AnyOutcome> {
  const outcome = await guardOwnTables(session, outline, call, (other) => run(session, other))
  return outcome ?? dispatch(session, outline, call)
}

/** Handles a statement that reports on the previous statement, such as SHOW WARNINGS. */
function routeByLastStatement(
  session: SessionControl,
  outline: Outline,
  call: AnyCall,
): AnyOutcome | Promise<AnyOutcome> | undefined {
  const { lastLink, engine, usesOtherDatabase } = session
  if (outline.body.kind === 'last') return lastLink && { kind: 'pass', link: lastLink.link }
  const usesCounts = engine.dialect.name === 'mysql' && outline.calls.some(isCountCall)
  return usesCounts && !usesOtherDatabase ? runWithCounts(session, outline, call) : undefined
}

/** MySQL: runs a statement that calls ROW_COUNT() or FOUND_ROWS(), with their values in its text. */
async function runWithCounts(
  session: SessionControl,
  outline: Outline,
  originalCall: AnyCall,
): Promise<AnyOutcome> {
  const call = await withCounts(session, outline, originalCall)
  const parsed = await session.parse(call.text)
  assert(parsed.kind === 'one', 'a number can replace any call')
  if (/^(?:select|insert|change)$/.test(outline.body.kind))
    return runWithRules(session, parsed.outline, call, undefined)
  const outcome = await dispatch(session, parsed.outline, call)
  if (outcome.kind !== 'pass') return outcome
  const reader = await outcome.link.open(call, { form: call.form, hiddenCount: 0 })
  const rows = await readAll(reader, Infinity)
  return { kind: 'read', reader: completedReader(reader.summary, reader.head, rows) }
}

async function dispatch(
  session: SessionControl,
  outline: Outline,
  call: AnyCall,
): Promise<AnyOutcome> {
  const { body } = outline
  const { links } = session
  if (body.kind === 'setting') {
    const pendingOutcome = runSetting(session, body, outline, call)
    session.hasOwnVariables ||= pendingOutcome === undefined
    return pendingOutcome ?? runUnanalyzed(session, call)
  }
  if (body.kind === 'tables') {
    await checkLogic(session, call.text, undefined, session.contextOf('to'))
    return (
      (await runTableList(session, body, outline, call)) ?? runOnFirstShard(session, body, call)
    )
  }
  if (body.kind === 'use') return useDatabase(session, body.schema, call.text)
  if (body.kind === 'reset' && session.transaction === undefined) {
    const heldLink = await links.primary(0)
    links.forgetSettings(heldLink)
    return { kind: 'pass', link: heldLink.link }
  }
  if (body.kind === 'report' || body.kind === 'last') {
    // A LIKE pattern may name the table, with escaped underscores.
    const shard = shardToDescribe(session, call.text.replaceAll(/\\{1,2}_/g, '_'))
    return (await showTables(session, shard, call)) ?? forward(session, shard, utilityTraits, call)
  }
  const change = { text: call.text, isAtomic: session.engine.dialect.name === 'postgres' }
  const block =
    body.kind === 'other'
      ? await withNewKeysChecked(session, change, () => runBlock(session, call))
      : undefined
  if (block !== undefined) return block
  const isUnanalyzed = session.usesOtherDatabase || body.kind === 'other' || body.kind === 'reset'
  if (isUnanalyzed) return runUnanalyzed(session, call)
  if (body.kind !== 'schema') checkTableCount(outline.tables.length)
  if (session.rowLimit !== undefined) return runLimited(session, outline, call, session.rowLimit)
  return runWithRules(session, outline, call, call)
}

/**
 * Runs a statement while `sql_select_limit` is set. A LIMIT in the statement overrides that
 * setting.
 */
async function runLimited(
  session: SessionControl,
  outline: Outline,
  call: AnyCall,
  limit: string,
): Promise<AnyOutcome> {
  const { body, end, variables } = outline
  if (body.kind !== 'select' || body.query.hasLimit)
    return runWithRules(session, outline, call, call)
  // Append a LIMIT where possible, so that the shards do not send rows that would be dropped.
  const canAppend = !body.locks && variables === 'none' && call.values.length === 0
  const text = `${call.text.slice(0, end)} LIMIT ${limit}`
  const parsed = canAppend ? await session.parse(text) : undefined
  const outcome = await (parsed?.kind === 'one'
    ? runWithRules(session, parsed.outline, { ...call, text }, call)
    : runWithRules(session, outline, call, call))
  if (outcome.kind !== 'read') return outcome
  return { kind: 'read', reader: limitRows(outcome.reader, Number(limit)) }
}

function runOnFirstShard(
  session: SessionControl,
  { action }: TableList,
  call: AnyCall,
): Promise<AnyOutcome> {
  if (session.engine.dialect.name === 'mysql') return runUnanalyzed(session, call)
  return forward(session, 0, action === 'truncate' ? writeTraits : utilityTraits, call)
}

/**
 * A statement that cannot be analyzed runs on the first shard, provided that it names no table of
 * other shards.
 */
async function runUnanalyzed(
  session: SessionControl,
  call: AnyCall,
  parseError?: Error,
): Promise<AnyOutcome> {
  const { engine } = session
  const isMysql = engine.dialect.name === 'mysql'
  await checkRules(
    engine,
    wordsIn(call.text).map(({ name }) => name),
  )
  const distributedName = findSharded(session, call.text)
  const { database = '', serialColumns } = engine.catalog.definitions
  const isOutsideRules =
    session.usesOtherDatabase && !call.text.toLowerCase().includes(database.toLowerCase())
  if (distributedName !== undefined && !isOutsideRules) {
    // Settee uses PostgreSQL's own parser, so the server would report the same syntax error.
    if (parseError && !isMysql)
      throw Object.assign(parseError, { severity: 'ERROR', code: '42601' })
    throw unanalyzableError(
      distributedName,
      parseError && `a statement that is not understood (${messageOf(parseError)})`,
    )
  }
  if (!isOutsideRules) await checkLogic(session, call.text, undefined, session.contextOf('to'))
  if (isMysql && /^\s*LOCK\s/i.test(call.text)) await session.end(true)
  const takesSnapshot = /\bCALL\b/i.test(call.text) ? 'perhaps' : undefined
  const mayAutoIncrement =
    isMysql ||
    (/\bINSERT\b/i.test(call.text) &&
      wordsIn(call.text).some(({ name }) => serialColumns?.get(name)?.length))
  const traits = { ...writeTraits, mayAutoIncrement, takesSnapshot } as const
  const outcome = await forward(session, 0, traits, call)
  // The statement may leave any state in its connection.
  if (session.lastLink !== undefined) session.lastLink.isDirty = true
  session.hasOwnVariables ||= isMysql && /@\w|^\s*CALL\b/i.test(call.text)
  const sessionStatePattern =
    /\b(?:LISTEN|PREPARE|LOCK|TEMP|TEMPORARY|HOLD|CALL|DO|set_config)\b|_lock|@\w/i
  if (parseError === undefined && sessionStatePattern.test(call.text)) session.markIrreplaceable()
  return outcome
}
