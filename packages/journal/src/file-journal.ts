/**
 * The journal on disk: preallocated segments, one flush in flight, group commit.
 *
 *   append ─▶ batch (arena) ─▶ write + flush ─▶ onDurable(index)
 *              ▲     while that runs, the next batch fills: no timer, no waiting
 *
 * The flush starts at the end of the turn of the event loop in which the first record came, so that
 * everything that the turn's sockets brought shares it. A batch belongs to one segment; the next
 * segment is made in the background when half of the current one is used. When that fails for lack
 * of space, the journal is `full`: ordinary records are refused, those with `reserve` use the rest.
 *
 * A failed write or flush is final (the kernel may have dropped the pages and would report success
 * the next time): the journal is `failed`, and restarting recovers what is really on the disk.
 */
import path from 'node:path'
import { assert, isSetteeError, messageOf, Queue } from '@settee/kit'
import { Batch } from './batch.ts'
import { alignBatch, recordHeaderBytes } from './batch-format.ts'
import { journalError } from './errors.ts'
import { isLegacyFormatError } from './file-format.ts'
import { resolveOptions, spaceFor, type FileJournalOptions } from './file-journal-options.ts'
import { isNoDescriptor, isNoSpace, writeFully } from './files.ts'
import type { AppendOptions, Journal, JournalOwner, JournalState, JournalStats } from './journal.ts'
import { soleLeader } from './journal-group.ts'
import { migrateInPlace } from './legacy/in-place.ts'
import { describeOpenError } from './open-error.ts'
import { recoverLog, type RecoveredLog, type SegmentKeeper } from './recovery.ts'
import { segmentHeaderBytes } from './segment-header.ts'
import { writeLeave, writeProof } from './segment.ts'
import { SegmentSupply, tailOf, type LogTail, type SegmentSupplyOptions } from './segment-supply.ts'
import { parseSnapshotName, snapshotSize, writeSnapshot, type LogStart } from './snapshot-file.ts'
import type { OnFlush } from './metrics.ts'

