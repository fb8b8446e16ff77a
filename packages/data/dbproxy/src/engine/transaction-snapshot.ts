/**
 * Keeps the isolation level of a transaction across shards.
 *
 * At REPEATABLE READ, all shards must take their snapshots together, at the first read. Only later
 * does it turn out whether the transaction needs a second shard, so the engine learns that for each
 * first statement. A transaction without early snapshots may use a second shard only if nothing has
 * committed on several shards since it began; otherwise it fails, and its next run takes them.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { createParseCache } from '@settee/sql/internal/mysql'
import { liftLiterals } from '@settee/sql/internal/text'
import { refuse, rolledBack } from '../errors.ts'
import { barrierTable, openOwnTable } from '../shards/own-tables.ts'
import { asksPerShard } from './commit-pauses.ts'
import type { EngineContext } from './engine-context.ts'
import {
  guessIsolationLevel,
  readIsolationLevel,
  type IsolationLevel,
  type IsolationSource,
} from './isolation.ts'
import { runQuery, settleAll, type HeldLink, type Links } from './links.ts'
import { mayUseTable, type Access } from './route-cache.ts'

/** The members of `Transaction` that its snapshot uses. */
interface Owner {
  isFailed: boolean
  readonly begin: { readonly text?: string; readonly before?: readonly string[] }
  readonly settingTexts: readonly string[]
  readonly members: readonly HeldLink[]
  join(shard: number, isWrite: boolean, hasNoEffects?: boolean): Promise<HeldLink>
  leave(heldLink: HeldLink): Promise<void>
}

/** How many transactions take early snapshots: with a new first statement, and after one has needed them. */
const earlyRuns = { atFirst: 20, afterNeed: 1000 }
/** How long a transaction waits for a shard or a pause that it may not need, in ms. */
const optionalWaitMs = 1000
/** The remaining early runs, by the shape of the first statement. */
const earlyRunsByEngine = new WeakMap<
  EngineContext,
  ReturnType<typeof createParseCache<{ count: number }>>
>()

export class TransactionSnapshot {
  readonly #engine: EngineContext
  readonly #links: Links
  readonly #owner: Owner
  readonly #isMysql: boolean
  /** No snapshot is older, in ms of `performance.now()`. */
  #sinceMs = performance.now()
  /** The first statement that may have taken a snapshot. */
  #firstText: string | undefined
  #level: IsolationLevel | undefined
  /** The shards whose rows the client has read. */
  #readShards: ReadonlySet<number> = new Set()
  /** The shards that have taken their snapshots together. */
  #alignedShards: ReadonlySet<number> = new Set()
  /** MySQL: the savepoints from before the first use of a table. */
  readonly #earlySavepoints = new Set<string>()
  /** MySQL: the local transactions that {@link enlist} has run in. */
  readonly #enlisted = new Set<object>()
  #isUsed = false

  constructor(engine: EngineContext, links: Links, owner: Owner) {
    this.#engine = engine
    this.#links = links
    this.#owner = owner
    this.#isMysql = engine.dialect.name === 'mysql'
  }

