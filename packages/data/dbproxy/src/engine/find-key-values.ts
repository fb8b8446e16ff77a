/**
 * Looks for values of a unique key on a shard as its own index would: among the latest committed
 * rows and the transaction's own changes, whatever the isolation level is.
 */
import { runOutside } from '@settee/drivers/internal'
import { rowsPerQuery } from '../core/plan-unique.ts'
import type { UniqueKey } from '../core/key-definitions.ts'
import {
  keyCellsSql,
  matchSql,
  probeSql,
  readKeyValues,
  type KeyValue,
} from '../core/unique-keys.ts'
import { chunksOf, type KeyCheck } from '../core/write-plan.ts'
import { rolledBack } from '../errors.ts'
import { briefSelect } from './dialect.ts'
import { codeOf, type Entry } from './global-index.ts'
import { runQuery, type HeldLink } from './links.ts'
import type { Cell } from './ports.ts'
import { giveWay } from './repeat-write.ts'
import type { SessionContext } from './session-context.ts'

type Rows = readonly (readonly Cell[])[]

const lockingRead = { isWrite: false, isPlainRead: false, reads: 'no snapshot' } as const
export const plainRead = { isWrite: false, isPlainRead: true } as const

/** One key that a statement has written. */
export interface KeyScope {
  readonly session: SessionContext
  readonly check: KeyCheck
  readonly key: UniqueKey
  /** Whether the transaction consists of this statement only. */
  readonly isAlone: boolean
  /** PostgreSQL: the transaction's level, in lower case. */
  readonly isolation: string
  /** The table's name for a connection that lacks the session's settings. */
  readonly qualifiedName: string
  readonly hasRowSecurity: boolean
}

/** Waits until the transactions that have claimed these entries have ended. */
export async function waitForHolders(scope: KeyScope, entries: readonly Entry[]): Promise<void> {
  const wait = scope.session.engine.dialect.name === 'mysql' ? waitInMysql : waitInPostgres
  for (const [shard, shardEntries] of Map.groupBy(entries, (entry) => entry.shard))
    for (const chunk of chunksOf(shardEntries, rowsPerQuery)) await wait(scope, shard, chunk)
}

async function waitInMysql(
  { session, check, key }: KeyScope,
  shard: number,
  entries: readonly Entry[],
): Promise<void> {
  const values = entries.map(({ value }) => value)
  // The wait itself would lock gaps until the transaction ends, so it is avoided where possible.
  const isFree =
    !mayLockTables(session, shard) &&
    (await runSeparately(session, shard, ...probeSql(key, values)).then(Boolean, () => false))
  if (isFree) return
  const sql = `SELECT 1 FROM ${check.target} WHERE ${matchSql('mysql', key, values)} LOCK IN SHARE MODE`
  await runQuery(await session.acquire(shard, lockingRead), sql)
}

async function waitInPostgres(
  { session, isolation }: KeyScope,
  shard: number,
  entries: readonly Entry[],
): Promise<void> {
  const holders = [...new Set(entries.map(({ holder }) => holder))].join()
  const sql = `SELECT pg_catalog.pg_advisory_lock_shared(h), pg_catalog.pg_advisory_unlock_shared(h)
    FROM unnest('{${holders}}'::int8[]) h`
  // The wait is part of the transaction, so that a deadlock is detected. SERIALIZABLE must stay on
  // one shard.
  if (isolation !== 'serializable' || memberOn(session, shard) !== undefined) {
    await runQuery(await session.acquire(shard, lockingRead), sql)
    return
  }
  const { dialect, limits } = session.engine
  const heldLink = await session.links.primary(shard)
  await runOutside(() => runQuery(heldLink, `${dialect.lockWait(limits.lockWaitMs).sql}; ${sql}`))
}

/** Returns at least one of the values that a row on the shard has, if there is any. */
export async function findStoredValues(
  scope: KeyScope,
  shard: number,
  values: readonly KeyValue[],
): Promise<KeyValue[]> {
  const isMysql = scope.session.engine.dialect.name === 'mysql'
  for (const chunk of chunksOf(values, rowsPerQuery)) {
    const found = await (isMysql ? findInMysql : findInPostgres)(scope, shard, chunk)
    if (found.length > 0) return found
  }
  return []
}

function memberOn({ transaction }: SessionContext, shard: number): HeldLink | undefined {
  return transaction!.members.find((member) => member.shard === shard)
}

async function runSeparately(
  session: SessionContext,
  shard: number,
  ...texts: string[]
): Promise<Rows> {
  await session.engine.shards[shard]!.ready()
  return session.engine.shards[shard]!.primary.runQuery(...texts)
}

/** MySQL: after LOCK TABLES, a separate connection would wait for this session. */
function mayLockTables({ links }: SessionContext, shard: number): boolean {
  return links.primaries[shard]?.isIrreplaceable === true
}

/** MySQL. Undefined if a separate connection would wait for this session, or for a schema change that does. */
async function readSeparately(
  session: SessionContext,
  shard: number,
  select: string,
  level: 'committed' | 'uncommitted',
): Promise<Rows | undefined> {
  if (mayLockTables(session, shard)) return undefined
  if (memberOn(session, shard) === undefined) return runSeparately(session, shard, select)
  const sql = select.replace('SELECT', briefSelect.mysql)
  // After a SELECT that needs no table, MySQL would keep the level for the connection's next user.
  const texts =
    level === 'committed'
      ? [sql]
      : ['SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED', sql, 'COMMIT']
  return runSeparately(session, shard, ...texts).catch((error: unknown) => {
    if (codeOf(error) !== 1205) throw error
    return undefined
  })
}

