/**
 * Decides the offers of all limits, from the claims that the partitions report. It stores nothing,
 * so it makes no offer until every partition has reported all that it holds.
 */
import type { Limit } from '../../protocol/limit.ts'
import { LimitQueue, type ClaimPhase, type QueuedClaim, type Source } from './limit-queue.ts'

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
  #claimCount = 0

  /** Forgets the partition's claims, which it will report again. */
  open(partition: number, nowMs: number): ClaimSession {
    for (const claim of this.sessions.get(partition)?.claims.values() ?? [])
      this.#move(claim, 'ended', claim.source, nowMs)
    const session = new ClaimSession()
    this.sessions.set(partition, session)
    return session
  }

  apply(partition: number, { updates, stalledJobs, isComplete }: ClaimReport, nowMs: number): void {
    const session = this.sessions.get(partition)!
    for (const update of updates) this.#update(partition, update, nowMs)
    const stalled = new Set(stalledJobs)
    if (session.claims.size === 0) session.sources.clear()
    for (const [name, source] of session.sources) this.#setStalled(source, stalled.has(name))
    session.isComplete = isComplete
  }

  /** A partition that is away keeps its permits, and gets no others until its next report. */
  suspend({ sources, unsent }: ClaimSession, nowMs: number): void {
    for (const source of sources.values()) source.isStalled = true
    for (const claim of unsent) this.#move(claim, 'waiting', claim.source, nowMs)
  }

  /** Returns the time until a rate allows further offers. */
  makeOffers(partitionCount: number, nowMs: number): number {
    let waitMs = Infinity
    for (let partition = 0; partition < partitionCount; partition++)
      if (this.sessions.get(partition)?.isComplete !== true) return waitMs
    for (const queue of this.#pending) {
      for (let claim = queue.offerNext(nowMs); claim; claim = queue.offerNext(nowMs))
        this.sessions.get(claim.partition)!.unsent.add(claim)
      const rateWaitMs = queue.waitingCount > 0 ? queue.findRateWaitMs(nowMs) : 0
      if (rateWaitMs > 0) waitMs = Math.min(waitMs, rateWaitMs)
      else this.#pending.delete(queue)
    }
    return waitMs
  }

  dropIdleLimits(nowMs: number): void {
    for (const [name, queue] of this.queues) if (queue.isIdle(nowMs)) this.queues.delete(name)
  }

  #update(partition: number, update: ClaimUpdate, nowMs: number): void {
    const { claims, sources, unsent } = this.sessions.get(partition)!
    const { id, phase, limit } = update
    if (phase === 'ended' && !claims.has(id)) return
    const queue = this.queues.get(limit.name) ?? new LimitQueue(limit, this.restartedMs)
    const source = sources.get(update.source) ?? { isStalled: false, skipped: new Set() }
    this.queues.set(limit.name, queue)
    sources.set(update.source, source)
    if (phase !== 'ended') queue.restate(limit, update.statedAt)
    let claim = claims.get(id)
    if (claim === undefined) {
      const rank = ++this.#claimCount - update.priority * priorityWeight
      claim = { id, partition, key: queue.keyOf(update.key), rank, source, phase: 'ended' }
      claims.set(id, claim)
      // It may have started since the last session ended.
      if (phase === 'held') queue.countStart(nowMs)
    }
    this.#move(claim, phase === 'waiting' && unsent.has(claim) ? 'offered' : phase, source, nowMs)
  }

  #move(claim: QueuedClaim, phase: ClaimPhase, source: Source, nowMs: number): void {
    const { claims, unsent } = this.sessions.get(claim.partition)!
    const { queue } = claim.key
    // A short attempt can start and end between two reports.
    const mayHaveStarted = claim.phase === 'offered' && (phase === 'held' || phase === 'ended')
    if (mayHaveStarted && !unsent.has(claim)) queue.countStart(nowMs)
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
