/**
 * Metrics in memory. Whoever measures binds a handle once; from then on a count is an addition and a
 * time a search among a dozen bounds. Prometheus asks for all of them as text.
 */
import type { Meter, MetricOptions } from '@settee/kit'
import { formatLabels, type Labels, type MetricType, type Reading } from '../core/readings.ts'
import { observeError } from '../errors.ts'
import { formatMetrics } from './prometheus-text.ts'
import { BucketHistogram, boundsOf, ReadValue, SumCounter, type Series } from './series.ts'

/** A meter that can be read. */
export interface Metrics extends Meter {
  /** All metrics in the text format of Prometheus, 0.0.4. */
  readonly text: () => string
  /** All metrics as values. */
  readonly read: () => readonly Reading[]
}

interface MetricFamily extends Omit<Reading, 'points'> {
  /** By their labels, as `method="GET"`. */
  readonly series: Map<string, { readonly labels: Labels; readonly kept: Series }>
}

export interface MetricsOptions {
  /**
   * Most combinations of a name with labels. What comes beyond is not measured, but counted in
   * `settee_observe_refused_series`. Default 10,000.
   */
  readonly maxSeries?: number
}

/**
 * Makes a {@link Meter} whose measurements can be read as text.
 *
 * ```ts
 * const metrics = createMetrics()
 * const sold = metrics.counter('shop_sold_total', { summary: 'Articles sold.' })
 * sold.add()
 * metrics.text() // … shop_sold_total 1
 * ```
 *
 * The handles throw nothing. Binding one throws SETTEE_OBSERVE_BAD_METRIC for a name that is taken by
 * another kind of metric, and for names of metrics or labels that Prometheus does not have.
 */
export function createMetrics({ maxSeries = 10_000 }: MetricsOptions = {}): Metrics {
  const families = new Map<string, MetricFamily>()
  let seriesCount = 0

  function bind<Kept extends Series>(
    type: MetricType,
    name: string,
    { summary, unit = '', labels = {} }: MetricOptions,
    create: () => Kept,
  ): Kept {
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
        `${name} is ${describe(family)} already, and cannot be ${describe({ type, unit })} too`,
      )
    }
    const key = formatLabels(labels)
    const known = family.series.get(key)?.kept
    const created = create()
    // What is read belongs to whoever asked last: the one before may be gone.
    if (known !== undefined && !(created instanceof ReadValue)) return known as Kept
    if (known === undefined && seriesCount++ >= maxSeries) return created
    family.series.set(key, { labels: { ...labels }, kept: created })
    families.set(name, family)
    return created
  }

  const metrics: Metrics = {
    counter: (name, options) => bind('counter', name, options, () => new SumCounter()),
    histogram: (name, options) =>
      bind('histogram', name, options, () => new BucketHistogram(boundsOf(options.unit))),
    gauge(name, options, read) {
      const type = name.endsWith('_total') ? 'counter' : 'gauge'
      bind(type, name, options, () => new ReadValue(read))
    },
    text: () => formatMetrics(metrics.read()).text,
    read: () =>
      Array.from(families.values(), ({ series, ...family }) => ({
        ...family,
        points: Array.from(series.values(), ({ labels, kept }) => ({ labels, ...kept.read() })),
      })),
  }
  const refused = { summary: 'Series that were not measured because there are too many.' }
  metrics.gauge('settee_observe_refused_series', refused, () =>
    Math.max(0, seriesCount - maxSeries),
  )
  return metrics
}

function checkNames(type: MetricType, name: string, unit: string, labels: string[]): void {
  const ending = (unit === '' ? '' : `_${unit}`) + (type === 'counter' ? '_total' : '')
  const isNamed = /^[a-zA-Z_:][\w:]*$/.test(name) && name.endsWith(ending)
  const badLabel = labels.find((label) => !/^[a-zA-Z]\w*$/.test(label) || label === 'le')
  if (isNamed && badLabel === undefined) return
  const problem =
    badLabel === undefined
      ? `must be letters, digits and _, and end with "${ending}"`
      : `cannot have a label called ${JSON.stringify(badLabel)}`
  throw observeError('SETTEE_OBSERVE_BAD_METRIC', `the ${type} ${JSON.stringify(name)} ${problem}`)
}

function describe({ type, unit }: Pick<MetricFamily, 'type' | 'unit'>): string {
  return `a ${type}${unit === '' ? '' : ` of ${unit}`}`
}
