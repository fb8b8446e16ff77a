/** What the journal measures. */
import type { Meter } from '@settee/kit'
import type { Batch } from './batch.ts'

/** Told of each batch that has become durable, and of how long that took. */
export type OnFlush = (
  batch: Pick<Batch, 'length' | 'firstIndex' | 'lastIndex'>,
  durationMs: number,
) => void

/** For whatever stands behind the port. */
export function measureFlushes(meter: Meter): OnFlush {
  const seconds = meter.histogram('settee_journal_flush_seconds', {
    summary: 'Time to write a batch and make it durable.',
    unit: 'seconds',
  })
  const bytes = meter.histogram('settee_journal_batch_bytes', {
    summary: 'Size of what shares a flush.',
    unit: 'bytes',
  })
  const records = meter.histogram('settee_journal_batch_records', {
    summary: 'Records that share a flush.',
  })
  return ({ length, firstIndex, lastIndex }, durationMs) => {
    seconds.record(durationMs / 1000)
    bytes.record(length)
    records.record(lastIndex - firstIndex + 1)
  }
}
