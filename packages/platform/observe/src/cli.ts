/** The commands of `settee observe` and their output. */
import {
  formatBytes,
  formatInstant,
  formatMs,
  paragraphs,
  renderFields,
} from '@settee/boot/internal/cli'
import { renderTable, type ModuleCli } from '@settee/boot/internal/cli'
import type { observeApi } from './api.ts'
import { renderTrace } from './cli/render-trace.ts'

interface CallStats {
  readonly callCount: number
  readonly errorCount: number
  readonly p50Ms: number
  readonly p99Ms: number
}

const statsColumns = {
  calls: (one: CallStats) => one.callCount,
  failed: (one: CallStats) => one.errorCount,
  p50: (one: CallStats) => formatMs(one.p50Ms),
  p99: (one: CallStats) => formatMs(one.p99Ms),
}

const noCalls = 'No calls in this period.'

export const cli: ModuleCli<typeof observeApi.methods> = {
  summary: 'Traces, the service map and latencies.',
  methods: {
    traces: {
      name: 'list',
      render: (traces) =>
        renderTable(traces, {
          columns: {
            'trace id': (one) => one.traceId,
            // Without the year, which leaves more room for the operation.
            started: (one) => formatInstant(one.startedAt).slice(5),
            service: (one) => one.service,
            operation: (one) => one.name,
            key: (one) => one.businessKey ?? '',
            duration: (one) => formatMs(one.durationMs),
            errors: (one) => one.errorCount,
          },
          uncut: ['trace id', 'started', 'duration'],
          optional: ['started', 'service', 'key'],
          cutAtStart: ['operation'],
          empty: 'No traces.',
          footnote: ({ traceId, businessKey, error }) =>
            error && `${businessKey ?? traceId}: ${error}`,
        }),
    },
    trace: { name: 'show', render: renderTrace },
    map: {
      render: ({ services, calls }) =>
        paragraphs(
          renderTable(services, {
            columns: { service: (one) => one.name, ...statsColumns },
            empty: noCalls,
          }),
          renderTable(calls, {
            columns: { from: (one) => one.from, to: (one) => one.to, ...statsColumns },
            uncut: [],
          }),
        ),
    },
    operations: {
      render: (operations) =>
        renderTable(operations, {
          columns: {
            service: (one) => one.service,
            operation: (one) => (one.kind === 'lockWait' ? `lock wait: ${one.name}` : one.name),
            ...statsColumns,
          },
          uncut: [],
          cutAtStart: ['operation'],
          empty: noCalls,
        }),
    },
    series: {
      render: (points) =>
        renderTable(points, {
          columns: { time: (one) => formatInstant(one.at), ...statsColumns },
          empty: noCalls,
        }),
    },
    store: {
      render: (store) =>
        renderFields({
          spans: store.spanCount,
          size: formatBytes(store.sizeBytes),
          oldest: store.oldestAt > 0 && formatInstant(store.oldestAt),
          'dropped spans': store.droppedSpanCount,
          'unsampled traces': store.unsampledTraceCount,
          'OTLP address': store.otlpAddress,
        }),
    },
  },
}
