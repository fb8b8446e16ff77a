/** Metrics at one instant, as plain values: what is shown to Prometheus, sent on, and judged. */

export type MetricType = 'counter' | 'gauge' | 'histogram'

export type Labels = Readonly<Record<string, string>>

/** All series of one name. */
export interface Reading {
  readonly name: string
  readonly type: MetricType
  readonly summary: string
  /** `seconds`, `bytes`, or empty. */
  readonly unit: string
  readonly points: readonly Point[]
}

/** One series. */
export interface Point {
  readonly labels: Labels
  /** Of a histogram, the sum. */
  readonly value: number
  /** Only a histogram has them. */
  readonly buckets?: Buckets
}

/** The classes of a histogram. */
export interface Buckets {
  /** Upper bounds, rising. */
  readonly bounds: readonly number[]
  /** How many values each class has; the last is for those above all bounds. */
  readonly counts: readonly number[]
  /** At most one for a class. */
  readonly exemplars: readonly Exemplar[]
}

/** A measured value, and the trace in which it was measured. */
export interface Exemplar {
  readonly value: number
  /** 32 hex digits. */
  readonly traceId: string
}

/** Index of the class that `value` belongs to. */
export function bucketOf(bounds: readonly number[], value: number): number {
  let low = 0
  let high = bounds.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (value <= bounds[middle]!) high = middle
    else low = middle + 1
  }
  return low
}

/** Labels as Prometheus has them between braces, sorted; empty without any. */
export function formatLabels(labels: Labels): string {
  return Object.entries(labels)
    .toSorted(([one], [other]) => (one < other ? -1 : 1))
    .map(([name, value]) => `${name}="${escapeText(value)}"`)
    .join(',')
}

/** Puts a backslash before what would end a text of Prometheus. */
export function escapeText(text: string, special: RegExp = /[\\\n"]/g): string {
  return text.replaceAll(special, (found) => `\\${found === '\n' ? 'n' : found}`)
}

/** Each name once, as Prometheus wants it. Of two types with one name the first counts. */
export function mergeReadings(readings: readonly Reading[]): readonly Reading[] {
  const byName = Map.groupBy(
    readings.filter(({ points }) => points.length > 0),
    ({ name }) => name,
  )
  return Array.from(byName.values(), (same) => ({
    ...same[0]!,
    points: same.flatMap(({ type, points }) => (type === same[0]!.type ? points : [])),
  }))
}
