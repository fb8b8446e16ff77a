/** What every process measures, whatever runs in it. */
import type { Histogram } from '@settee/kit'
import type { JournalGroup } from '@settee/journal'
import type { House } from './module.ts'

/** @param countNeeds how many things wait for a person. */
export function measureHouse({ meter, troubles }: House, countNeeds: () => number): void {
  const ready = { summary: '1 when all parts can work, else 0.' }
  meter.gauge('settee_ready', ready, () => (troubles().length === 0 ? 1 : 0))
  meter.gauge('settee_needs', { summary: 'What waits for a person.' }, countNeeds)
}

export function measureJournal({ meter }: House, journals: JournalGroup): void {
  journals.measure?.(meter)
  // Any stream: they share one log.
  const journal = journals.journal('changes')
  const size = { summary: 'Space that the journal occupies.', unit: 'bytes' }
  meter.gauge('settee_journal_bytes', size, () => journal.stats().sizeBytes)
  const flushes = { summary: 'Flushes of the journal to the disk.' }
  meter.gauge('settee_journal_flushes_total', flushes, () => journal.stats().flushCount)
}

/** Seconds of the requests of a route by their status, each bound when it first comes. */
export function measureRoute(
  { meter }: House,
  method: string,
  route: string,
): (status: number) => Histogram {
  const byStatus: Record<number, Histogram> = {}
  return (status) =>
    (byStatus[status] ??= meter.histogram('settee_http_request_seconds', {
      summary: 'Time to answer a request of the API, also one for an event stream.',
      unit: 'seconds',
      labels: { method, route, status: String(status) },
    }))
}
