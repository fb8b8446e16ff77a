/**
 * Lets the messages of one consumer wait for the permits of its limit. Loaded only if it has one.
 *
 * A message waits under its lease, and in its slot. A key whose permits do not come soon must not
 * take all slots, so one of its messages goes on waiting without a slot, and the others return to the
 * queue for a while.
 */
import type { AppContext } from '@settee/boot/internal'
import { messageOf, sleep, type Clock, type Logger } from '@settee/kit/internal'
import { checkLimit, checkLimitKey, permitSourceOf } from '@settee/scheduler/internal/permits'
import type { Limit, Permit, PermitSource } from '@settee/scheduler/internal/permits'
import { OutcomeError } from './outcomes.ts'

/** How long a message with a key may wait in its slot. */
const patienceMs = 1000
const maxParkedCount = 256
/** The messages of a key return at least `spacingMs` apart, so that a backlog causes little traffic. */
const deferral = { minMs: 1000, spacingMs: 20, maxMs: 300_000 }
const refusedPauseMs = 1000

export class Limiter<Body> {
  /** Called when `parkedCount` has grown. */
  onParked: (() => void) | undefined
  readonly #source: PermitSource
  readonly #clock: Clock
  readonly #log: Logger
  readonly #limit: Limit
  readonly #keyOf: ((body: Body) => string) | undefined
  /** For each key with a message that waits without a slot: since when. */
  readonly #parked = new Map<string, number>()
  /** For each key: when the last of its deferred messages returns. The oldest change comes first. */
  readonly #deferred = new Map<string, number>()
  /** The messages that have a permit, and no slot yet. */
  readonly #slotWaiters: (() => void)[] = []
  #freeSlotCount: number
  #lastProblem = ''

  /** @throws SETTEE_JOB_BAD_OPTION. */
  constructor(
    ctx: AppContext,
    limit: Limit,
    keyOf: ((body: Body) => string) | undefined,
    concurrency: number,
  ) {
    this.#limit = checkLimit(limit)
    this.#source = permitSourceOf(ctx)
    this.#clock = ctx.clock
    this.#log = ctx.log
    this.#keyOf = keyOf
    this.#freeSlotCount = concurrency
  }

  /** The number of messages that wait without a slot. */
  get parkedCount(): number {
    return this.#parked.size
  }

  /**
   * Resolves when the handler may start. The permit ends when `signal` aborts, or with a call of the
   * returned function.
   * @throws an `OutcomeError` that releases the message, or the error of `limitKey`.
   */
  async enter(body: Body, signal: AbortSignal): Promise<() => void> {
    const key = this.#keyOf === undefined ? '' : checkLimitKey(this.#keyOf(body))
    if (this.#parked.has(key)) throw this.#defer(key)
    const permit = await this.#acquire(key, signal)
    if (this.#freeSlotCount > 0) this.#freeSlotCount--
    else await new Promise<void>((resolve) => this.#slotWaiters.push(resolve))
    let hasLeft = false
    const leave = (): void => {
      if (hasLeft) return
      hasLeft = true
      permit.release()
      const next = this.#slotWaiters.shift()
      if (next === undefined) this.#freeSlotCount++
      else next()
    }
    signal.addEventListener('abort', leave)
    return leave
  }

  async #acquire(key: string, signal: AbortSignal): Promise<Permit> {
    const patience = new AbortController()
    let isParked = false
    const onSlow = (): void => {
      if (this.#parked.has(key) || this.#parked.size >= maxParkedCount)
        return patience.abort(this.#defer(key))
      isParked = true
      this.#parked.set(key, this.#clock.monotonic())
      this.onParked?.()
    }
    const timer = this.#keyOf && this.#clock.after(patienceMs, onSlow)
    try {
      return await this.#source.acquire(
        this.#limit,
        key,
        AbortSignal.any([signal, patience.signal]),
      )
    } catch (error) {
      if (signal.aborted || error instanceof OutcomeError) throw error
      const problem = `messages wait for limit "${this.#limit.name}": ${messageOf(error)}`
      if (problem !== this.#lastProblem) this.#log.warn(problem)
      this.#lastProblem = problem
      // The slot stays taken meanwhile, so that the consumer does not race through its backlog.
      await sleep(refusedPauseMs, this.#clock)
      throw new OutcomeError('release', problem)
    } finally {
      timer?.cancel()
      if (isParked) this.#parked.delete(key)
    }
  }

  /** The longer the key has had no permit, the further apart its messages return. */
  #defer(key: string): OutcomeError {
    const nowMs = this.#clock.monotonic()
    const spacingMs = deferral.spacingMs + (nowMs - (this.#parked.get(key) ?? nowMs)) / 10
    const earliestMs = Math.max(this.#deferred.get(key) ?? 0, nowMs + deferral.minMs)
    const returnMs = Math.min(earliestMs + spacingMs, nowMs + deferral.maxMs)
    this.#deferred.delete(key)
    for (const [other, otherMs] of this.#deferred) {
      if (otherMs > nowMs) break
      this.#deferred.delete(other)
    }
    this.#deferred.set(key, returnMs)
    return new OutcomeError('release', 'its key has no permit', Math.ceil(returnMs - nowMs))
  }
}
