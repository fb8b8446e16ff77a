/** The metrics that every process has. */
import { defineMetrics, type Histogram, type Meter } from '@settee/kit/internal'
import type { JournalGroup } from '@settee/journal/internal'
import type { AppContext } from './module.ts'

export const metrics = defineMetrics({
  settee_ready: { type: 'gauge', summary: '1 if all modules are ready, otherwise 0.' },
  settee_incidents: { type: 'gauge', summary: 'Open incidents, which need an operator.' },
  settee_journal_bytes: {
    type: 'gauge',
    summary: 'Space that the journal occupies.',
    unit: 'bytes',
  },
  settee_journal_flushes_total: { type: 'counter', summary: 'Flushes of the journal to the disk.' },
  settee_http_request_seconds: {
    type: 'histogram',
    summary: 'Time to answer an API request, including the polls of event streams.',
    unit: 'seconds',
    labels: ['method', 'route', 'status'],
  },
  settee_admission_refused_total: {
    type: 'counter',
    summary: 'Connections that were refused.',
    labels: ['listener', 'reason'],
  },
  settee_tls_expiry_seconds: {
    type: 'gauge',
    summary: 'Time until the certificate or its authority expires.',
    unit: 'seconds',
  },
})

/**
 * Returns a meter for replicated state. Its gauges exist only on the leader, so that a sum over all
 * nodes is correct. On a follower the gauges are absent instead of 0, because a total would
 * otherwise jump from 0 when the node becomes the leader.
 */
export function leaderMeter({
  meter,
  cluster,
}: Pick<AppContext, 'meter'> & Partial<Pick<AppContext, 'cluster'>>): Meter {
  if (cluster === undefined) return meter
  return {
    counter: (name, options) => meter.counter(name, options),
    histogram: (name, options) => meter.histogram(name, options),
    gauge(name, options, read) {
      const registerOnLeader = (): void => {
        if (cluster.epoch === 0) return
        unsubscribe()
        meter.gauge(name, options, read)
      }
      const unsubscribe = cluster.onChange(registerOnLeader)
      registerOnLeader()
    },
  }
}

/** @param countIncidents returns the number of open incidents. */
export function measureProcess(ctx: AppContext, countIncidents: () => number): void {
  const { meter, notReadyReasons } = ctx
  metrics.register(meter, { settee_ready: () => (notReadyReasons().length === 0 ? 1 : 0) })
  metrics.register(leaderMeter(ctx), { settee_incidents: countIncidents })
}

export function measureJournal(ctx: AppContext, journals: JournalGroup): void {
  const meter = leaderMeter(ctx)
  journals.measure?.(meter)
  // Any stream gives the same statistics, because all streams share one log.
  const journal = journals.journal('changes')
  metrics.register(meter, {
    settee_journal_bytes: () => journal.stats().sizeBytes,
    settee_journal_flushes_total: () => journal.stats().flushCount,
  })
}

/**
 * Returns the latency histogram of a route for a status. Each is created when its status first
 * occurs.
 */
export function measureRoute(
  { meter }: AppContext,
  method: string,
  route: string,
): (status: number) => Histogram {
  const byStatus: Record<number, Histogram> = {}
  return (status) =>
    (byStatus[status] ??= metrics.bind(meter, 'settee_http_request_seconds', {
      method,
      route,
      status: String(status),
    }))
}
