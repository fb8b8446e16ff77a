/**
 * Sends a lookup by a cross-shard key to the shard that the global index names. If that shard has
 * the row, no other shard can have one. Otherwise all shards are read.
 */
import type { Execution } from '../core/execution.ts'
import { findKeyLookup, type KeyLookup } from '../core/plan-lookup.ts'
import type { Plan } from '../core/plan.ts'
import { keyCellsSql, matchSql, readKeyValues } from '../core/unique-keys.ts'
import type { EngineContext } from './engine-context.ts'
import { GlobalIndex } from './global-index.ts'
import { runInBackground, sweepSometimes } from './maintain-index.ts'
import type { Reader } from './ports.ts'
import type { AnyOutcome, SessionContext } from './session-context.ts'

/** How long a process leaves the index alone after it could not read it, for example as a read-only login. */
const pauseMs = 5000
const pausedUntil = new WeakMap<EngineContext, number>()

/** @param run runs a plan of the statement. The plan of any other statement goes to it unchanged. */
export async function readByIndex(
  { engine }: SessionContext,
  plan: Plan,
  execution: Execution,
  run: (plan: Plan) => Promise<AnyOutcome>,
): Promise<AnyOutcome> {
  if (plan.kind !== 'stream' || plan.shards.length === 1) return run(plan)
  const lookup = findKeyLookup(execution)
  if (lookup === undefined || performance.now() < (pausedUntil.get(engine) ?? 0)) return run(plan)
  const index = new GlobalIndex(engine, lookup.table, lookup.key)
  const shard = await findShard(engine, index, lookup).catch(() => {
    pausedUntil.set(engine, performance.now() + pauseMs)
    return -1
  })
  if (shard !== undefined && plan.shards.includes(shard)) {
    const { reader, hasRows } = await peek(await run({ ...plan, shards: [shard] }))
    if (hasRows) return { kind: 'read', reader }
    await reader.close()
  }
  if (shard !== undefined) return run(plan)
  const { reader, hasRows } = await peek(await run(plan))
  if (hasRows) runInBackground(engine, () => addEntry(engine, index, lookup))
  return { kind: 'read', reader }
}

/** Undefined if the value has no entry. */
async function findShard(
  engine: EngineContext,
  index: GlobalIndex,
  { table, cells }: KeyLookup,
): Promise<number | undefined> {
  const queries = cells.flatMap((cell) => (typeof cell === 'string' ? [] : cell.sql))
  const server =
    engine.shards[table.shards[Math.floor(Math.random() * table.shards.length)]!]!.primary
  const computed =
    queries.length === 0 ? [] : [...(await server.runQuery(`SELECT ${queries.join()}`))[0]!]
  const identity = JSON.stringify(
    cells.map((cell) => (typeof cell === 'string' ? cell : computed.shift())),
  )
  const digest = index.digestOf({ identity })
  return (await index.read([digest])).get(digest)?.shard
}

async function peek(outcome: AnyOutcome): Promise<{ reader: Reader<unknown>; hasRows: boolean }> {
  const { reader } = outcome as Extract<AnyOutcome, { kind: 'read' }>
  const rows = await reader.read().catch(async (error: unknown) => {
    await reader.close()
    throw error
  })
  const pendingBatches = [rows]
  const wrapped = {
    head: reader.head,
    get summary() {
      return reader.summary
    },
    read: async () => pendingBatches.pop() ?? reader.read(),
    close: () => reader.close(),
  }
  return { reader: wrapped, hasRows: rows.length > 0 }
}

/** Indexes a row that nobody has claimed: an older one, or one with a generated id. */
async function addEntry(
  engine: EngineContext,
  index: GlobalIndex,
  { table, key, literals }: KeyLookup,
): Promise<void> {
  const { name } = engine.dialect
  const where = matchSql(name, key, [{ identity: '', literals }])
  const sql = `SELECT ${keyCellsSql(name, [key])} FROM ${key.tableSql} WHERE ${where}`
  const results = await Promise.all(
    table.shards.map(async (shard) => {
      const rows = await engine.shards[shard]!.primary.runQuery(sql)
      return rows.map((row) => ({ shard, holder: '0', value: readKeyValues([key], row)[0]! }))
    }),
  )
  const [entry, duplicate] = results.flat()
  if (entry === undefined || duplicate !== undefined) return
  await index.claim(new Map([[index.digestOf(entry.value), entry]]), new Map())
  sweepSometimes({ engine, key, tableSql: key.tableSql }, index, 1)
}
