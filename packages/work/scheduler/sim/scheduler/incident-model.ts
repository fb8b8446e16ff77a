/** Checks that work without a worker, and times missed by a schedule change, raise incidents. */
import type { Incident as ReportedIncident } from '@settee/boot'
import type { Job } from '../../src/core/state.ts'
import { incidentDelayMs } from '../../src/admin/status.ts'
import { JobMonitor } from '../../src/admin/monitor.ts'
import type { Scheduler } from '../../src/server/scheduler.ts'
import type { World } from './world.ts'

type Incident = Omit<ReportedIncident, 'module'>

/** Kinds for which one incident covers many jobs, and names only the first. */
const sharedKinds = new Set(['crowded', 'ahead', 'unplanned', 'noMatch', 'noWorker'])

export function checkIncidents(world: World, scheduler: Scheduler): void {
  const incidents = readIncidents(scheduler)
  for (const job of scheduler.state.jobs.values()) {
    if (!isStranded(scheduler, job)) continue
    const isReported = incidents.some(
      ({ id, kind, values }) =>
        sharedKinds.has(kind) ||
        id === `job:undeclared:${job.name}` ||
        values['handler'] === job.policy.handler,
    )
    world.check(isReported, 'work without a worker is reported', job.name)
    world.count('jobs reported without a worker')
  }
  for (const entries of scheduler.state.ended.values()) {
    for (const { id, job, phase, count, scheduledAt } of entries) {
      if (phase !== 'missed' || count > 0) continue
      const isReplayed = entries.some((one) => one.id > id && one.scheduledAt === scheduledAt)
      const isReported = incidents.some((one) => one.id === `job:missed:${id}`)
      world.check(
        isReported || isReplayed,
        'a time missed by a schedule change is reported',
        job.name,
      )
    }
  }
}

function isStranded({ roster }: Scheduler, job: Job): boolean {
  if (job.isPaused || roster.poolOf(job.policy).members.length > 0) return false
  const firings = [...(job.backlog?.firings ?? [])]
  return job.plan === 'due' || firings.some(({ phase }) => phase === 'queued' || phase === 'active')
}

/**
 * Returns the incidents after a minute without change. Simulating it would double a seed's cost.
 */
function readIncidents(scheduler: Scheduler): readonly Incident[] {
  const steadyMs = { value: scheduler.steadyMs, writable: true }
  // A method that reads a private field must run on the scheduler itself.
  const findStopReason = { value: scheduler.findStopReason.bind(scheduler) }
  const later = Object.create(scheduler, { steadyMs, findStopReason }) as Scheduler & {
    steadyMs: number
  }
  const monitor = new JobMonitor(later)
  monitor.start()
  Object.assign(later, { steadyMs: later.steadyMs + incidentDelayMs })
  const incidents = monitor.incidents()
  monitor.stop()
  return incidents
}
