/**
 * A client's transaction. A shard begins its local transaction on first use, and replays the
 * savepoints and settings so far. Whether a coordinator is needed is decided only at COMMIT:
 *
 *     one shard has written     COMMIT on that shard
 *     several have written      begin a global transaction, prepare each shard as a branch, commit
 *     inside the app's tx.run   each shard becomes a branch, through at(), xa() or this class
 *     after settee_join()       each shard becomes an AT or XA branch (join.ts)
 */
import { currentContext, isSetteeError, messageOf } from '@settee/kit/internal'
import type { Definitions } from '../core/context.ts'
import type { Table } from '../core/layout.ts'
import type { Control } from '../core/outline.ts'
import { dbproxyError, refuse, rolledBack } from '../errors.ts'
import type { EngineContext } from './engine-context.ts'
import { commitJoined } from './joined-commit.ts'
import { runQuery, settleAll, type HeldLink, type ReplayedSetting, type Links } from './links.ts'
import type { LocalTransaction, Side } from './components.ts'
import type { Frontend, Joined, Statement } from './ports.ts'
import { setRowLimit } from './row-limit.ts'
import { TransactionSnapshot } from './transaction-snapshot.ts'

export interface BeginOptions {
  /** The text of the client's BEGIN statement. */
  readonly text?: string
  readonly isReadOnly?: boolean
  /** MySQL: the SET TRANSACTION statements to run before BEGIN. */
  readonly before?: readonly string[]
}

/** A statement that a shard must replay when it joins the transaction later. */
export type ReplayStep = Statement & {
  readonly savepoint?: string
  /** MySQL: a rollback to the savepoint must keep the snapshot. */
  readonly keepsSnapshot?: boolean
  /** PostgreSQL: the step sets a mode of the transaction, such as its isolation level. */
  readonly setsMode?: boolean
  readonly sessionSetting?: ReplayedSetting
}

const maxSteps = 10_000
/**
 * The maximum time from COMMIT to the decision. If the process dies in between, rows stay locked
 * for this long.
 */
const commitTimeoutMs = 20_000

export class Transaction {
  begin: BeginOptions
  /** The client has not sent BEGIN. */
  isImplicit: boolean
  /** Whether the transaction has failed, so that only a rollback is allowed. */
  isFailed = false
  /**
   * An error that the client has not seen, because the client had stopped reading rows before it
   * occurred.
   */
  unreportedError: unknown
  hasChangedSchema = false
  /** Whether other processes know that the transaction changes a schema. */
  isAnnounced = false
  /** Runs after the transaction has ended. Must not reject. */
  readonly onEnd: (() => Promise<void>)[] = []
  /** The definitions as this transaction sees them after its last schema change. */
  definitions: Definitions | undefined
  /** The side on which the transaction has used the moving tables. */
  side: Side | undefined
  /**
   * The side of the moving tables when the transaction first began on a shard. A snapshot taken
   * before a switch would see stale copies on the new side.
   */
  sideAtBegin: Side | undefined
  /** The global transaction that the client has named. */
  joined: Joined | undefined
  readonly members: HeldLink[] = []
  readonly snapshot: TransactionSnapshot
  /** The tables whose sequences were opened before the transaction locked the tables. */
  readonly openedTables: Set<Table> = new Set()
  readonly #engine: EngineContext
  readonly #links: Links
  readonly #frontend: Frontend<unknown>
  readonly #xid: string | undefined
  #steps: ReplayStep[] = []

  constructor(
    engine: EngineContext,
    links: Links,
    frontend: Frontend<unknown>,
    begin: BeginOptions,
  ) {
    this.#engine = engine
    this.#links = links
    this.#frontend = frontend
    this.begin = begin
    this.isImplicit = begin.text === undefined
    this.#xid = frontend.isIntercepted && currentContext().xid
    this.snapshot = new TransactionSnapshot(engine, links, this)
  }

  /** Whether AT mode or a wrapped pool must see the statements as the client has written them. */
  get isBranch(): boolean {
    return (
      this.joined?.mode === 'at' ||
      this.#engine.shards.some(({ primary }) => this.#isIntercepted(primary))
    )
  }

  get settingTexts(): readonly string[] {
    return this.#steps.flatMap(({ text, savepoint }) => (savepoint === undefined ? text : []))
  }

  /** The steps that AND CHAIN passes on to the next transaction. */
  get modeSteps(): readonly ReplayStep[] {
    return this.#steps.filter(({ setsMode }) => setsMode === true)
  }

  get writerCount(): number {
    return this.members.filter(({ hasWritten }) => hasWritten).length
  }

  get hasSavepoint(): boolean {
    return this.#steps.some(({ savepoint }) => savepoint !== undefined)
  }

