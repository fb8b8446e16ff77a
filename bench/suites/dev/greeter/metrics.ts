/** The metrics of greeter. */
import { defineMetrics, type Counter, type Meter } from '@settee/kit/internal'

const metrics = defineMetrics({
  settee_greeter_users: { type: 'gauge', summary: 'Users whose greetings are counted.' },
  settee_greeter_greetings_total: { type: 'counter', summary: 'Greetings given.' },
})

export interface GreeterMetrics {
  readonly greetings: Counter
}

export function createMetrics(meter: Meter, countUsers: () => number): GreeterMetrics {
  metrics.register(meter, { settee_greeter_users: countUsers })
  return { greetings: metrics.bind(meter, 'settee_greeter_greetings_total') }
}
