/**
 * Decides the offers of all limits, from the claims that the partitions report. Claims are not
 * stored, so it makes no offer until every partition has reported all that it holds.
 */
import type { Limit } from '../../protocol/limit.ts'
import { adjustCount } from '../lanes.ts'
import { LimitQueue, type ClaimPhase, type QueuedClaim, type Source } from './limit-queue.ts'
import { Quota } from './quota.ts'
import type { StoredQuota } from './stored-quotas.ts'

/** @format */
export interface ClaimUpdate {
  readonly id: number
  readonly phase: ClaimPhase
  readonly limit: Limit
  readonly statedAt: number
  readonly key: string
  readonly priority: number
  /** The job whose worker the claim needs. Empty if it has one. */
  readonly source: string
  /** The claim has ended without ever having had its permit. */
  readonly isUnused?: boolean
}

/** @format */
export interface ClaimReport {
  readonly updates: readonly ClaimUpdate[]
  readonly stalledJobs: readonly string[]
  /** All claims from before the session have now been reported. */
  readonly isComplete: boolean
}

/** What one leader of a partition has reported. */
class ClaimSession {
  readonly claims = new Map<number, QueuedClaim>()
  readonly sources = new Map<string, Source>()
  /** The offers that the partition has not been sent. */
  readonly unsent = new Set<QueuedClaim>()
  isComplete = false
  id = ''
  reportCount = 0
  silentSweeps = 0
}

const priorityWeight = 2 ** 48

export class Arbiter {
  /** The limits that are in use, by name. */
  readonly queues = new Map<string, LimitQueue>()
  /** By partition. */
  readonly sessions = new Map<number, ClaimSession>()
  /** The time before which an earlier arbiter may have allowed starts. */
  restartedMs = -Infinity
  /** The limits that may be able to make an offer, now or when their rate allows it. */
  readonly #pending = new Set<LimitQueue>()
  /** The limits whose quota may have something to store. */
  readonly #changedQuotas = new Set<string>()
  /** For each limit, how many processes may hold permits that they have not reported yet. */
  readonly #unreportedCounts = new Map<string, number>()
  readonly #onNewLimit: ((name: string) => void) | undefined
  #claimCount = 0

  constructor(onNewLimit?: (name: string) => void) {
    this.#onNewLimit = onNewLimit
  }

  restore(stored: StoredQuota, nowMs: number): void {
    const quota = new Quota(this.restartedMs)
    quota.restore(stored, nowMs)
    this.#pending.add(this.#addQueue(stored.limit, quota, nowMs))
  }

