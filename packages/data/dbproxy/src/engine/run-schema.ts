/**
 * Runs a schema change: in one global transaction if the database supports that, otherwise shard by
 * shard.
 */
import type { Outline, SchemaChange } from '../core/outline.ts'
import { isOwnName } from '../core/own-names.ts'
import { findWrite, readBlock } from '../core/plan-block.ts'
import {
  checkPlacement,
  codeOfChange,
  wordsIn,
  findBackfills,
  type Backfill,
  findDistributedName,
  unanalyzableError,
  shardsOfSchemaChange,
} from '../core/plan-schema.ts'
import type { TableName } from '../core/ranges.ts'
import { dbproxyError, refuse } from '../errors.ts'
import { keepOwnTables, restoreOwnViews } from '../shards/own-tables.ts'
import { checkRules } from './check-rules.ts'
import { runQuery } from './links.ts'
import { openSequences } from './open-sequences.ts'
import { changeRowOf, isReverted, lockNames, pendingError, readPending } from './pending-changes.ts'
import type { PendingChange } from './pending-changes.ts'
import type { HeldConnection, Reader } from './ports.ts'
import { readTraits, write } from './run-plan.ts'
import type { AnyCall, AnyOutcome, SessionContext } from './session-context.ts'
import { runOnShard, runSteps } from './run-steps.ts'

interface Change extends Pick<SchemaChange, 'isAtomic' | 'isTemporary'> {
  readonly shards: readonly number[]
  /** The objects that it changes, in lower case. Routines and types share the empty name. */
  readonly names: readonly string[]
}

/** These change no definition, and can be run again on all shards. */
const repeatable = /^\s*(?:truncate|vacuum|analy[sz]e|reindex|cluster)\b/
/** These change nothing that processes cache. */
const unannounced = /^\s*(?:comment|create\s+index)\b/

function namesOf({ targets, newNames, object }: SchemaChange): string[] {
  const names = [...targets.map(({ name }) => name), ...newNames]
  return names.length > 0 ? names : [object ?? '']
}

export async function changeSchema(
  session: SessionContext,
  change: SchemaChange,
  outline: Outline,
  call: AnyCall,
): Promise<AnyOutcome> {
  const shards = await checkChange(session, change, outline, call.text)
  // CREATE need not open the sequences: a new table has no ids, and creating an index does not
  // block readers.
  if (!/^\s*CREATE\b/i.test(call.text)) await openSequences(session, change.targets)
  return runChange(session, { ...change, shards, names: namesOf(change) }, call)
}

/**
 * Runs PostgreSQL's DO. Returns undefined for other statements, and for a block that needs only the
 * first shard.
 */
export async function runBlock(
  session: SessionContext,
  call: AnyCall,
): Promise<AnyOutcome | undefined> {
  const { dialect, shards: allShards } = session.engine
  const block =
    dialect.name === 'postgres' && allShards.length > 1 ? readBlock(call.text) : undefined
  if (block === undefined) return undefined
  const shardSets = new Map<string, readonly number[]>(findWrite(block) < 0 ? [] : [['0', [0]]])
  const names: string[] = []
  for (const text of block.changes) {
    const parsed = await session.parse(text)
    if (parsed.kind !== 'one')
      throw refuse(
        text.search(/\S/),
        'this statement of the DO block cannot be parsed',
        'send it as a separate statement',
      )
    const { outline } = parsed
    const shards =
      outline.body.kind === 'schema' ? await checkChange(session, outline.body, outline, text) : [0]
    shardSets.set(shards.join(), shards)
    if (outline.body.kind === 'schema') names.push(...namesOf(outline.body))
  }
  const ownName = names.find(isOwnName)
  if (ownName !== undefined)
    throw refuse(0, `"${ownName}" belongs to Settee`, 'remove its statement from the block')
  const [shards = [0], otherShards] = shardSets.values()
  if (otherShards !== undefined)
    throw refuse(
      0,
      'the statements of this DO block belong on different shards',
      'split the statement',
    )
  if (shards.join() === '0') return undefined
  const distributedName = findDistributedName(block.rest, session.contextOf('to'))
  if (distributedName !== undefined) throw unanalyzableError(distributedName)
  return runChange(session, { shards, names, isAtomic: true, isTemporary: false }, call)
}

