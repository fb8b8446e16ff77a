/** What config measures: names, units, labels. */
import type { Meter } from '@settee/kit'
import { InstanceRow } from './api.ts'

export type ConfigMetrics = ReturnType<typeof measureConfig>

interface Counts {
  readonly documents: () => number
  readonly instances: (state: InstanceRow['state']) => number
}

export function measureConfig(meter: Meter, counts: Counts) {
  meter.gauge('settee_config_documents', { summary: 'Documents that are kept.' }, counts.documents)
  for (const state of InstanceRow.entries.state.options) {
    const summary = 'Connected instances, by whether they have the settings that they should.'
    meter.gauge('settee_config_instances', { summary, labels: { state } }, () =>
      counts.instances(state),
    )
  }
  const rolloutsEnded = (outcome: string) =>
    meter.counter('settee_config_rollouts_total', {
      summary: 'Rollouts that have ended.',
      labels: { outcome },
    })
  // A rise is seen only in what was there before.
  for (const outcome of ['released', 'takenBack', 'aborted']) rolloutsEnded(outcome)
  return {
    rolloutsEnded,
    releases: meter.counter('settee_config_releases_total', {
      summary: 'Versions that were made.',
    }),
    refusals: meter.counter('settee_config_refusals_total', {
      summary: 'Times that an instance has not applied its settings.',
    }),
    pushSeconds: meter.histogram('settee_config_push_seconds', {
      summary: 'From sending settings to their acknowledgement.',
      unit: 'seconds',
    }),
  }
}