  adjustUnreported(names: Iterable<string>, sign: 1 | -1): void {
    for (const name of names) adjustCount(this.#unreportedCounts, name, sign)
  }

  /** Whether the limit waits for processes that had its permits before a restart. */
  awaitsHolders({ limit }: LimitQueue): boolean {
    if (this.#unreportedCounts.size === 0 || !this.#unreportedCounts.has(limit.name)) return false
    return (limit.concurrency ?? limit.perKey) !== undefined
  }

  /** Forgets the partition's claims, which it will report again. */
  open(partition: number): ClaimSession {
    const previous = this.sessions.get(partition)
    for (const claim of previous?.claims.values() ?? []) {
      // The partition can use the offer until it has reported in the new session.
      if (claim.phase === 'offered' && !previous!.unsent.has(claim))
        claim.key.queue.quota.adjustDoubt(claim.key.name, 1)
      this.#move(claim, 'ended', claim.source)
    }
    const session = new ClaimSession()
    this.sessions.set(partition, session)
    return session
  }

  apply(partition: number, { updates, stalledJobs, isComplete }: ClaimReport, nowMs: number): void {
    const session = this.sessions.get(partition)!
    for (const update of updates) this.update(partition, update, nowMs)
    if (session.claims.size === 0 && session.sources.size > 0) session.sources.clear()
    const stalled = stalledJobs.length === 0 ? undefined : new Set(stalledJobs)
    for (const [name, source] of session.sources)
      this.#setStalled(source, stalled?.has(name) ?? false)
    session.isComplete = isComplete
  }

  /** Gives a new claim of partition 0 its permit without an offer, if that is possible and fair. */
  admit(partitionCount: number, update: ClaimUpdate, nowMs: number): boolean {
    if (!this.#isComplete(partitionCount)) return false
    const queue = this.#queueOf(update, nowMs)
    queue.quota.settleDoubts(nowMs)
    if (this.awaitsHolders(queue) || !queue.admits(update.key, nowMs)) return false
    queue.move(this.#addClaim(0, queue, update), 'held')
    queue.quota.addStart(update.key, nowMs)
    return true
  }

  /** A partition that is away keeps its permits, and gets no others until its next report. */
  suspend({ sources, unsent }: ClaimSession): void {
    for (const source of sources.values()) source.isStalled = true
    for (const claim of unsent) this.#move(claim, 'waiting', claim.source)
  }

  /** Returns the time until a rate allows further offers. */
  makeOffers(partitionCount: number, nowMs: number): number {
    let waitMs = Infinity
    if (!this.#isComplete(partitionCount)) return waitMs
    for (const queue of this.#pending) {
      if (this.awaitsHolders(queue)) continue
      queue.quota.settleDoubts(nowMs)
      for (let claim = queue.offerNext(nowMs); claim; claim = queue.offerNext(nowMs)) {
        this.sessions.get(claim.partition)!.unsent.add(claim)
        if (claim.partition > 0) queue.quota.adjustOpen(claim.key.name, 1)
      }
      if (queue.quota.hasUnstored) this.#changedQuotas.add(queue.limit.name)
      const wakeMs = queue.findWakeMs(nowMs)
      if (wakeMs > 0) waitMs = Math.min(waitMs, wakeMs)
      else this.#pending.delete(queue)
    }
    return waitMs
  }

  /** Returns the ids of the offers that the partition has not been sent. */
  takeOffers(partition: number): number[] {
    const { unsent } = this.sessions.get(partition)!
    if (unsent.size === 0) return []
    const ids = Array.from(unsent, ({ id }) => id)
    unsent.clear()
    return ids
  }

  /** Their uses must be durable before another partition is sent an offer. */
  takeChangedQuotas(): string[] {
    if (this.#changedQuotas.size === 0) return []
    const names = [...this.#changedQuotas]
    this.#changedQuotas.clear()
    return names
  }

  /** Drops what has expired. `now` is the wall time. */
  sweep(nowMs: number, now: number): void {
    for (const [name, queue] of this.queues) {
      queue.sweep(nowMs, now)
      if (queue.quota.hasUnstored) this.#changedQuotas.add(name)
      if (queue.isIdle && this.queues.delete(name)) this.#pending.delete(queue)
    }
  }

  update(partition: number, update: ClaimUpdate, nowMs: number): void {
    const { claims, unsent } = this.sessions.get(partition)!
    const { id, phase, key } = update
    let claim = claims.get(id)
    if (phase === 'ended' && claim === undefined) return
    const queue = phase === 'ended' ? claim!.key.queue : this.#queueOf(update, nowMs)
    if (claim === undefined) {
      claim = this.#addClaim(partition, queue, update)
      // It may have started since the last session ended.
      if (phase === 'held') queue.quota.addEarlierStart(key, nowMs)
      if (phase === 'offered') queue.quota.adjustDoubt(key, -1)
    }
    // A short attempt can start and end between two reports.
    const hasStarted = phase === 'held' || (phase === 'ended' && update.isUnused !== true)
    if (claim.phase === 'offered' && hasStarted && !unsent.has(claim))
      queue.quota.addStart(key, nowMs)
    const source = phase === 'ended' ? claim.source : this.#sourceOf(partition, update.source)
    this.#move(claim, phase === 'waiting' && unsent.has(claim) ? 'offered' : phase, source)
  }

  #isComplete(partitionCount: number): boolean {
    for (let partition = 0; partition < partitionCount; partition++)
      if (this.sessions.get(partition)?.isComplete !== true) return false
    return true
  }

  #queueOf({ limit, statedAt }: ClaimUpdate, nowMs: number): LimitQueue {
    const queue =
      this.queues.get(limit.name) ?? this.#addQueue(limit, new Quota(this.restartedMs), nowMs)
    queue.restate(limit, statedAt, nowMs)
    return queue
  }

  #addQueue(limit: Limit, quota: Quota, nowMs: number): LimitQueue {
    const queue = new LimitQueue(limit, quota, nowMs)
    this.queues.set(limit.name, queue)
    this.#onNewLimit?.(limit.name)
    return queue
  }

  #sourceOf(partition: number, name: string): Source {
    const { sources } = this.sessions.get(partition)!
    let source = sources.get(name)
    if (source === undefined) sources.set(name, (source = { isStalled: false, skipped: new Set() }))
    return source
  }

  #addClaim(partition: number, queue: LimitQueue, update: ClaimUpdate): QueuedClaim {
    const { id, priority } = update
    const [key, source] = [queue.keyOf(update.key), this.#sourceOf(partition, update.source)]
    const rank = ++this.#claimCount - priority * priorityWeight
    const claim: QueuedClaim = { id, partition, key, rank, source, phase: 'ended' }
    this.sessions.get(partition)!.claims.set(id, claim)
    return claim
  }

  #move(claim: QueuedClaim, phase: ClaimPhase, source: Source): void {
    const { claims, unsent } = this.sessions.get(claim.partition)!
    const { queue, name } = claim.key
    const offerDelta = Number(phase === 'offered') - Number(claim.phase === 'offered')
    if (claim.partition > 0 && offerDelta !== 0) queue.quota.adjustOpen(name, offerDelta)
    if (phase !== 'offered') unsent.delete(claim)
    if (phase === 'ended') claims.delete(claim.id)
    queue.move(claim, phase, source)
    this.#pending.add(queue)
  }

  #setStalled(source: Source, isStalled: boolean): void {
    source.isStalled = isStalled
    if (isStalled) return
    for (const key of source.skipped) {
      key.queue.enter(key)
      this.#pending.add(key.queue)
    }
    source.skipped.clear()
  }
}
