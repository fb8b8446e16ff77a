/** Measuring and tracing as a part of a process. */
import { bootError, defineModule, type House, type Module } from '@settee/boot'
import { longestTimerMs, type Meter, type Secret } from '@settee/kit'
import { collectorAt, controlPlaneStore } from './export/collectors.ts'
import { Exporter } from './export/exporter.ts'
import { writeOtlpLog } from './export/otlp-logs.ts'
import { writeOtlpMetric } from './export/otlp-metrics.ts'
import { writeOtlpSpan } from './export/otlp-spans.ts'
import { otlpSignal } from './export/otlp.ts'
import { zipkinSignal } from './export/zipkin-spans.ts'
import { createMetrics, type Metrics } from './metrics/metrics.ts'
import { measureNode } from './metrics/node-metrics.ts'
import { formatMetrics } from './metrics/prometheus-text.ts'
import { SpanRecorder } from './trace/recorder.ts'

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
    'metrics-every': {
      type: 'durationMs',
      default: 15_000,
      summary: 'Sends metrics this often, to the control plane or to observe.otlp; 0 is never.',
    },
    otlp: {
      type: 'urls',
      default: '',
      summary: 'A collector of OpenTelemetry that gets everything, as http://127.0.0.1:4318.',
    },
    zipkin: {
      type: 'urls',
      default: '',
      summary: 'A Zipkin that gets the traces, as http://127.0.0.1:9411.',
    },
    authorization: {
      type: 'secret',
      default: '',
      summary: 'What such a collector wants in the header Authorization, as Bearer TOKEN.',
    },
  },
  create(house, settings) {
    const metrics = createMetrics()
    const { tracer, exporters = [] } = settings.traces ? exportAll(house, metrics, settings) : {}
    const all =
      settings['metrics-every'] > 0
        ? [...exporters, exportMetrics(house, metrics, settings)]
        : exporters
    let stopMeasuring = (): void => {}
    return {
      meter: metrics,
      ...(tracer !== undefined && { tracer }),
      texts: {
        '/metrics': async (accept) => formatMetrics(metrics.read(), accept),
      },
      async start() {
        stopMeasuring = measureNode(metrics)
        for (const exporter of all) exporter.start()
      },
      async stop() {
        stopMeasuring()
        await Promise.all(all.map((exporter) => exporter.stop()))
      },
    }
  },
})

interface ExportSettings {
  readonly 'metrics-every': number
  readonly otlp: string
  readonly zipkin: string
  readonly authorization: Secret
}

function exportAll(house: House, meter: Meter, { otlp, zipkin, authorization }: ExportSettings) {
  if (otlp !== '' && zipkin !== '') {
    const message = 'traces go to one place: leave out observe.otlp or observe.zipkin'
    throw bootError('SETTEE_BOOT_BAD_OPTION', message)
  }
  const { identity, clock, random, log, parts } = house
  const urls = otlp || zipkin
  const collector = urls === '' ? controlPlaneStore(house) : collectorAt(urls, authorization)
  const options = { collector, clock, random, meter, log }
  const form = zipkin ? zipkinSignal(identity) : otlpSignal('traces', identity, writeOtlpSpan)
  const spans = new Exporter(form, options)
  const lines = new Exporter(otlpSignal('logs', identity, writeOtlpLog), options)
  const logs = parts.find(({ part }) => part.log)?.part.log
  if (zipkin === '') {
    logs?.onLine?.((line) => {
      // The control plane keeps lines with their trace alone.
      if (otlp !== '' || line.span?.isSampled) lines.add({ ...line, atMs: clock.monotonic() })
    })
  }
  return { tracer: new SpanRecorder(clock, spans.add), exporters: [spans, lines] }
}

function exportMetrics(house: House, meter: Metrics, settings: ExportSettings) {
  const { identity, clock, random, log } = house
  const { otlp, authorization, 'metrics-every': everyMs } = settings
  const collector = otlp === '' ? controlPlaneStore(house) : collectorAt(otlp, authorization)
  const signal = otlpSignal('metrics', identity, writeOtlpMetric)
  const exporter = new Exporter(signal, { collector, clock, random, meter, log })
  const startedAt = clock.now()
  let timer: NodeJS.Timeout | undefined
  function report(): void {
    const at = clock.now()
    for (const reading of meter.read()) exporter.add({ ...reading, startedAt, at })
  }
  return {
    start(): void {
      exporter.start()
      // Not of the clock, whose timers keep a process alive.
      timer = setInterval(report, Math.min(everyMs, longestTimerMs)).unref()
    },
    stop(): Promise<void> {
      clearInterval(timer)
      // The control plane keeps no history, and has no use for last values.
      if (otlp !== '') report()
      return exporter.stop()
    },
  }
}
