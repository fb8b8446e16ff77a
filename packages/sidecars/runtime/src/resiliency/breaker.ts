/** Settee's circuit breaker, opened by a condition on Dapr's counts. */
import { Breaker, type BreakerState } from '@settee/guard/internal/breaker'
import type { Clock } from '@settee/kit/internal'

export const countNames = [
  'requests',
  'totalSuccesses',
  'totalFailures',
  'consecutiveSuccesses',
  'consecutiveFailures',
] as const

type Counts = Record<(typeof countNames)[number], number>

export interface BreakerSpec {
  /** The calls that may run while the breaker is half open. It closes if all succeed. */
  readonly probeCount: number
  /** After this time, a closed breaker clears its counts. */
  readonly intervalMs: number
  readonly openMs: number
  /** Asked after each failure. */
  readonly shouldOpen: (counts: Counts) => boolean
}

export class CountingBreaker {
  readonly #spec: BreakerSpec
  readonly #clock: Clock
  readonly #breaker: Breaker
  #counts!: Counts
  #clearAtMs = 0

  constructor(spec: BreakerSpec, clock: Clock, onChange: (state: BreakerState) => void) {
    this.#spec = spec
    this.#clock = clock
    // This rule opens the breaker at the first failure that it is told of.
    const rule = {
      grade: 2,
      count: 0,
      minRequestAmount: 1,
      slowRatioThreshold: 1,
      statIntervalMs: 1000,
      timeWindow: spec.openMs / 1000,
      probeNum: spec.probeCount,
      probeTimeoutMs: Infinity,
    } as const
    this.#breaker = new Breaker(rule, (state) => {
      this.#clear()
      onChange(state)
    })
    this.#clear()
  }

  /** Returns the function that reports the end of the call, or undefined if the call is refused. */
  admit(): ((hasFailed: boolean) => void) | undefined {
    const breaker = this.#breaker
    const entry = { startMs: this.#clock.monotonic(), waitMs: 0, limits: [] }
    if (breaker.check(entry.startMs) > 0) return undefined
    breaker.admit(entry.startMs, entry)
    if (entry.startMs >= this.#clearAtMs) this.#clear()
    const counts = this.#counts
    counts.requests++
    return (hasFailed) => {
      counts[hasFailed ? 'totalFailures' : 'totalSuccesses']++
      counts.consecutiveFailures = hasFailed ? counts.consecutiveFailures + 1 : 0
      counts.consecutiveSuccesses = hasFailed ? 0 : counts.consecutiveSuccesses + 1
      const isDecisive = (): boolean =>
        breaker.state !== 'closed' || (counts === this.#counts && this.#spec.shouldOpen(counts))
      breaker.end(this.#clock.monotonic(), entry, hasFailed && isDecisive() ? 'failed' : 'done')
    }
  }

  #clear(): void {
    this.#counts = Object.fromEntries(countNames.map((name) => [name, 0])) as Counts
    this.#clearAtMs = this.#clock.monotonic() + this.#spec.intervalMs
  }
}
