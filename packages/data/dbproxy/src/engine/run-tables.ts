/**
 * Runs LOCK TABLE and TRUNCATE with a list of tables, as dumps and ORMs send them. Each shard gets
 * the statement with only its own tables, in shard order, so that two such statements cannot
 * deadlock. Also runs SHOW TABLES, which must list the tables of all shards because mysqldump
 * relies on it.
 */
import { tableOf } from '../core/context.ts'
import type { Outline, TableList } from '../core/outline.ts'
import { isOwnName, mentionsOwnName } from '../core/own-names.ts'
import { codeOfChange, isOnFirstShardOnly, findTablesNotOnFirstShard } from '../core/plan-schema.ts'
import type { WritePart } from '../core/write-plan.ts'
import { refuse } from '../errors.ts'
import { checkRules } from './check-rules.ts'
import { runQuery, readAll, type HeldLink } from './links.ts'
import { openSequences } from './open-sequences.ts'
import type { LinkReader, LinkRow } from './ports.ts'
import { completedReader } from './read-shards.ts'
import { utilityTraits, write } from './run-plan.ts'
import type { AnyCall, AnyOutcome, SessionControl } from './session-context.ts'

/** Returns undefined if all of the tables are only on the first shard. */
export async function runTableList(
  session: SessionControl,
  list: TableList,
  outline: Outline,
  call: AnyCall,
): Promise<AnyOutcome | undefined> {
  const { engine } = session
  const isMysql = engine.dialect.name === 'mysql'
  const lockOutcome = (): AnyOutcome => ({
    kind: 'read',
    reader: completedReader({ command: 'LOCK TABLE', count: isMysql ? 0 : undefined }),
  })
  if (isMysql) {
    if (session.hasSkippedLocks) await session.end(true)
    await unlockTables(session)
    if (list.action === 'unlock') return unlockFirst(session, call.text).then(lockOutcome)
    session.hasSkippedLocks = await isLoadingDump(session, list, call.text)
    if (session.hasSkippedLocks) return session.end(true).then(lockOutcome)
  }
  const movingItem = list.items.find(({ table }) => engine.rules.moving.includes(table.name))
  if (movingItem !== undefined) {
    throw refuse(
      movingItem.start,
      `the table "${movingItem.table.name}" is being moved`,
      'finish the move first',
    )
  }
  await checkRules(
    engine,
    list.items.map(({ table }) => table.name),
  )
  if (!isMysql) await expectExclusiveLocks(session, list, call.text)
  const context = session.contextOf('to')
  const distributedItem = list.items.find(
    ({ table }) => !isOnFirstShardOnly(tableOf(context, table)),
  )
  if (distributedItem === undefined || session.usesOtherDatabase) return undefined
  const parts = partsOf(session, list, outline, call.text)
  if (list.action === 'truncate')
    return write(session, { kind: 'write', parts, isBroadcast: true }, call)
  if (isMysql) await lockMysql(session, list, parts, call.text)
  else
    for (const { shard, sql } of parts)
      await runQuery(await session.acquire(shard, utilityTraits), sql.text)
  return lockOutcome()
}

/**
 * PostgreSQL: prepares a transaction for exclusive table locks. A separate connection would wait
 * for these locks, so the sequences are opened first, and the transaction reads the catalog on its
 * own connections from then on.
 */
async function expectExclusiveLocks(
  session: SessionControl,
  { items }: TableList,
  text: string,
): Promise<void> {
  const { transaction } = session
  const isWeakerLock = /\bIN\s+(?:ACCESS\s+SHARE|ROW|SHARE|EXCLUSIVE)\b/i.test(
    text.slice(items.at(-1)!.end),
  )
  if (transaction === undefined || isWeakerLock) return
  await openSequences(
    session,
    items.map(({ table }) => table),
  )
  transaction.hasChangedSchema = true
}

/**
 * MySQL: releases the locks of the last LOCK TABLES. A server also releases them at BEGIN and at
 * the next LOCK TABLES.
 */
