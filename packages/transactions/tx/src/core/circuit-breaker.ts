/**
 * A circuit breaker and concurrency limit for the phase-two calls to each resource. Pure and not
 * persisted; used by phase-two.ts.
 *
 * First attempts and retries have separate limits, so branches that keep failing never take the
 * slot of a new branch. An open breaker holds back only branches that have failed repeatedly:
 *
 *     closed ── `failureThreshold` failures in a row, of more than one branch ──► open
 *     open ──── after a growing delay ──► one branch is tried as a probe
 *     open ──── any call succeeds ──► closed
 *
 * A database that is down therefore gets an occasional probe instead of the retries of a thousand
 * branches. A single failing branch does not open the breaker, because it has its own backoff.
 *
 * All AT branches of a resource share one breaker. Other branch types have one breaker per resource
 * and application, and their commits have one breaker per lane (lanes.ts).
 */
import {
  backoffMs,
  backoffOption,
  countRange,
  createSeededRandom,
  fnv1a,
  numberOptions,
  type BackoffOptions,
} from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import { BranchType } from '../protocol/status.ts'
import { DueIndex } from './due-index.ts'
import { laneOf } from './lanes.ts'
import { applicationOf, type Branch } from './transaction.ts'

export interface CircuitBreakerOptions {
  /**
   * The maximum number of first attempts in flight on one resource. Retries have a separate limit
   * of the same size. Default 256.
   */
  readonly maxCallsInFlightPerResource?: number
  /** Failures in a row that open the circuit breaker of a resource. Default 5. */
  readonly failureThreshold?: number
  /**
   * The delay between two probes while the circuit breaker is open, in ms. Default 1,000 to 15,000.
   */
  readonly probe?: BackoffOptions
}

/**
 * If no first attempt has returned for this long, the hanging calls stop counting towards the
 * limit.
 */
const stallMs = 1000
/**
 * The longest time for which an open breaker holds branches back. A limit is needed because every
 * probe might pick a branch that can never succeed.
 */
const maxHoldMs = 5 * 60_000
/** A breaker lets all its branches skip the rest of their backoff at most once in this interval. */
const skipDelaysEveryMs = 60_000

/** Calls that count towards one limit, and those that wait for a free slot. */
class Slots<Attempt> {
  readonly running: Set<Attempt> = new Set()
  readonly waiting: Set<Attempt> = new Set()
}

export class CircuitBreaker<Attempt> {
  readonly key: string
  readonly resourceId: string
  /** All attempts: in flight, in backoff, or waiting for this breaker. */
  readonly attempts: Set<Attempt> = new Set()
  readonly firstAttempts: Slots<Attempt> = new Slots()
  /** Created at the first retry, because most resources never have one. */
  retries: Slots<Attempt> | undefined
  /** The attempts that the open breaker holds back. */
  held: Set<Attempt> | undefined
  /** The time at which the breaker opened, in ms; null while it is closed. */
  openSince: number | null = null
  /** Time of the next probe in ms; null when the breaker is closed. */
  nextProbeAt: number | null = null
  failuresInRow = 0
  /** The branch that failed last. */
  lastFailed = ''
  /** Probes that were scheduled since the breaker opened. */
  probeCount = 0
  heldSince = 0
  delaysSkippedAt: number = -Infinity

  constructor(key: string, resourceId: string) {
    this.key = key
    this.resourceId = resourceId
  }

  /** Whether the attempt is neither in flight nor waiting for a slot. */
  isIdle(attempt: Attempt & BreakerAttempt): boolean {
    if (attempt.isInFlight || this.firstAttempts.waiting.has(attempt)) return false
    return this.retries?.waiting.has(attempt) !== true
  }
}

export interface BreakerAttempt {
  readonly xid: string
  readonly branchId: number
  readonly isInFlight: boolean
}

/** `urgent` is a retry that bypasses an open breaker. */
export type AttemptKind = 'first' | 'urgent' | 'retry'

const limitTable = {
  maxCallsInFlightPerResource: [256, countRange],
  failureThreshold: [5, countRange],
} as const

/**
 * The breakers of all resources. If a method returns attempts, the caller must make them now; they
 * bypass an open breaker.
 */
export class CircuitBreakers<Attempt extends BreakerAttempt> {
  readonly #maxInFlight: number
  readonly #failureThreshold: number
  readonly #probeBackoff: BackoffOptions
  readonly #breakers = new Map<string, CircuitBreaker<Attempt>>()
  readonly #dueBreakers = new DueIndex<CircuitBreaker<Attempt>>()
  readonly #stallChecks = new DueIndex<CircuitBreaker<Attempt>>()

