/**
 * The records that a leader has accepted but not yet written, in batches. The first batch may be in
 * flight.
 */
import { journalError } from '@settee/journal/internal'
import type { ByteWriter } from '@settee/wire/internal'
import { beginBatch, encodeRecord } from '../../protocol/batch.ts'
import type { ConfirmCallback, Stream } from './stream.ts'

export interface PendingBatch {
  readonly writer: ByteWriter
  /** The number of records of each stream in this batch. */
  readonly counts: Map<Stream, number>
  readonly waiters: ConfirmCallback[]
  /** When the batch was sent, in monotonic ms. No record is added afterwards. */
  sentAtMs: number | undefined
  /** Whether the batch is sent without delay. Otherwise all its records linger. */
  isForced: boolean
}

/** The size limit of a batch. A larger record gets a batch of its own. */
const maxBatchBytes = 2 ** 20
/** These two limits are the same as in the file journal. */
const maxRecordBytes = 8 * 2 ** 20
const maxQueuedBytes = 16 * 2 ** 20

export class Outbox {
  readonly batches: PendingBatch[] = []

  /** @throws SETTEE_JOURNAL_RECORD_TOO_LARGE, SETTEE_JOURNAL_BUSY. */
  add(stream: Stream, record: Uint8Array): void {
    if (record.length > maxRecordBytes) {
      const message = `a record has ${record.length} bytes; ${maxRecordBytes} are allowed`
      throw journalError('SETTEE_JOURNAL_RECORD_TOO_LARGE', message)
    }
    let queuedBytes = 0
    for (const { writer } of this.batches) queuedBytes += writer.length
    if (queuedBytes > maxQueuedBytes) {
      const message = `${queuedBytes} bytes are queued for the journal; try again in a moment`
      throw journalError('SETTEE_JOURNAL_BUSY', message)
    }
    const { writer, counts } = this.next(record.length)
    encodeRecord(writer, stream.name, record)
    counts.set(stream, (counts.get(stream) ?? 0) + 1)
  }

  /** Makes all queued records due. */
  force(): void {
    const last = this.batches.at(-1)
    if (last !== undefined) last.isForced = true
  }

  /** Returns the batch to send next, unless it lingers. */
  findDue(): PendingBatch | undefined {
    const [first] = this.batches
    return this.batches.length > 1 || first?.isForced ? first : undefined
  }

  /** Returns the last batch if it is unsent and has room; otherwise starts a new batch. */
  next(sizeBytes: number): PendingBatch {
    const last = this.batches.at(-1)
    const isOpen = last !== undefined && last.sentAtMs === undefined
    if (isOpen && last.writer.length + sizeBytes <= maxBatchBytes) return last
    const pending: PendingBatch = {
      writer: beginBatch(),
      counts: new Map(),
      waiters: [],
      sentAtMs: undefined,
      isForced: false,
    }
    this.batches.push(pending)
    return pending
  }
}
