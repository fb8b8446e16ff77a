/** Executes a plan on the connections of a session. */
import { isSetteeError } from '@settee/kit/internal'
import type { Sql } from '../core/compose.ts'
import type { ReadPlan } from '../core/plan-read.ts'
import type { Plan } from '../core/plan.ts'
import type { TableName } from '../core/ranges.ts'
import { anyShard } from '../core/routing.ts'
import type { StreamPlan } from '../core/select-plans.ts'
import type { WritePlan, Writes } from '../core/write-plan.ts'
import { refuse } from '../errors.ts'
import { claimKeys } from './claim-keys.ts'
import type { HeldLink } from './links.ts'
import type { Summary } from './ports.ts'
import { firstStoredId, prepareWrite, type PreparedWrite } from './prepare-write.ts'
import { readGeneral, readsOnHost } from './read-general.ts'
import { readGathered } from './read-gathered.ts'
import { readStream } from './read-shards.ts'
import { sequenceNameOf } from './sequence-calls.ts'
import type { AnyCall, AnyOutcome, SessionContext } from './session-context.ts'
import { readInSnapshot } from './statement-snapshot.ts'
import type { Traits } from './route-cache.ts'
import { writeShards, type WriteContext } from './write-shards.ts'

export interface RunContext {
  readonly traits: Traits
  readonly call: AnyCall
  readonly tables: readonly TableName[]
  /**
   * The client's original call, which is the only call that can be forwarded. Undefined if the
   * statement was rewritten.
   */
  readonly originalCall: AnyCall | undefined
  /** Set for a write while a unique key is being added. */
  readonly checkNewKeys?: WriteContext['verify']
}

export const readTraits: Traits = {
  isWrite: false,
  isPlainRead: false,
  isMoving: false,
  mayAutoIncrement: false,
  usesTime: false,
}
/** For SHOW and PostgreSQL's LOCK TABLE, which may precede the snapshot of a transaction. */
export const utilityTraits: Traits = { ...readTraits, reads: 'no snapshot' }
export const writeTraits: Traits = { ...readTraits, isWrite: true }

export async function runPlan(
  session: SessionContext,
  plan: Plan,
  runContext: RunContext,
): Promise<AnyOutcome> {
  const { traits, call, originalCall, checkNewKeys } = runContext
  if (plan.kind === 'one' && originalCall !== undefined && checkNewKeys === undefined)
    return forward(session, plan.shard, traits, originalCall)
  if (plan.kind === 'one' && traits.isWrite)
    return write(session, singleShardWrite(plan.shard, call), call, checkNewKeys)
  if (plan.kind === 'write' || plan.kind === 'ids' || plan.kind === 'lookup')
    return write(session, plan, call, checkNewKeys)
  return read(session, plan.kind === 'one' ? singleShardStream(plan.shard, call) : plan, runContext)
}

async function read(
  session: SessionContext,
  plan: ReadPlan,
  runContext: RunContext,
): Promise<AnyOutcome> {
  const { traits, call } = runContext
  // Only the host can write during a read: the fast paths allow no functions that write, and the
  // general path runs such functions only on its host.
  const host = plan.kind === 'general' ? plan.host : plan.shards[0]!
  if (traits.isWrite && session.transaction === undefined && session.mustPrepare(host)) {
    throw refuse(
      0,
      'the statement calls a function that may write',
      'put the statement between BEGIN and COMMIT',
    )
  }
  session.verdict = plan.shards.length > 1 ? 'scatter' : 'one'
  const reader = await readInSnapshot(session, {
    shards: plan.shards,
    text: call.text,
    tables: runContext.tables,
    accessOn: (shard) => (shard === host ? traits : { ...traits, isWrite: false }),
    readsLater: plan.kind === 'general' && readsOnHost(plan),
    async run(heldLinks, open) {
      session.lastLink = undefined
      const { engine, links, transaction } = session
      const readContext = { engine, links, transaction, heldLinks, open, form: call.form }
      if (plan.kind === 'stream') return readStream(plan, readContext)
      if (plan.kind !== 'general') return readGathered(plan, readContext)
      const generalReader = await readGeneral(plan, readContext).catch((error: unknown) => {
        const cannotGather =
          isSetteeError(error, 'SETTEE_DBPROXY_TOO_LARGE') ||
          isSetteeError(error, 'SETTEE_DBPROXY_REFUSED')
        if (plan.fallback === undefined || !cannotGather) throw error
        return undefined
      })
      session.lastLink = generalReader && heldLinks[plan.shards.indexOf(host)]
      return generalReader
    },
  })
  if (reader !== undefined) return { kind: 'read', reader }
  return read(session, plan.kind === 'general' ? plan.fallback! : plan.fallback!(), runContext)
}

