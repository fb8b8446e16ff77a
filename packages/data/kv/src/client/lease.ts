/** A lease that the client keeps renewing. */
import { isSetteeError, longestTimerMs, type Timer } from '@settee/kit/internal'
import { readInteger } from './arguments.ts'
import { kvError } from '../errors.ts'
import type { Grant } from '../protocol/messages.ts'
import type { CallSettings } from './call.ts'
import type { Router } from './router.ts'
import type { KvLease } from '../types.ts'

/** The share of its time to live for which a lease is trusted. The rest covers clock drift. */
const trustedShare = 0.9

export class Lease implements KvLease {
  readonly id: string
  /** Whether the store has refused a renewal, because the lease had ended there. */
  hasExpired = false
  readonly #router: Router
  readonly #ranges: readonly number[]
  readonly #ttlMs: number
  /** The client's leases that have not ended. */
  readonly #active: Set<Lease>
  readonly #controller = new AbortController()
  /** Nothing relies on a lease that waits for a lock, so only the store can end it. */
  #isWaiting = false
  /** When the last confirmed grant or renewal was sent. */
  #renewedMs = -Infinity
  #trustedUntilMs = Infinity
  #timers: Timer[] = []
  #revoking: Promise<void> | undefined

  constructor(router: Router, ranges: readonly number[], ttlMs: number, active: Set<Lease>) {
    this.id = router.options.ports.createId()
    this.#router = router
    this.#ranges = ranges
    this.#ttlMs = readInteger('ttlMs', ttlMs, 100, longestTimerMs)
    this.#active = active
  }

  /** Checks the clock, because the timer is late if the event loop was blocked. */
  get signal(): AbortSignal {
    if (this.#router.options.clock.monotonic() >= this.#trustedUntilMs) this.#lose()
    return this.#controller.signal
  }

  /** Resolves with the lock's token, or with 0. With `waits`, call `confirm` when it has the lock. */
  async grant(
    claim: Pick<Grant, 'lock' | 'owner' | 'waits'>,
    settings?: CallSettings,
  ): Promise<number> {
    this.#isWaiting = claim.waits
    const sentMs = this.#router.options.clock.monotonic()
    const command = { type: 'grant', lease: this.id, ttlMs: this.#ttlMs, ...claim } as const
    this.#active.add(this)
    try {
      const [reply] = await Promise.all(
        this.#ranges.map(async (range) => this.#router.write<'number'>(range, command, settings)),
      )
      if (claim.lock !== '' && !claim.waits && reply!.value === 0) {
        this.#active.delete(this)
        return 0
      }
      this.#extend(sentMs)
      // After a slow grant, only a renewal shows that the lease still exists.
      if (!claim.waits && this.#router.options.clock.monotonic() > sentMs + this.#ttlMs / 2) {
        this.#extend(this.#router.options.clock.monotonic())
        await this.#renew()
      }
      this.signal.throwIfAborted()
      return reply!.value
    } catch (error) {
      this.abandon(error)
      throw error
    }
  }

  /** Ends the wait. After a slow answer, only a renewal shows that the lease still exists. */
  async confirm(): Promise<void> {
    const { clock } = this.#router.options
    const isOlderThan = (share: number) =>
      clock.monotonic() >= this.#renewedMs + share * this.#ttlMs
    if (isOlderThan(0.5)) {
      do await this.#renew()
      while (isOlderThan(trustedShare) && !this.signal.aborted)
    }
    this.#isWaiting = false
    this.#extend(this.#renewedMs)
    this.signal.throwIfAborted()
  }

  revoke(timeoutMs?: number): Promise<void> {
    this.#stop(kvError('SETTEE_KV_LEASE_LOST', 'the lease was revoked'))
    const command = { type: 'revoke', lease: this.id } as const
    const settings = { timeoutMs, isEssential: true }
    const write = async (range: number) => this.#router.write(range, command, settings)
    return (this.#revoking ??= Promise.all(this.#ranges.map(write)).then(
      () => {},
      (error: unknown) => {
        this.#revoking = undefined
        throw error
      },
    ))
  }

  /** Revokes in the background. If that fails, the lease expires. */
  abandon(reason: unknown): void {
    this.#stop(reason)
    this.revoke().catch(() => {})
  }

  /** It does not throw: the work under the lease is done, and the lease expires anyway. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.revoke().catch(() => {})
  }

  /** The server counts from a later moment than `sentMs`. */
  #extend(sentMs: number): void {
    if (this.#controller.signal.aborted) return
    this.#renewedMs = Math.max(this.#renewedMs, sentMs)
    const elapsedMs = this.#router.options.clock.monotonic() - this.#renewedMs
    for (const timer of this.#timers) timer.cancel()
    this.#timers = [this.#router.after(this.#ttlMs / 3 - elapsedMs, () => void this.#renew())]
    if (this.#isWaiting) return
    const trustedMs = this.#ttlMs * trustedShare
    this.#trustedUntilMs = this.#renewedMs + trustedMs
    this.#timers.push(this.#router.after(trustedMs - elapsedMs, () => this.#lose()))
  }

  /** Resolves when the lease is renewed or lost. */
  async #renew(): Promise<void> {
    const { clock, attemptTimeoutMs } = this.#router.options
    const attemptMs = Math.min(attemptTimeoutMs, this.#ttlMs / 4)
    const command = { type: 'renew', lease: this.id } as const
    while (!this.signal.aborted) {
      const settings = { signal: this.signal, attemptMs, timeoutMs: Infinity }
      const sentMs = clock.monotonic()
      try {
        await Promise.all(
          this.#ranges.map(async (range) => this.#router.write(range, command, settings)),
        )
        return this.#extend(sentMs)
      } catch (error) {
        if (this.signal.aborted) return
        this.hasExpired = isSetteeError(error, 'SETTEE_KV_LEASE_LOST')
        if (
          this.hasExpired ||
          isSetteeError(error, 'SETTEE_ACCESS_DENIED') ||
          (this.#isWaiting && !isOutage(error))
        )
          return this.abandon(error)
        await new Promise<void>((resolve) => this.#router.after(attemptMs / 10, resolve))
      }
    }
  }

  #lose(): void {
    const message = `the lease could not be renewed within its ${this.#ttlMs} ms`
    this.abandon(kvError('SETTEE_KV_LEASE_LOST', message))
  }

  #stop(reason: unknown): void {
    this.#trustedUntilMs = Infinity
    this.#active.delete(this)
    for (const timer of this.#timers) timer.cancel()
    this.#controller.abort(reason)
  }
}

export function isOutage(error: unknown): boolean {
  return (
    isSetteeError(error, 'SETTEE_KV_UNAVAILABLE') ||
    isSetteeError(error, 'SETTEE_KV_OUTCOME_UNKNOWN')
  )
}
