/** The rules that are on from the start. Each can be replaced or removed like any other. */
import type { Rule } from './api.ts'

const table: readonly (readonly [
  name: string,
  Rule['severity'],
  wait: string,
  condition: string,
  summary: string,
])[] = [
  ['needs-you', 'critical', '1m', 'settee_need > 0', 'something waits for a person'],
  [
    'control-plane',
    'critical',
    '20s',
    'settee_trouble > 0',
    'a part of the control plane cannot work',
  ],
  ['not-ready', 'critical', '3m', 'settee_ready{instance!=""} < 1', 'a process cannot do its work'],
  [
    'phase-two-waits',
    'critical',
    '5m',
    'settee_tx_retrying > 0',
    'decided transactions wait for a branch',
  ],
  [
    'calls-fail',
    'warning',
    '3m',
    'settee_service_error_ratio > 0.1',
    'more than a tenth of the calls fail',
  ],
  [
    'calls-slow',
    'warning',
    '5m',
    'settee_service_p99_seconds > 2',
    'the slowest calls take more than 2 s',
  ],
  [
    'event-loop-late',
    'warning',
    '3m',
    'nodejs_eventloop_lag_p99_seconds > 0.5',
    'a process is too busy to answer in time',
  ],
  [
    'spans-refused',
    'warning',
    '5m',
    'rate(settee_observe_store_refused_requests_total[2m]) > 0',
    'the store of traces refuses spans',
  ],
  [
    'metrics-refused',
    'warning',
    '5m',
    'rate(settee_observe_store_refused_points_total[3m]) > 0',
    'metrics are refused, so rules do not see them',
  ],
]

/** They ignore what is missing, because a new system has neither applications nor calls. */
export const defaultRules: readonly Rule[] = table.map(
  ([name, severity, wait, condition, summary]) => ({
    name,
    condition,
    for: wait,
    severity,
    missing: 'ignore',
    summary,
  }),
)
