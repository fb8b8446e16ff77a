/** What `rpc` measures, on each side of each method. */
import {
  currentBusinessKey,
  silentMeter,
  type Clock,
  type Counter,
  type Histogram,
  type Meter,
  type RequestContext,
  type Span,
} from '@settee/kit'

export class MethodMetrics {
  /** Whether anybody measures; if not, the clock need not be read. */
  readonly isOn: boolean
  /** Of the request at a server, of the answer at a client. */
  readonly receivedBytes: Histogram
  readonly #seconds: Histogram
  readonly #failures: Counter
  readonly #clock: Clock

  /** @param method with its service: `shop.Account:1.0.debit`. */
  constructor(meter: Meter, clock: Clock, side: 'client' | 'server', method: string) {
    const labels = { method }
    this.isOn = meter !== silentMeter
    this.#clock = clock
    this.#seconds = meter.histogram(`settee_rpc_${side}_seconds`, {
      summary: `Time of a call as its ${side} sees it.`,
      unit: 'seconds',
      labels,
    })
    this.#failures = meter.counter(`settee_rpc_${side}_failures_total`, {
      summary: 'Calls that have ended with an error.',
      labels,
    })
    this.receivedBytes = meter.histogram(`settee_rpc_${side}_received_bytes`, {
      summary: `Size of the content of ${side === 'client' ? 'an answer' : 'a request'}.`,
      unit: 'bytes',
      labels,
    })
  }

  /** A call is over, and so is its span. */
  end(span: Span | undefined, startMs: number, error?: unknown): void {
    span?.end(error)
    if (!this.isOn) return
    const knownMs = span?.durationMs ?? -1
    this.#seconds.record((knownMs < 0 ? this.#clock.monotonic() - startMs : knownMs) / 1000, span)
    if (error !== undefined) this.#failures.add()
  }
}

export function countRetries(meter: Meter, method: string): Counter {
  const summary = 'Attempts of calls after their first.'
  return meter.counter('settee_rpc_client_retries_total', { summary, labels: { method } })
}

/** What both sides say of a call, so that either finds its trace. */
export function describeCall(span: Span, context: RequestContext): void {
  span.set('rpc.system', 'sofarpc')
  if (context.xid !== undefined) span.set('xid', context.xid)
  const key = currentBusinessKey(context)
  if (key !== undefined) span.set('business.key', key)
}
