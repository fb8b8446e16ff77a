/**
 * A journal in memory, for tests and simulations. It has the ordering and the callbacks of the real
 * one. A test can flush it manually, make it fail or fill up, and drop its unflushed tail as in a
 * power loss.
 */
import {
  assert,
  durationOrZeroRange,
  numberOption,
  sizeRange,
  systemClock,
  type Clock,
} from '@settee/kit/internal'
import type { StreamCut } from './cut.ts'
import { badOption, journalError } from './errors.ts'
import { soleLeader } from './journal-group.ts'
import type {
  AppendOptions,
  Journal,
  JournalOwner,
  JournalState,
  JournalStats,
  Leader,
} from './journal.ts'
import { Linger } from './linger.ts'

export interface MemoryJournalOptions {
  /**
   * When records become durable: automatically in the next microtask, or when `flush` is called.
   */
  readonly flush?: 'auto' | 'manual'
  /** Limit of one record. Default 8 MiB. */
  readonly maxRecordBytes?: number
  /**
   * How long a record with the option `linger` delays the automatic flush. Default 0, so that a test
   * with a manual clock never waits for it.
   */
  readonly lingerMs?: number
  readonly clock?: Clock
}

export interface MemoryJournal extends Journal {
  /** Makes all appended records durable and notifies the owner. */
  flush(): void
  /** Loses the records that are not durable and closes; the journal may then be opened again. */
  crash(): void
  /** Simulates a failed flush. */
  fail(): void
  /** Becomes a follower of another process, and loses the records that are not durable. */
  follow(leader?: Leader): void
  /** Becomes the leader again. */
  lead(epoch: number): void
  /** Copies the durable state into `cut`. */
  copyTo(cut: StreamCut): void
  /** Switches between the states `full` and `open`. */
  setFull(isFull: boolean): void
}

/**
 * Creates a journal in memory, for tests. It flushes automatically or manually, and can simulate a
 * failure, a full disk or a crash. Records have up to 8 MiB.
 *
 * @throws SETTEE_JOURNAL_BAD_OPTION, naming the option and its value.
 */
export function createMemoryJournal(options: MemoryJournalOptions = {}): MemoryJournal {
  return new InMemoryJournal(options)
}

export class InMemoryJournal implements MemoryJournal {
  readonly allowsEarly: boolean = true
  readonly #isManual: boolean
  readonly #linger: Linger
  readonly #maxRecordBytes: number
  #state: JournalState = 'closed'
  #owner: JournalOwner | undefined
  /** The records after the snapshot. */
  #records: Uint8Array[] = []
  #snapshot: Uint8Array | undefined
  #snapshotIndex = 0
  #durableIndex = 0
  #bytesSinceSnapshot = 0
  #flushCount = 0
  #isFlushScheduled = false

