/** Measuring and tracing as a part of a process. */
import { bootError, defineModule, type House, type Module } from '@settee/boot'
import type { Meter } from '@settee/kit'
import { createMetrics } from './metrics/metrics.ts'
import { measureNode } from './metrics/node-metrics.ts'
import { formatMetrics } from './metrics/prometheus-text.ts'
import { controlPlaneStore, otlpAt, zipkinAt } from './trace/collectors.ts'
import { SpanRecorder } from './trace/recorder.ts'
import { SpanSender, type Collector } from './trace/span-sender.ts'

/**
 * Lets a process be observed: all parts that come after it measure into one place, which `GET
 * /metrics` shows to Prometheus, and their traces go to the control plane, or to another collector
 * that has an address. Use it first. An application of the package `settee` has it already.
 */
export const observe: Module = defineModule({
  name: 'observe',
  summary: 'Shows what the process does.',
  settings: {
    traces: {
      type: 'boolean',
      default: true,
      summary: 'Sends traces to the control plane, unless a collector is named.',
    },
    otlp: {
      type: 'urls',
      default: '',
      summary: 'A collector of OpenTelemetry that gets the traces, as http://127.0.0.1:4318.',
    },
    zipkin: {
      type: 'urls',
      default: '',
      summary: 'A Zipkin that gets the traces, as http://127.0.0.1:9411.',
    },
  },
  create(house, settings) {
    const metrics = createMetrics()
    const collector = chooseCollector(house, settings)
    const tracing = collector === undefined ? undefined : traceTo(collector, house, metrics)
    let stopMeasuring = (): void => {}
    return {
      meter: metrics,
      ...(tracing !== undefined && { tracer: tracing.recorder }),
      texts: {
        '/metrics': async (accept) => formatMetrics(metrics.read(), accept),
      },
      async start() {
        stopMeasuring = measureNode(metrics)
        tracing?.sender.start()
      },
      async stop() {
        stopMeasuring()
        await tracing?.sender.stop()
      },
    }
  },
})

interface TraceSettings {
  readonly traces: boolean
  readonly otlp: string
  readonly zipkin: string
}

function chooseCollector(
  house: House,
  { traces, otlp, zipkin }: TraceSettings,
): Collector | undefined {
  if (!traces) return undefined
  if (otlp !== '' && zipkin !== '') {
    const message = 'traces go to one place: leave out observe.otlp or observe.zipkin'
    throw bootError('SETTEE_BOOT_BAD_OPTION', message)
  }
  if (otlp !== '') return otlpAt(otlp, house.identity)
  return zipkin === '' ? controlPlaneStore(house) : zipkinAt(zipkin, house.identity)
}

function traceTo(collector: Collector, { clock, random, log }: House, meter: Meter) {
  const recorder = new SpanRecorder({ clock, meter })
  const sender = new SpanSender({
    collector,
    recorder,
    clock,
    random,
    onWarning: log.warn,
  })
  return { recorder, sender }
}
