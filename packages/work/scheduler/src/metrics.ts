/**
 * The metrics of the scheduler and of workers. Scheduler metrics have no job label, because there
 * may be 200,000 jobs. Worker metrics are labelled by handler.
 */
import { defineMetrics, type Histogram, type Meter } from '@settee/kit/internal'
import { isDroppedTime } from './core/ended-lists.ts'
import { dueAtOf } from './core/history.ts'
import type { Roster } from './core/roster.ts'
import type { Firing, ShardRun, State } from './core/state.ts'

export const metrics = defineMetrics({
  settee_job_jobs: { type: 'gauge', summary: 'Number of jobs.' },
  settee_job_workers: {
    type: 'gauge',
    summary: 'Number of workers that have not been declared dead.',
  },
  settee_job_open_firings: { type: 'gauge', summary: 'Number of firings that have not ended.' },
  settee_job_evicted_firings: {
    type: 'gauge',
    summary: 'Number of open firings that are in the table instead of memory.',
  },
  settee_job_unreadable_firings: {
    type: 'gauge',
    summary: 'Number of open firings that are known to have a missing or damaged row.',
  },
  settee_job_evictions_total: { type: 'counter', summary: 'Firings that were moved to the table.' },
  settee_job_loads_total: { type: 'counter', summary: 'Firings that were loaded from the table.' },
  settee_job_table_failures_total: {
    type: 'counter',
    summary: 'Rows that were found missing or damaged, and operations on the table that failed.',
    labels: ['cause'],
  },
  settee_job_running: { type: 'gauge', summary: 'Number of runs that are assigned to a worker.' },
  settee_job_dead: {
    type: 'gauge',
    summary: 'Number of runs that have failed permanently and need an operator.',
  },
  settee_job_firings_total: {
    type: 'counter',
    summary: 'Firings that have ended or died, and scheduled times that were skipped or missed.',
    labels: ['outcome'],
  },
  settee_job_delay_seconds: {
    type: 'histogram',
    summary: 'Delay from the due time of a firing to the first start of a run.',
    unit: 'seconds',
  },
  settee_job_limit_used: {
    type: 'gauge',
    summary: 'Permits of a limit that are in use.',
    labels: ['limit'],
  },
  settee_job_limit_waiting: {
    type: 'gauge',
    summary: 'Steps and runs that wait for a permit.',
    labels: ['limit'],
  },
  settee_partition_partitions: { type: 'gauge', summary: 'Number of partitions.' },
  settee_partition_leaders: {
    type: 'gauge',
    summary: 'Number of partitions that this node leads.',
  },
  settee_partition_unreachable: {
    type: 'gauge',
    summary: 'Number of partitions that do not answer. Gauges keep their last values from them.',
  },
  settee_partition_outbox_messages: {
    type: 'gauge',
    summary: 'Number of messages between workflows that are on their way to another partition.',
  },
  settee_job_run_seconds: {
    type: 'histogram',
    summary: 'Duration of one attempt of a handler.',
    unit: 'seconds',
    labels: ['handler', 'outcome'],
  },
})

export interface Measures {
  countFiring(firing: Firing): void
  countCancelled(count: number): void
  countRun(run: ShardRun): void
}

const outcomes = ['succeeded', 'dead', 'cancelled', 'replaced', 'skipped', 'missed']

const sizeOf = (collection: { readonly size: number }) => (): number => collection.size

export function measureScheduler(meter: Meter, state: State, roster: Roster): Measures {
  const { jobs, stubs, blocks, leases } = state
  metrics.register(meter, {
    settee_job_jobs: sizeOf(jobs),
    settee_job_workers: sizeOf(roster.members),
    settee_job_open_firings: () => state.openCount,
    settee_job_evicted_firings: () => stubs.size + blocks.openCount,
    settee_job_running: sizeOf(leases.leased),
    settee_job_dead: () => leases.dead.size + blocks.deadCount,
  })
  const counters = new Map(
    outcomes.map((outcome) => [
      outcome,
      metrics.bind(meter, 'settee_job_firings_total', { outcome }),
    ]),
  )
  const delay = metrics.bind(meter, 'settee_job_delay_seconds')
  return {
    countFiring: (firing) =>
      counters.get(isDroppedTime(firing) ? 'cancelled' : firing.phase)?.add(firing.count),
    countCancelled: (count) => counters.get('cancelled')!.add(count),
    countRun({ phase, stop, attempts, firing }) {
      if (phase !== 'leased' || stop !== '' || attempts.length > 1 || firing.cause === 'step')
        return
      delay.record(Math.max(attempts[0]!.startedAt - dueAtOf(firing), 0) / 1000)
    },
  }
}

export interface EvictionMeasures {
  readonly countEvictions: (count: number) => void
  readonly countLoads: (count: number) => void
  readonly countFailure: (cause: 'missing' | 'damaged' | 'table') => void
}

export function measureEviction(meter: Meter, countUnreadable: () => number): EvictionMeasures {
  metrics.register(meter, { settee_job_unreadable_firings: countUnreadable })
  const evictions = metrics.bind(meter, 'settee_job_evictions_total')
  const loads = metrics.bind(meter, 'settee_job_loads_total')
  const bind = (cause: string) => metrics.bind(meter, 'settee_job_table_failures_total', { cause })
  const failures = { missing: bind('missing'), damaged: bind('damaged'), table: bind('table') }
  return {
    countEvictions: (count) => evictions.add(count),
    countLoads: (count) => loads.add(count),
    countFailure: (cause) => failures[cause].add(),
  }
}

export function measureHandler(meter: Meter, handler: string): Record<'ok' | 'failed', Histogram> {
  const secondsOf = (outcome: string) =>
    metrics.bind(meter, 'settee_job_run_seconds', { handler, outcome })
  return { ok: secondsOf('ok'), failed: secondsOf('failed') }
}