  constructor(options: MemoryJournalOptions) {
    const { flush, maxRecordBytes, clock = systemClock } = options
    const lingerMs = numberOption('lingerMs', options.lingerMs, 0, durationOrZeroRange, badOption)
    this.#linger = new Linger(clock, lingerMs, () => this.expedite())
    this.#isManual = flush === 'manual'
    this.#maxRecordBytes = numberOption(
      'maxRecordBytes',
      maxRecordBytes,
      8 * 2 ** 20,
      sizeRange,
      badOption,
    )
  }

  open(owner: JournalOwner): Promise<void> {
    assert(this.#state === 'closed', 'the journal is open already')
    this.#owner = owner
    if (this.#snapshot !== undefined) owner.onSnapshot(this.#snapshotIndex, this.#snapshot)
    for (const [i, record] of this.#records.entries()) {
      owner.onRecord(this.#snapshotIndex + 1 + i, record)
    }
    this.lead(soleLeader.epoch)
    return Promise.resolve()
  }

  copyTo(cut: StreamCut): void {
    if (this.#snapshot !== undefined) cut.onSnapshot(this.#snapshotIndex, this.#snapshot)
    for (const one of this.#records.slice(0, this.#durableIndex - this.#snapshotIndex)) cut.add(one)
  }

  isCurrent(): boolean {
    return true
  }

  append(record: Uint8Array, options?: AppendOptions): number {
    this.#checkState(options?.reserve === true)
    if (record.length > this.#maxRecordBytes) {
      throw journalError(
        'SETTEE_JOURNAL_RECORD_TOO_LARGE',
        `a record of ${record.length} bytes is over the limit of ${this.#maxRecordBytes}`,
      )
    }
    this.#records.push(new Uint8Array(record))
    this.#bytesSinceSnapshot += record.length
    if (options?.linger !== true || !this.#linger.admit(record.length)) this.expedite()
    return this.#lastIndex
  }

  expedite(): void {
    if (this.#isManual || this.#isFlushScheduled) return
    this.#isFlushScheduled = true
    queueMicrotask(() => this.flush())
  }

  flush(): void {
    this.#linger.stop()
    this.#isFlushScheduled = false
    const isUsable = this.#state === 'open' || this.#state === 'full'
    if (!isUsable || this.#durableIndex === this.#lastIndex) return
    this.#durableIndex = this.#lastIndex
    this.#flushCount++
    this.#owner!.onDurable(this.#durableIndex)
  }

  saveSnapshot(index: number, bytes: Uint8Array): Promise<void> {
    assert(index > 0 && index <= this.#durableIndex, 'a snapshot must cover only durable records')
    this.#records.splice(0, index - this.#snapshotIndex)
    this.#snapshot = new Uint8Array(bytes)
    this.#snapshotIndex = index
    this.#bytesSinceSnapshot = this.#records.reduce((sum, record) => sum + record.length, 0)
    return Promise.resolve()
  }

  stats(): JournalStats {
    return {
      state: this.#state,
      firstIndex: this.#snapshotIndex + 1,
      lastIndex: this.#lastIndex,
      durableIndex: this.#durableIndex,
      snapshotIndex: this.#snapshotIndex,
      bytesSinceSnapshot: this.#bytesSinceSnapshot,
      sizeBytes: this.#bytesSinceSnapshot + (this.#snapshot?.length ?? 0),
      flushCount: this.#flushCount,
    }
  }

  close(): Promise<void> {
    this.flush()
    this.#state = 'closed'
    return Promise.resolve()
  }

  crash(): void {
    this.#loseUnflushed()
    this.#state = 'closed'
  }

  fail(): void {
    this.#state = 'failed'
    this.#owner!.onFailed(journalError('SETTEE_JOURNAL_FAILED', 'the journal in memory failed'))
  }

  follow(leader?: Leader): void {
    this.#loseUnflushed()
    this.#state = 'following'
    this.#owner!.onFollow?.(leader)
  }

  lead(epoch: number): void {
    this.#state = 'open'
    this.#owner!.onLead?.(epoch)
  }

  setFull(isFull: boolean): void {
    this.#state = isFull ? 'full' : 'open'
  }

  #loseUnflushed(): void {
    this.#linger.stop()
    this.#records.length = this.#durableIndex - this.#snapshotIndex
  }

  get #lastIndex(): number {
    return this.#snapshotIndex + this.#records.length
  }

  #checkState(mayUseReserve: boolean): void {
    if (this.#state === 'open' || (this.#state === 'full' && mayUseReserve)) return
    if (this.#state === 'full') {
      throw journalError('SETTEE_JOURNAL_FULL', 'the journal in memory was set to be full')
    }
    if (this.#state === 'failed') {
      throw journalError('SETTEE_JOURNAL_FAILED', 'the journal in memory has failed')
    }
    if (this.#state === 'following') {
      throw journalError('SETTEE_JOURNAL_NOT_LEADER', 'the journal in memory was set to follow')
    }
    throw journalError('SETTEE_JOURNAL_CLOSED', 'the journal in memory is not open')
  }
}
