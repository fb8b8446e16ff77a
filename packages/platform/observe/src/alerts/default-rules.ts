/**
 * The built-in alert rules. Users can replace or remove each of them. Their stored names never
 * change; see former-names.ts.
 */
import type { Rule } from './api.ts'
import { observeCatalog } from '../message-catalog.ts'

const table: readonly (readonly [
  name: string,
  Rule['severity'],
  wait: string,
  condition: string,
  summary: string,
])[] = [
  ['needs-you', 'critical', '1m', 'settee_incident > 0', observeCatalog.format('rule.incident')],
  [
    'control-plane',
    'critical',
    '20s',
    'settee_module_problem > 0',
    observeCatalog.format('rule.controlPlane'),
  ],
  [
    'not-ready',
    'critical',
    '3m',
    'settee_ready{instance!=""} < 1',
    observeCatalog.format('rule.notReady'),
  ],
  [
    'phase-two-waits',
    'critical',
    '5m',
    'settee_tx_retrying > 0',
    observeCatalog.format('rule.phaseTwoWaits'),
  ],
  [
    'calls-fail',
    'warning',
    '3m',
    'settee_service_error_ratio > 0.1',
    observeCatalog.format('rule.callsFail'),
  ],
  [
    'calls-slow',
    'warning',
    '5m',
    'settee_service_p99_seconds > 2',
    observeCatalog.format('rule.callsSlow'),
  ],
  [
    'event-loop-late',
    'warning',
    '3m',
    'nodejs_eventloop_lag_p99_seconds > 0.5',
    observeCatalog.format('rule.eventLoopLate'),
  ],
  [
    'spans-refused',
    'warning',
    '5m',
    'rate(settee_observe_store_refused_requests_total[2m]) > 0',
    observeCatalog.format('rule.spansRefused'),
  ],
  [
    'metrics-refused',
    'warning',
    '5m',
    'rate(settee_observe_store_refused_points_total[3m]) > 0',
    observeCatalog.format('rule.metricsRefused'),
  ],
]

/**
 * The built-in rules ignore missing data, because a new installation has no applications and no
 * calls yet.
 */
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
