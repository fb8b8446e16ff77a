/**
 * Checks the cross-shard keys of a table as a whole: when a schema change adds one, and for
 * `settee dbproxy check`.
 */
import type { Layout, Table } from '../core/layout.ts'
import { codeOfChange, wordsIn } from '../core/plan-schema.ts'
import { rowsPerQuery } from '../core/plan-unique.ts'
import type { UniqueKey } from '../core/key-definitions.ts'
import {
  checkSupported,
  duplicateKeyError,
  hasGlobalKeys,
  keyCellsSql,
  matchSql,
  readKeyValues,
  type KeyValue,
} from '../core/unique-keys.ts'
import { chunksOf } from '../core/write-plan.ts'
import { readAll, runQuery, settleAll } from './links.ts'
import type { DialectName, Link } from './ports.ts'
import type { SessionContext } from './session-context.ts'

/** Yields the values that exist on two shards. It reads each shard once, in bounded memory. */
export async function* findDuplicates(
  dialect: DialectName,
  key: UniqueKey,
  links: readonly Link[],
): AsyncGenerator<KeyValue> {
  const select = `SELECT ${keyCellsSql(dialect, [key])} FROM ${key.tableSql}`
  const valuesIn = (rows: Awaited<ReturnType<typeof readAll>>): KeyValue[] =>
    rows.flatMap(({ hidden }) => readKeyValues([key], hidden)[0] ?? [])
  const search = async (link: Link, values: readonly KeyValue[]): Promise<KeyValue[]> => {
    const text = `${select} WHERE ${matchSql(dialect, key, values)}`
    const identities = new Set(values.map(({ identity }) => identity))
    const rows = await readAll(await link.open({ text, values: [] }, undefined), Infinity)
    return valuesIn(rows).filter(({ identity }) => identities.has(identity))
  }
  for (const [at, link] of links.slice(0, -1).entries()) {
    const reader = await link.open({ text: select, values: [] }, undefined)
    try {
      for (let rows = await reader.read(); rows.length > 0; rows = await reader.read()) {
        for (const values of chunksOf(valuesIn([...rows]), rowsPerQuery))
          yield* (await settleAll(links.slice(at + 1).map((other) => search(other, values)))).flat()
      }
    } finally {
      await reader.close()
    }
  }
}

/** PostgreSQL's transaction must read the keys itself, to see its own schema changes. */
async function readGlobalKeys(session: SessionContext, table: Table): Promise<UniqueKey[]> {
  const { engine, transaction } = session
  // A change that has stopped halfway has not reached the last shard.
  const shard = table.shards.at(-1)!
  const heldLink =
    engine.dialect.name === 'postgres' ? await transaction?.join(shard, false) : undefined
  await engine.shards[shard]!.ready()
  const keys = await engine.catalog.readKeys(table, (sql) =>
    heldLink ? runQuery(heldLink, sql) : engine.shards[shard]!.primary.runQuery(sql),
  )
  return keys.filter(({ isLocal }) => !isLocal)
}

/**
 * Runs a schema change, and fails if it has added a key that cannot be kept or has duplicates. The
 * change is then rolled back. If that is impossible, the key is dropped.
 * @param isAtomic whether the change can run in a transaction.
 */