  /** Whether each read across shards needs a snapshot of its own. Valid after {@link admit}. */
  get isPerStatement(): boolean {
    if (this.#level === 'read uncommitted') return !this.#isMysql
    return this.#level === 'read committed'
  }

  /** Whether a statement may run on the shard without {@link admit}. */
  covers(shard: number, access: Access): boolean {
    if (!this.#takesSnapshot(access)) return this.#isUsed || !mayUseTable(access)
    if (this.#firstText === undefined) return false
    return this.#readShards.has(shard) || !this.#readsRows(access)
  }

  /**
   * Call it before a statement runs on these shards.
   * @throws SETTEE_DBPROXY_REFUSED, SETTEE_DBPROXY_ROLLED_BACK, SETTEE_DBPROXY_UNAVAILABLE.
   */
  async admit(shards: readonly number[], access: Access, text: string): Promise<void> {
    this.#isUsed ||= mayUseTable(access)
    if (!this.#takesSnapshot(access)) return
    const readShards = this.#readShards.union(new Set(this.#readsRows(access) ? shards : []))
    const isCrossing = readShards.size > Math.max(this.#readShards.size, 1)
    const isFirst = this.#firstText === undefined
    if (!isFirst && !isCrossing) return void (this.#readShards = readShards)
    const source = this.#sourceOn(shards[0]!)
    if (isCrossing && (await this.readLevel(source)) === 'serializable' && !this.#isMysql)
      throw this.#serializableError(readShards)
    this.#firstText ??= text
    if (this.isPerShard(text)) {
      // A later statement without the hint must still be checked.
      if (!isCrossing) this.#readShards = readShards
      return
    }
    if (isCrossing && this.#level === 'repeatable read') {
      this.#earlyRuns(0).count = earlyRuns.afterNeed
      if (isFirst) await this.#takeTogether(shards, true)
      if (!readShards.isSubsetOf(this.#alignedShards)) await this.#takeLate(readShards)
    } else if (isFirst && !isCrossing && (await this.#shouldTakeEarly(source, access))) {
      await this.#takeTogether(shards, false)
    }
    this.#readShards = readShards
  }

  /** MySQL: takes the snapshots of START TRANSACTION WITH CONSISTENT SNAPSHOT. */
  async takeNow(text: string): Promise<void> {
    await this.admit([0], { isWrite: false, isPlainRead: true }, text)
    if (
      this.#alignedShards.size > 0 ||
      (await readIsolationLevel(this.#sourceOn(0))) !== 'repeatable read'
    )
      return
    // Each shard then has at least its own snapshot from this moment.
    for (const shard of this.#engine.shards.keys()) await this.#takeOn(shard)
  }

  /** Whether the user has asked to do without a common snapshot. */
  isPerShard(text: string): boolean {
    const { isPerShard } = this.#engine
    return isPerShard || asksPerShard(text) || asksPerShard(this.#owner.begin.text ?? '')
  }

  /** Whether a statement may have used a table. */
  get isUsed(): boolean {
    return this.#isUsed
  }

  async readLevel(source: IsolationSource = this.#sourceOn(0)): Promise<IsolationLevel> {
    return (this.#level ??= await readIsolationLevel(source))
  }

  /**
   * MySQL's rollback to a savepoint ends the snapshot if no table was used before that savepoint.
   * @returns whether each shard needs {@link enlist} before it sets this savepoint.
   */
  async noteSavepoint(name: string): Promise<boolean> {
    if (!this.#isMysql) return false
    if (this.#isUsed) this.#earlySavepoints.delete(name)
    else this.#earlySavepoints.add(name)
    if (!this.#isUsed || this.#engine.shards.length === 1 || this.#engine.tx === undefined)
      return false
    return (await this.readLevel()) === 'repeatable read'
  }

  /** MySQL: uses a table on the shard, without taking a snapshot. */
  async enlist(heldLink: HeldLink): Promise<void> {
    if (this.#enlisted.has(heldLink.localTransaction!)) return
    await runQuery(heldLink, await this.#snapshotSql(heldLink, 0))
    this.#enlisted.add(heldLink.localTransaction!)
  }

  noteRollbackTo(name: string): void {
    if (!this.#earlySavepoints.has(name)) return
    this.#readShards = this.#alignedShards = new Set()
    this.#enlisted.clear()
    this.#isUsed = false
    this.#firstText = undefined
    this.#sinceMs = performance.now()
  }

  #takesSnapshot({ isWrite, reads, takesSnapshot }: Access): boolean {
    if (reads === 'no snapshot' || this.#engine.shards.length === 1) return false
    if (!this.#isMysql || reads === 'rows' || takesSnapshot !== undefined) return true
    return reads === undefined && !isWrite
  }

  /** Whether the client's statement depends on the shard's snapshot. */
  #readsRows({ isWrite, reads }: Access): boolean {
    if (reads === undefined) return isWrite && !this.#isMysql
    return reads === 'rows' || reads === 'locked rows'
  }

  #sourceOn(shard: number): IsolationSource {
    const { begin, settingTexts, members } = this.#owner
    return {
      engine: this.#engine,
      links: this.#links,
      beginTexts: [...(begin.before ?? []), begin.text ?? ''],
      settingTexts,
      join: () => this.#owner.join(members[0]?.shard ?? shard, false, true),
    }
  }

  /** A dump or a report, which cannot be expected to run again. */
  get #isForReading(): boolean {
    const { beginTexts, settingTexts } = this.#sourceOn(0)
    return [...beginTexts, ...settingTexts].some((text) =>
      /CONSISTENT\s+SNAPSHOT|READ\s+ONLY/i.test(text),
    )
  }

  #earlyRuns(initialCount: number): { count: number } {
    const cache = earlyRunsByEngine.getOrInsertComputed(this.#engine, () =>
      createParseCache({ maxBytes: 2 ** 22 }),
    )
    const text = this.#firstText!
    const shape = (liftLiterals(text, this.#engine.dialect.name)?.shape ?? text).slice(0, 1000)
    const runs = cache.get(shape) ?? { count: initialCount }
    if (cache.get(shape) === undefined) cache.set(shape, runs, 100 + 2 * shape.length)
    return runs
  }

  async #shouldTakeEarly(source: IsolationSource, access: Access): Promise<boolean> {
    if (!this.#engine.pauses.isAvailable) return false
    if ((await guessIsolationLevel(source)) !== 'repeatable read') return false
    if (!this.#isForReading) {
      // A routine may wait for a lock first, and must then not read from an older snapshot.
      const runs = this.#earlyRuns(access.takesSnapshot === 'perhaps' ? 0 : earlyRuns.atFirst)
      if (runs.count === 0) return false
      runs.count--
    }
    return (this.#level = await readIsolationLevel(source)) === 'repeatable read'
  }

  /**
   * Takes a snapshot on `shards`, and on all other shards that respond.
   * @param isNeeded if false, the transaction goes on without a pause that it does not get.
   */
  async #takeTogether(shards: readonly number[], isNeeded: boolean): Promise<void> {
    const owner = this.#owner
    for (const shard of shards) await owner.join(shard, false)
    const ownLinks = [...owner.members]
    const otherLinks = await this.#joinOthers()
    const heldLinks = [...ownLinks, ...otherLinks]
    const texts = new Map<HeldLink, string>()
    let resume
    try {
      for (const heldLink of heldLinks) texts.set(heldLink, await this.#snapshotSql(heldLink))
      resume = await this.#engine.pauses.pause(
        heldLinks.map(({ shard }) => shard).toSorted((one, other) => one - other),
        isNeeded || this.#isForReading ? {} : { waitMs: optionalWaitMs },
      )
    } catch (error) {
      await Promise.all(otherLinks.map((heldLink) => owner.leave(heldLink)))
      if (!isNeeded) return
      owner.isFailed = true
      throw error
    }
    const take = (heldLink: HeldLink): Promise<unknown> => runQuery(heldLink, texts.get(heldLink)!)
    await settleAll([
      ...ownLinks.map(take),
      ...otherLinks.map((heldLink) => this.#tryOn(heldLink, () => take(heldLink))),
    ]).finally(() => void resume())
    if (await resume()) this.#alignedShards = new Set(owner.members.map(({ shard }) => shard))
  }

  async #joinOthers(): Promise<HeldLink[]> {
    const [owner, links] = [this.#owner, this.#links]
    const shards = this.#engine.shards
      .keys()
      .filter((shard) => !owner.members.some((one) => one.shard === shard))
    const joining = shards.map(async (shard) => {
      const timeout = pause(optionalWaitMs, undefined, { ref: false })
      const heldLink = await Promise.race([links.connect(shard).catch(() => {}), timeout])
      const isJoined = heldLink && (await this.#tryOn(heldLink, () => owner.join(shard, false)))
      return isJoined === true ? [heldLink!] : []
    })
    return (await Promise.all(joining.toArray())).flat()
  }

  /** Runs `work` on a shard that the transaction may not need, and leaves that shard if it fails. */
  async #tryOn(heldLink: HeldLink, work: () => Promise<unknown>): Promise<boolean> {
    const timer = heldLink.isIrreplaceable
      ? undefined
      : setTimeout(() => heldLink.link.close(false), optionalWaitMs)
    try {
      await work()
      return true
    } catch {
      await this.#owner.leave(heldLink)
      this.#owner.isFailed = false
      return false
    } finally {
      clearTimeout(timer)
    }
  }

  async #takeLate(shards: ReadonlySet<number>): Promise<void> {
    for (const shard of shards.difference(this.#readShards)) await this.#takeOn(shard)
    if (await this.#engine.pauses.isIdleSince(this.#sinceMs)) return
    this.#owner.isFailed = true
    throw rolledBack(
      'it reads several shards, whose snapshots would differ in a transaction that has committed since it began',
    )
  }

  async #takeOn(shard: number): Promise<void> {
    const heldLink = await this.#owner.join(shard, false)
    const sql = await this.#snapshotSql(heldLink)
    await runQuery(heldLink, sql)
  }

  /** In an XA transaction of MySQL, only the read of a table takes a snapshot. */
  async #snapshotSql({ server }: HeldLink, rowCount = 1): Promise<string> {
    if (!this.#isMysql) return 'SELECT 1'
    // The function keeps the result out of MariaDB's query cache.
    return `SELECT CONNECTION_ID() FROM ${await openOwnTable('mysql', server, barrierTable)} LIMIT ${rowCount}`
  }

  #serializableError(shards: ReadonlySet<number>): Error {
    const names = [...shards].map((shard) => `"${this.#engine.rules.shards[shard]}"`).join(' and ')
    return refuse(
      0,
      `the SERIALIZABLE transaction would use the shards ${names}, and each would see only its own conflicts`,
      'use REPEATABLE READ or READ COMMITTED, and read the rows that a decision depends on with FOR UPDATE',
    )
  }
}