/**
 * @returns the shards on which the change must run.
 * @throws SETTEE_DBPROXY_REFUSED.
 */
async function checkChange(
  session: SessionContext,
  change: SchemaChange,
  outline: Outline,
  text: string,
): Promise<readonly number[]> {
  const { engine } = session
  const { targets, object } = change
  const movingTable = [...targets, ...outline.tables].find(({ name }) =>
    engine.rules.moving.includes(name),
  )
  if (movingTable !== undefined) {
    throw refuse(
      movingTable.start,
      `the table "${movingTable.name}" is being moved`,
      'finish the move first',
    )
  }
  const context = session.contextOf('to')
  await checkRules(engine, namesOf(change))
  checkPlacement(change, text, context)
  for (const backfill of findBackfills(change, text, context))
    if (await hasRows(session, targets[0]!, backfill)) throw backfill.refusal
  const lookedUpName = targets.find(({ name }) => isOwnName(name))?.name ?? object
  const objectShards =
    lookedUpName === undefined ? [] : await findShardsWithObject(session, lookedUpName)
  return objectShards.length > 0 ? objectShards : shardsOfSchemaChange(change, outline, context)
}

async function hasRows(
  session: SessionContext,
  { name, schema }: TableName,
  { table, where }: Backfill,
): Promise<boolean> {
  const { dialect } = session.engine
  for (const shard of table.shards) {
    const heldLink = await session.acquire(shard, readTraits)
    // If the table does not exist, the server reports that when the statement runs.
    const [tableRow] = await runQuery(heldLink, dialect.existsSql(name))
    if (tableRow === undefined) continue
    const path = [...(dialect.name === 'postgres' && schema ? [schema] : []), tableRow[0]!]
    const rows = await runQuery(
      heldLink,
      `SELECT 1 FROM ${path.map(dialect.quote).join('.')} WHERE ${where} LIMIT 1`,
    )
    if (rows.length > 0) return true
  }
  return false
}

async function runChange(
  session: SessionContext,
  change: Change,
  call: AnyCall,
): Promise<AnyOutcome> {
  const { engine } = session
  const { shards, isTemporary } = change
  if (engine.dialect.name === 'mysql' && !isTemporary) await session.end(true)
  const transaction = isTemporary ? session.ensureTransaction() : session.transaction
  const isAtomic =
    transaction !== undefined || (change.isAtomic && engine.tx !== undefined && shards.length > 1)
  // Connect to all shards first, so that an outage is detected before any shard has changed.
  for (const shard of shards) await session.links.primary(shard)
  session.verdict = shards.length > 1 ? 'cross' : 'one'
  if (!isTemporary && !repeatable.test(codeOfChange(call.text)))
    return runTracked(session, { ...change, isAtomic }, call)
  try {
    return await (isAtomic ? runAtomically : runOnEach)(session, shards, call)
  } finally {
    if (isTemporary) session.markIrreplaceable()
  }
}

/** Runs a change of definitions, in order with those of other sessions and known to other processes. */
async function runTracked(
  session: SessionContext,
  change: Change,
  call: AnyCall,
): Promise<AnyOutcome> {
  const { engine, transaction } = session
  const { shards } = change
  const lock = change.isAtomic ? undefined : await lockChange(session, change)
  const endings = transaction?.onEnd ?? []
  try {
    const pending = await settlePending(session, change, call, lock)
    endings.push(...(await announce(session, codeOfChange(call.text))))
    const [resumed, shardCall] =
      pending === 'dropped' ? [undefined, withIfExists(call)] : [pending, call]
    if (lock === undefined) return await runAtomically(session, shards, shardCall)
    if (shards.length === 1 && resumed === undefined)
      return await runOnEach(session, shards, shardCall)
    const record = resumed ?? startRecord(session, change, call)
    return { kind: 'read', reader: await runSteps(session, record, shardCall, lock) }
  } finally {
    if (transaction === undefined) {
      engine.catalog.forget()
      for (const end of endings) await end()
    }
    lock?.close()
  }
}

async function runOnEach(
  session: SessionContext,
  shards: readonly number[],
  call: AnyCall,
): Promise<AnyOutcome> {
  let reader: Reader<unknown> | undefined
  for (const shard of shards) reader = await runOnShard(session, shard, call)
  return { kind: 'read', reader: reader! }
}