  constructor(options: CircuitBreakerOptions) {
    const limits = numberOptions('phaseTwo.', options, limitTable, badOption)
    this.#maxInFlight = limits.maxCallsInFlightPerResource
    this.#failureThreshold = limits.failureThreshold
    const probe = { minMs: 1_000, maxMs: 15_000 }
    this.#probeBackoff = backoffOption('phaseTwo.probe', options.probe, probe, badOption)
  }

  /** The time in ms at which {@link takeDue} next has work. */
  get nextDueAt(): number {
    return Math.min(this.#dueBreakers.nextDueAt, this.#stallChecks.nextDueAt)
  }

  /**
   * Returns the breaker of a branch, creating it if necessary. Rollbacks ignore the lane, so that
   * they do not wait behind its failing commits.
   */
  breakerFor(branch: Branch, isCommit = false): CircuitBreaker<Attempt> {
    const key = keyOf(branch, isCommit)
    let breaker = this.#breakers.get(key)
    if (breaker === undefined)
      this.#breakers.set(key, (breaker = new CircuitBreaker(key, branch.resourceId)))
    return breaker
  }

  /** Whether the breaker for the commit of a branch is open. */
  isOpenFor(branch: Branch): boolean {
    return (this.#breakers.get(keyOf(branch, true))?.openSince ?? null) !== null
  }

  /** All breakers of a resource. */
  forResource(resourceId: string): CircuitBreaker<Attempt>[] {
    return [...this.#breakers.values()].filter((breaker) => breaker.resourceId === resourceId)
  }

  /** Returns whether the attempt may be made now. Otherwise the breaker queues it. */
  enter(
    breaker: CircuitBreaker<Attempt>,
    attempt: Attempt,
    kind: AttemptKind,
    now: number,
  ): boolean {
    if (kind === 'retry' && breaker.openSince !== null) {
      breaker.held ??= new Set()
      breaker.held.add(attempt)
      return false
    }
    const { running, waiting } =
      kind === 'first' ? breaker.firstAttempts : (breaker.retries ??= new Slots())
    if (running.size < this.#maxInFlight) {
      running.add(attempt)
      return true
    }
    waiting.add(attempt)
    if (this.#stallChecks.dueAt(breaker) === undefined)
      this.#stallChecks.set(breaker, now + stallMs)
    return false
  }

  /** Returns the probes that are due, and attempts that have waited behind hanging calls. */
  takeDue(now: number): Attempt[] {
    const probes = this.#dueBreakers
      .takeAllDue(now)
      .flatMap((breaker) => this.#takeProbes(breaker, now))
    return probes.concat(
      this.#stallChecks
        .takeAllDue(now)
        .flatMap((breaker) => this.#releaseStalledSlots(breaker, now)),
    )
  }

  /** Called when a resource manager has connected. Returns the attempts to make now. */
  onConnected(breaker: CircuitBreaker<Attempt>, now: number): Attempt[] {
    if (breaker.openSince === null || tryToSkipDelays(breaker, now))
      return listIdleAttempts(breaker)
    this.#dueBreakers.set(breaker, 0)
    return []
  }

  /** Records the result of an attempt. Returns the attempts to make now. */
  leave(
    breaker: CircuitBreaker<Attempt>,
    attempt: Attempt,
    { isOk, now }: { readonly isOk: boolean; readonly now: number },
  ): Attempt[] {
    const nextAttempts = this.#freeSlot(breaker, attempt, now)
    if (isOk) {
      breaker.failuresInRow = 0
      breaker.lastFailed = ''
      return breaker.openSince === null
        ? nextAttempts
        : nextAttempts.concat(this.#close(breaker, now))
    }
    const id = `${attempt.xid}/${attempt.branchId}`
    if (breaker.lastFailed !== id) breaker.failuresInRow++
    breaker.lastFailed = id
    if (breaker.openSince === null && breaker.failuresInRow >= this.#failureThreshold) {
      breaker.openSince = now
      breaker.heldSince = now
      this.#scheduleProbe(breaker, now)
    }
    return nextAttempts
  }

  /** Removes an attempt that has ended or is about to be repeated. */
  forget(breaker: CircuitBreaker<Attempt>, attempt: Attempt): void {
    breaker.attempts.delete(attempt)
    breaker.firstAttempts.waiting.delete(attempt)
    breaker.retries?.waiting.delete(attempt)
    breaker.held?.delete(attempt)
    // An open breaker is kept until its next probe. It may be empty only briefly, because all its
    // branches may become due for a retry at the same time.
    if (breaker.attempts.size > 0 || breaker.openSince !== null) return
    // A breaker is also kept while it limits how often its branches skip their backoff.
    if (breaker.delaysSkippedAt === -Infinity) this.#breakers.delete(breaker.key)
    else if (this.#dueBreakers.dueAt(breaker) === undefined)
      this.#dueBreakers.set(breaker, breaker.delaysSkippedAt + skipDelaysEveryMs)
  }

  #freeSlot(breaker: CircuitBreaker<Attempt>, attempt: Attempt, now: number): Attempt[] {
    const { firstAttempts, retries } = breaker
    if (retries?.running.delete(attempt) === true) return takeFirst(retries.waiting, 1)
    if (!firstAttempts.running.delete(attempt) || firstAttempts.waiting.size === 0) return []
    if (this.#stallChecks.dueAt(breaker) !== now + stallMs)
      this.#stallChecks.set(breaker, now + stallMs)
    return takeFirst(firstAttempts.waiting, 1)
  }

  #releaseStalledSlots(breaker: CircuitBreaker<Attempt>, now: number): Attempt[] {
    const { firstAttempts, retries = new Slots<Attempt>() } = breaker
    if (firstAttempts.waiting.size + retries.waiting.size === 0) return []
    this.#stallChecks.set(breaker, now + stallMs)
    if (firstAttempts.waiting.size > 0) firstAttempts.running.clear()
    // Refill free retry slots too: a slot stays empty if it was given to a branch that then ended
    // without a call.
    const freeCount = this.#maxInFlight - retries.running.size
    return takeFirst(firstAttempts.waiting, this.#maxInFlight).concat(
      takeFirst(retries.waiting, freeCount),
    )
  }

  #scheduleProbe(breaker: CircuitBreaker<Attempt>, now: number): void {
    breaker.nextProbeAt =
      now + jitteredBackoffMs(breaker.key, ++breaker.probeCount, this.#probeBackoff)
    this.#dueBreakers.set(breaker, breaker.nextProbeAt)
  }

  #takeProbes(breaker: CircuitBreaker<Attempt>, now: number): Attempt[] {
    // Drop unused breakers, or they would leak memory.
    if (breaker.attempts.size === 0) {
      this.#breakers.delete(breaker.key)
      return []
    }
    if (breaker.openSince === null) return []
    this.#scheduleProbe(breaker, now)
    if (now - breaker.heldSince >= maxHoldMs) {
      breaker.heldSince = now
      return [...(breaker.held ?? [])]
    }
    if ((breaker.retries?.running.size ?? 0) > 0) return []
    // A retried attempt moves to the end of the set, so the branches are probed round-robin.
    for (const attempt of breaker.attempts) if (breaker.isIdle(attempt)) return [attempt]
    return []
  }

  #close(breaker: CircuitBreaker<Attempt>, now: number): Attempt[] {
    breaker.openSince = null
    breaker.nextProbeAt = null
    breaker.probeCount = 0
    this.#dueBreakers.delete(breaker)
    return tryToSkipDelays(breaker, now) ? listIdleAttempts(breaker) : [...(breaker.held ?? [])]
  }
}

function keyOf(branch: Branch, isCommit: boolean): string {
  if (branch.type === BranchType.AT) return branch.resourceId
  return `${(isCommit && laneOf(branch)) || branch.resourceId}\n${applicationOf(branch)}`
}

/**
 * Returns whether the breaker's branches may skip their backoff now. This is rate-limited, because
 * otherwise each successful commit would cause a retry of all branches that can never succeed.
 */
function tryToSkipDelays(breaker: CircuitBreaker<unknown>, now: number): boolean {
  if (now - breaker.delaysSkippedAt < skipDelaysEveryMs) return false
  breaker.delaysSkippedAt = now
  return true
}

function listIdleAttempts<Attempt extends BreakerAttempt>(
  breaker: CircuitBreaker<Attempt>,
): Attempt[] {
  return [...breaker.attempts].filter((attempt) => breaker.isIdle(attempt))
}

function takeFirst<Attempt>(attempts: ReadonlySet<Attempt>, count: number): Attempt[] {
  return attempts.size === 0 ? [] : attempts.values().take(count).toArray()
}

/** {@link backoffMs} with a deterministic jitter derived from `text`. */
export function jitteredBackoffMs(text: string, failures: number, retry: BackoffOptions): number {
  return backoffMs(failures, retry, createSeededRandom(fnv1a(text) + failures))
}
