/** The metrics of the gateway. */
import { defineMetrics } from '@settee/kit'

export const metrics = defineMetrics({
  settee_gateway_links: { type: 'gauge', summary: 'Open links to a site.', labels: ['site'] },
  settee_gateway_refused_connections_total: {
    type: 'counter',
    summary: 'Connections to the port for links that were refused.',
  },
  settee_gateway_config_refused: {
    type: 'gauge',
    summary: '1 while the newest configuration is refused and an earlier one is in force.',
  },
  settee_gateway_certificate_remaining_seconds: {
    type: 'gauge',
    summary: "Time until the gateway's certificate for links expires.",
    unit: 'seconds',
  },
})