function runAtomically(
  session: SessionContext,
  shards: readonly number[],
  call: AnyCall,
): Promise<AnyOutcome> {
  const { transaction, engine } = session
  if (transaction !== undefined && engine.dialect.name === 'postgres') {
    transaction.hasChangedSchema = true
    transaction.definitions = undefined
  }
  const parts = shards.map((shard) => ({ shard, sql: call }))
  return engine.deadlocks.spare(session.links, () =>
    write(session, { kind: 'write', parts, isBroadcast: true }, call),
  )
}

async function lockChange(
  { engine, links }: SessionContext,
  { names }: Change,
): Promise<HeldConnection> {
  const lock = await lockNames(engine, names, () => links.all.some(({ link }) => !link.isClosed))
  if (lock !== undefined) return lock
  throw dbproxyError('SETTEE_DBPROXY_UNAVAILABLE', 'the session has ended')
}

function recordedTextOf({ text }: AnyCall): string {
  return text.replace(/;\s*$/, '').trim()
}

function startRecord(
  { engine }: SessionContext,
  { names, shards }: Change,
  call: AnyCall,
): PendingChange {
  const shardNames = shards.map((shard) => engine.rules.shards[shard]!)
  return { text: recordedTextOf(call), names, shards: shardNames, steps: {} }
}

/**
 * Refuses the change while another change of its objects is unfinished, unless it drops them.
 * @param lock undefined in a transaction, which must not wait: a running change may wait for it.
 * @returns the record of an earlier run of the same statement.
 */
async function settlePending(
  { engine }: SessionContext,
  { names }: Change,
  call: AnyCall,
  lock: HeldConnection | undefined,
): Promise<PendingChange | 'dropped' | undefined> {
  let result: PendingChange | 'dropped' | undefined
  const dropsTable = /^\s*drop\s+table\b/.test(codeOfChange(call.text))
  for (const [row, change] of await readPending(engine, names)) {
    if (lock !== undefined && row === changeRowOf(engine, recordedTextOf(call))) {
      result = change
      continue
    }
    const ownLock =
      lock === undefined ? await lockNames(engine, change.names, () => false) : undefined
    try {
      if ((lock ?? ownLock) === undefined || !(dropsTable || (await isReverted(engine, change))))
        throw await pendingError(engine, change, 'another change of the same object is unfinished')
      await engine.state.table.delete(row)
      if (dropsTable) result ??= 'dropped'
    } finally {
      ownLock?.close()
    }
  }
  return result
}

/** After an unfinished change, a table may be missing on some of its shards. */
function withIfExists(call: AnyCall): AnyCall {
  return { ...call, text: call.text.replace(/\bDROP\s+TABLE\s+(?!\s|IF\s)/i, '$&IF EXISTS ') }
}

/**
 * Prepares the other processes and Settee's own tables for the change.
 * @returns the work that follows when it has been committed or rolled back. None of it rejects.
 */
async function announce(session: SessionContext, code: string): Promise<(() => Promise<void>)[]> {
  const { engine, links, transaction } = session
  const endings: (() => Promise<void>)[] = []
  if (engine.dialect.name === 'postgres' && /^\s*(?:create|drop|alter)\s+schema\b/.test(code)) {
    const servers = engine.shards.map(({ primary }) => primary)
    if (/^\s*drop\b|\brename\b/.test(code)) {
      if (engine.rules.moving.length > 0)
        throw refuse(
          0,
          'tables are being moved',
          'finish the move, and remove "from" from the rules',
        )
      const words = wordsIn(code)
        .map(({ name }) => name)
        .toArray()
      for (const server of servers) await keepOwnTables(server, words)
    }
    endings.push(() => Promise.allSettled(servers.map(restoreOwnViews)).then(() => {}))
  }
  if (unannounced.test(code) || transaction?.isAnnounced === true) return endings
  endings.push(await engine.state.announce(() => links.all.length > 0))
  if (transaction !== undefined) transaction.isAnnounced = true
  return endings
}

async function findShardsWithObject(
  { engine, links }: SessionContext,
  object: string,
): Promise<number[]> {
  const objectShards: number[] = []
  for (const shard of engine.shards.keys()) {
    const rows = await runQuery(await links.primary(shard), engine.dialect.existsSql(object))
    if (rows.length > 0) objectShards.push(shard)
  }
  return objectShards
}
