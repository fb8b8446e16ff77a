/**
 * Tail sampling. Failed, slow and rolled back traces are always kept. Ordinary traces are kept up
 * to a maximum number per second. The decision depends on a hash of the trace id, so all fragments
 * of a trace are treated alike.
 */
import { fnv1a } from '@settee/kit/internal'
import type { TraceSpan } from '../api.ts'

export interface SamplingOptions {
  /** The number of ordinary traces to keep per second. */
  readonly tracesPerSecond: number
  /** A trace with a span of at least this duration is always kept. */
  readonly slowMs: number
}

/** The sampling probability is recomputed from the traces counted in this period. */
const periodMs = 5000

export class Sampling {
  readonly #options: SamplingOptions
  #probability = 1
  #count = 0
  #startMs = 0

  constructor(options: SamplingOptions) {
    this.#options = options
  }

  /** @param nowMs the time on a monotonic clock. */
  shouldKeep(traceId: string, spans: readonly TraceSpan[], nowMs: number): boolean {
    if (spans.some((span) => this.#isAlwaysKept(span)) || hasUndecidedTransaction(spans))
      return true
    this.#count++
    this.#adjustProbability(nowMs)
    return fnv1a(traceId) < this.#probability * 2 ** 32
  }

  #isAlwaysKept({ error, durationMs, attributes }: TraceSpan): boolean {
    return (
      error !== '' ||
      durationMs >= this.#options.slowMs ||
      attributes['tx.outcome'] === 'rolledBack'
    )
  }

  /**
   * Lowers the probability immediately during a burst, and raises it only at the end of a period.
   */
  #adjustProbability(nowMs: number): void {
    const targetCount = (this.#options.tracesPerSecond * periodMs) / 1000
    if (this.#count > targetCount)
      this.#probability = Math.min(this.#probability, targetCount / this.#count)
    if (nowMs - this.#startMs < periodMs) return
    const elapsedMs = nowMs - this.#startMs
    const expectedCount = (this.#count * periodMs) / elapsedMs
    this.#probability = Math.min(1, targetCount / Math.max(1, expectedCount))
    this.#startMs = nowMs
    this.#count = 0
  }
}

/**
 * Returns whether the spans contain a transaction with no reported outcome. Such a trace is kept,
 * because the transaction may time out long after sampling would have dropped its spans.
 */
function hasUndecidedTransaction(spans: readonly TraceSpan[]): boolean {
  const startSpans = spans.filter(
    ({ name }) => name === 'tx GlobalBegin' || name === 'tx BranchRegister',
  )
  if (startSpans.length === 0) return false
  const endedIds = new Set<unknown>()
  for (const { id, attributes } of spans) {
    if (attributes['tx.outcome'] !== undefined) endedIds.add(id).add(attributes['xid'])
  }
  // A GlobalBegin span has no xid yet, so it is matched by its parent, which is the span of the
  // transaction.
  return startSpans.some(({ parentId, attributes }) => !endedIds.has(attributes['xid'] ?? parentId))
}
