/**
 * Which traces are kept. Failed, slow and rolled back ones always, of the others as many a second as
 * the rate says. The same trace id gets the same answer, so that no trace is kept by half.
 */
import type { TraceSpan } from '../api.ts'
import { hashText } from './terms.ts'

export interface SamplingOptions {
  /** Ordinary traces that are kept a second. */
  readonly tracesPerSecond: number
  /** A trace with a span that took longer is always kept, in ms. */
  readonly slowMs: number
}

/** Traces are counted for so long before the share is set anew, in ms. */
const periodMs = 5000

export class Sampling {
  readonly #options: SamplingOptions
  #share = 1
  #count = 0
  #startMs = 0

  constructor(options: SamplingOptions) {
    this.#options = options
  }

  /** @param nowMs on a clock that only runs forward. */
  keeps(traceId: string, spans: readonly TraceSpan[], nowMs: number): boolean {
    if (spans.some((span) => this.#isRemarkable(span)) || isUndecided(spans)) return true
    this.#count++
    this.#adapt(nowMs)
    return hashText(traceId) < this.#share * 2 ** 32
  }

  #isRemarkable({ error, durationMs, attributes }: TraceSpan): boolean {
    return (
      error !== '' ||
      durationMs >= this.#options.slowMs ||
      attributes['tx.outcome'] === 'rolledBack'
    )
  }

  /** A sudden rush is answered within the period, a lull after it. */
  #adapt(nowMs: number): void {
    const wanted = (this.#options.tracesPerSecond * periodMs) / 1000
    if (this.#count > wanted) this.#share = Math.min(this.#share, wanted / this.#count)
    if (nowMs - this.#startMs < periodMs) return
    const elapsedMs = nowMs - this.#startMs
    const expected = (this.#count * periodMs) / elapsedMs
    this.#share = Math.min(1, wanted / Math.max(1, expected))
    this.#startMs = nowMs
    this.#count = 0
  }
}

/** A transaction whose end nobody has told yet may time out long after its spans were dropped. */
function isUndecided(spans: readonly TraceSpan[]): boolean {
  const begun = spans.filter(
    ({ name }) => name === 'tx GlobalBegin' || name === 'tx BranchRegister',
  )
  if (begun.length === 0) return false
  const ended = new Set<unknown>()
  for (const { id, attributes } of spans) {
    if (attributes['tx.outcome'] !== undefined) ended.add(id).add(attributes['xid'])
  }
  // A begin has no xid yet, and is below the span of its transaction.
  return begun.some(({ parentId, attributes }) => !ended.has(attributes['xid'] ?? parentId))
}
