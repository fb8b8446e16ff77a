/** What is measured. The scheduler names no job, of which there may be 200,000; workers name their handlers. */
import type { Histogram, Meter } from '@settee/kit'
import { dueAtOf } from './core/memory.ts'
import type { Roster } from './core/roster.ts'
import type { Firing, Run, State } from './core/state.ts'

export interface Measures {
  countFiring(firing: Firing): void
  countRun(run: Run): void
}

const outcomes = ['succeeded', 'dead', 'cancelled', 'replaced', 'skipped', 'missed']

export function measureScheduler(
  meter: Meter,
  { jobs, firings, leases }: State,
  roster: Roster,
): Measures {
  const gauge = (name: string, summary: string, of: { readonly size: number }) =>
    meter.gauge(name, { summary }, () => of.size)
  gauge('settee_job_jobs', 'Jobs that the scheduler has.', jobs)
  gauge('settee_job_workers', 'Workers that are not declared dead.', roster.members)
  gauge('settee_job_open_firings', 'Firings that have not ended.', firings)
  gauge('settee_job_running', 'Runs that a worker has.', leases.leased)
  gauge('settee_job_dead', 'Runs that have failed for good, and wait for a person.', leases.dead)
  const summary = 'Firings that have ended or died, and times that were left out.'
  const counters = new Map(
    outcomes.map((outcome) => [
      outcome,
      meter.counter('settee_job_firings_total', { summary, labels: { outcome } }),
    ]),
  )
  const delay = meter.histogram('settee_job_delay_seconds', {
    summary: 'From the time of a firing to the first start of a run.',
    unit: 'seconds',
  })
  return {
    countFiring: ({ phase, count }) => counters.get(phase)?.add(count),
    countRun({ phase, stop, attempts, firing }) {
      if (phase !== 'leased' || stop !== '' || attempts.length > 1 || firing.cause === 'step')
        return
      delay.record(Math.max(attempts[0]!.startedAt - dueAtOf(firing), 0) / 1000)
    },
  }
}

export function measureHandler(meter: Meter, handler: string): Record<'ok' | 'failed', Histogram> {
  const secondsOf = (outcome: string) =>
    meter.histogram('settee_job_run_seconds', {
      summary: 'Time that a handler has taken for an attempt.',
      unit: 'seconds',
      labels: { handler, outcome },
    })
  return { ok: secondsOf('ok'), failed: secondsOf('failed') }
}
