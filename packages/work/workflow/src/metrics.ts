/** The metrics of workflows. */
import { durationBuckets, type KindMetrics } from '@settee/durable/internal/server'
import { defineMetrics } from '@settee/kit/internal'

export const metrics = defineMetrics({
  settee_workflow_started_total: {
    type: 'counter',
    summary: 'Runs of workflows that were started, including new generations and retries.',
    labels: ['workflow'],
  },
  settee_workflow_ended_total: {
    type: 'counter',
    summary:
      'Runs that have ended: succeeded, compensated, failed, cancelled, terminated, continued or unreadable.',
    labels: ['workflow', 'outcome'],
  },
  settee_workflow_duration_seconds: {
    type: 'histogram',
    summary: 'Time from the start of a run to its end, in buckets from 10 ms to 30 days.',
    unit: 'seconds',
    labels: ['workflow'],
    buckets: durationBuckets,
  },
  settee_workflow_open: { type: 'gauge', summary: 'Number of workflows that have not ended.' },
  settee_workflow_dead: {
    type: 'gauge',
    summary: 'Number of workflows that workers have failed to run too often.',
  },
  settee_workflow_reported: {
    type: 'gauge',
    summary: 'Number of reported failures of workflows that no operator has handled yet.',
  },
  settee_workflow_blocked: {
    type: 'gauge',
    summary:
      'Number of workflows that need an operator because of their code, a failing step or an unused event.',
  },
})

export const workflowMetrics: KindMetrics = {
  measure: (meter, { open, dead, blocked, reported }) =>
    metrics.register(meter, {
      settee_workflow_open: open,
      settee_workflow_dead: dead,
      settee_workflow_blocked: blocked,
      settee_workflow_reported: reported,
    }),
  bindStarted: (meter, workflow) =>
    metrics.bind(meter, 'settee_workflow_started_total', { workflow }),
  bindEnded: (meter, workflow, outcome) =>
    metrics.bind(meter, 'settee_workflow_ended_total', { workflow, outcome }),
  bindDuration: (meter, workflow) =>
    metrics.bind(meter, 'settee_workflow_duration_seconds', { workflow }),
}
