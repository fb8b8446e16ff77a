/**
 * The circuit breaker.
 *
 *     closed ── over threshold ──► open ── timeWindow ──► half open ── probes succeed ──► closed
 *                                   ▲───── a probe fails ─────┘
 *
 * While the breaker is half open, only the results of probes count; calls that started earlier are
 * ignored. A probe that hangs keeps its slot in later half-open periods, so hanging probes cannot
 * accumulate.
 */
import type { Rule } from '../rules.ts'
import { refusalWaitMs, type Entry, type Limit, type Outcome } from './limit.ts'
import type { Resource } from './resource.ts'

export type BreakerState = 'closed' | 'open' | 'halfOpen'

type BreakerRule = Pick<
  Rule<'degrade'>,
  | 'grade'
  | 'count'
  | 'minRequestAmount'
  | 'slowRatioThreshold'
  | 'statIntervalMs'
  | 'timeWindow'
  | 'probeNum'
  | 'probeTimeoutMs'
>

export class Breaker implements Limit {
  state: BreakerState = 'closed'
  /** When the breaker last entered or left the closed state. */
  sinceMs = -Infinity
  readonly #rule: BreakerRule
  readonly #onChange: (state: BreakerState) => void
  readonly #probes = new Set<Entry>()
  /**
   * While the breaker is closed, the end of the counting interval. Otherwise, the end of the open
   * period.
   */
  #untilMs = -Infinity
  #count = 0
  #badCount = 0

  constructor(rule: BreakerRule, onChange: (state: BreakerState) => void) {
    this.#rule = rule
    this.#onChange = onChange
  }

  check(nowMs: number): number {
    if (this.state === 'closed') return 0
    for (const probe of this.#probes) {
      const deadlineMs = probe.startMs + this.#rule.probeTimeoutMs
      if (deadlineMs <= nowMs) this.end(deadlineMs, probe, 'failed')
    }
    const hasProbeSlot = this.#probes.size + this.#count < this.#rule.probeNum
    return nowMs >= this.#untilMs && hasProbeSlot ? 0 : refusalWaitMs
  }

  admit(nowMs: number, entry: Entry): void {
    if (this.state === 'closed') return
    this.#probes.add(entry)
    if (this.state === 'open') this.#transitionTo('halfOpen', nowMs)
  }

  end(nowMs: number, entry: Entry, outcome: Outcome): void {
    const { grade, count, probeNum } = this.#rule
    const isSlow = grade === 0 && nowMs - entry.startMs > count
    const hasFailed = outcome === 'failed'
    const isConclusive = isSlow || hasFailed || outcome === 'done'
    if (this.state === 'closed') {
      const isBad = grade === 0 ? isSlow : hasFailed
      if (isConclusive && entry.startMs >= this.sinceMs) this.#record(nowMs, isBad)
    } else if (this.#probes.delete(entry) && isConclusive && entry.startMs >= this.#untilMs) {
      if (isSlow || hasFailed) this.#transitionTo('open', nowMs)
      else if (++this.#count === probeNum) this.#transitionTo('closed', nowMs)
    }
  }

  #record(nowMs: number, isBad: boolean): void {
    const { grade, count, slowRatioThreshold, statIntervalMs, minRequestAmount } = this.#rule
    if (nowMs >= this.#untilMs) {
      this.#untilMs = (Math.floor(nowMs / statIntervalMs) + 1) * statIntervalMs
      this.#count = this.#badCount = 0
    }
    if (isBad) this.#badCount++
    if (++this.#count < minRequestAmount) return
    const badRatio = this.#badCount / this.#count
    const exceedsThreshold =
      grade === 2
        ? this.#badCount > count
        : badRatio === 1 || badRatio > (grade === 0 ? slowRatioThreshold : count)
    if (exceedsThreshold) this.#transitionTo('open', nowMs)
  }

  #transitionTo(state: BreakerState, nowMs: number): void {
    if (state === 'closed' || this.state === 'closed') this.sinceMs = nowMs
    if (state === 'open') this.#untilMs = nowMs + this.#rule.timeWindow * 1000
    this.state = state
    this.#count = this.#badCount = 0
    this.#onChange(state)
  }
}

/** Returns the open and half-open breakers, except those in monitor mode. */
export function openBreakersOf({ rules }: Resource): readonly Breaker[] {
  return rules.flatMap(({ limit, rule }) =>
    limit instanceof Breaker && limit.state !== 'closed' && !rule.monitor ? [limit] : [],
  )
}
