/**
 * The journal on disk: preallocated segments, one flush in flight, group commit.
 *
 *   append ─▶ batch (arena) ─▶ write + flush ─▶ onDurable(index)
 *              ▲     while that runs, the next batch fills: no timer, no waiting
 *
 * The flush starts at the end of the event loop turn in which the first record arrived, so that all
 * records of that turn share it. A batch belongs to one segment. The next segment is created in the
 * background when half of the current one is used. If that fails for lack of space, the journal is
 * `full`: ordinary records are refused, and those with `reserve` use the remaining space. A record
 * with `linger` joins the batch, but starts no flush.
 *
 * A failed write or flush is final, because the kernel may have dropped the pages and would report
 * success the next time. The journal is then `failed`, and a restart recovers what is really on the
 * disk.
 */
import path from 'node:path'
import { assert, isSetteeError, messageOf, Queue } from '@settee/kit/internal'
import { Batch } from './batch.ts'
import { alignBatch, recordHeaderBytes } from './batch-format.ts'
import { journalError } from './errors.ts'
import { isLegacyFormatError } from './file-format.ts'
import {
  resolveOptions,
  maxSpaceForRecord,
  type FileJournalOptions,
} from './file-journal-options.ts'
import { isOutOfDescriptors, isNoSpace } from './file-errors.ts'
import { writeFully } from './files.ts'
import type { AppendOptions, Journal, JournalOwner, JournalState, JournalStats } from './journal.ts'
import { soleLeader } from './journal-group.ts'
import { migrateInPlace } from './legacy/in-place.ts'
import { Linger } from './linger.ts'
import { describeOpenError } from './open-error.ts'
import { recoverLog, type RecoveredLog, type SegmentRetainer } from './recovery.ts'
import { segmentHeaderBytes } from './segment-header.ts'
import { writeSegmentLink, writeProof } from './segment.ts'
import {
  SegmentSupply,
  toLogTail,
  type LogTail,
  type SegmentSupplyOptions,
} from './segment-supply.ts'
import { parseSnapshotName, snapshotSize, writeSnapshot, type LogStart } from './snapshot-file.ts'
import type { OnFlush } from './metrics.ts'

/**
 * Creates a durable log in its own directory, for one state machine; pass it to
 * {@link createReplica}. Acknowledged records survive a kill, a crash and a power loss. For several
 * state machines in a process, use {@link createFileJournalGroup}.
 *
 * ```ts
 * const journal = createFileJournal({ dir: 'state/counter' })
 * const replica = createReplica({ journal, machine: counter, onFailed: () => process.exit(1) })
 * ```
 *
 * Nothing is opened before the replica starts. Defaults: segments of 64 MiB, records up to 8 MiB,
 * snapshots up to 1 GiB. A journal of release 0157875 is migrated when it is opened; its files are
 * kept in the subdirectory `original`.
 *
 * @throws SETTEE_JOURNAL_BAD_OPTION, naming the option and its value.
 */
export function createFileJournal(options: FileJournalOptions): Journal {
  return new StandaloneFileJournal(resolveOptions(options))
}

export class FileJournal implements Journal {
  readonly allowsEarly: boolean = true
  /** An optional callback for metrics. */
  onFlush: OnFlush | undefined
  /** Must be set before the journal is opened. */
  protected retainer: SegmentRetainer | undefined
  readonly #options: Required<FileJournalOptions>
  #state: JournalState = 'closed'
  /** The error (no disk space, or no file descriptor) that made the journal full. */
  #fullCause: unknown
  #owner: JournalOwner | undefined
  #unlock: (() => Promise<void>) | undefined
  #supply: SegmentSupply | undefined
  #closing: Promise<void> | undefined

  /** The segments with records, oldest first. The last one is being filled. */
  #tails: LogTail[] = []
  /** The offset after the last record, durable or not. */
  #tailAt = 0
  /** The segment and offset at which the last durable batch ends. */
  #flushedEnd!: { tail: LogTail; end: number }
  #lastIndex = 0
  #durableIndex = 0
  /** Flushes continue until this record is durable. Later records linger. */
  #forcedIndex = 0
  readonly #linger: Linger