export async function withNewKeysChecked<Outcome>(
  session: SessionContext,
  { text, isAtomic }: { readonly text: string; readonly isAtomic: boolean },
  change: () => Promise<Outcome>,
): Promise<Outcome> {
  const { engine } = session
  const { tables, isConverted } = findAffected(engine.rules.to, text)
  if (tables.length === 0) return change()
  const oldKeys: UniqueKey[][] = []
  for (const table of tables) oldKeys.push(await readGlobalKeys(session, table))
  const ownsTransaction = isAtomic && session.transaction === undefined && engine.tx !== undefined
  const endAnnouncement = createsTable(text) ? undefined : await announceKeys(session)
  if (ownsTransaction) session.begin({})
  try {
    const outcome = await change()
    for (const [at, table] of tables.entries()) {
      const keys = await readGlobalKeys(session, table)
      const newKeys = keys.filter((key) => !oldKeys[at]!.some(({ name }) => name === key.name))
      try {
        checkSupported(table, newKeys, 0)
        for (const key of new Set([...newKeys, ...keys.filter(isConverted)]))
          await checkRows(session, table, key)
      } catch (error) {
        if (session.transaction === undefined) await removeKeys(session, table, newKeys, text)
        throw error
      }
    }
    if (ownsTransaction) await session.end(true)
    return outcome
  } catch (error) {
    if (ownsTransaction) await session.end(false)
    throw error
  } finally {
    if (endAnnouncement && session.transaction) session.transaction.onEnd.push(endAnnouncement)
    else await endAnnouncement?.()
  }
}

/** The tables whose keys the statement may add or convert. It only compares words. */
function findAffected(
  layout: Layout,
  text: string,
): { tables: Table[]; isConverted: (key: UniqueKey) => boolean } {
  const words = new Set(wordsIn(text).map(({ name }) => name))
  const hasAny = (...some: string[]): boolean => some.some((word) => words.has(word))
  const convertsValues = hasAny('alter') && hasAny('type', 'modify', 'change', 'convert')
  const mayAddKeys =
    /^\s*(?:create|alter|do)\b/.test(codeOfChange(text)) &&
    (convertsValues || createsTable(text) || hasAny('unique', 'primary', 'exclude'))
  const tables = [...words].flatMap((name) => layout.get(name) ?? []).filter(hasGlobalKeys)
  const isConverted = ({ parts, unsupportedKind }: UniqueKey): boolean =>
    convertsValues &&
    unsupportedKind === undefined &&
    (hasAny('convert') || parts.some(({ sql }) => wordsIn(sql).some(({ name }) => words.has(name))))
  return { tables: mayAddKeys ? tables : [], isConverted }
}

function createsTable(text: string): boolean {
  return /^\s*create\s+(?:unlogged\s+)?table\b/.test(codeOfChange(text))
}

async function announceKeys({ engine, links }: SessionContext): Promise<() => Promise<void>> {
  await links.primary(0)
  return engine.state.announceKeys(() => links.all.length > 0)
}

async function checkRows(session: SessionContext, table: Table, key: UniqueKey): Promise<void> {
  const dialect = session.engine.dialect.name
  const links: Link[] = []
  for (const shard of table.shards) links.push((await session.links.primary(shard)).link)
  try {
    for await (const value of findDuplicates(dialect, key, links))
      throw duplicateKeyError(dialect, table, key, value)
  } finally {
    // Without autocommit, the reads have begun a transaction that the session does not know.
    if (!session.isAutocommit && session.transaction === undefined)
      for (const shard of table.shards) await runQuery(await session.links.primary(shard), 'COMMIT')
  }
}

async function removeKeys(
  { engine, links }: SessionContext,
  table: Table,
  keys: readonly UniqueKey[],
  statement: string,
): Promise<void> {
  const { name: dialect, quote } = engine.dialect
  const dropKey = ({ name, tableSql }: UniqueKey): string =>
    dialect === 'mysql'
      ? `ALTER TABLE ${tableSql} DROP INDEX ${quote(name)}`
      : `ALTER TABLE ${tableSql} DROP CONSTRAINT IF EXISTS ${quote(name)};
        DROP INDEX IF EXISTS ${/^(?:"(?:[^"]|"")*"|[^."]*)\./.exec(tableSql)![0]}${quote(name)}`
  const texts = createsTable(statement)
    ? keys.slice(0, 1).map(({ tableSql }) => `DROP TABLE ${tableSql}`)
    : keys.map(dropKey)
  for (const shard of table.shards)
    for (const text of texts) await runQuery(await links.primary(shard), text)
  engine.catalog.forget()
}
