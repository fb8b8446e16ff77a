/** Locks with leases and fencing tokens. Waiting and automatic renewal work alike for all stores. */
import { randomUUID } from 'node:crypto'
import type { AppContext } from '@settee/boot/internal'
import {
  backoffMs,
  checkOptionNames,
  durationOrZeroRange,
  isSetteeError,
  longestTimerMs,
  messageOf,
  numberOption,
  type Timer,
} from '@settee/kit/internal'
import type { NotHeld } from './backend.ts'
import { badOption, stateError } from './errors.ts'
import { checkText, qualify, quote, stateLimits } from './limits.ts'
import { storeOf, type Store, type StoreOptions } from './stores.ts'

/** The right to hold a lock for a limited time. */
export interface Lease {
  readonly owner: string
  /** The fencing token, which is greater than all earlier tokens of this lock. */
  readonly token: bigint
}

/** The owner and the duration of a lease. */
export interface TryAcquireOptions {
  /** Identifies the holder in `renew` and `release`. Default: a new unique id. */
  readonly owner?: string | undefined
  /** The time after which the lock is free unless it is renewed, in ms. Default 30,000. */
  readonly leaseMs?: number | undefined
}

/** The lease to acquire, and how long to wait for it. */
export interface AcquireOptions extends TryAcquireOptions {
  /** The time limit of the wait, in ms; 0 tries once. Default 30,000. */
  readonly waitMs?: number | undefined
  /** Ends the wait, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

/** The options of `withLock`, which chooses the owner itself. */
export type WithLockOptions = Omit<AcquireOptions, 'owner'>

/** What a function receives while it holds a lock. */
export interface HeldLock {
  /** See {@link Lease.token}. */
  readonly token: bigint
  /** Aborts before the lease can have ended, when a renewal is refused, and with the option `signal`. */
  readonly signal: AbortSignal
}

/** A lock is not reentrant: while it is held, even its owner cannot acquire it. */
export interface Locks {
  /** Returns undefined if the lock is held. */
  tryAcquire(name: string, options?: TryAcquireOptions): Promise<Lease | undefined>
  /** Waits for the lock. @throws SETTEE_STATE_LOCK_TIMEOUT. */
  acquire(name: string, options?: AcquireOptions): Promise<Lease>
  /** Lets the lease end `leaseMs` from now. Default 30,000. */
  renew(name: string, owner: string, leaseMs?: number): Promise<'renewed' | NotHeld>
  release(name: string, owner: string): Promise<'released' | NotHeld>
  /**
   * Waits for the lock, renews it while `work` runs, and releases it.
   * @throws SETTEE_STATE_LOCK_TIMEOUT; SETTEE_STATE_LOCK_LOST if `work` has returned but the lease
   *   may have ended before.
   */
  withLock<Result>(
    name: string,
    work: (lock: HeldLock) => Result | Promise<Result>,
    options?: WithLockOptions,
  ): Promise<Result>
}

/**
 * Returns the application's locks.
 *
 * ```ts
 * await locks(ctx).withLock('settlement', ({ token, signal }) => settle(token, signal))
 * ```
 */
export function locks(ctx: AppContext, options: StoreOptions = {}): Locks {
  const client = new LockClient(ctx, storeOf(ctx, 'locks()', options))
  return {
    async tryAcquire(name, lockOptions = {}) {
      checkOptionNames('tryAcquire()', lockOptions, { owner: true, leaseMs: true }, badOption)
      const request = client.requestOf(name, lockOptions)
      const token = await client.attempt(request)
      return token === undefined ? undefined : { owner: request.owner, token }
    },
    async acquire(name, lockOptions = {}) {
      checkOptionNames('acquire()', lockOptions, { owner: true, ...waitNames }, badOption)
      const request = client.requestOf(name, lockOptions)
      return { owner: request.owner, token: (await client.wait(request, lockOptions)).token }
    },
    renew: async (name, owner, leaseMs) =>
      client.renew(client.requestOf(name, { owner: owner ?? '', leaseMs })),
    release: async (name, owner) => client.release(client.requestOf(name, { owner: owner ?? '' })),
    async withLock(name, work, lockOptions = {}) {
      checkOptionNames('withLock()', lockOptions, waitNames, badOption)
      if (typeof work !== 'function')
        throw badOption('withLock() takes the name, then the function, then the options')
      return client.hold(client.requestOf(name, lockOptions), work, lockOptions)
    },
  }
}

interface LockRequest {
  readonly name: string
  /** The name with its prefix. */
  readonly key: string
  readonly owner: string
  readonly leaseMs: number
}

interface Acquired {
  readonly token: bigint
  /** The lease cannot have begun before this time. */
  readonly sentAtMs: number
}

const waitNames = { leaseMs: true, waitMs: true, signal: true }
const leaseRange = { min: 1, max: longestTimerMs, unit: 'ms' }
const pollBackoff = { minMs: 10, maxMs: 250 }
/** The holder relies on this share of a lease. The rest allows for clock drift and late timers. */
const safeShare = 0.9

class LockClient {
  readonly #ctx: AppContext
  readonly #store: Store

