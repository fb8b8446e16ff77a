/** The `observe` module: metrics and tracing for one process. */
import { defineModule, type AppContext, type Module } from '@settee/boot/internal'
import { longestTimerMs, type Identity, type Meter } from '@settee/kit/internal'
import { controlPlaneStore, type Collector } from './export/collectors.ts'
import {
  exportSettings,
  loadCollectorTls,
  planExport,
  type ExportPlan,
} from './export/export-plan.ts'
import { Exporter } from './export/exporter.ts'
import type { ObserveInstance } from './export/incidents.ts'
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
 * Adds metrics and tracing to a process. All modules added after it share one meter, which
 * `GET /metrics` exposes to Prometheus. Their traces go to the control plane, or to a configured
 * collector. Add it first. `createApp` of the package `settee` already includes it.
 */
export const observe: Module = defineObserve(true)

/** Like {@link observe}, for a process without a control plane. It exports only to a collector. */
export const observeAlone: Module = defineObserve(false)

function defineObserve(hasControlPlane: boolean): Module {
  return defineModule({
    name: 'observe',
    summary: 'Records and exports metrics and traces.',
    settings: exportSettings,
    create(ctx, settings): ObserveInstance {
      const metrics = createMetrics()
      const plan = planExport(settings, ctx.env, ctx.identity)
      const isExported = (signal: 'traces' | 'metrics'): boolean =>
        !plan.isDisabled && (hasControlPlane || plan.collectors[signal] !== undefined)
      const { tracer, exporters = [] } =
        settings.traces && isExported('traces') ? exportTracesAndLogs(ctx, metrics, plan) : {}
      const allExporters =
        plan.metricsEveryMs > 0 && isExported('metrics')
          ? [...exporters, exportMetrics(ctx, metrics, plan)]
          : exporters
      let stopMeasuring = (): void => {}
      return {
        meter: metrics,
        exporters: allExporters,
        ...(tracer !== undefined && { tracer }),
        texts: {
          '/metrics': async (accept) => formatMetrics(metrics.read(), accept),
        },
        async start() {
          await loadCollectorTls(plan)
          reportVariables(ctx, plan)
          stopMeasuring = measureNode(metrics)
          for (const exporter of allExporters) exporter.start()
        },
        async stop() {
          stopMeasuring()
          await Promise.all(allExporters.map((exporter) => exporter.stop()))
        },
      }
    },
  })
}

function reportVariables({ log }: AppContext, { variables, isDisabled }: ExportPlan): void {
  if (isDisabled) return log.info('OTEL_SDK_DISABLED is set: no traces, logs or metrics are sent')
  for (const problem of variables.problems) log.warn(problem)
  // Not a warning, because the variables may be meant for an OpenTelemetry SDK in the same process.
  const { unusedNames } = variables
  if (unusedNames.length > 0) log.info(`Settee does not use ${unusedNames.join(', ')}`)
}

function identityFor(ctx: AppContext, plan: ExportPlan, collector: Collector): Identity {
  return collector.isControlPlane ? ctx.identity : { ...ctx.identity, name: plan.serviceName }
}

function exportTracesAndLogs(ctx: AppContext, meter: Meter, plan: ExportPlan) {
  const { clock, random, log, modules } = ctx
  const { collectors, attributes } = plan
  const options = { clock, random, meter, log }
  const collector = collectors.traces ?? controlPlaneStore(ctx)
  const identity = identityFor(ctx, plan, collector)
  const traceSignal = plan.isZipkin
    ? zipkinSignal(identity)
    : otlpSignal('traces', identity, writeOtlpSpan, attributes)
  const spanExporter = new Exporter(traceSignal, { ...options, collector })
  const tracer = new SpanRecorder(clock, spanExporter.add, plan.sampler)
  // The control plane stores only log lines that belong to a trace.
  const logCollector = collectors.logs ?? (collector.isControlPlane ? collector : undefined)
  if (logCollector === undefined) return { tracer, exporters: [spanExporter] }
  const signal = otlpSignal('logs', identityFor(ctx, plan, logCollector), writeOtlpLog, attributes)
  const logExporter = new Exporter(signal, { ...options, collector: logCollector })
  const logs = modules.find(({ instance }) => instance.log)?.instance.log
  logs?.onLine?.((line) => {
    if (!logCollector.isControlPlane || line.span?.isSampled)
      logExporter.add({ ...line, atMs: clock.monotonic() })
  })
  return { tracer, exporters: [spanExporter, logExporter] }
}

function exportMetrics(ctx: AppContext, meter: Metrics, plan: ExportPlan) {
  const { clock, random, log } = ctx
  const { metricsEveryMs: everyMs, attributes } = plan
  const collector = plan.collectors.metrics ?? controlPlaneStore(ctx)
  const identity = identityFor(ctx, plan, collector)
  const signal = otlpSignal('metrics', identity, writeOtlpMetric, attributes)
  const exporter = new Exporter(signal, { collector, clock, random, meter, log })
  const startedAt = clock.now()
  let timer: NodeJS.Timeout | undefined
  function report(): void {
    const at = clock.now()
    for (const reading of meter.read()) exporter.add({ ...reading, startedAt, at })
  }
  return {
    state: exporter.state,
    start(): void {
      exporter.start()
      // This does not use `clock`, because its timers keep the process alive.
      timer = setInterval(report, Math.min(everyMs, longestTimerMs)).unref()
    },
    stop(): Promise<void> {
      clearInterval(timer)
      // The control plane keeps no history of metrics, so it does not need the final values.
      if (!collector.isControlPlane) report()
      return exporter.stop()
    },
  }
}
