/** The journal's metrics. */
import { defineMetrics, type Meter } from '@settee/kit/internal'
import type { Batch } from './batch.ts'

export const metrics = defineMetrics({
  settee_journal_flush_seconds: {
    type: 'histogram',
    summary: 'Time to write a batch and make it durable.',
    unit: 'seconds',
  },
  settee_journal_flush_pending_seconds: {
    type: 'gauge',
    summary: "Age of the journal's oldest unfinished flush; 0 if there is none.",
    unit: 'seconds',
  },
  settee_disk_pending_seconds: {
    type: 'gauge',
    summary:
      'Age of the oldest unfinished flush or other call to the disk of the data folder, in whole seconds.',
    unit: 'seconds',
  },
  settee_journal_batch_bytes: {
    type: 'histogram',
    summary: 'Bytes written per flush.',
    unit: 'bytes',
  },
  settee_journal_batch_records: { type: 'histogram', summary: 'Records written per flush.' },
})

/** Called with each batch that has become durable, and the duration of its flush. */
export type OnFlush = (
  batch: Pick<Batch, 'length' | 'firstIndex' | 'lastIndex'>,
  durationMs: number,
) => void

/**
 * Creates the flush metrics, for any implementation of the journal.
 *
 * @param findPendingMs returns the age of the oldest unfinished flush, or 0.
 */
export function measureFlushes(meter: Meter, findPendingMs?: () => number): OnFlush {
  if (findPendingMs !== undefined)
    metrics.register(meter, { settee_journal_flush_pending_seconds: () => findPendingMs() / 1000 })
  const seconds = metrics.bind(meter, 'settee_journal_flush_seconds')
  const bytes = metrics.bind(meter, 'settee_journal_batch_bytes')
  const records = metrics.bind(meter, 'settee_journal_batch_records')
  return ({ length, firstIndex, lastIndex }, durationMs) => {
    seconds.record(durationMs / 1000)
    bytes.record(length)
    records.record(lastIndex - firstIndex + 1)
  }
}
