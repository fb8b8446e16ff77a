/**
 * The records of schema changes that cannot run in a transaction, and the locks that put the changes
 * of one table in order. A record exists from before the first shard changes until the last has.
 */
import { sleep } from '@settee/kit/internal'
import type { Outline } from '../core/outline.ts'
import { codeOfChange } from '../core/plan-schema.ts'
import { dbproxyError } from '../errors.ts'
import { hashOf } from '../shards/placements.ts'
import { readFingerprint, type ProbedChange } from '../shards/schema-probe.ts'
import type { EngineContext } from './engine-context.ts'
import type { HeldConnection } from './ports.ts'

/** The progress on one shard. @format */
export interface Step {
  /** The fingerprints before and after the change. `after` is missing until it has succeeded. */
  readonly before: string
  readonly after?: string
  /** Set while the outcome is unknown. MySQL: the id of the connection that runs the statement. */
  readonly runner?: string
  /** PostgreSQL: the invalid indexes that the change did not leave. */
  readonly invalidIndexes?: readonly string[]
}

/** @format */
export interface PendingChange extends ProbedChange {
  readonly shards: readonly string[]
  /** By shard, for the shards that it has reached. */
  readonly steps: Record<string, Step>
}

const lockPollMs = 50

export function changeRowOf({ rules }: EngineContext, text: string): string {
  return `change ${rules.name} ${hashOf(text)}`
}

/**
 * Locks the names until the returned connection is closed. It polls, because on PostgreSQL a
 * waiting statement would block CREATE INDEX CONCURRENTLY.
 * @param mayWait asked after each failed attempt. If it returns false, so does this function.
 */
export async function lockNames(
  { shards, dialect }: EngineContext,
  names: readonly string[],
  mayWait: () => boolean,
): Promise<HeldConnection | undefined> {
  const isMysql = dialect.name === 'mysql'
  await shards[0]!.ready()
  const connection = await shards[0]!.primary.connect()
  let isLocked = false
  try {
    // A pooler keeps a session only during a transaction.
    await connection.run(
      isMysql
        ? 'SET wait_timeout = 2000000'
        : 'BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL idle_in_transaction_session_timeout = 0',
    )
    for (const hash of [...new Set(names.map(hashOf))].toSorted()) {
      const sql = isMysql
        ? `SELECT GET_LOCK(CONCAT('settee ${hash} ', LEFT(SHA2(DATABASE(), 256), 32)), 0)`
        : `SELECT pg_try_advisory_xact_lock(1936028789, ${Number.parseInt(hash.slice(0, 7), 16)})::int`
      while ((await connection.run(sql))[0]![0] !== '1') {
        if (!mayWait()) return undefined
        await sleep(lockPollMs)
      }
    }
    isLocked = true
    return connection
  } finally {
    if (!isLocked) connection.close()
  }
}

/** Returns the recorded changes of any of these objects, by the names of their rows. */
export async function readPending(
  { state, rules }: EngineContext,
  names: readonly string[],
): Promise<[row: string, change: PendingChange][]> {
  return selectPending(await state.table.read('change '), rules.name, names)
}

function selectPending(
  records: ReadonlyMap<string, string>,
  rulesName: string,
  names: readonly string[],
): [row: string, change: PendingChange][] {
  return [...records]
    .filter(([row]) => row.startsWith(`change ${rulesName} `))
    .map(([row, value]): [string, PendingChange] => [row, JSON.parse(value) as PendingChange])
    .filter(([, change]) => change.names.some((name) => names.includes(name)))
}

/** Whether an operator has reverted the change on the shards that it had reached. */
export async function isReverted(engine: EngineContext, change: PendingChange): Promise<boolean> {
  for (const [name, { before, after, runner }] of Object.entries(change.steps)) {
    const shard = engine.shards.find((one) => one.name === name)
    if (shard === undefined || runner !== undefined || after === before) return false
    await shard.ready()
    if ((await readFingerprint(engine.dialect.name, shard.primary, change)) !== before) return false
  }
  return true
}

/** @param problem what has failed because of the change. */
export async function pendingError(
  engine: EngineContext,
  change: PendingChange,
  problem: string,
  cause?: unknown,
): Promise<Error> {
  const changed = change.shards.filter((shard) => change.steps[shard]?.after !== undefined)
  const list = changed.map((shard) => `"${shard}"`).join(', ') || 'no shard'
  const deletion = await engine.state.table.formatDeletion(changeRowOf(engine, change.text))
  return dbproxyError(
    'SETTEE_DBPROXY_SCHEMA_DIFFERS',
    `${problem}; a schema change has so far succeeded on ${list}. Fix the cause and run it again: ${change.text}; ` +
      `to abandon it, make the shards' definitions equal, and ${deletion}`,
    { cause },
  )
}

/** Refuses an INSERT whose values could reach different columns on different shards. */
export async function checkColumnOrder(engine: EngineContext, { body }: Outline): Promise<void> {
  if (body.kind !== 'insert' || body.columns !== undefined) return
  const names = [body.table.name]
  const movesColumns = ([, { text }]: [string, PendingChange]): boolean =>
    /\b(?:first|after|drop(?!\s+(?:index|key|foreign|constraint|check|default)\b)|rename|change)\b/.test(
      codeOfChange(text),
    )
  if (!selectPending(engine.state.records, engine.rules.name, names).some(movesColumns)) return
  const [, change] = (await readPending(engine, names)).find(movesColumns) ?? []
  if (change !== undefined)
    throw await pendingError(engine, change, `an INSERT into "${names[0]}" must name its columns`)
}
