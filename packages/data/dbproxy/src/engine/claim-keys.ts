/**
 * Keeps unique keys across shards. After a statement has stored a value on one shard, and before its
 * transaction can commit, the engine claims the value:
 *
 *     read its entry in the global index ─► wait for the transaction that claimed it last
 *     ─► look for the value on the other shards ─► replace the entry if it is unchanged, or start again
 *
 * The client's transaction writes nothing for this, so it needs no coordinator.
 */
import { isSetteeError } from '@settee/kit/internal'
import { readInteger } from '../core/keys.ts'
import { rowsPerQuery } from '../core/plan-unique.ts'
import { textLiteral } from '../core/plan-update.ts'
import type { UniqueKey } from '../core/key-definitions.ts'
import {
  duplicateKeyError,
  keyCellsSql,
  matchSql,
  printValue,
  readKeyValues,
  type KeyValue,
} from '../core/unique-keys.ts'
import { chunksOf, type KeyCheck, type WritePart } from '../core/write-plan.ts'
import { refuse } from '../errors.ts'
import { findStoredValues, plainRead, waitForHolders, type KeyScope } from './find-key-values.ts'
import { GlobalIndex, randomId, type Entry } from './global-index.ts'
import { openOn, readAll, runQuery, settleAll, tooLarge, type HeldLink } from './links.ts'
import { sweepSometimes } from './maintain-index.ts'
import type { Cell } from './ports.ts'
import { conflictsByError } from './repeat-upsert.ts'
import type { SessionContext } from './session-context.ts'

type Rows = readonly (readonly Cell[])[]
type View = Pick<KeyScope, 'isolation' | 'qualifiedName' | 'hasRowSecurity'>

/** What one part of a write has done. */
export interface WrittenPart {
  readonly part: WritePart
  readonly heldLink: HeldLink
  readonly count: number
  /** PostgreSQL: the table and the address of each row. */
  readonly addresses: Rows
}

/** A claim starts again only if another transaction has claimed the same value in between. */
const maxAttempts = 100

/** PostgreSQL: the advisory lock of each transaction that has claimed a value. */
const holders = new WeakMap<object, string>()

/**
 * The session must be in the transaction that has written the parts.
 * @throws a duplicate key error in the server's format, SETTEE_DBPROXY_REFUSED.
 */
export async function claimKeys(
  { session, check, isAlone }: Pick<KeyScope, 'session' | 'check' | 'isAlone'>,
  writtenParts: readonly WrittenPart[],
): Promise<void> {
  const { dialect, limits } = session.engine
  const holder = holders.getOrInsertComputed(session.transaction!, randomId)
  let view: View = { isolation: '', hasRowSecurity: false, qualifiedName: check.target }
  let entries = check.keys.map((): Entry[] => [])
  let sizeBytes = 0
  const flush = async (): Promise<void> => {
    for (const [at, key] of check.keys.entries())
      await claimValues({ session, check, isAlone, key, ...view }, entries[at]!)
    entries = check.keys.map(() => [])
    sizeBytes = 0
  }
  for (const written of writtenParts.filter(({ count }) => count > 0)) {
    const { shard, oldRows = [] } = written.part
    const describe = (row: Rows[number]): string[] =>
      readKeyValues(check.keys, row).map((value, at) => JSON.stringify([at, value]))
    const oldValues = new Set(oldRows.flatMap(describe))
    if (dialect.name === 'postgres') view = await holdLock(written.heldLink, check, holder)
    const read = dialect.name === 'postgres' ? readByAddress : readByValues
    for await (const rows of read(session, check, written)) {
      for (const [at, value] of rows.flatMap((row) => [
        ...readKeyValues(check.keys, row).entries(),
      ])) {
        const text = JSON.stringify([at, value])
        if (value === undefined || oldValues.has(text)) continue
        entries[at]!.push({ value, shard, holder })
        sizeBytes += text.length
      }
      if (sizeBytes > limits.maxMergeBytes) await flush()
    }
  }
  await flush()
}

/** PostgreSQL: takes the lock for which later claims wait. MySQL's claims wait for the rows themselves. */
async function holdLock(heldLink: HeldLink, { target }: KeyCheck, holder: string): Promise<View> {
  const [row] = await runQuery(
    heldLink,
    `SELECT pg_catalog.current_setting('transaction_isolation'), pg_catalog.row_security_active(oid),
        relnamespace::regnamespace || '.' || pg_catalog.quote_ident(relname), pg_catalog.pg_advisory_xact_lock(${holder})
      FROM pg_catalog.pg_class WHERE oid = ${textLiteral(target, 'postgres')}::regclass`,
  )
  return { isolation: row![0]!, hasRowSecurity: row![1] === 't', qualifiedName: row![2]! }
}

async function* readByAddress(
  _session: SessionContext,
  { target, keys, hasTriggers }: KeyCheck,
  { heldLink, addresses }: WrittenPart,
): AsyncGenerator<Rows> {
  for (const [oid, rows] of Map.groupBy(addresses, ([one]) => one!)) {
    for (const chunk of chunksOf(rows, rowsPerQuery)) {
      const given = `'{${chunk.map(([, address]) => `"${address}"`).join()}}'::tid[]`
      // An AFTER trigger may have updated the row, which gives it a new address.
      const latest = `ARRAY(SELECT pg_catalog.currtid2(${oid}::regclass::text, t) FROM unnest(${given}) t)`
      const where = `tableoid = ${oid} AND ctid = ANY (${hasTriggers ? latest : given})`
      yield runQuery(
        heldLink,
        `SELECT ${keyCellsSql('postgres', keys)} FROM ${target} WHERE ${where}`,
      )
    }
  }
}

