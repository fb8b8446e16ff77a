/** The metrics that a filter defines. They outlive its instances. */
import type { Histogram } from '@settee/kit/internal'
import { HostCallError, hostStatus } from '@settee/wasm/internal/host'
import type { HostCalls, ModuleMemory } from '@settee/wasm/internal/host'
import { quote } from '../core/failure.ts'
import { metrics } from '../metrics.ts'
import type { Runtime } from '../proxy/runtime.ts'

const { ok, notFound, badArgument } = hostStatus
const maxMetricCount = 200
const maxNameLength = 1000
const types = { counter: 0, gauge: 1, histogram: 2 }
/**
 * The id of every metric beyond the limits. An SDK panics if a definition fails, and a metric is no
 * reason to fail a request.
 */
const discardedId = 0x7fff_ffff

interface Metric {
  readonly type: number
  readonly histogram: Histogram | undefined
  value: bigint
}

export class FilterMetrics {
  readonly #filter: string
  readonly #runtime: Runtime
  readonly #metrics: Metric[] = []
  /** By name. A histogram may have the name of a counter or gauge. */
  readonly #ids = new Map<string, number>()
  #hasWarned = false

  constructor(filter: string, runtime: Runtime) {
    this.#filter = filter
    this.#runtime = runtime
  }

  createCalls(host: { readonly memory: ModuleMemory }): HostCalls {
    return {
      proxy_define_metric: (type: number, at: number, size: number, idPointer: number) => {
        host.memory.writeU32(idPointer, this.#define(type, host.memory.readText(at, size)))
        return ok
      },
      proxy_increment_metric: (id: number, amount: bigint) =>
        this.#use(id, (metric) => {
          if (metric.histogram !== undefined) return badArgument
          if (metric.type === types.counter && amount < 0n) return badArgument
          metric.value += amount
          return ok
        }),
      proxy_record_metric: (id: number, value: bigint) =>
        this.#use(id, (metric) => {
          metric.histogram?.record(Number(BigInt.asUintN(64, value)))
          metric.value = metric.type === types.counter ? metric.value + value : value
          return ok
        }),
      proxy_get_metric: (id: number, pointer: number) => {
        const metric = this.#metrics[id - 1]
        if (metric === undefined) return notFound
        if (metric.histogram !== undefined) return badArgument
        host.memory.writeU64(pointer, metric.value)
        return ok
      },
    }
  }

  #use(id: number, work: (metric: Metric) => number): number {
    const metric = this.#metrics[id - 1]
    if (metric !== undefined) return work(metric)
    return id === discardedId ? ok : notFound
  }

  #define(type: number, name: string): number {
    if (!Object.values(types).includes(type))
      throw new HostCallError(badArgument, `the type ${type} of a metric is unknown`)
    const isHistogram = type === types.histogram
    const key = `${isHistogram ? 'histogram' : 'value'} ${name}`
    const known = this.#ids.get(key)
    if (known !== undefined) return known
    if (this.#metrics.length >= maxMetricCount || name.length > maxNameLength)
      return this.#discard(name)
    const { meter } = this.#runtime
    const labels = { filter: this.#filter, name }
    const histogram = isHistogram
      ? metrics.bind(meter, 'settee_mesh_filter_histogram', labels)
      : undefined
    const metric = { type, histogram, value: 0n }
    if (!isHistogram)
      metrics.register(meter, { settee_mesh_filter_value: () => Number(metric.value) }, labels)
    this.#ids.set(key, this.#metrics.push(metric))
    return this.#metrics.length
  }

  #discard(name: string): number {
    if (!this.#hasWarned) {
      const limit = `a filter has at most ${maxMetricCount} metrics, with names of ${maxNameLength} characters`
      this.#runtime.log.warn(
        `the filter "${this.#filter}": ${quote(name)} and further metrics are not recorded; ${limit}`,
      )
    }
    this.#hasWarned = true
    return discardedId
  }
}
