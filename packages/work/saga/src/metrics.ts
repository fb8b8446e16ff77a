/** The metrics of sagas. */
import { durationBuckets, type KindMetrics } from '@settee/durable/internal/server'
import { defineMetrics } from '@settee/kit/internal'

export const metrics = defineMetrics({
  settee_saga_started_total: {
    type: 'counter',
    summary: 'Sagas that were started.',
    labels: ['saga'],
  },
  settee_saga_ended_total: {
    type: 'counter',
    summary: 'Sagas that have ended: succeeded, compensated, failed, abandoned or unreadable.',
    labels: ['saga', 'outcome'],
  },
  settee_saga_duration_seconds: {
    type: 'histogram',
    summary: 'Time from the start of a saga to its end, in buckets from 10 ms to 30 days.',
    unit: 'seconds',
    labels: ['saga'],
    buckets: durationBuckets,
  },
  settee_saga_open: { type: 'gauge', summary: 'Number of sagas that have not ended.' },
  settee_saga_dead: {
    type: 'gauge',
    summary: 'Number of sagas that workers have failed to run too often.',
  },
  settee_saga_reported: {
    type: 'gauge',
    summary: 'Number of reported failures of sagas that no operator has handled yet.',
  },
  settee_saga_blocked: {
    type: 'gauge',
    summary: 'Number of sagas that need an operator because of a failing step or an unused event.',
  },
})

export const sagaMetrics: KindMetrics = {
  measure: (meter, { open, dead, blocked, reported }) =>
    metrics.register(meter, {
      settee_saga_open: open,
      settee_saga_dead: dead,
      settee_saga_blocked: blocked,
      settee_saga_reported: reported,
    }),
  bindStarted: (meter, saga) => metrics.bind(meter, 'settee_saga_started_total', { saga }),
  bindEnded: (meter, saga, outcome) =>
    metrics.bind(meter, 'settee_saga_ended_total', { saga, outcome }),
  bindDuration: (meter, saga) => metrics.bind(meter, 'settee_saga_duration_seconds', { saga }),
}