  constructor(ctx: AppContext, store: Store) {
    this.#ctx = ctx
    this.#store = store
  }

  requestOf(name: string, options: TryAcquireOptions): LockRequest {
    const { owner = `${this.#ctx.identity.name}/${randomUUID()}` } = options
    checkText('owner', owner, stateLimits.maxKeyBytes)
    const leaseMs = numberOption('leaseMs', options.leaseMs, 30_000, leaseRange, badOption)
    return { name, key: qualify('lock name', this.#store.prefix, name), owner, leaseMs }
  }

  async attempt({ key, owner, leaseMs }: LockRequest): Promise<bigint | undefined> {
    return (await this.#store.backend()).acquire(key, owner, leaseMs)
  }

  async renew({ key, owner, leaseMs }: LockRequest): Promise<'renewed' | NotHeld> {
    return (await this.#store.backend()).renew(key, owner, leaseMs)
  }

  async release({ key, owner }: LockRequest): Promise<'released' | NotHeld> {
    const outcome = await (await this.#store.backend()).release(key, owner)
    if (outcome === 'released') oldestOf(this.#store.waiters.get(key))?.()
    return outcome
  }

  /**
   * Each waiter tries once, and then only the oldest of this process polls the store. A release in
   * this process wakes it immediately. Once the store has answered, an outage does not end the wait.
   */
  async wait(
    request: LockRequest,
    { signal, ...options }: AcquireOptions,
    attempt: () => Promise<Acquired | undefined> = () => this.#tryOnce(request),
  ): Promise<Acquired> {
    const { clock, random } = this.#ctx
    const waitMs = numberOption('waitMs', options.waitMs, 30_000, durationOrZeroRange, badOption)
    const deadlineMs = clock.monotonic() + waitMs
    let woken = Promise.withResolvers<void>()
    const wake = (): void => woken.resolve()
    const waiters = this.#store.waiters.get(request.key) ?? new Set<() => void>()
    this.#store.waiters.set(request.key, waiters.add(wake))
    signal?.addEventListener('abort', wake)
    try {
      for (let attempts = 1; ; attempts++) {
        signal?.throwIfAborted()
        woken = Promise.withResolvers()
        let outage: Error | undefined
        const acquired = await attempt().catch((error: unknown) => {
          if (attempts === 1 || !isOutage(error)) throw error
          outage = error as Error
        })
        if (acquired !== undefined && !signal?.aborted) return acquired
        // If this release fails, the lease ends by itself.
        if (acquired !== undefined) await this.release(request).catch(() => {})
        signal?.throwIfAborted()
        const remainingMs = deadlineMs - clock.monotonic()
        if (remainingMs <= 0) {
          throw (
            outage ??
            stateError(
              'SETTEE_STATE_LOCK_TIMEOUT',
              `the lock ${quote(request.name)} was still held after ${waitMs} ms; try again later, or raise waitMs`,
            )
          )
        }
        const pauseMs =
          oldestOf(waiters) === wake ? backoffMs(attempts, pollBackoff, random) : Infinity
        const timer = clock.after(Math.min(pauseMs, remainingMs), wake)
        await woken.promise
        timer.cancel()
      }
    } finally {
      signal?.removeEventListener('abort', wake)
      const wasOldest = oldestOf(waiters) === wake
      waiters.delete(wake)
      if (wasOldest) oldestOf(waiters)?.()
      if (waiters.size === 0) this.#store.waiters.delete(request.key)
    }
  }

  async hold<Result>(
    request: LockRequest,
    work: (lock: HeldLock) => Result | Promise<Result>,
    options: WithLockOptions,
  ): Promise<Result> {
    const { token, sentAtMs } = await this.wait(request, options, () =>
      this.#tryAndConfirm(request),
    )
    const renewal = this.#keepRenewed(request, sentAtMs)
    const signal = AbortSignal.any([renewal.signal, ...(options.signal ? [options.signal] : [])])
    const [outcome] = await Promise.allSettled([
      (async () => {
        renewal.check()
        signal.throwIfAborted()
        return work({ token, signal })
      })(),
    ])
    renewal.check()
    renewal.stop()
    const released = await this.release(request).catch((error: unknown) =>
      this.#ctx.log.warn(
        `the lock ${quote(request.name)} stays held until its lease ends: ${messageOf(error)}`,
      ),
    )
    if (outcome.status === 'rejected') throw outcome.reason
    // The owner is unique, so a successful release proves that the lock was held all the time.
    if (released === undefined) renewal.signal.throwIfAborted()
    else if (released !== 'released') throw lockLost(request, 'the store has ended its lease')
    return outcome.value
  }

  async #tryOnce(request: LockRequest): Promise<Acquired | undefined> {
    const sentAtMs = this.#ctx.clock.monotonic()
    const token = await this.attempt(request)
    return token === undefined ? undefined : { token, sentAtMs }
  }

  /** After a slow answer, only a renewal shows that the lease still exists. The owner is unique. */
  async #tryAndConfirm(request: LockRequest): Promise<Acquired | undefined> {
    const acquired = await this.#tryOnce(request)
    const nowMs = this.#ctx.clock.monotonic()
    if (acquired === undefined || nowMs < acquired.sentAtMs + request.leaseMs / 2) return acquired
    const isHeld = (await this.renew(request)) === 'renewed'
    return isHeld ? { token: acquired.token, sentAtMs: nowMs } : undefined
  }

  /** A lease is counted from the moment when its request was sent, which is before the store's count. */
  #keepRenewed(
    request: LockRequest,
    acquiredAtMs: number,
  ): { signal: AbortSignal; check(): void; stop(): void } {
    const { clock } = this.#ctx
    const controller = new AbortController()
    let safeUntilMs = 0
    let isStopped = false
    let failure = 'no renewal was confirmed in time'
    let timers: Timer[] = []
    const stop = (): void => {
      isStopped = true
      for (const timer of timers) timer.cancel()
    }
    const lose = (reason: string): void => {
      stop()
      controller.abort(lockLost(request, reason))
    }
    const extend = (sentAtMs: number): void => {
      for (const timer of timers) timer.cancel()
      safeUntilMs = sentAtMs + safeShare * request.leaseMs
      timers = [
        clock.after(safeUntilMs - clock.monotonic(), () => lose(failure)),
        clock.after(sentAtMs + request.leaseMs / 3 - clock.monotonic(), () => void renew()),
      ]
    }
    const renew = async (): Promise<void> => {
      const sentAtMs = clock.monotonic()
      const outcome = await this.renew(request).catch((error: unknown) => {
        failure = `it could not be renewed: ${messageOf(error)}`
        if (isSetteeError(error, 'SETTEE_ACCESS_DENIED') && !isStopped) lose(failure)
      })
      if (isStopped) return
      if (outcome === 'renewed') extend(sentAtMs)
      else if (outcome !== undefined) lose('the store has ended its lease')
      else timers.push(clock.after(Math.min(request.leaseMs / 10, 1000), () => void renew()))
    }
    extend(acquiredAtMs)
    // Timers do not run while the event loop is blocked, so the time is also checked directly.
    const check = (): void => {
      if (clock.monotonic() >= safeUntilMs) lose(failure)
    }
    return { signal: controller.signal, check, stop }
  }
}

function isOutage(error: unknown): boolean {
  return (
    isSetteeError(error, 'SETTEE_STATE_UNAVAILABLE') ||
    isSetteeError(error, 'SETTEE_STATE_OUTCOME_UNKNOWN')
  )
}

function oldestOf(waiters: Set<() => void> | undefined): (() => void) | undefined {
  return waiters?.values().next().value
}

function lockLost({ name }: LockRequest, reason: string): Error {
  return stateError(
    'SETTEE_STATE_LOCK_LOST',
    `the lock ${quote(name)} may have passed to another owner, because ${reason}; check what the function has written`,
  )
}
