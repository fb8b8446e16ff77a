/**
 * Metrics as a port: packages declare what they measure with names, units and labels; who observes
 * gives the meter. A handle is bound once, so that counting costs an addition.
 */
import type { Span } from './tracer.ts'

/** What is known of a metric before anything is measured. */
export interface MetricOptions {
  /** One sentence for the reference and for `# HELP`. */
  readonly summary: string
  /** `seconds`, `bytes`, or empty for a count. */
  readonly unit?: string
  /** Fixed for this handle; few values each, never an id of a request. */
  readonly labels?: Readonly<Record<string, string>>
}

/** Only grows. */
export interface Counter {
  add(count?: number): void
}

/** Sorts measured values into classes. */
export interface Histogram {
  /** @param span in which it was measured: its trace becomes the exemplar of the value's class. */
  record(value: number, span?: Span): void
}

/** Makes handles. The same name and labels give the same metric. */
export interface Meter {
  counter(name: string, options: MetricOptions): Counter
  histogram(name: string, options: MetricOptions): Histogram
  /** `read` is asked whenever somebody looks; with a name in `_total` it only grows. */
  gauge(name: string, options: MetricOptions, read: () => number): void
}

const nothing: Counter & Histogram = { add() {}, record() {} }

/** Measures nothing: the default where nobody observes. */
export const silentMeter: Meter = {
  counter: () => nothing,
  histogram: () => nothing,
  gauge: () => {},
}
