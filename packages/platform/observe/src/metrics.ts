/**
 * The metrics of tracing, the trace store, alerts and the Node process. The meter itself is in
 * `metrics/`.
 */
import { defineMetrics } from '@settee/kit/internal'

export const metrics = defineMetrics({
  settee_observe_refused_series: {
    type: 'gauge',
    summary: 'Series that were not recorded because the limit on series was reached.',
  },
  settee_observe_dropped_total: {
    type: 'counter',
    summary:
      'Spans, log lines and metrics that were dropped because the collector was slow or unreachable.',
    labels: ['signal'],
  },
  settee_observe_store_spans: { type: 'gauge', summary: 'Spans in the trace store.' },
  settee_observe_store_bytes: { type: 'gauge', summary: 'Size of the trace store.', unit: 'bytes' },
  settee_observe_store_dropped_spans_total: {
    type: 'counter',
    summary: 'Received spans that were invalid or could not be written.',
  },
  settee_observe_store_refused_requests_total: {
    type: 'counter',
    summary: 'OTLP requests that were refused because of overload. Senders may retry them.',
  },
  settee_observe_store_unsampled_traces_total: {
    type: 'counter',
    summary: 'Ordinary traces that were counted in the statistics but discarded by sampling.',
  },
  settee_alerts_rounds_total: {
    type: 'counter',
    summary: 'Completed evaluations of all alert rules.',
  },
  settee_alerts_webhook_failures: {
    type: 'gauge',
    summary: 'Deliveries to the webhook that have failed or timed out since its last success.',
    labels: ['webhook'],
  },
  // The store's thread has no meter, so `store/latest-metrics.ts` adds the next four metrics to
  // each scrape.
  settee_observe_store_refused_points_total: {
    type: 'counter',
    summary:
      'Data points from other processes that were rejected: too many series, or an unsupported type.',
  },
  settee_service_calls: {
    type: 'gauge',
    summary: 'Calls that the service handled in the last minute.',
    labels: ['service'],
  },
  settee_service_error_ratio: {
    type: 'gauge',
    summary: "Fraction of the service's calls that failed in the last minute.",
    labels: ['service'],
  },
  settee_service_p99_seconds: {
    type: 'gauge',
    summary: "The p99 latency of the service's calls in the last minute.",
    labels: ['service'],
  },
  // The remaining metrics have the same names as in `prom-client`, so existing dashboards work.
  process_start_time_seconds: {
    type: 'gauge',
    summary: 'Start time of the process, in seconds since the Unix epoch.',
    unit: 'seconds',
  },
  process_cpu_seconds_total: {
    type: 'counter',
    summary: 'CPU time that the process has used.',
    unit: 'seconds',
  },
  process_resident_memory_bytes: {
    type: 'gauge',
    summary: 'Resident memory of the process.',
    unit: 'bytes',
  },
  nodejs_heap_size_used_bytes: {
    type: 'gauge',
    summary: 'Used JavaScript heap, including garbage that is not collected yet.',
    unit: 'bytes',
  },
  nodejs_external_memory_bytes: {
    type: 'gauge',
    summary: 'Memory of buffers and of native objects that are bound to JavaScript objects.',
    unit: 'bytes',
  },
  nodejs_eventloop_lag_p50_seconds: {
    type: 'gauge',
    summary: 'The p50 of the event loop delay in the current minute.',
    unit: 'seconds',
  },
  nodejs_eventloop_lag_p90_seconds: {
    type: 'gauge',
    summary: 'The p90 of the event loop delay in the current minute.',
    unit: 'seconds',
  },
  nodejs_eventloop_lag_p99_seconds: {
    type: 'gauge',
    summary: 'The p99 of the event loop delay in the current minute.',
    unit: 'seconds',
  },
  nodejs_gc_duration_seconds: {
    type: 'histogram',
    summary: 'Duration of garbage collection pauses, by kind.',
    unit: 'seconds',
    labels: ['kind'],
  },
})
