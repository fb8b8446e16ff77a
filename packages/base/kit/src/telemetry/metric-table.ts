/**
 * The table in which a package declares its metrics. The reference of metrics is generated from
 * these tables, and the compiler checks the name, type and labels of each binding.
 */
import type { Counter, Histogram, Meter, MetricOptions } from './meter.ts'

/** One row of a {@link MetricTable}. */
export interface MetricDefinition {
  /**
   * The type that Prometheus sees. The name of a counter ends in `_total`, and the name of a gauge
   * must not.
   */
  readonly type: 'counter' | 'gauge' | 'histogram'
  /** One sentence for the reference and for `# HELP`. */
  readonly summary: string
  /** Omitted for a count. */
  readonly unit?: 'seconds' | 'bytes'
  /** The names of the labels that each series has. */
  readonly labels?: readonly string[]
  /** The upper bounds of a histogram's buckets, if those of the unit do not fit. */
  readonly buckets?: readonly number[]
}

type Definitions = Readonly<Record<string, MetricDefinition>>

/** The names of the metrics that have one of the given types. */
type NameOf<Table extends Definitions, Type> = {
  [Name in keyof Table]: Table[Name]['type'] extends Type ? Name : never
}[keyof Table & string]

type LabelOf<Definition> = Definition extends { readonly labels: readonly (infer Label)[] }
  ? Label & string
  : never

/** The last argument of a binding: a value for each label, or nothing if there are no labels. */
type LabelValues<Definition> = [LabelOf<Definition>] extends [never]
  ? []
  : [labels: Readonly<Record<LabelOf<Definition>, string>>]

type Handle<Type> = Type extends 'counter' ? Counter : Histogram

/** The metrics of a package; made by {@link defineMetrics}. */
export interface MetricTable<Table extends Definitions = Definitions> {
  readonly definitions: Table
  /** Returns the handle of a counter or histogram. Bind it once, outside the hot path. */
  bind<Name extends NameOf<Table, 'counter' | 'histogram'>>(
    meter: Meter,
    name: Name,
    ...labels: LabelValues<Table[Name]>
  ): Handle<Table[Name]['type']>
  /** Registers gauges and counters with the same labels, whose values are read at each scrape. */
  register<Name extends NameOf<Table, 'counter' | 'gauge'>>(
    meter: Meter,
    readers: Readonly<Record<Name, () => number>>,
    ...labels: LabelValues<Table[Name]>
  ): void
}

/**
 * Declares metrics by name.
 *
 * ```ts
 * const metrics = defineMetrics({
 *   shop_sold_total: { type: 'counter', summary: 'Articles sold.', labels: ['region'] },
 *   shop_carts: { type: 'gauge', summary: 'Open carts.' },
 * })
 * const sold = metrics.bind(ctx.meter, 'shop_sold_total', { region: 'east' })
 * metrics.register(ctx.meter, { shop_carts: () => carts.size })
 * ```
 */
export function defineMetrics<const Table extends Definitions>(
  definitions: Table,
): MetricTable<Table> {
  function optionsOf(name: string, labels: MetricOptions['labels'] = {}): MetricOptions {
    const { summary, unit = '', buckets } = definitions[name]!
    return { summary, unit, labels, ...(buckets && { buckets }) }
  }
  return {
    definitions,
    bind(meter, name, ...[labels]) {
      const { type } = definitions[name]!
      const handle = meter[type === 'counter' ? type : 'histogram'](name, optionsOf(name, labels))
      return handle as Handle<Table[typeof name]['type']>
    },
    register(meter, readers, ...[labels]) {
      for (const [name, read] of Object.entries<() => number>(readers)) {
        meter.gauge(name, optionsOf(name, labels), read)
      }
    },
  }
}