export async function unlockTables(session: SessionControl): Promise<void> {
  session.hasSkippedLocks = false
  for (const { heldLink, wasIrreplaceable } of session.tableLocks.splice(0)) {
    heldLink.isIrreplaceable = wasIrreplaceable
    // A connection that has ended holds no locks.
    await runQuery(heldLink, 'UNLOCK TABLES').catch(() => session.links.drop(heldLink))
  }
}

function partsOf(
  session: SessionControl,
  { items }: TableList,
  { qualifiers }: Outline,
  text: string,
): WritePart[] {
  const context = session.contextOf('to')
  // In MySQL, the database has a different name on each shard.
  const ownQualifiers = qualifiers.filter(({ schema }) => schema === context.definitions.database)
  const starts = new Map(ownQualifiers.map(({ start, end }) => [start, end]))
  return context.shardNames.flatMap((_, shard) => {
    const names = items
      .filter(({ table }) => (tableOf(context, table)?.shards ?? [0]).includes(shard))
      .map(({ start, end }) => text.slice(starts.get(start) ?? start, end))
    const shardSql =
      text.slice(0, items[0]!.start) + names.join(', ') + text.slice(items.at(-1)!.end)
    return names.length === 0 ? [] : { shard, sql: { text: shardSql, values: [] } }
  })
}

/**
 * Runs UNLOCK TABLES on the first shard, unless that connection is in a transaction: it then holds
 * no table locks, and an XA branch would reject the statement.
 */
async function unlockFirst({ links }: SessionControl, text: string): Promise<void> {
  const heldLink = await links.primary(0)
  if (heldLink.localTransaction === undefined) await runQuery(heldLink, text)
}

function findWriteLock({ items }: TableList, text: string): TableList['items'][number] | undefined {
  return items.find(({ start, end }) => /\bWRITE\s*$/i.test(text.slice(start, end)))
}

/**
 * Whether this LOCK TABLES comes from a dump that is being loaded. A dump takes write locks only
 * for speed, so the locks can be skipped.
 */
async function isLoadingDump(
  session: SessionControl,
  list: TableList,
  text: string,
): Promise<boolean> {
  if (findWriteLock(list, text) === undefined || session.usesOtherDatabase) return false
  const sql = 'SELECT @@SESSION.unique_checks + @@SESSION.foreign_key_checks'
  return (await runQuery(await session.links.primary(0), sql))[0]![0] === '0'
}

/**
 * Takes only read locks. A MySQL connection that holds table locks cannot begin an XA branch, so a
 * write to several shards would be impossible under write locks.
 */
async function lockMysql(
  session: SessionControl,
  list: TableList,
  parts: readonly WritePart[],
  text: string,
): Promise<void> {
  const { links } = session
  const writeLock = findWriteLock(list, text)
  if (writeLock !== undefined || !session.isAutocommit) {
    const reason = 'MySQL cannot run a transaction over several shards under LOCK TABLES'
    throw refuse(writeLock?.start ?? 0, reason, 'use BEGIN and SELECT … FOR UPDATE')
  }
  await session.end(true)
  try {
    for (const { shard, sql } of parts) {
      const heldLink = await links.primary(shard)
      session.tableLocks.push({ heldLink, wasIrreplaceable: heldLink.isIrreplaceable })
      heldLink.isIrreplaceable = true
      await lockWithin(heldLink, sql.text, session.engine.limits.lockWaitMs)
    }
  } catch (error) {
    await unlockTables(session)
    throw error
  }
}

/**
 * Runs LOCK TABLES with a timeout, because another transaction may hold locks on this shard while
 * it waits for a lock on an earlier shard. No server detects that deadlock.
 */
async function lockWithin(heldLink: HeldLink, text: string, waitMs: number): Promise<void> {
  const [row] = await runQuery(heldLink, 'SELECT @@SESSION.lock_wait_timeout')
  const previousTimeout = Number(row![0])
  await runQuery(
    heldLink,
    `SET lock_wait_timeout = ${Math.min(previousTimeout, Math.ceil(waitMs / 1000))}`,
  )
  await runQuery(heldLink, text).finally(() =>
    runQuery(heldLink, `SET lock_wait_timeout = ${previousTimeout}`),
  )
}

