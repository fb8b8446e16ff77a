/**
 * Deletes the entries of a global index whose rows do not exist. On average, each new entry makes its
 * process verify two others, so the index stays within about twice the size of its table.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { messageOf, processLogger } from '@settee/kit/internal'
import type { UniqueKey } from '../core/key-definitions.ts'
import {
  keyCellsSql,
  matchSql,
  probeSql,
  readKeyValues,
  type KeyValue,
} from '../core/unique-keys.ts'
import type { EngineContext } from './engine-context.ts'
import type { GlobalIndex, StoredEntry } from './global-index.ts'

interface IndexedKey {
  readonly engine: EngineContext
  readonly key: UniqueKey
  readonly tableSql: string
}

const entriesPerSweep = 200
const entriesPerClaim = 2
const [firstRetryMs, lastRetryMs] = [25, 400]

const backlogs = new WeakMap<EngineContext, { count: number; done: Promise<void> }>()
const maxBacklog = 10_000

/** Runs the work of one engine in order. Work may fail or be dropped, because later work replaces it. */
export function runInBackground(engine: EngineContext, work: () => Promise<void>): void {
  const backlog = backlogs.get(engine) ?? { count: 0, done: Promise.resolve() }
  backlogs.set(engine, backlog)
  if (backlog.count >= maxBacklog) return
  backlog.count++
  backlog.done = backlog.done
    .then(work)
    .catch((error: unknown) => {
      const reason = messageOf(error)
      processLogger.component('dbproxy').debug('a global index was not maintained', { reason })
    })
    .finally(() => backlog.count--)
}

export function sweepSometimes(
  indexedKey: IndexedKey,
  index: GlobalIndex,
  claimCount: number,
): void {
  const sweepCount = Math.floor((claimCount * entriesPerClaim) / entriesPerSweep + Math.random())
  for (let at = 0; at < sweepCount; at++)
    runInBackground(indexedKey.engine, () => sweep(indexedKey, index))
}

async function sweep(indexedKey: IndexedKey, index: GlobalIndex): Promise<void> {
  const sample = await index.sample(entriesPerSweep)
  for (const [shard, entries] of Map.groupBy(sample, (entry) => entry.shard))
    await index.remove(shard < 0 ? entries : await findStale(indexedKey, shard, entries))
}

/** The entries whose transaction has ended, and whose value no row has. */
async function findStale(
  { engine: { dialect, shards }, key, tableSql }: IndexedKey,
  shard: number,
  entries: readonly StoredEntry[],
): Promise<readonly StoredEntry[]> {
  const server = shards[shard]!.primary
  const withoutRow = async (
    candidates: readonly StoredEntry[],
    textsOf: (values: readonly KeyValue[]) => string[],
  ): Promise<readonly StoredEntry[]> => {
    if (candidates.length === 0) return []
    const rows = await server.runQuery(...textsOf(candidates.map(({ value }) => value)))
    const stored = new Set(rows.map((row) => readKeyValues([key], row)[0]?.identity))
    return candidates.filter(({ value }) => !stored.has(value.identity))
  }
  const select = (values: readonly KeyValue[]): string =>
    `SELECT ${keyCellsSql(dialect.name, [key])} FROM ${tableSql} WHERE ${matchSql(dialect.name, key, values)}`
  if (dialect.name === 'mysql') {
    // The probe fails as a whole while any of its rows is locked.
    for (let candidates = entries, waitMs = firstRetryMs; ; waitMs *= 2) {
      candidates = await withoutRow(candidates, (values) => [select(values)])
      try {
        return await withoutRow(candidates, (values) => probeSql(key, values))
      } catch (error) {
        if (waitMs > lastRetryMs) throw error
        await pause(waitMs * (0.5 + Math.random()), undefined, { ref: false })
      }
    }
  }
  const holders = [...new Set(entries.map(({ holder }) => holder))].join()
  const rows = await server.runQuery(
    `SELECT h FROM unnest('{${holders}}'::int8[]) h WHERE pg_catalog.pg_try_advisory_xact_lock_shared(h)`,
  )
  const ended = new Set(rows.flat())
  const settings = 'SET LOCAL row_security = off; SET LOCAL lock_timeout = 1000; '
  return withoutRow(
    entries.filter(({ holder }) => ended.has(holder)),
    (values) => [settings + select(values)],
  )
}
