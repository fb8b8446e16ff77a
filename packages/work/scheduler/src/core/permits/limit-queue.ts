/**
 * Counts the permits of one limit, and chooses who gets the next: the keys in turn, and within a key
 * the claim with the lowest rank.
 *
 *     parked ◄─► waiting ◄─► offered ─► held ─► ended
 *
 * An offer counts towards the rate until a whole window after it was taken. So starts do not bunch
 * up, however late their workers take them.
 */
import { MinHeap, Queue } from '@settee/kit/internal'
import type { Limit } from '../../protocol/limit.ts'

export type ClaimPhase = 'parked' | 'waiting' | 'offered' | 'held' | 'ended'

/** The claims that need the same workers. */
export interface Source {
  /** Its claims could not use a permit now, so others overtake them. */
  isStalled: boolean
  /** The keys that have lost their turn for that reason. */
  readonly skipped: Set<KeyQueue>
}

export interface QueuedClaim {
  readonly id: number
  readonly partition: number
  readonly key: KeyQueue
  readonly rank: number
  source: Source
  phase: ClaimPhase
}

interface Lane {
  /** May contain claims that no longer wait here. */
  readonly claims: MinHeap<QueuedClaim>
  count: number
}

export interface KeyQueue {
  readonly name: string
  readonly queue: LimitQueue
  readonly lanes: Map<Source, Lane>
  /** The claims that are offered or held, and all others. */
  usedCount: number
  waitingCount: number
}

export class LimitQueue {
  limit: Limit
  readonly keys = new Map<string, KeyQueue>()
  usedCount = 0
  waitingCount = 0
  /** The keys that may be able to use a permit, the next one first. */
  readonly #turns = new Set<KeyQueue>()
  /** The times of the starts within the window. */
  readonly #starts = new Queue<number>()
  readonly #restartedMs: number
  #offeredCount = 0
  #statedAt = 0

  /** @param restartedMs the starts before this time are unknown. */
  constructor(limit: Limit, restartedMs: number) {
    this.limit = limit
    this.#restartedMs = restartedMs
  }

  /** The numbers that were stated last apply to all claims. */
  restate(limit: Limit, statedAt: number): void {
    if (statedAt < this.#statedAt) return
    if (limit.perKey !== this.limit.perKey) for (const key of this.keys.values()) this.enter(key)
    this.limit = limit
    this.#statedAt = statedAt
  }

  keyOf(name: string): KeyQueue {
    if (!this.keys.has(name))
      this.keys.set(name, { name, queue: this, lanes: new Map(), usedCount: 0, waitingCount: 0 })
    return this.keys.get(name)!
  }

  /** Gives the key a turn, unless it has one or needs none. */
  enter(key: KeyQueue): void {
    if (key.lanes.size > 0) this.#turns.add(key)
  }

  /** A new claim comes from the phase `ended`. */
  move(claim: QueuedClaim, phase: ClaimPhase, source: Source = claim.source): void {
    if (claim.phase === phase && claim.source === source) return
    const { key } = claim
    this.#count(claim, -1)
    claim.phase = phase
    claim.source = source
    this.#count(claim, 1)
    if (key.lanes.size > 0) this.#turns.add(key)
    else this.#turns.delete(key)
    if (key.usedCount + key.waitingCount === 0) this.keys.delete(key.name)
  }

  countStart(nowMs: number): void {
    if (this.limit.perSecond !== undefined) this.#starts.push(nowMs)
  }

  /** Returns the claim that gets the next permit, if one is free. */
  offerNext(nowMs: number): QueuedClaim | undefined {
    const { concurrency = Infinity, perKey = Infinity } = this.limit
    if (this.usedCount >= concurrency || this.findRateWaitMs(nowMs) > 0) return undefined
    for (const key of this.#turns) {
      this.#turns.delete(key)
      const claim = key.usedCount < perKey ? takeFirst(key) : undefined
      if (claim === undefined) continue
      this.move(claim, 'offered')
      return claim
    }
    return undefined
  }

  /** How long the rate forbids an offer at least. It is infinite while offers use all of it. */
  findRateWaitMs(nowMs: number): number {
    const { perSecond = Infinity } = this.limit
    const windowStartMs = nowMs - 1000 / Math.min(perSecond, 1)
    while ((this.#starts.peek() ?? Infinity) <= windowStartMs) this.#starts.shift()
    if (perSecond === Infinity) return 0
    if (this.#restartedMs > windowStartMs) return this.#restartedMs - windowStartMs
    if (this.#offeredCount + this.#starts.length < perSecond) return 0
    return (this.#starts.peek() ?? Infinity) - windowStartMs
  }

  /** Whether a new queue would behave in the same way. */
  isIdle(nowMs: number): boolean {
    return this.keys.size === 0 && this.findRateWaitMs(nowMs) === 0 && this.#starts.length === 0
  }

  #count(claim: QueuedClaim, sign: 1 | -1): void {
    const { key, phase, source } = claim
    if (phase === 'ended') return
    const counter = phase === 'offered' || phase === 'held' ? 'usedCount' : 'waitingCount'
    key[counter] += sign
    this[counter] += sign
    if (phase === 'offered') this.#offeredCount += sign
    if (phase !== 'waiting') return
    const lane = key.lanes.get(source) ?? { claims: new MinHeap<QueuedClaim>(), count: 0 }
    if (sign === 1) lane.claims.push(claim.rank, claim)
    lane.count += sign
    if (lane.count > 0) return void key.lanes.set(source, lane)
    key.lanes.delete(source)
    source.skipped.delete(key)
  }
}

function takeFirst(key: KeyQueue): QueuedClaim | undefined {
  for (;;) {
    let first: Lane | undefined
    for (const [source, lane] of key.lanes) {
      if (source.isStalled) source.skipped.add(key)
      else if (first === undefined || lane.claims.minKey < first.claims.minKey) first = lane
    }
    if (first === undefined) return undefined
    const claim = first.claims.pop()!
    if (claim.phase === 'waiting' && key.lanes.get(claim.source) === first) return claim
  }
}