  /**
   * The batches that wait for a flush, excluding the batch that is being flushed. Only the last
   * batch may still grow.
   */
  readonly #batches = new Queue<Batch>()
  #openBatch: Batch | undefined
  #spareBatch: Batch | undefined
  #queuedBytes = 0
  #isFlushing = false
  #isWriting = false
  #writeStartMs = 0
  #flushCount = 0
  #onIdle: (() => void) | undefined

  #snapshotIndex = 0
  #snapshotBytes = 0
  #bytesSinceSnapshot = 0
  #pendingSnapshot: Promise<void> | undefined

  constructor(options: Required<FileJournalOptions>) {
    this.#options = options
    this.#linger = new Linger(options.clock, options.lingerMs, () => this.expedite())
  }

  async open(owner: JournalOwner): Promise<void> {
    assert(this.#owner === undefined, 'a journal can be opened only once')
    this.#owner = owner
    const { dir, files, segmentBytes } = this.#options
    try {
      await files.makeDir(dir)
      this.#unlock = await files.lockDir(dir)
      this.#start(await this.recover(this.#options, owner))
    } catch (error) {
      await this.#release()
      throw describeOpenError(dir, segmentBytes, error)
    }
    owner.onLead?.(soleLeader.epoch)
  }

  isCurrent(): boolean {
    return true
  }

  append(record: Uint8Array, options?: AppendOptions): number {
    if (this.#state !== 'open') this.#checkState(options?.reserve === true)
    this.#checkSize(record.length)
    const end = this.#tailAt + maxSpaceForRecord(record.length)
    if (end > this.#tails.at(-1)!.sizeBytes) this.#startNextSegment()
    const batch = this.#openBatch ?? this.#startBatch()
    const lengthBefore = batch.length
    batch.add(record)
    this.retainer?.onPlace(batch.tail.sequence, batch.at + lengthBefore)
    this.#lastIndex = batch.lastIndex
    this.#tailAt = batch.at + batch.length
    this.#queuedBytes += batch.length - lengthBefore
    this.#bytesSinceSnapshot += recordHeaderBytes + record.length
    if (this.#tailAt * 2 > batch.tail.sizeBytes) this.#supply!.prepare()
    const mayLinger =
      options?.linger === true && this.#queuedBytes * 2 < this.#options.maxQueuedBytes
    if (!mayLinger || !this.#linger.admit(record.length)) this.expedite()
    return batch.lastIndex
  }

  expedite(): void {
    this.#linger.reset()
    this.#forcedIndex = this.#lastIndex
    if (!this.#isFlushing && this.#batches.length > 0) this.#scheduleFlush()
  }

  saveSnapshot(index: number, bytes: Uint8Array): Promise<void> {
    assert(index > 0 && index <= this.#durableIndex, 'a snapshot must cover only durable records')
    assert(index >= this.#snapshotIndex, 'a snapshot must not be older than the previous one')
    assert(this.#pendingSnapshot === undefined, 'only one snapshot can be saved at a time')
    this.#pendingSnapshot = this.#saveSnapshot(index, bytes).finally(() => {
      this.#pendingSnapshot = undefined
    })
    return this.#pendingSnapshot
  }

  stats(): JournalStats {
    const segmentsBytes = this.#tails.reduce((sum, tail) => sum + tail.sizeBytes, 0)
    return {
      state: this.#state,
      firstIndex: this.#tails[0]?.firstIndex ?? this.#lastIndex + 1,
      lastIndex: this.#lastIndex,
      durableIndex: this.#durableIndex,
      snapshotIndex: this.#snapshotIndex,
      bytesSinceSnapshot: this.#bytesSinceSnapshot,
      sizeBytes: segmentsBytes + (this.#supply?.spareBytes ?? 0) + this.#snapshotBytes,
      flushCount: this.#flushCount,
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  /** Whether all unflushed records are waiting for disk space. */
  get isStuck(): boolean {
    const next = this.#batches.peek()
    const isOldestUnflushed = next !== undefined && next.firstIndex === this.#durableIndex + 1
    return this.#state === 'full' && isOldestUnflushed && next.tail.segment === undefined
  }

  /** The age of the flush in flight; 0 if there is none. */
  get pendingFlushMs(): number {
    return this.#isWriting ? this.#options.clock.monotonic() - this.#writeStartMs : 0
  }

  /** Why new work is refused until there is disk space or a file descriptor; else undefined. */
  get fullReason(): string | undefined {
    return this.#state === 'full'
      ? fullError(this.#options.dir, this.#fullCause).message
      : undefined
  }

  get flushedEnd(): { readonly segment: number; readonly position: number } | undefined {
    if (this.#tails.length === 0) return undefined
    return { segment: this.#flushedEnd.tail.sequence, position: this.#flushedEnd.end }
  }

  /** The oldest segment that a restart reads. */
  get firstReplayedSegment(): number {
    return this.#tails[0]?.sequence ?? 0
  }

  /**
   * Returns the position from which the log must be read to reach the durable record at `index`.
   */
  locate(index: number): LogStart {
    return toLogStart(this.#findFirstNeeded(index - 1))
  }

  /** Recovers the log from the locked directory. */
  protected recover(
    options: Required<FileJournalOptions>,
    owner: JournalOwner,
  ): Promise<RecoveredLog> {
    return recoverLog({ ...options, retainer: this.retainer }, owner)
  }

  #start(log: RecoveredLog): void {
    const { dir, files, segmentBytes, clock, random } = this.#options
    this.#lastIndex = log.lastIndex
    this.#durableIndex = log.lastIndex
    this.#snapshotIndex = log.snapshotIndex
    this.#snapshotBytes = snapshotSize(log.snapshotBytes)
    this.#bytesSinceSnapshot = log.recordBytes
    this.#tails = log.segments.map(({ segment, firstIndex }) => toLogTail(segment, firstIndex))
    this.#tailAt = log.tailAt
    this.#flushedEnd = { tail: this.#tails.at(-1)!, end: log.tailAt }
    const last = log.spare ?? log.segments.at(-1)!.segment
    const supplyOptions = { files, dir, segmentBytes, clock, random, ...this.#supplyEvents() }
    this.#supply = new SegmentSupply({ ...supplyOptions, last }, log.spare)
    this.#state = 'open'
  }

  #supplyEvents(): Pick<SegmentSupplyOptions, 'onFull' | 'onSpace' | 'onFailed'> {
    return {
      onFull: (error) => {
        this.#fullCause = error
        if (this.#state === 'open') this.#state = 'full'
        // A journal that is closing does not wait for space.
        else if (this.#state === 'closed') void this.#supply!.stop()
        this.#owner!.onFull?.()
      },
      onSpace: () => {
        if (this.#state === 'full') this.#state = 'open'
      },
      onFailed: (error) => this.#fail(error),
    }
  }

  /** Throws unless the record may be appended in this state, which is not `open`. */
  #checkState(mayUseReserve: boolean): void {
    const { dir } = this.#options
    if (this.#state === 'full') {
      if (mayUseReserve && this.#tails.at(-1)!.segment !== undefined) return
      throw fullError(dir, this.#fullCause)
    }
    if (this.#state === 'failed') {
      throw journalError(
        'SETTEE_JOURNAL_FAILED',
        `the journal in ${dir} has failed and accepts no records; restart the process to recover`,
      )
    }
    throw journalError('SETTEE_JOURNAL_CLOSED', `the journal in ${dir} is not open`)
  }

  #checkSize(recordBytes: number): void {
    const { maxRecordBytes, maxQueuedBytes } = this.#options
    if (recordBytes > maxRecordBytes) {
      throw journalError(
        'SETTEE_JOURNAL_RECORD_TOO_LARGE',
        `a record of ${recordBytes} bytes is over the limit of ${maxRecordBytes}; ` +
          'make it smaller or raise maxRecordBytes',
      )
    }
    if (this.#queuedBytes > 0 && this.#queuedBytes + recordBytes > maxQueuedBytes) {
      throw journalError(
        'SETTEE_JOURNAL_BUSY',
        `${this.#queuedBytes} bytes wait for their flush and the limit is ${maxQueuedBytes}; ` +
          'try again in a moment',
      )
    }
  }

  #startNextSegment(): void {
    if (this.#state === 'full') throw fullError(this.#options.dir, this.#fullCause)
    const tail = this.#supply!.take()
    tail.firstIndex = this.#lastIndex + 1
    this.#tails.push(tail)
    this.#tailAt = segmentHeaderBytes
    this.#openBatch = undefined
  }

  #startBatch(): Batch {
    const tail = this.#tails.at(-1)!
    const batch = this.#spareBatch ?? new Batch(tail)
    this.#spareBatch = undefined
    batch.reset(tail, alignBatch(this.#tailAt), this.#lastIndex + 1)
    this.#queuedBytes += batch.length
    this.#batches.push(batch)
    this.#openBatch = batch
    return batch
  }

  #scheduleFlush(): void {
    this.#isFlushing = true
    setImmediate(this.#flush)
  }

  readonly #flush = (): void => {
    void this.#flushOldest()
  }

  async #flushOldest(): Promise<void> {
    const batch = this.#batches.peek()
    const { clock } = this.#options
    this.#writeStartMs = clock.monotonic()
    this.#isWriting = true
    const isWritten = batch !== undefined && (await this.#writeBatch(batch))
    this.#isWriting = false
    if (isWritten && this.#state !== 'failed') {
      this.#flushCount++
      this.onFlush?.(batch, clock.monotonic() - this.#writeStartMs)
      this.#queuedBytes -= batch.length
      this.#durableIndex = batch.lastIndex
      this.#spareBatch = batch
      this.#owner!.onDurable(this.#durableIndex)
    }
    if (this.#batches.length > 0 && this.#forcedIndex > this.#durableIndex) {
      this.#scheduleFlush()
    } else {
      this.#isFlushing = false
      this.#onIdle?.()
    }
  }

  /** Makes a batch durable. Returns false if that failed. */
  async #writeBatch(batch: Batch): Promise<boolean> {
    try {
      const { file } = batch.tail.segment ?? (await batch.tail.made)
      if (batch.tail !== this.#flushedEnd.tail) await this.#linkToNextSegment(batch.tail)
      // The batch may have grown during the waits above, but must not grow after this point.
      this.#batches.shift()
      if (batch === this.#openBatch) this.#openBatch = undefined
      if (batch.lastIndex === this.#lastIndex) this.#linger.reset()
      await writeFully(file, batch.seal(), batch.at)
      await file.sync()
      this.#flushedEnd.end = batch.at + batch.length
      return true
    } catch (error) {
      this.#fail(error)
      return false
    }
  }

  /** Records at the end of the last segment that the log continues in `next`, which must exist. */
  async #linkToNextSegment(next: LogTail): Promise<void> {
    const { tail, end } = this.#flushedEnd
    await writeSegmentLink(tail.segment!, end, next.firstIndex)
    this.#flushedEnd = { tail: next, end: segmentHeaderBytes }
  }

  #fail(cause: unknown): void {
    this.#batches.clear()
    this.#linger.stop()
    this.#openBatch = undefined
    // Closing the journal while records wait for a new segment is not a failure, because those
    // records were never acknowledged.
    if (this.#state === 'failed' || isSetteeError(cause, 'SETTEE_JOURNAL_CLOSED')) return
    this.#state = 'failed'
    // Copy-on-write file systems need space even to write to a preallocated file.
    const firstStep = isNoSpace(cause) ? 'make space and ' : ''
    const error = journalError(
      'SETTEE_JOURNAL_FAILED',
      `the journal in ${this.#options.dir} could not make records durable: ${messageOf(cause)}; ` +
        `records up to ${this.#durableIndex} are safe, ${firstStep}restart the process to recover`,
      { cause },
    )
    this.#owner!.onFailed(error)
  }

  async #saveSnapshot(index: number, bytes: Uint8Array): Promise<void> {
    const { dir, files, maxSnapshotBytes } = this.#options
    if (this.#state === 'closed' || this.#state === 'failed') this.#checkState(false)
    if (bytes.length > maxSnapshotBytes) {
      throw journalError(
        'SETTEE_JOURNAL_RECORD_TOO_LARGE',
        `a snapshot of ${bytes.length} bytes is over the limit of ${maxSnapshotBytes}; ` +
          'raise maxSnapshotBytes',
      )
    }
    const coveredBytes = this.#bytesSinceSnapshot
    const first = this.#findFirstNeeded(index)
    try {
      await writeSnapshot(files, dir, { index, bytes, logStart: toLogStart(first) })
      this.#snapshotIndex = index
      this.#snapshotBytes = snapshotSize(bytes.length)
      this.#bytesSinceSnapshot -= coveredBytes
      await this.#removeCovered(index, first)
    } catch (cause) {
      throw journalError(
        'SETTEE_JOURNAL_SNAPSHOT_FAILED',
        `the snapshot at ${index} could not be saved in ${dir}: ${messageOf(cause)}`,
        { cause },
      )
    }
  }

  /**
   * Finds the segment in which the log after a snapshot at `index` begins. A segment without a
   * durable record is not considered, because its file may not exist yet.
   */
  #findFirstNeeded(index: number): LogTail {
    const last = Math.min(index + 1, this.#durableIndex)
    return this.#tails.findLast(({ firstIndex }) => firstIndex <= last) ?? this.#tails[0]!
  }

  /** Removes the snapshots and segments that the snapshot at `index` supersedes. */
  async #removeCovered(index: number, firstNeeded: LogTail): Promise<void> {
    const { dir, files } = this.#options
    for (const name of await files.list(dir)) {
      const snapshotIndex = parseSnapshotName(name)
      if (snapshotIndex !== undefined && snapshotIndex !== index)
        await files.remove(path.join(dir, name))
    }
    while (this.#tails[0] !== firstNeeded) {
      // All records of this segment are durable, so no flush uses the file any more.
      const { segment } = this.#tails.shift()!
      await segment!.file.close()
      if (this.retainer === undefined) await files.remove(segment!.path)
    }
  }

  async #close(): Promise<void> {
    const wasFull = this.#state === 'full'
    if (this.#state !== 'failed') this.#state = 'closed'
    this.expedite()
    this.#linger.stop()
    if (wasFull) await this.#supply!.stop()
    if (this.#isFlushing) await new Promise<void>((resolve) => (this.#onIdle = resolve))
    await this.#pendingSnapshot?.catch(() => undefined)
    // A failure to write the proof does not prevent closing.
    if (this.#state !== 'failed') await this.#writeFinalProof().catch(() => undefined)
    await this.#release()
  }

  /**
   * Writes the acknowledgement proof (see `writeProof`), so that after a clean stop even the loss
   * of the last record is detected.
   */
  async #writeFinalProof(): Promise<void> {
    if (this.#tails.length === 0) return
    await writeProof(this.#flushedEnd.tail.segment!, this.#flushedEnd.end, this.#durableIndex + 1)
  }

  /**
   * Closes the files and unlocks the directory. Failures are ignored: process exit releases the
   * rest.
   */
  async #release(): Promise<void> {
    await this.#supply?.stop()
    const tails = this.#tails
    this.#tails = []
    for (const { segment } of tails) await segment?.file.close().catch(() => undefined)
    await this.#unlock?.().catch(() => undefined)
    this.#unlock = undefined
  }
}

/** The journal of one state machine, which is the only kind that release 0157875 had. */
class StandaloneFileJournal extends FileJournal {
  protected override async recover(
    options: Required<FileJournalOptions>,
    owner: JournalOwner,
  ): Promise<RecoveredLog> {
    try {
      return await super.recover(options, owner)
    } catch (error) {
      if (!isLegacyFormatError(error)) throw error
    }
    await migrateInPlace(
      options,
      owner.machine?.convertLegacyLog,
      (journalOptions) => new FileJournal(journalOptions),
    )
    return super.recover(options, owner)
  }
}

function fullError(dir: string, fullCause: unknown): Error {
  return journalError(
    'SETTEE_JOURNAL_FULL',
    isOutOfDescriptors(fullCause)
      ? `no file can be created in ${dir} (${messageOf(fullCause)}), so new work is refused until fewer ` +
          'files are open; raise the limit (ulimit -n)'
      : `the disk of ${dir} is full, so new work is refused; it resumes automatically once there is space`,
  )
}

/** Returns the log start for a segment whose file exists. */
function toLogStart({ segment, firstIndex }: LogTail): LogStart {
  const { sequence, salt } = segment!
  return { segment: sequence, salt, firstIndex }
}
