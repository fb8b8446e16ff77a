/** Collects the events of a bulk subscription into one request for each route. */
import type { Clock, Timer } from '@settee/kit/internal'
import type { Delivery, Verdict } from './delivery.ts'

export interface BulkOptions {
  readonly maxCount: number
  /** How long the first event of a batch waits for others. */
  readonly maxWaitMs: number
}

interface Batch {
  readonly entries: {
    readonly delivery: Delivery
    readonly resolve: (verdict: Promise<Verdict>) => void
  }[]
  sizeBytes: number
  timer: Timer
}

type Send = (deliveries: readonly Delivery[]) => Promise<readonly Verdict[]>

/** The attributes and metadata of an ordinary event. */
const overheadBytes = 2048
const givenBack: Verdict = { status: 'DOWN', reason: 'the event was given back to the queue' }

export class Batcher {
  readonly #options: BulkOptions & { readonly maxBytes: number }
  readonly #clock: Clock
  readonly #send: Send
  readonly #batches = new Map<string, Batch>()

  constructor(options: BulkOptions & { readonly maxBytes: number }, clock: Clock, send: Send) {
    this.#options = options
    this.#clock = clock
    this.#send = send
  }

  /** @param isUrgent whether other events wait for this one, so that the batch cannot fill. */
  add(delivery: Delivery, isUrgent: boolean): Promise<Verdict> {
    const { maxCount, maxWaitMs, maxBytes } = this.#options
    const { path, event } = delivery
    const flushAfter = (ms: number): Timer => this.#clock.after(ms, () => this.#flush(path))
    // Data may be sent in base64.
    const sizeBytes = (event.data.length * 4) / 3 + overheadBytes
    if ((this.#batches.get(path)?.sizeBytes ?? 0) + sizeBytes > maxBytes) this.#flush(path)
    const batch = this.#batches.get(path) ?? {
      entries: [],
      sizeBytes: 0,
      timer: flushAfter(maxWaitMs),
    }
    const { promise, resolve } = Promise.withResolvers<Verdict>()
    this.#batches.set(path, batch)
    batch.entries.push({ delivery, resolve })
    batch.sizeBytes += sizeBytes
    if (batch.entries.length >= maxCount) this.#flush(path)
    else if (isUrgent) {
      batch.timer.cancel()
      batch.timer = flushAfter(1)
    }
    return promise
  }

  flushAll(): void {
    for (const path of this.#batches.keys()) this.#flush(path)
  }

  #flush(path: string): void {
    const batch = this.#batches.get(path)
    if (batch === undefined) return
    this.#batches.delete(path)
    batch.timer.cancel()
    const entries = batch.entries.filter(({ delivery, resolve }) => {
      if (delivery.signal.aborted) resolve(Promise.resolve(givenBack))
      return !delivery.signal.aborted
    })
    if (entries.length === 0) return
    const verdicts = this.#send(entries.map(({ delivery }) => delivery))
    for (const [at, { resolve }] of entries.entries()) resolve(verdicts.then((all) => all[at]!))
  }
}
