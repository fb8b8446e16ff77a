/** The metrics of sagas. */
import { defineMetrics, type Meter } from '@settee/kit/internal'

const durationBuckets: readonly number[] = [
  0.01, 0.03, 0.1, 0.3, 1, 3, 10, 30, 60, 300, 900, 3600, 21_600, 86_400, 259_200, 604_800,
  2_592_000,
]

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
  settee_saga_blocked: {
    type: 'gauge',
    summary: 'Number of sagas that need an operator because of a failing step or an unused event.',
  },
  settee_saga_troubled: { type: 'gauge', summary: 'Deprecated: use settee_saga_blocked.' },
})

/** Functions that return the current numbers of sagas. */
export type SagaCounts = Readonly<Record<'open' | 'dead' | 'blocked', () => number>>

export function measureSagas(meter: Meter, { open, dead, blocked }: SagaCounts): void {
  metrics.register(meter, {
    settee_saga_open: open,
    settee_saga_dead: dead,
    settee_saga_blocked: blocked,
    settee_saga_troubled: blocked,
  })
}
