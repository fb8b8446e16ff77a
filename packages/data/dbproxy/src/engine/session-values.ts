/**
 * Replaces calls whose value belongs to the client's session, and not to the shard that runs the
 * statement: the name of the database, and MySQL's counts of the previous statement.
 */
import { compose, isWithin, replace, type Piece } from '../core/compose.ts'
import type { Context } from '../core/context.ts'
import type { Outline } from '../core/outline.ts'
import { textLiteral } from '../core/plan-update.ts'
import type { Named, Range } from '../core/ranges.ts'
import { dbproxyError, refuse } from '../errors.ts'
import { runQuery } from './links.ts'
import type { AnyCall, SessionContext } from './session-context.ts'

const callPattern = /(?:pg_catalog\s*\.\s*)?\w+(?:\s*\(\s*\))?/iy
const databaseFunctions = {
  postgres: /^current_(?:database|catalog)$/,
  mysql: /^(?:database|schema)$/,
}

export function isCountCall({ name }: Named): boolean {
  return name === 'row_count' || name === 'found_rows'
}

export function callsDatabase({ calls }: Outline, { grammar }: Context): boolean {
  return calls.some(({ name }) => databaseFunctions[grammar.name].test(name))
}

/** Each shard's database has its own name, but clients know only that of the first shard. */
export function withDatabaseName(outline: Outline, call: AnyCall, context: Context): AnyCall {
  const { grammar, definitions } = context
  if (definitions.database === undefined) {
    const message =
      'the name of the database is not known, because the first shard cannot be reached'
    throw dbproxyError('SETTEE_DBPROXY_UNAVAILABLE', message)
  }
  const calls = outline.calls.filter(({ name }) => databaseFunctions[grammar.name].test(name))
  const hex = Buffer.from(definitions.database).toString('hex')
  const literal = textLiteral(definitions.database, 'postgres')
  return replaceCalls(outline, call, calls, (name) =>
    grammar.name === 'mysql' ? `(_utf8mb4 x'${hex}')` : `(SELECT ${literal}::name AS "${name}")`,
  )
}

/** @throws SETTEE_DBPROXY_REFUSED if no shard and no result has a count. */
export async function withCounts(
  { lastLink, lastResult }: SessionContext,
  outline: Outline,
  call: AnyCall,
): Promise<AnyCall> {
  const calls = outline.calls.filter(isCountCall)
  const { text = '', reader } = lastResult ?? {}
  const hasRows = reader?.head !== undefined
  const counts: Record<string, unknown> = {}
  if (lastResult !== undefined)
    counts['row_count'] = reader && !hasRows ? (reader.summary.count ?? 0) : -1
  if (hasRows && !/SQL_CALC_FOUND_ROWS/i.test(text)) counts['found_rows'] = reader.summary.count
  const names = [...new Set(calls.map(({ name }) => name))].filter(
    (one) => counts[one] === undefined,
  )
  if (names.length > 0 && lastLink !== undefined) {
    const [row] = await runQuery(lastLink, `SELECT ${names.map((name) => `${name}()`).join()}`)
    for (const [at, name] of names.entries()) counts[name] = row![at]
  }
  const unknown = calls.find(({ name }) => counts[name] === undefined)
  if (unknown === undefined)
    return replaceCalls(outline, call, calls, (name) => `CAST(${Number(counts[name])} AS SIGNED)`)
  const reason = 'this function reports on the previous statement, which ran on several shards'
  throw refuse(unknown.start, reason, "read the row count from that statement's result")
}

/** In MySQL, a column without an alias is named after its text, so the old text becomes its alias. */
function replaceCalls(
  outline: Outline,
  call: AnyCall,
  calls: readonly Named[],
  valueOf: (name: string) => string,
): AnyCall {
  const edits = calls.map(({ name, start }): [Range, Piece] => {
    callPattern.lastIndex = start
    if (callPattern.test(call.text)) return [{ start, end: callPattern.lastIndex }, valueOf(name)]
    throw refuse(start, 'this call cannot be analyzed', `write ${name}()`)
  })
  const unnamed = outline.body.kind === 'select' ? outline.body.structure().unnamed : []
  for (const item of unnamed)
    if (calls.some((one) => isWithin(one, item)))
      edits.push([{ start: item.end, end: item.end }, ` AS ${item.name} `])
  return {
    ...compose(call, outline, replace({ start: 0, end: outline.end }, edits)),
    form: call.form,
  }
}
