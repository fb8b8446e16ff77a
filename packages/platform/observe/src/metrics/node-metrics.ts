/**
 * Metrics of the Node process. They use the names of `prom-client`, so existing dashboards work.
 */
import {
  monitorEventLoopDelay,
  PerformanceObserver,
  type PerformanceNodeEntry,
} from 'node:perf_hooks'
import type { Histogram, Meter } from '@settee/kit/internal'
import { metrics } from '../metrics.ts'

/** The kinds of garbage collection, by Node's constants. */
const gcKinds: Readonly<Record<number, string>> = {
  1: 'minor',
  2: 'minor',
  4: 'major',
  8: 'incremental',
  16: 'weakcb',
}

/**
 * The sampling interval of the event loop delay. Node includes this interval in each sample, so it
 * is subtracted from the reported delay. Each sample wakes an idle process.
 */
const samplePeriodMs = 100

/** Starts measuring, and returns a function that stops it. */
export function measureNode(meter: Meter): () => void {
  measureProcess(meter)
  const delay = monitorEventLoopDelay({ resolution: samplePeriodMs })
  delay.enable()
  const resetTimer = setInterval(() => delay.reset(), 60_000).unref()
  const lagAt = (percentile: number) => (): number =>
    Math.max(0, delay.percentile(percentile) / 1e9 - samplePeriodMs / 1000)
  metrics.register(meter, {
    nodejs_eventloop_lag_p50_seconds: lagAt(50),
    nodejs_eventloop_lag_p90_seconds: lagAt(90),
    nodejs_eventloop_lag_p99_seconds: lagAt(99),
  })
  const pauseHistograms = new Map<string, Histogram>()
  const observer = new PerformanceObserver((list) => {
    for (const { duration, detail } of list.getEntries() as PerformanceNodeEntry[]) {
      const kind = gcKinds[(detail as { readonly kind: number }).kind] ?? 'other'
      const histogram =
        pauseHistograms.get(kind) ?? metrics.bind(meter, 'nodejs_gc_duration_seconds', { kind })
      pauseHistograms.set(kind, histogram)
      histogram.record(duration / 1000)
    }
  })
  observer.observe({ entryTypes: ['gc'] })
  return () => {
    observer.disconnect()
    clearInterval(resetTimer)
    delay.disable()
  }
}

function measureProcess(meter: Meter): void {
  const startedAt = Date.now() / 1000 - process.uptime()
  metrics.register(meter, {
    process_start_time_seconds: () => startedAt,
    process_cpu_seconds_total: cpuSeconds,
    process_resident_memory_bytes: () => process.memoryUsage.rss(),
    nodejs_heap_size_used_bytes: () => process.memoryUsage().heapUsed,
    nodejs_external_memory_bytes: () => process.memoryUsage().external,
  })
}

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}
