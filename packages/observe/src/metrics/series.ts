/** What is kept of each metric. */
import { wideTraceId, type Counter, type Histogram, type Span } from '@settee/kit'
import { bucketOf, type Point } from '../core/readings.ts'

/** One name with its labels. */
export interface Series {
  read(): Omit<Point, 'labels'>
}

/** A number that only grows. */
export class SumCounter implements Counter, Series {
  value = 0
  add(count = 1): void {
    // NaN, and what would let it fall, are left out: one of them would spoil the metric for ever.
    if (count > 0) this.value += count
  }
  read(): { readonly value: number } {
    return { value: this.value }
  }
}

/** A number that is asked for whenever somebody looks. */
export class ReadValue implements Series {
  readonly #read: () => number
  constructor(read: () => number) {
    this.#read = read
  }
  /** One that throws is not known, and costs neither the others nor the process that sends them. */
  read(): { readonly value: number } {
    try {
      return { value: this.#read() }
    } catch {
      return { value: Number.NaN }
    }
  }
}

/** From 100 µs to 60 s: a call in the same machine room, a report at night. */
const secondBounds = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
  30, 60,
]
/** From 64 bytes to 64 MiB, and counts up to 64 million. */
const sizeBounds = Array.from({ length: 11 }, (_, i) => 4 ** (i + 3))
const countBounds = [1, ...Array.from({ length: 13 }, (_, i) => 4 ** (i + 1))]

/** Upper bounds of the classes for a unit. */
export function boundsOf(unit = ''): readonly number[] {
  if (unit === 'seconds') return secondBounds
  return unit === 'bytes' ? sizeBounds : countBounds
}

/** Measured values in classes with fixed bounds, as Prometheus has them. */
export class BucketHistogram implements Histogram, Series {
  readonly #bounds: readonly number[]
  readonly #counts: Float64Array
  /** The latest exemplar of each class. Not its span, which would keep its error and attributes. */
  readonly #traceIds: string[]
  readonly #tracedValues: Float64Array
  #sum = 0

  constructor(bounds: readonly number[]) {
    this.#bounds = bounds
    this.#counts = new Float64Array(bounds.length + 1)
    this.#traceIds = Array.from(this.#counts, () => '')
    this.#tracedValues = this.#counts.slice()
  }

  record(value: number, span?: Span): void {
    // NaN would spoil the sum for ever; a clock that was set back gives less than nothing.
    if (!(value >= 0)) return
    const index = bucketOf(this.#bounds, value)
    this.#counts[index]!++
    this.#sum += value
    if (span === undefined || !span.isSampled) return
    this.#traceIds[index] = span.traceId
    this.#tracedValues[index] = value
  }

  read(): Omit<Point, 'labels'> {
    const exemplars = this.#traceIds.flatMap((id, i) =>
      id === '' ? [] : [{ traceId: wideTraceId(id), value: this.#tracedValues[i]! }],
    )
    return {
      value: this.#sum,
      buckets: { bounds: this.#bounds, counts: [...this.#counts], exemplars },
    }
  }
}