export async function forward(
  session: SessionContext,
  routedShard: number,
  traits: Traits,
  call: AnyCall,
): Promise<AnyOutcome> {
  const shard = routedShard === anyShard ? session.preferredShard : routedShard
  if (traits.isWrite && session.transaction === undefined && session.mustPrepare(shard)) {
    return write(session, singleShardWrite(shard, call), call)
  }
  const heldLink = (session.lastLink = await session.acquire(shard, traits))
  session.verdict = traits.isWrite && (session.transaction?.writerCount ?? 0) > 1 ? 'cross' : 'one'
  if (traits.mayAutoIncrement) {
    await session.syncLastInsertId(shard)
    session.lastInsert = shard
  }
  return { kind: 'pass', link: heldLink.link }
}

/**
 * Writes atomically: in the client's transaction if there is one, otherwise in a new transaction.
 */
export async function write(
  session: SessionContext,
  plan: WritePlan,
  { form }: AnyCall,
  checkNewKeys?: RunContext['checkNewKeys'],
): Promise<AnyOutcome> {
  const { engine } = session
  const ownsTransaction = session.transaction === undefined && session.isAutocommit
  try {
    const preparedWrite = await prepareWrite(session, plan)
    const { parts, isBroadcast, check } = preparedWrite.writes
    const shards = parts.map(({ shard }) => shard)
    const verify = verifierOf(session, check, checkNewKeys, ownsTransaction)
    const hasSeveralSteps = [shards[1], verify].some((one) => one !== undefined)
    const needsTransaction =
      !session.isAutocommit || hasSeveralSteps || session.mustPrepare(shards[0]!)
    const transaction = session.transaction ?? (needsTransaction ? session.begin({}) : undefined)
    const isMysql = engine.dialect.name === 'mysql'
    const onUndoFailed =
      isMysql && !ownsTransaction ? () => void (transaction!.isFailed = true) : undefined
    const writtenLinks: HeldLink[] = []
    const acquire = async (shard: number): Promise<HeldLink> => {
      writtenLinks.push((session.lastLink = await session.acquire(shard, writeTraits)))
      return session.lastLink
    }
    transaction?.admit(shards)
    await session.admit(shards, writeTraits)
    session.verdict = shards.length > 1 ? 'cross' : 'one'
    const reader = await writeShards(parts, {
      engine,
      form,
      isBroadcast,
      sharesTime: needsSharedTime(session, preparedWrite.writes),
      onUndoFailed,
      acquire,
      check,
      verify,
      insertIdOf: (summary) => recordIds(session, preparedWrite, writtenLinks, summary),
    })
    if ((transaction?.writerCount ?? 0) > 1) session.verdict = 'cross'
    if (ownsTransaction) await session.end(true)
    if (transaction !== undefined && (ownsTransaction || hasSeveralSteps))
      session.lastLink = undefined
    return { kind: 'read', reader }
  } catch (error) {
    if (ownsTransaction) await session.end(false)
    throw error
  }
}

function verifierOf(
  session: SessionContext,
  check: Writes['check'],
  checkNewKeys: RunContext['checkNewKeys'],
  isAlone: boolean,
): WriteContext['verify'] {
  if (check === undefined) return checkNewKeys
  return async (parts) => {
    await checkNewKeys?.(parts)
    await claimKeys({ session, check, isAlone }, parts)
  }
}

/** If the client has set `timestamp` itself, all shards already use the same time. */
function needsSharedTime({ engine, links }: SessionContext, { parts, usesTime }: Writes): boolean {
  if (engine.dialect.name !== 'mysql' || usesTime !== true) return false
  return parts.length > 1 && !links.hasSetting('timestamp')
}

/**
 * Stores the value for LAST_INSERT_ID() or lastval().
 * @returns the insert id, or undefined if the server's insert id should be used.
 */
async function recordIds(
  session: SessionContext,
  { generated, usesLastId }: PreparedWrite,
  writtenLinks: readonly HeldLink[],
  summary: Summary,
): Promise<string | undefined> {
  if (session.engine.dialect.name === 'postgres') {
    if (generated === undefined) return undefined
    session.lastInsert = generated.ids.at(-1)!
    session.lastIds.set(sequenceNameOf(generated.table, generated.column), session.lastInsert)
    return undefined
  }
  const id = generated && (await firstStoredId(session, generated, writtenLinks, summary))
  if (id !== undefined) session.lastInsert = id
  else if (usesLastId) session.lastInsert = writtenLinks.at(-1)!.shard
  return id
}

function singleShardWrite(shard: number, sql: Sql): WritePlan {
  return { kind: 'write', parts: [{ shard: Math.max(shard, 0), sql }], isBroadcast: false }
}

function singleShardStream(shard: number, sql: Sql): StreamPlan {
  return { kind: 'stream', shards: [Math.max(shard, 0)], sql, keys: [], offset: 0, count: Infinity }
}
