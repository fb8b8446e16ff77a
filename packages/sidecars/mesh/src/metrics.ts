/** The metrics of the sidecar. */
import { defineMetrics } from '@settee/kit/internal'

export const metrics = defineMetrics({
  settee_mesh_request_seconds: {
    type: 'histogram',
    summary: 'Duration of a request in the sidecar, including all attempts.',
    unit: 'seconds',
    labels: ['route'],
  },
  settee_mesh_failures_total: {
    type: 'counter',
    summary: 'Failed requests. The cause is an error code of the sidecar, or "upstream".',
    labels: ['route', 'cause'],
  },
  settee_mesh_retries_total: {
    type: 'counter',
    summary: 'Further attempts of requests.',
    labels: ['route'],
  },
  settee_mesh_mirrored_total: {
    type: 'counter',
    summary: 'Requests that were chosen for the mirror; the outcome is "sent" or "skipped".',
    labels: ['route', 'outcome'],
  },
  settee_mesh_refused_connections_total: {
    type: 'counter',
    summary: 'Client connections that the sidecar closed because of a limit or invalid input.',
    labels: ['listener'],
  },
  settee_mesh_access_log_dropped_total: {
    type: 'counter',
    summary:
      'Lines of access logs that were lost. The destination was "slow", or a write "failed".',
    labels: ['cause'],
  },
  settee_mesh_filter_value: {
    type: 'gauge',
    summary: 'A counter or gauge that a WebAssembly filter has defined.',
    labels: ['filter', 'name'],
  },
  settee_mesh_filter_histogram: {
    type: 'histogram',
    summary: 'A histogram that a WebAssembly filter has defined, in the unit of that filter.',
    labels: ['filter', 'name'],
  },
  settee_mesh_config_refused: {
    type: 'gauge',
    summary: '1 while the newest configuration is refused and an earlier one is in force.',
  },
  settee_mesh_connections: { type: 'gauge', summary: 'Open client connections.' },
  settee_mesh_pending_requests: { type: 'gauge', summary: 'Requests that have not ended.' },
})
