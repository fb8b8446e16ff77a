/** What `guard` measures of each resource. It is read when somebody looks, and costs a call nothing. */
import type { Meter } from '@settee/kit'
import { openBreakersOf } from './core/breaker.ts'
import type { Resource } from './core/resource.ts'

export function measureResource(meter: Meter, resource: Resource): void {
  const of = (summary: string) => ({ summary, labels: { resource: resource.name } })
  meter.gauge('settee_guard_passed_total', of('Calls let in.'), () => resource.total.passedCount)
  meter.gauge('settee_guard_refused_total', of('Calls refused.'), () => resource.total.refusedCount)
  const monitored = of('Calls that a rule in monitor mode would have refused.')
  meter.gauge('settee_guard_monitored_total', monitored, () => resource.total.monitoredCount)
  const errors = of('Calls that have failed, without business errors.')
  meter.gauge('settee_guard_errors_total', errors, () => resource.total.errorCount)
  meter.gauge('settee_guard_running', of('Calls that run or wait.'), () => resource.runningCount)
  const open = of('Circuit breakers that are open or half open.')
  meter.gauge('settee_guard_open_breakers', open, () => openBreakersOf(resource).length)
}