  async joinGlobal(joined: Joined): Promise<void> {
    this.joined = joined
    for (const heldLink of this.members) await this.#attachAt(heldLink)
  }

  async #attachAt(heldLink: HeldLink): Promise<void> {
    if (this.joined?.mode !== 'at') return
    const { xid, joins } = this.joined
    try {
      heldLink.atBranch = await joins.openAt(xid, heldLink, heldLink.localTransaction!)
    } catch (error) {
      // Closing ends the local transaction, so that it cannot write without an undo log.
      heldLink.link.close(false)
      throw error
    }
  }

  /**
   * Whether a separate connection would see the same settings and tables, without waiting for this
   * transaction.
   */
  get canUseSeparateConnection(): boolean {
    return !this.hasChangedSchema && this.#steps.every(({ savepoint }) => savepoint !== undefined)
  }

  /** Refuses writes to these shards if they could not commit atomically with the earlier writes. */
  admit(shards: readonly number[]): void {
    const writtenShards = new Set([
      ...shards,
      ...this.members.flatMap((one) => (one.hasWritten ? one.shard : [])),
    ])
    if (writtenShards.size <= 1 || this.#engine.tx !== undefined) return
    if (
      [...writtenShards].every((shard) => this.#isIntercepted(this.#engine.shards[shard]!.primary))
    )
      return
    const names = [...writtenShards]
      .map((shard) => `"${this.#engine.rules.shards[shard]}"`)
      .join(' and ')
    throw refuse(
      0,
      `the transaction writes to the shards ${names}, and committing them atomically requires a coordinator`,
      'pass the option tx to sharded()',
    )
  }

  /**
   * @param hasNoEffects whether the next statement would do no harm outside of the transaction. Only
   *   such a statement may be sent before the server has confirmed the begin.
   */
  async join(shard: number, isWrite: boolean, hasNoEffects = false): Promise<HeldLink> {
    if (isWrite) this.admit([shard])
    const heldLink = await this.#links.primary(shard)
    if (heldLink.localTransaction === undefined) await this.#beginOn(heldLink, hasNoEffects)
    else if (heldLink.link.isClosed) throw this.#failOnLostLink(heldLink)
    else if (heldLink.pipeline?.hasDeferred) await heldLink.pipeline.runDeferred()
    heldLink.hasWritten ||= isWrite && this.begin.isReadOnly !== true
    return heldLink
  }

  /** Ends the local transaction of a shard that has no locks. The shard can join again. Never rejects. */
  async leave(heldLink: HeldLink): Promise<void> {
    const index = this.members.indexOf(heldLink)
    if (index >= 0) await this.#rollBackOn(this.members.splice(index, 1)[0]!)
  }

  #failOnLostLink({ server }: HeldLink): Error {
    this.isFailed = true
    return rolledBack(`the connection to ${server.name} was lost`)
  }

  #isIntercepted(server: HeldLink['server']): boolean {
    return this.#xid !== undefined && this.#frontend.isIntercepted!(server)
  }

  async #beginOn(heldLink: HeldLink, mayDefer: boolean): Promise<void> {
    const { isReadOnly, before = [] } = this.begin
    // Each shard would take its snapshot by itself. transaction-snapshot.ts takes them together.
    const text = asksForSnapshot(this.begin)
      ? `START TRANSACTION${isReadOnly === true ? ' READ ONLY' : ''}`
      : (this.begin.text ?? 'START TRANSACTION')
    const run = (sql: string): ReturnType<typeof runQuery> => runQuery(heldLink, sql)
    this.sideAtBegin ??= this.#engine.watch?.side(true)
    try {
      for (const sql of before) await run(sql)
      heldLink.localTransaction =
        isReadOnly === true || this.#isIntercepted(heldLink.server)
          ? await beginWithoutXa(heldLink, text)
          : await this.#engine.shards[heldLink.shard]!.begin(run, text, heldLink.pipeline)
      if (!mayDefer || this.joined !== undefined) await heldLink.pipeline?.runDeferred()
    } catch (error) {
      heldLink.isDirty = true
      this.#links.drop(heldLink)
      throw error
    }
    if (this.members.push(heldLink) === 2) this.#engine.deadlocks.watch(this.#links, this.members)
    try {
      await this.#attachAt(heldLink)
      for (const { text: sql, values, sessionSetting, keepsSnapshot } of this.#steps) {
        if (keepsSnapshot === true) await this.snapshot.enlist(heldLink)
        heldLink.isDirty ||= sessionSetting !== undefined
        await runQuery(heldLink, sql, values)
      }
    } catch (error) {
      this.isFailed = true
      throw error
    }
  }

  /**
   * Lock waits are limited once a second shard has joined, which ends a deadlock that deadlocks.ts
   * cannot see.
   */
  async limitWaits(heldLink: HeldLink): Promise<void> {
    if (heldLink.hasLockWait || this.#isIntercepted(heldLink.server) || this.members.length < 2)
      return
    const { sql, outlivesTransaction } = this.#engine.dialect.lockWait(
      this.#engine.limits.lockWaitMs,
    )
    await this.#engine.deadlocks.identify(this.#links, heldLink, runQuery(heldLink, sql), runQuery)
    heldLink.hasLockWait = true
    heldLink.isDirty ||= outlivesTransaction
  }

  /** @param appliedLink the connection that has already run the step. */
  async set(step: ReplayStep, appliedLink?: HeldLink): Promise<void> {
    if (this.#steps.length >= maxSteps) {
      const message = `a transaction may have at most ${maxSteps} savepoints and settings; release some savepoints`
      throw dbproxyError('SETTEE_DBPROXY_TOO_LARGE', message)
    }
    await this.#runOnMembers(step, appliedLink)
    this.#steps.push(step)
  }

  async savepoint({ action, savepoint }: Control, text: string): Promise<void> {
    if (action === 'savepoint') {
      const keepsSnapshot = await this.snapshot.noteSavepoint(savepoint!)
      if (keepsSnapshot) await settleAll(this.members.map((one) => this.snapshot.enlist(one)))
      return this.set({ text, values: [], savepoint: savepoint!, keepsSnapshot })
    }
    const at = this.#steps.findLastIndex((step) => step.savepoint === savepoint)
    // Lets the server report that the savepoint does not exist.
    if (at < 0 && this.members.length === 0) await this.join(0, false)
    await this.#runOnMembers({ text, values: [] })
    this.#steps = this.#steps.filter((step, index) =>
      action === 'back' ? index <= at : index < at || step.savepoint === undefined,
    )
    if (action !== 'back') return
    this.snapshot.noteRollbackTo(savepoint!)
    this.isFailed = false
    this.definitions = undefined
    this.#forgetLockWaits()
  }

  #forgetLockWaits(): void {
    if (this.#engine.dialect.lockWait(0).outlivesTransaction) return
    for (const heldLink of this.members) heldLink.hasLockWait = false
  }

  async #runOnMembers({ text, values }: Statement, skippedLink?: HeldLink): Promise<void> {
    const otherLinks = this.members.filter((heldLink) => heldLink !== skippedLink)
    await settleAll(otherLinks.map((heldLink) => runQuery(heldLink, text, values)))
  }

  /** The transaction has ended afterwards, even if this throws. */
  async commit(): Promise<void> {
    try {
      if (this.unreportedError !== undefined)
        throw rolledBack(messageOf(this.unreportedError), this.unreportedError)
      const lostLink = this.members.find(({ link }) => link.isClosed)
      if (lostLink !== undefined) throw this.#failOnLostLink(lostLink)
      const writers = this.members.filter(({ hasWritten }) => hasWritten)
      const { joined } = this
      if (joined) await commitJoined(joined, this.members, (one) => commitBranch(one, joined.xid))
      else if (this.#xid !== undefined) await this.#commitAsBranches(this.#xid)
      else if (writers.length > 1) await this.#commitGlobally(writers)
      else if (writers[0] !== undefined) await this.#commitLocally(writers[0])
      // The shards that were only read have held their locks until now. If their commit fails, the
      // writes remain committed.
      const readers = this.members.filter(({ localTransaction }) => localTransaction !== undefined)
      const ending = settleAll(
        readers.map((heldLink) => end(heldLink, (localTransaction) => localTransaction.commit())),
      )
      await (writers.length === 0 ? ending : ending.catch(() => {}))
      for (const { sessionSetting } of this.#steps)
        if (sessionSetting) this.#links.keep(sessionSetting, [])
    } finally {
      await this.rollback()
    }
  }

  async #commitLocally(heldLink: HeldLink): Promise<void> {
    try {
      await end(heldLink, (localTransaction) => localTransaction.commit())
    } catch (cause) {
      // A server that is shutting down sends an error even if it has committed. The commit is known
      // to have failed only if the server still responds to a further statement.
      await end(heldLink, (localTransaction) => localTransaction.rollback()).catch(() => {
        throw inDoubtError(`the connection to ${heldLink.server.name} was lost`, cause)
      })
      throw cause
    }
  }

  async #commitGlobally(writers: readonly HeldLink[]): Promise<void> {
    let isPrepared = false
    try {
      await this.#engine.tx!.run(
        { name: `dbproxy ${this.#engine.rules.name}`, timeoutMs: commitTimeoutMs },
        async () => {
          const xid = currentContext().xid!
          await settleAll(writers.map((heldLink) => prepare(heldLink, xid)))
          isPrepared = true
        },
      )
      this.#engine.statistics.globalCommits.add()
    } catch (cause) {
      if (isPrepared && !isSetteeError(cause, 'SETTEE_TX_ROLLED_BACK'))
        throw inDoubtError(messageOf(cause), cause)
      // A server's error about a deferred constraint is passed to the client unchanged.
      const isLost = writers.some(({ link }) => link.isClosed)
      const isTransient =
        isLost || (isSetteeError(cause) && cause.code !== 'SETTEE_DBPROXY_BAD_OPTION')
      throw isTransient ? rolledBack(messageOf(cause), cause) : cause
    }
  }

  async #commitAsBranches(xid: string): Promise<void> {
    const { tx } = this.#engine
    // An application that catches an error must not be able to commit some shards without the
    // others.
    const release =
      this.writerCount > 1
        ? tx?.resources.holdCommit?.(xid, 'a write to several shards')
        : undefined
    const writers = this.members.filter(({ hasWritten }) => hasWritten)
    // The coordinator cannot tell that the branches of wrapped pools belong to these shards.
    const needsHold =
      writers.length > 1 && writers.some(({ server }) => this.#isIntercepted(server))
    const reportHold = needsHold ? await this.#engine.holdCommit?.(xid) : undefined
    for (const heldLink of writers) {
      const mustPrepare = tx !== undefined && !this.#isIntercepted(heldLink.server)
      await (mustPrepare
        ? prepare(heldLink, xid)
        : end(heldLink, (localTransaction) => localTransaction.commit()))
    }
    await reportHold?.()
    release?.()
  }

  /**
   * Never rejects. If the rollback fails, the connection is closed, which also rolls the
   * transaction back.
   */
  async rollback(): Promise<void> {
    this.#forgetLockWaits()
    await Promise.all(this.members.splice(0).map((heldLink) => this.#rollBackOn(heldLink)))
    if (this.hasChangedSchema) this.#engine.catalog.forget()
    for (const work of this.onEnd.splice(0)) await work()
  }

  async #rollBackOn(heldLink: HeldLink): Promise<void> {
    heldLink.hasWritten = heldLink.mayHoldLocks = false
    heldLink.atBranch = undefined
    if (heldLink.localTransaction === undefined) return
    await end(heldLink, (localTransaction) => localTransaction.rollback()).catch(() =>
      this.#links.drop(heldLink),
    )
  }
}