/**
 * A durable log in a directory of its own, for one state machine: put a {@link createReplica} on it.
 * What was acknowledged survives a kill, a crash and a power loss. For several state machines in a
 * process take {@link createFileJournalGroup}.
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
  /** Set by whoever measures. */
  onFlush: OnFlush | undefined
  /** Set before it is opened. */
  protected keeper: SegmentKeeper | undefined
  readonly #options: Required<FileJournalOptions>
  #state: JournalState = 'closed'
  /** Why it is full. */
  #shortage: unknown
  #owner: JournalOwner | undefined
  #unlock: (() => Promise<void>) | undefined
  #supply: SegmentSupply | undefined
  #closing: Promise<void> | undefined

  /** Segments with records, oldest first; the last is the one that is filled. */
  #tails: LogTail[] = []
  /** Offset behind the last record, durable or not. */
  #tailAt = 0
  /** Where the last batch that is durable ends. */
  #flushed!: { tail: LogTail; end: number }
  #lastIndex = 0
  #durableIndex = 0

  /** Batches that wait; the one that is flushed has left. Only the last may still grow. */
  readonly #batches = new Queue<Batch>()
  #growing: Batch | undefined
  #unused: Batch | undefined
  #queuedBytes = 0
  #isFlushing = false
  #flushCount = 0
  #onIdle: (() => void) | undefined

  #snapshotIndex = 0
  #snapshotBytes = 0
  #bytesSinceSnapshot = 0
  #saving: Promise<void> | undefined

  constructor(options: Required<FileJournalOptions>) {
    this.#options = options
  }

  async open(owner: JournalOwner): Promise<void> {
    assert(this.#owner === undefined, 'a journal is opened once')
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
    const end = this.#tailAt + spaceFor(record.length)
    if (end > this.#tails.at(-1)!.sizeBytes) this.#startNextSegment()
    const batch = this.#growing ?? this.#startBatch()
    const lengthBefore = batch.length
    batch.add(record)
    this.keeper?.onPlace(batch.tail.sequence, batch.at + lengthBefore)
    this.#lastIndex = batch.lastIndex
    this.#tailAt = batch.at + batch.length
    this.#queuedBytes += batch.length - lengthBefore
    this.#bytesSinceSnapshot += recordHeaderBytes + record.length
    if (this.#tailAt * 2 > batch.tail.sizeBytes) this.#supply!.prepare()
    if (!this.#isFlushing) this.#scheduleFlush()
    return batch.lastIndex
  }

  saveSnapshot(index: number, bytes: Uint8Array): Promise<void> {
    assert(index > 0 && index <= this.#durableIndex, 'a snapshot holds durable records')
    assert(index >= this.#snapshotIndex, 'a snapshot is not older than the last')
    assert(this.#saving === undefined, 'one snapshot is saved at a time')
    this.#saving = this.#saveSnapshot(index, bytes).finally(() => {
      this.#saving = undefined
    })
    return this.#saving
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

  /** Whether all that is not durable waits for space on the disk. */
  get isStuck(): boolean {
    const next = this.#batches.peek()
    const isNextOfAll = next !== undefined && next.firstIndex === this.#durableIndex + 1
    return this.#state === 'full' && isNextOfAll && next.tail.segment === undefined
  }

  get flushedEnd(): { readonly segment: number; readonly position: number } | undefined {
    if (this.#tails.length === 0) return undefined
    return { segment: this.#flushed.tail.sequence, position: this.#flushed.end }
  }

  /** The oldest segment that a restart reads. */
  get firstReplayedSegment(): number {
    return this.#tails[0]?.sequence ?? 0
  }

  /** Where reading has to begin for the record at `index`, which is durable. */
  locate(index: number): LogStart {
    return startOf(this.#findFirstNeeded(index - 1))
  }

  /** Reads the directory, which is locked. */
  protected recover(
    options: Required<FileJournalOptions>,
    owner: JournalOwner,
  ): Promise<RecoveredLog> {
    return recoverLog({ ...options, keeper: this.keeper }, owner)
  }

  #start(log: RecoveredLog): void {
    const { dir, files, segmentBytes, clock, random } = this.#options
    this.#lastIndex = log.lastIndex
    this.#durableIndex = log.lastIndex
    this.#snapshotIndex = log.snapshotIndex
    this.#snapshotBytes = snapshotSize(log.snapshotBytes)
    this.#bytesSinceSnapshot = log.recordBytes
    this.#tails = log.segments.map(({ segment, firstIndex }) => tailOf(segment, firstIndex))
    this.#tailAt = log.tailAt
    this.#flushed = { tail: this.#tails.at(-1)!, end: log.tailAt }
    const last = log.spare ?? log.segments.at(-1)!.segment
    const supplyOptions = { files, dir, segmentBytes, clock, random, ...this.#supplyEvents() }
    this.#supply = new SegmentSupply({ ...supplyOptions, last }, log.spare)
    this.#state = 'open'
  }

  #supplyEvents(): Pick<SegmentSupplyOptions, 'onFull' | 'onSpace' | 'onFailed'> {
    return {
      onFull: (error) => {
        this.#shortage = error
        if (this.#state === 'open') this.#state = 'full'
        // Whoever closes does not wait for space.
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
      throw fullError(dir, this.#shortage)
    }
    if (this.#state === 'failed') {
      throw journalError(
        'SETTEE_JOURNAL_FAILED',
        `the journal in ${dir} has failed and takes no records; restart the process to recover`,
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
    if (this.#state === 'full') throw fullError(this.#options.dir, this.#shortage)
    const tail = this.#supply!.take()
    tail.firstIndex = this.#lastIndex + 1
    this.#tails.push(tail)
    this.#tailAt = segmentHeaderBytes
    this.#growing = undefined
  }

  #startBatch(): Batch {
    const tail = this.#tails.at(-1)!
    const batch = this.#unused ?? new Batch(tail)
    this.#unused = undefined
    batch.reset(tail, alignBatch(this.#tailAt), this.#lastIndex + 1)
    this.#queuedBytes += batch.length
    this.#batches.push(batch)
    this.#growing = batch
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
    const startMs = clock.monotonic()
    const isWritten = batch !== undefined && (await this.#writeBatch(batch))
    if (isWritten && this.#state !== 'failed') {
      this.#flushCount++
      this.onFlush?.(batch, clock.monotonic() - startMs)
      this.#queuedBytes -= batch.length
      this.#durableIndex = batch.lastIndex
      this.#unused = batch
      this.#owner!.onDurable(this.#durableIndex)
    }
    if (this.#batches.length > 0) {
      this.#scheduleFlush()
    } else {
      this.#isFlushing = false
      this.#onIdle?.()
    }
  }

  /** Makes a batch durable; false when that failed. */
  async #writeBatch(batch: Batch): Promise<boolean> {
    try {
      const { file } = batch.tail.segment ?? (await batch.tail.made)
      if (batch.tail !== this.#flushed.tail) await this.#leaveSegment(batch.tail)
      // It may grow up to here.
      this.#batches.shift()
      if (batch === this.#growing) this.#growing = undefined
      await writeFully(file, batch.seal(), batch.at)
      await file.sync()
      this.#flushed.end = batch.at + batch.length
      return true
    } catch (error) {
      this.#fail(error)
      return false
    }
  }

  /** Says at the end of the last segment that the log goes on in the next, which is there. */
  async #leaveSegment(next: LogTail): Promise<void> {
    const { tail, end } = this.#flushed
    await writeLeave(tail.segment!, end, next.firstIndex)
    this.#flushed = { tail: next, end: segmentHeaderBytes }
  }

  #fail(cause: unknown): void {
    this.#batches.clear()
    this.#growing = undefined
    // What waited for a segment that closing gave up was never promised to anybody.
    if (this.#state === 'failed' || isSetteeError(cause, 'SETTEE_JOURNAL_CLOSED')) return
    this.#state = 'failed'
    // File systems that copy on write need space even for what was preallocated.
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
      await writeSnapshot(files, dir, { index, bytes, logStart: startOf(first) })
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
   * The segment in which the log begins that stands behind a snapshot at `index`. One without a
   * durable record does not count yet: the file may not be there.
   */
  #findFirstNeeded(index: number): LogTail {
    const last = Math.min(index + 1, this.#durableIndex)
    return this.#tails.findLast(({ firstIndex }) => firstIndex <= last) ?? this.#tails[0]!
  }

  /** Removes the snapshots and segments that the snapshot at `index` makes needless. */
  async #removeCovered(index: number, firstNeeded: LogTail): Promise<void> {
    const { dir, files } = this.#options
    for (const name of await files.list(dir)) {
      const old = parseSnapshotName(name)
      if (old !== undefined && old !== index) await files.remove(path.join(dir, name))
    }
    while (this.#tails[0] !== firstNeeded) {
      // All its records are durable, so no flush uses the file any more.
      const { segment } = this.#tails.shift()!
      await segment!.file.close()
      if (this.keeper === undefined) await files.remove(segment!.path)
    }
  }

  async #close(): Promise<void> {
    const wasFull = this.#state === 'full'
    if (this.#state !== 'failed') this.#state = 'closed'
    if (wasFull) await this.#supply!.stop()
    if (this.#isFlushing) await new Promise<void>((resolve) => (this.#onIdle = resolve))
    await this.#saving?.catch(() => undefined)
    // Closing does not depend on it.
    if (this.#state !== 'failed') await this.#proveEnd().catch(() => undefined)
    await this.#release()
  }

  /** After a proper stop not even the last record can be missing without an error. */
  async #proveEnd(): Promise<void> {
    if (this.#tails.length === 0) return
    await writeProof(this.#flushed.tail.segment!, this.#flushed.end, this.#durableIndex + 1)
  }

  /** Lets go of files and directory; what cannot be closed is closed by the end of the process. */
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
    await migrateInPlace(options, owner.machine?.convertLegacyLog, (own) => new FileJournal(own))
    return super.recover(options, owner)
  }
}

function fullError(dir: string, shortage: unknown): Error {
  return journalError(
    'SETTEE_JOURNAL_FULL',
    isNoDescriptor(shortage)
      ? `no file can be made in ${dir} (${messageOf(shortage)}), so new work is refused; it goes on ` +
          'by itself once fewer are open: raise the limit (ulimit -n)'
      : `the disk of ${dir} is full, so new work is refused; it goes on by itself once there is space`,
  )
}

/** Reading begins in `tail`, which has been made. */
function startOf({ segment, firstIndex }: LogTail): LogStart {
  const { sequence, salt } = segment!
  return { segment: sequence, salt, firstIndex }
}
