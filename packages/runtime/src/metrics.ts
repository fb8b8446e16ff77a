/** The metrics of the runtime. */
import { defineMetrics } from '@settee/kit'

export const metrics = defineMetrics({
  settee_runtime_undelivered_events_total: {
    type: 'counter',
    summary:
      'Events that were dropped, have expired, or went to a dead-letter topic after failing.',
    labels: ['topic', 'cause'],
  },
})
