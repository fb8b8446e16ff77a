/** The metrics of the remoting listener. */
import { defineMetrics } from '@settee/kit/internal'

// prettier-ignore
export const metrics = defineMetrics({
  settee_mq_remoting_connections: { type: 'gauge', summary: 'Connections of remoting clients.' },
  settee_mq_remoting_requests_total: { type: 'counter', summary: 'Requests of remoting clients.' },
  settee_mq_remoting_refusals_total: { type: 'counter', labels: ['response'],
    summary: 'Refused requests of remoting clients, including one-way requests.' },
  settee_mq_remoting_checks_total: { type: 'counter',
    summary: 'Transaction checks sent to remoting producers.' },
  settee_mq_remoting_dropped_traces_total: { type: 'counter',
    summary: 'Trace messages of remoting clients that were dropped because their topic does not exist.' },
})