async function findInMysql(
  { session, check, key }: KeyScope,
  shard: number,
  values: readonly KeyValue[],
): Promise<KeyValue[]> {
  const identities = new Set(values.map(({ identity }) => identity))
  const selectOf = (wanted: readonly KeyValue[]): string =>
    `SELECT ${keyCellsSql('mysql', [key])} FROM ${check.target} WHERE ${matchSql('mysql', key, wanted)}`
  // The condition on an expression of an unknown type may match other values too.
  const valuesIn = (rows: Rows): KeyValue[] =>
    rows
      .flatMap((row) => readKeyValues([key], row)[0] ?? [])
      .filter((one) => identities.has(one.identity))
  // Each read in the transaction locks, because a plain read would take its snapshot.
  const readLocking = async (wanted: readonly KeyValue[], clause: string): Promise<KeyValue[]> => {
    if (wanted.length === 0) return []
    const heldLink = await session.acquire(shard, lockingRead)
    return valuesIn(await runQuery(heldLink, `${selectOf(wanted)} ${clause}`))
  }
  const committed = await readSeparately(session, shard, selectOf(values), 'committed')
  if (committed && memberOn(session, shard)?.hasWritten !== true) return valuesIn(committed)
  const written =
    committed && (await readSeparately(session, shard, selectOf(values), 'uncommitted'))
  if (!written) return readLocking(values, 'LOCK IN SHARE MODE')
  // The transaction may have deleted a committed row itself.
  const stored = await readLocking(valuesIn(committed), 'LOCK IN SHARE MODE')
  if (stored.length > 0) return stored
  // An uncommitted row is the transaction's own, or that of a competitor that may be waiting for it.
  return readLocking(valuesIn(written), 'FOR UPDATE SKIP LOCKED')
}

async function findInPostgres(
  scope: KeyScope,
  shard: number,
  values: readonly KeyValue[],
): Promise<KeyValue[]> {
  const { session, key, isolation, qualifiedName } = scope
  const selectOf = (more = ''): string =>
    `SELECT ${keyCellsSql('postgres', [key])}${more} FROM ${qualifiedName} WHERE ${matchSql('postgres', key, values)}`
  const valuesIn = (rows: Rows): KeyValue[] =>
    rows.flatMap((row) => readKeyValues([key], row)[0] ?? [])
  const hasSnapshot = !isolation.startsWith('read ')
  const mustJoin = !session.transaction!.canUseSeparateConnection && isolation !== 'serializable'
  if (memberOn(session, shard) === undefined && !mustJoin) {
    const rows = await readUnlessLocked(scope, shard, `${selectOf()} LIMIT 1`)
    if (rows !== undefined) return valuesIn(rows)
  }
  const heldLink = await session.acquire(shard, plainRead)
  const visible = valuesIn(await runQuery(heldLink, `${selectOf()} LIMIT 1`))
  if (!hasSnapshot || (visible.length > 0 && heldLink.hasWritten)) return visible
  const [[oldestId, isExclusive] = []] = await runQuery(
    heldLink,
    `SELECT pg_catalog.txid_snapshot_xmin(pg_catalog.txid_current_snapshot()) % 4294967296, EXISTS (
      SELECT FROM pg_catalog.pg_locks WHERE pid = pg_catalog.pg_backend_pid() AND relation = $1::regclass AND mode = 'AccessExclusiveLock')`,
    [qualifiedName],
  )
  if (isExclusive === 't') return visible
  // A committed row that the transaction does not see is newer than its snapshot, or it has deleted it.
  const state = `, CASE WHEN xmax = 0 THEN 'stored'
    WHEN age(xmin) > age('${oldestId}'::xid) OR age(xmin) < 0 THEN 'deleted' END`
  const rows = await runSeparately(session, shard, selectOf(state))
  const stored = valuesIn(rows.filter((row) => !heldLink.hasWritten || row.at(-1) === 'stored'))
  if (stored.length > 0 || rows.every((row) => row.at(-1) === 'deleted')) return stored
  throw rolledBack(`a concurrent transaction may have stored the same value of "${key.name}"`)
}

/**
 * PostgreSQL: reads outside of the transaction. A schema change that has locked the table on this
 * shard may be waiting for the transaction on another, and only a transaction's waits are watched.
 * @returns undefined if the table is locked.
 */
async function readUnlessLocked(
  { session, check, isAlone }: KeyScope,
  shard: number,
  sql: string,
): Promise<Rows | undefined> {
  const heldLink = await session.links.primary(shard)
  const run = (text: string): Promise<Rows> => runOutside(() => runQuery(heldLink, text))
  try {
    return await run(`SET LOCAL lock_timeout = 100; ${sql}`)
  } catch (error) {
    if (codeOf(error) !== '55P03') throw error
    if (isAlone)
      throw giveWay(`the schema of "${check.table.name}" is being changed`, () =>
        run(sql).catch(() => {}),
      )
    return undefined
  }
}