async function* readByValues(
  session: SessionContext,
  check: KeyCheck,
  { part, heldLink, count }: WrittenPart,
): AsyncGenerator<Rows> {
  const { engine } = session
  for (const { queries, locks } of part.readBack!) {
    if (!locks) await session.admit([part.shard], plainRead)
    let foundCount = 0
    for (const query of queries) {
      const reader = await openOn(heldLink, query, undefined)
      const rows = await readAll(reader, engine.limits.maxMergeBytes).catch((error: unknown) => {
        if (!isSetteeError(error, 'SETTEE_DBPROXY_TOO_LARGE')) throw error
        throw tooLarge('the rows whose unique keys must be checked', 'pass the primary key')
      })
      foundCount += rows.length
      yield rows.map(({ hidden }) => hidden)
    }
    if (foundCount >= (check.isCountExact === true ? count : 1)) return
  }
  throw refuse(
    check.start,
    `the written rows of "${check.table.name}" cannot be found again to check their unique keys`,
    'pass the values of the primary key exactly as its columns store them',
  )
}

async function claimValues(scope: KeyScope, entries: readonly Entry[]): Promise<void> {
  const { session, check, key } = scope
  const index = new GlobalIndex(session.engine, check.table, key)
  const digests = new Map(entries.map((entry) => [entry, index.digestOf(entry.value)]))
  if (check.isUpdate) await skipIds(scope, entries)
  let pending = entries
  for (let attempt = 0; pending.length > 0; attempt++) {
    if (attempt === maxAttempts)
      throw refuse(
        check.start,
        `others keep claiming the same values of "${key.name}"`,
        'run the statement again',
      )
    const byDigest = new Map(pending.map((entry) => [digests.get(entry)!, entry]))
    const known = await index.read([...byDigest.keys()])
    const earlier = [...known.values()].filter(({ shard }) => shard >= 0)
    const elsewhere = earlier.filter(({ digest, shard }) => shard !== byDigest.get(digest)!.shard)
    // Equal values on one shard have already waited for each other in its index.
    const hasCollisions = key.parts.some(({ kind }) => kind === 'hashed')
    await waitForHolders(scope, hasCollisions ? earlier : elsewhere)
    await checkOtherShards(scope, pending)
    if (scope.hasRowSecurity && elsewhere.length > 0) await checkHidden(scope, elsewhere)
    const stored = new Set(await index.claim(byDigest, known))
    pending = pending.filter((entry) => !stored.has(digests.get(entry)!))
  }
  sweepSometimes(
    { engine: session.engine, key, tableSql: scope.qualifiedName },
    index,
    entries.length,
  )
}

/** A generated id is not claimed, so a sequence must not generate an id that a row has been given. */
async function skipIds(
  { session, check, key }: KeyScope,
  entries: readonly Entry[],
): Promise<void> {
  for (const [column, kind] of Object.entries(check.table.ids)) {
    const at = key.parts.findIndex((part) => part.column === column.toLowerCase())
    if (kind !== 'sequence' || at < 0) continue
    const ids = entries.flatMap(({ value }) => readInteger(printValue(value)[at]) ?? []).map(BigInt)
    if (ids.length > 0) await session.engine.ids.exclude(check.table.name, column, ids, false)
  }
}

async function checkOtherShards(scope: KeyScope, entries: readonly Entry[]): Promise<void> {
  const { session, check, key } = scope
  const searches = check.table.shards.map((shard) => {
    const values = entries.flatMap((entry) => (entry.shard === shard ? [] : entry.value))
    return findStoredValues(scope, shard, values)
  })
  const found = await settleAll(searches)
  const [value] = found.flat()
  if (value === undefined) return
  const error = conflictError(session, check, key, value)
  const shards = check.table.shards.filter((_, at) => found[at]!.length > 0)
  conflictsByError.set(
    error,
    shards.map((shard) => ({ keyName: key.name, shard })),
  )
  throw error
}

function conflictError(
  { engine }: SessionContext,
  { table, start, upsertKeys }: KeyCheck,
  key: UniqueKey,
  value: KeyValue,
): Error {
  if (!upsertKeys.includes(key)) return duplicateKeyError(engine.dialect.name, table, key, value)
  const names = key.parts.map(({ column, sql }) => `"${column ?? sql}"`).join(', ')
  return refuse(
    start,
    `a row of "${table.name}" on another shard has the same ${names}`,
    `pass the "${table.key}" of that row, or add "${table.key}" to the unique key`,
  )
}

/** A row policy may hide the row to which an entry points, so the entry has to be believed. */
async function checkHidden(scope: KeyScope, entries: readonly Entry[]): Promise<void> {
  const { session, check, key, qualifiedName } = scope
  const { engine } = session
  for (const [shard, shardEntries] of Map.groupBy(entries, (entry) => entry.shard)) {
    for (const chunk of chunksOf(shardEntries, rowsPerQuery)) {
      const where = matchSql(
        'postgres',
        key,
        chunk.map(({ value }) => value),
      )
      // With this setting, the server fails instead of hiding rows from the engine's own login.
      const rows = await engine.shards[
        shard
      ]!.primary.runQuery(`SET LOCAL row_security = off; SET LOCAL lock_timeout = 1000;
          SELECT ${keyCellsSql('postgres', [key])} FROM ${qualifiedName} WHERE ${where} LIMIT 1`).catch(
        (error: { readonly code?: string }) => {
          if (error.code !== '42501') throw error
        },
      )
      const value =
        rows === undefined ? chunk[0]!.value : rows[0] && readKeyValues([key], rows[0])[0]
      if (value !== undefined) throw conflictError(session, check, key, value)
    }
  }
}