/**
 * MySQL: runs SHOW TABLES or SHOW TABLE STATUS without Settee's own tables, unless it names one. A
 * plain SHOW TABLES also lists the tables that the first shard lacks. Undefined for any other text.
 */
export async function showTables(
  session: SessionControl,
  shard: number,
  call: AnyCall,
): Promise<AnyOutcome | undefined> {
  const { engine, usesOtherDatabase } = session
  const [, head, rest] =
    /^\s*(show\s+(?:full\s+)?tables|show\s+table\s+status)\b(.*?)[\s;]*$/s.exec(
      engine.dialect.name === 'mysql' ? codeOfChange(call.text) : '',
    ) ?? []
  if (head === undefined || mentionsOwnName(call.text.replaceAll('\\', ''))) return undefined
  const isPlain = rest === '' && head.endsWith('tables') && !usesOtherDatabase
  const missingTables = isPlain ? findTablesNotOnFirstShard(engine.rules.to) : []
  const shape = { form: call.form, hiddenCount: 0 }
  const firstLink = (session.lastLink = await session.acquire(shard, utilityTraits))
  const { reader: firstReader, rows } = await readWithoutOwnTables(firstLink, call)
  for (const { name, shards } of missingTables) {
    // A move leaves a copy of the table on the first shard, so the table may already be listed.
    if ((await runQuery(firstLink, engine.dialect.existsSql(name.toLowerCase()))).length > 0)
      continue
    const text = `${head} LIKE '${name.replaceAll("'", "''").replaceAll(/[_%]/g, '\\$&')}'`
    const { link } = await session.acquire(shards[0]!, utilityTraits)
    rows.push(...(await readAll(await link.open({ text, values: [] }, shape), Infinity)))
  }
  return {
    kind: 'read',
    reader: completedReader({ ...firstReader.summary, count: rows.length }, firstReader.head, rows),
  }
}

/**
 * Rows in the client's form cannot be inspected, so the names come from further runs of the
 * statement. It is repeated if a table was created or dropped in between.
 */
async function readWithoutOwnTables(
  heldLink: HeldLink,
  call: AnyCall,
): Promise<{ reader: LinkReader<unknown, unknown>; rows: LinkRow<unknown>[] }> {
  const readNames = async (): Promise<string[]> =>
    (await runQuery(heldLink, call.text, call.values)).map(([name]) => name!)
  for (let attemptsLeft = 10; ; attemptsLeft--) {
    const names = await readNames()
    const reader = await heldLink.link.open(call, { form: call.form, hiddenCount: 0 })
    const rows = await readAll(reader, Infinity)
    if (rows.length === names.length && (await readNames()).join() === names.join())
      return { reader, rows: rows.filter((_, index) => !isOwnName(names[index]!)) }
    if (attemptsLeft === 0) return { reader, rows }
  }
}

/** MySQL: selects the sharded database, or one that describes the server. */
export async function useDatabase(
  session: SessionControl,
  name: string,
  text: string,
): Promise<AnyOutcome> {
  const heldLink = await session.links.primary(0)
  const { catalog, shards } = session.engine
  const ownName =
    catalog.definitions.database ?? (await shards[0]!.primary.runQuery('SELECT DATABASE()'))[0]![0]
  if (name !== ownName && !/^(?:mysql|sys|(?:information|performance)_schema)$/i.test(name)) {
    const sqlMessage = `Unknown database '${name}'; the shards are served as '${ownName}'`
    const fields = { errno: 1049, code: 'ER_BAD_DB_ERROR', sqlState: '42000', sqlMessage }
    throw Object.assign(new Error(sqlMessage), fields)
  }
  await runQuery(heldLink, text)
  session.usesOtherDatabase = name !== ownName
  heldLink.isIrreplaceable ||= session.usesOtherDatabase
  return { kind: 'pass', link: heldLink.link }
}