/** MySQL: whether the transaction takes its snapshot at its begin. */
export function asksForSnapshot({ text = '' }: BeginOptions): boolean {
  return /^\s*(?:\/\*.*?\*\/\s*)*START\b.*\bCONSISTENT\s+SNAPSHOT/is.test(text)
}

async function end(
  heldLink: HeldLink,
  finish: (localTransaction: LocalTransaction) => Promise<void>,
): Promise<void> {
  await finish(heldLink.localTransaction!)
  heldLink.localTransaction = undefined
}

async function commitBranch(heldLink: HeldLink, xid: string): Promise<void> {
  const { atBranch } = heldLink
  if (atBranch === undefined) return prepare(heldLink, xid)
  heldLink.atBranch = undefined
  if (heldLink.rowLimit !== undefined) await setRowLimit(heldLink, undefined)
  await end(heldLink, () => atBranch.commit())
}

async function prepare(heldLink: HeldLink, xid: string): Promise<void> {
  try {
    await end(heldLink, (localTransaction) => localTransaction.prepare(xid))
  } catch (cause) {
    if (!isSetteeError(cause) || !/BARRIER_MISSING|XA_UNAVAILABLE/.test(cause.code)) throw cause
    const message = `${heldLink.server.name} cannot take part in a global transaction until you fix this directly on that database: ${cause.message}`
    throw dbproxyError('SETTEE_DBPROXY_BAD_OPTION', message, { cause })
  }
}

async function beginWithoutXa(heldLink: HeldLink, text: string): Promise<LocalTransaction> {
  await runQuery(heldLink, text)
  const commit = async (): Promise<void> => {
    await runQuery(heldLink, 'COMMIT')
  }
  return {
    commit,
    prepare: commit,
    rollback: async () => {
      await runQuery(heldLink, 'ROLLBACK')
    },
  }
}

function inDoubtError(reason: string, cause: unknown): Error {
  const message = `the outcome of the transaction is unknown (${reason}); it commits on all shards or on none, so check whether its rows exist before you run it again`
  return dbproxyError('SETTEE_DBPROXY_IN_DOUBT', message, { cause })
}
