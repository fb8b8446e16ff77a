/**
 * Carries the counters and histograms of a node's further partitions to the leader of partition 0,
 * which evaluates the alert rules. What cannot be sent is recorded on this node, so that a sum over
 * all nodes has it. A batch whose confirmation is lost is not repeated, so nothing counts twice.
 */
import { isSetteeError, runWithContext } from '@settee/kit/internal'
import type { Clock, Meter, MetricOptions, Timer } from '@settee/kit/internal'
import { startAlignedTimer } from '../server/aligned-timer.ts'

export interface Measurements {
  readonly type: 'counter' | 'histogram'
  readonly name: string
  readonly options: MetricOptions
  /** The recorded values, or the one sum of a counter. */
  readonly values: number[]
}

export interface RelayOptions {
  readonly clock: Clock
  readonly meter: Meter
  /** Calls {@link recordAll} at the leader of partition 0. Rejects like `CallPartition`. */
  readonly send: (batch: readonly Measurements[]) => Promise<unknown>
}

const intervalMs = 1000
const maxValuesPerSeries = 100_000

export class MeasurementRelay implements Meter {
  readonly #options: RelayOptions
  readonly #series = new Map<string, Measurements>()
  readonly #unsent = new Set<Measurements>()
  #isSending = false
  #timer: Timer | undefined

  constructor(options: RelayOptions) {
    this.#options = options
  }

  counter(name: string, options: MetricOptions): ReturnType<Meter['counter']> {
    const series = this.#bind('counter', name, options)
    return {
      add: (count = 1) => {
        series.values[0] = (series.values[0] ?? 0) + count
        this.#unsent.add(series)
      },
    }
  }

  histogram(name: string, options: MetricOptions): ReturnType<Meter['histogram']> {
    const series = this.#bind('histogram', name, options)
    return {
      record: (value) => {
        this.#unsent.add(series)
        if (series.values.push(value) < maxValuesPerSeries) return
        recordAll(this.#options.meter, [takeValues(series)])
      },
    }
  }

  /** Partition 0 asks for the gauges; see server/shared-gauges.ts. */
  gauge(): void {}

  start(): void {
    this.#timer = runWithContext({}, () =>
      startAlignedTimer(this.#options.clock, intervalMs, this.#tick),
    )
  }

  /** Sends what is left, without waiting for the confirmation. */
  stop(): void {
    this.#timer?.cancel()
    void this.#flush()
  }

  readonly #tick = (): void => {
    this.start()
    if (!this.#isSending) void this.#flush()
  }

  #bind(type: Measurements['type'], name: string, options: MetricOptions): Measurements {
    const key = JSON.stringify([name, options.labels])
    const series = this.#series.get(key) ?? { type, name, options, values: [] }
    this.#series.set(key, series)
    // Prometheus sees a counter's first increase only if it has scraped the 0 before.
    recordAll(this.#options.meter, [{ ...series, values: [] }])
    this.#unsent.add(series)
    return series
  }

  async #flush(): Promise<void> {
    if (this.#unsent.size === 0) return
    const batch = Array.from(this.#unsent, takeValues)
    this.#unsent.clear()
    this.#isSending = true
    try {
      await this.#options.send(batch)
    } catch (error) {
      if (!isSetteeError(error, 'SETTEE_JOB_UNCONFIRMED')) recordAll(this.#options.meter, batch)
    } finally {
      this.#isSending = false
    }
  }
}

function takeValues(series: Measurements): Measurements {
  return { ...series, values: series.values.splice(0) }
}

export function recordAll(meter: Meter, batch: readonly Measurements[]): void {
  for (const { type, name, options, values } of batch) {
    if (type === 'counter') {
      meter.counter(name, options).add(values[0] ?? 0)
      continue
    }
    const histogram = meter.histogram(name, options)
    for (const value of values) histogram.record(value)
  }
}
