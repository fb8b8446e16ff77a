/**
 * Hides and protects Settee's own tables. Migration tools and dumps create, drop and
 * empty every table that they know, so these statements succeed and leave such a table as it is.
 */
import { codeOf } from '../core/constraints.ts'
import type { Outline } from '../core/outline.ts'
import { isOwnName, mentionsOwnName, withoutOwnNames } from '../core/own-names.ts'
import { refuse } from '../errors.ts'
import { barrierTable, openOwnTable, ownSchema } from '../shards/own-tables.ts'
import { openOn, readAll } from './links.ts'
import { completedReader } from './read-shards.ts'
import type { AnyCall, AnyOutcome, SessionContext } from './session-context.ts'

const ownSchemaStatement = new RegExp(
  `^\\s*(?:CREATE|ALTER|DROP|COMMENT\\s+ON|(?:GRANT|REVOKE)\\s[\\w\\s,]*\\sON)\\s+SCHEMA\\s+(?:IF\\s+(?:NOT\\s+)?EXISTS\\s+)?${ownSchema}\\b`,
  'i',
)

/**
 * @param run runs another statement in place of this one.
 * @returns undefined if the statement can run as it is.
 */
export async function guardOwnTables(
  session: SessionContext,
  outline: Outline,
  call: AnyCall,
  run: (call: AnyCall) => Promise<AnyOutcome>,
): Promise<AnyOutcome | undefined> {
  const { body, hidingText } = outline
  if (hidingText !== undefined && !mentionsOwnName(call.text))
    return runInstead(session, { ...call, text: hidingText }, run)
  if (!/settee_/i.test(call.text)) return undefined
  if (body.kind === 'insert' || body.kind === 'change') {
    const { name } = body.kind === 'insert' ? body.table : outline.tables[0]!
    // Applications keep the records of `barrier()` in that table.
    if (!isOwnName(name) || name === barrierTable.name) return undefined
    return skipped(body.kind === 'insert' ? 'INSERT' : verbOf(call.text), 0)
  }
  const isTruncate = body.kind === 'tables' && body.action === 'truncate'
  if (body.kind !== 'schema' && !isTruncate) return undefined
  const verb = verbOf(call.text)
  const text = /^(?:DROP|TRUNCATE)$/.test(verb) ? withoutOwnNames(call.text) : call.text
  if (text !== call.text) return runInstead(session, { ...call, text }, run)
  if (!(await skipsChange(session, outline, verb, text))) return undefined
  const isMysql = session.engine.dialect.name === 'mysql'
  if (isMysql) await session.end(true)
  return skipped(verb, isMysql ? 0 : undefined)
}

/** A frontend would forward the client's own text, so the result is read here. */
async function runInstead(
  { links }: SessionContext,
  call: AnyCall,
  run: (call: AnyCall) => Promise<AnyOutcome>,
): Promise<AnyOutcome> {
  const outcome = await run(call)
  if (outcome.kind !== 'pass') return outcome
  const heldLink = links.all.find(({ link }) => link === outcome.link)!
  const reader = await openOn(heldLink, call, { form: call.form, hiddenCount: 0 })
  const rows = await readAll(reader, Infinity)
  return { kind: 'read', reader: completedReader(reader.summary, reader.head, rows) }
}

async function skipsChange(
  { engine }: SessionContext,
  { body, tables }: Outline,
  verb: string,
  text: string,
): Promise<boolean> {
  if (ownSchemaStatement.test(codeOf(text))) return true
  const targets = body.kind === 'schema' ? body.targets : tables
  const target = targets.find(({ name }) => isOwnName(name))
  if (target === undefined || /^(?:GRANT|REVOKE|VACUUM|ANALY[SZ]E|REINDEX)$/.test(verb))
    return false
  if (body.kind === 'schema' && body.newNames.length > 0)
    throw refuse(target.start, `"${target.name}" belongs to Settee`, 'create a new table instead')
  if (verb === 'CREATE' && target.name === barrierTable.name) {
    for (const shard of engine.shards) {
      await shard.ready()
      await openOwnTable(engine.dialect.name, shard.primary, barrierTable)
    }
  }
  return targets.every(({ name }) => isOwnName(name))
}

function verbOf(text: string): string {
  return /[a-z]+/i.exec(codeOf(text))?.[0].toUpperCase() ?? ''
}

function skipped(command: string, count: number | undefined): AnyOutcome {
  return { kind: 'read', reader: completedReader({ command, count }) }
}
