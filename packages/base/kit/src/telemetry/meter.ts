/**
 * The metrics interface. Packages declare their metrics with names, units and labels, and the
 * observability module provides the implementation. A handle is bound once, so counting costs one
 * addition.
 */
import type { Span } from './tracer.ts'

/** The definition of a metric. */
export interface MetricOptions {
  /** One sentence for the reference and for `# HELP`. */
  readonly summary: string
  /** `seconds`, `bytes`, or empty for a count. */
  readonly unit?: string
  /** Fixed for this handle. Each label must have few values, so never use a request id. */
  readonly labels?: Readonly<Record<string, string>>
  /** The upper bounds of a histogram's buckets, in ascending order. Default: those of the unit. */
  readonly buckets?: readonly number[]
}

/** A value that only increases. */
export interface Counter {
  add(count?: number): void
}

/** Counts measured values in buckets. */
export interface Histogram {
  /**
   * @param span the span of the measurement. Its trace becomes the exemplar of the value's bucket.
   */
  record(value: number, span?: Span): void
}

/** Creates metric handles. The same name and labels give the same metric. */
export interface Meter {
  counter(name: string, options: MetricOptions): Counter
  histogram(name: string, options: MetricOptions): Histogram
  /**
   * `read` is called at each scrape. If the name ends in `_total`, the value must only increase.
   */
  gauge(name: string, options: MetricOptions, read: () => number): void
  /** @internal Removes the series with this name and these labels. */
  remove?(name: string, options: MetricOptions): void
}

const noOpHandle: Counter & Histogram = { add() {}, record() {} }

/** The default meter, which records nothing. */
export const silentMeter: Meter = {
  counter: () => noOpHandle,
  histogram: () => noOpHandle,
  gauge: () => {},
}
