/**
 * Counts the permits of one limit, and chooses who gets the next: the keys in turn, and within a key
 * the claim with the lowest rank.
 *
 *     parked ◄─► waiting ◄─► offered ─► held ─► ended
 *
 * An offer counts towards the rates until a whole window after it was taken. So starts do not bunch
 * up, however late their workers take them.
 */
import { MinHeap } from '@settee/kit/internal'
import type { Limit } from '../../protocol/limit.ts'
import { encodeLimit } from '../../protocol/permits.ts'
import type { Quota } from './quota.ts'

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
  offeredCount: number
}

/**
 * Offers that no worker takes are returned and made again, which must not cost as much as the backlog.
 * The offers of a partition that fails also count as starts.
 */
const maxOffers = 256

export class LimitQueue {
  limit: Limit
  readonly quota: Quota
  readonly keys = new Map<string, KeyQueue>()
  usedCount = 0
  waitingCount = 0
  /** The keys that may be able to use a permit, the next one first. */
  readonly #turns = new Set<KeyQueue>()
  /** A new iterator would first pass all the keys that were deleted. */
  #turnIterator: Iterator<KeyQueue, undefined> | undefined
  /** The keys that have used up a rate, by the time at which they get a turn again. */
  #resting = new MinHeap<string>()
  readonly #restingUntilMs = new Map<string, number>()
  #offeredCount = 0
  #statedAt = 0

  constructor(limit: Limit, quota: Quota, nowMs: number) {
    this.limit = limit
    this.quota = quota
    quota.restate(limit, nowMs)
  }

  /** The numbers that were stated last apply to all claims. */
  restate(limit: Limit, statedAt: number, nowMs: number): void {
    if (statedAt < this.#statedAt) return
    this.#statedAt = statedAt
    if (limit === this.limit || encodeLimit(limit) === encodeLimit(this.limit)) return
    const keyNumbersOf = (one: Limit): string => JSON.stringify([one.perKey, one.ratePerKey])
    if (keyNumbersOf(limit) !== keyNumbersOf(this.limit)) {
      this.#resting = new MinHeap()
      this.#restingUntilMs.clear()
      for (const key of this.keys.values()) this.enter(key)
    }
    this.limit = limit
    this.quota.restate(limit, nowMs)
  }

  /** @param now the wall time. After the clock was set back, new numbers must still apply. */
  sweep(nowMs: number, now: number): void {
    this.#statedAt = Math.min(this.#statedAt, now)
    this.#turnIterator = undefined
    this.quota.prune(nowMs)
  }

  keyOf(name: string): KeyQueue {
    let key = this.keys.get(name)
    if (key === undefined) {
      key = { name, queue: this, lanes: new Map(), usedCount: 0, waitingCount: 0, offeredCount: 0 }
      this.keys.set(name, key)
    }
    return key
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

  /** Whether a new claim may have a permit at once, without overtaking any other. */
  admits(name: string, nowMs: number): boolean {
    const key = this.keys.get(name)
    this.#endRests(nowMs)
    if (this.#turns.size > 0 || (key?.waitingCount ?? 0) > 0 || !this.#hasRoom(nowMs)) return false
    const hasKeyRoom = (key?.usedCount ?? 0) < (this.limit.perKey ?? Infinity)
    return hasKeyRoom && this.quota.findWaitMs(name, key?.offeredCount ?? 0, nowMs) === 0
  }

  /** Returns the claim that gets the next permit, if one is free. */
  offerNext(nowMs: number): QueuedClaim | undefined {
    this.#endRests(nowMs)
    if (this.#turns.size === 0 || this.#offeredCount >= maxOffers || !this.#hasRoom(nowMs))
      return undefined
    const { perKey = Infinity } = this.limit
    for (let key = this.#takeTurn(); key !== undefined; key = this.#takeTurn()) {
      const mayStart = key.usedCount < perKey && !this.#restIfExhausted(key, nowMs)
      const claim = mayStart ? takeFirst(key) : undefined
      if (claim === undefined) continue
      this.move(claim, 'offered')
      return claim
    }
    return undefined
  }

  /** How long the rates of the total, or those of a key, forbid an offer at least. */
  findRateWaitMs(nowMs: number, key?: KeyQueue): number {
    return this.quota.findWaitMs(key?.name, key?.offeredCount ?? this.#offeredCount, nowMs)
  }

  /** The time after which a rate may allow a waiting claim to start; 0 if no rate is in the way. */
  findWakeMs(nowMs: number): number {
    if (this.waitingCount === 0) return 0
    const restMs = this.#resting.minKey < Infinity ? this.#resting.minKey - nowMs : 0
    return this.findRateWaitMs(nowMs) || restMs
  }

  /** Whether a new queue would behave in the same way. */
  get isIdle(): boolean {
    return this.keys.size === 0 && this.quota.isIdle
  }

  #hasRoom(nowMs: number): boolean {
    return this.usedCount < (this.limit.concurrency ?? Infinity) && this.findRateWaitMs(nowMs) === 0
  }

  #takeTurn(): KeyQueue | undefined {
    const key = (this.#turnIterator ??= this.#turns.values()).next().value
    if (key !== undefined) this.#turns.delete(key)
    // An idle iterator would keep every earlier table of the set alive.
    if (this.#turns.size === 0) this.#turnIterator = undefined
    return key
  }

  /** If offers use up the rate, the key gets its next turn when one of them changes. */
  #restIfExhausted(key: KeyQueue, nowMs: number): boolean {
    const untilMs = nowMs + this.findRateWaitMs(nowMs, key)
    if (untilMs === nowMs) return false
    if (untilMs < (this.#restingUntilMs.get(key.name) ?? Infinity)) {
      this.#restingUntilMs.set(key.name, untilMs)
      this.#resting.push(untilMs, key.name)
    }
    return true
  }

  #endRests(nowMs: number): void {
    while (this.#resting.minKey <= nowMs) {
      const name = this.#resting.pop()!
      this.#restingUntilMs.delete(name)
      if (this.keys.has(name)) this.enter(this.keys.get(name)!)
    }
  }

  #count(claim: QueuedClaim, sign: 1 | -1): void {
    const { key, phase, source } = claim
    if (phase === 'ended') return
    if (phase === 'offered' || phase === 'held') {
      key.usedCount += sign
      this.usedCount += sign
    } else {
      key.waitingCount += sign
      this.waitingCount += sign
    }
    if (phase === 'offered') {
      key.offeredCount += sign
      this.#offeredCount += sign
    }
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
