/**
 * In-memory metrics. A caller binds a handle once. After that, counting is one addition and
 * recording a time is a binary search over the bucket bounds. Prometheus scrapes all metrics as
 * text.
 */
import type { Meter, MetricOptions } from '@settee/kit/internal'
import { formatLabels, type Labels, type MetricType, type Reading } from '../core/readings.ts'
import { observeError } from '../errors.ts'
import { metrics as table } from '../metrics.ts'
import { formatMetrics } from './prometheus-text.ts'
import { BucketHistogram, boundsOf, ReadValue, SumCounter, type Series } from './series.ts'

/** A meter whose values can be read. */
export interface Metrics extends Meter {
  /** Returns all metrics in the Prometheus text format 0.0.4. */
  readonly text: () => string
  /** Returns all metrics as plain values. */
  readonly read: () => readonly Reading[]
}

interface MetricFamily extends Omit<Reading, 'points'> {
  /** The series by their formatted labels, such as `method="GET"`. */
  readonly series: Map<string, { readonly labels: Labels; readonly state: Series }>
}

const maxBuckets = 100

export interface MetricsOptions {
  /**
   * The maximum number of series. Further series are not recorded, but are counted in
   * `settee_observe_refused_series`. Default 10,000.
   */
  readonly maxSeries?: number
}

/**
 * Creates a {@link Meter} whose measurements can be read as text.
 *
 * ```ts
 * const metrics = createMetrics()
 * const sold = metrics.counter('shop_sold_total', { summary: 'Articles sold.' })
 * sold.add()
 * metrics.text() // … shop_sold_total 1
 * ```
 *
 * Handles never throw. Binding a handle throws SETTEE_OBSERVE_BAD_METRIC if the name is already
 * used for another type of metric, or if Prometheus does not allow the name or a label.
 */
export function createMetrics({ maxSeries = 10_000 }: MetricsOptions = {}): Metrics {
  const families = new Map<string, MetricFamily>()
  let seriesCount = 0
  let refusedCount = 0

  function bind<SeriesType extends Series>(
    type: MetricType,
    name: string,
    { summary, unit = '', labels = {} }: MetricOptions,
    create: () => SeriesType,
  ): SeriesType {
    checkNames(type, name, unit, Object.keys(labels))
    const family: MetricFamily = families.get(name) ?? {
      name,
      type,
      summary,
      unit,
      series: new Map(),
    }
    if (family.type !== type || family.unit !== unit) {
      throw observeError(
        'SETTEE_OBSERVE_BAD_METRIC',
        `the metric "${name}" is already ${describe(family)}, so it cannot also be ${describe({ type, unit })}`,
      )
    }
    const key = formatLabels(labels)
    const existingSeries = family.series.get(key)?.state
    const newSeries = create()
    // Binding a gauge again replaces its callback, because the owner of the earlier callback may
    // have stopped.
    if (existingSeries !== undefined && !(newSeries instanceof ReadValue))
      return existingSeries as SeriesType
    if (existingSeries === undefined) {
      if (seriesCount >= maxSeries) {
        refusedCount++
        return newSeries
      }
      seriesCount++
    }
    family.series.set(key, { labels: { ...labels }, state: newSeries })
    families.set(name, family)
    return newSeries
  }

  const metrics: Metrics = {
    counter: (name, options) => bind('counter', name, options, () => new SumCounter()),
    histogram: (name, options) =>
      bind('histogram', name, options, () => new BucketHistogram(chooseBounds(name, options))),
    gauge(name, options, read) {
      const type = name.endsWith('_total') ? 'counter' : 'gauge'
      bind(type, name, options, () => new ReadValue(read))
    },
    remove(name, { labels = {} }) {
      if (families.get(name)?.series.delete(formatLabels(labels))) seriesCount--
    },
    text: () => formatMetrics(metrics.read()).text,
    read: () =>
      Array.from(families.values(), ({ series, ...family }) => ({
        ...family,
        points: Array.from(series.values(), ({ labels, state }) => ({ labels, ...state.read() })),
      })),
  }
  table.register(metrics, {
    settee_observe_refused_series: () => refusedCount,
  })
  return metrics
}

function checkNames(type: MetricType, name: string, unit: string, labels: string[]): void {
  const requiredSuffix = (unit === '' ? '' : `_${unit}`) + (type === 'counter' ? '_total' : '')
  const isValidName = /^[a-zA-Z_:][\w:]*$/.test(name) && name.endsWith(requiredSuffix)
  const badLabel = labels.find((label) => !/^[a-zA-Z]\w*$/.test(label) || label === 'le')
  if (isValidName && badLabel === undefined) return
  const problem =
    badLabel === undefined
      ? `must be letters, digits and _, and end with "${requiredSuffix}"`
      : `cannot have a label called ${JSON.stringify(badLabel)}`
  throw observeError('SETTEE_OBSERVE_BAD_METRIC', `the ${type} ${JSON.stringify(name)} ${problem}`)
}

function chooseBounds(name: string, { unit, buckets }: MetricOptions): readonly number[] {
  if (buckets === undefined) return boundsOf(unit)
  const isValid = (bound: number, i: number): boolean =>
    Number.isFinite(bound) && (i === 0 || bound > buckets[i - 1]!)
  if (buckets.length > 0 && buckets.length <= maxBuckets && buckets.every(isValid)) {
    return [...buckets]
  }
  throw observeError(
    'SETTEE_OBSERVE_BAD_METRIC',
    `the buckets of the histogram "${name}" must be 1 to ${maxBuckets} finite numbers in ascending order`,
  )
}

function describe({ type, unit }: Pick<MetricFamily, 'type' | 'unit'>): string {
  return `a ${type}${unit === '' ? '' : ` of ${unit}`}`
}
