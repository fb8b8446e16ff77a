/**
 * One stream of a journal group on disk. To its owner the stream is a journal, and to the group it
 * is a subset of the physical log. A position counts records in the physical log, and an index
 * counts records in the stream.
 */
import path from 'node:path'
import { assert, isSetteeError, messageOf, Queue, type SetteeError } from '@settee/kit/internal'
import type { StreamCut } from './cut.ts'
import { journalError } from './errors.ts'
import { corrupt } from './file-format.ts'
import { formatError } from './unreadable.ts'
import type { FileJournal } from './file-journal.ts'
import type { FileJournalOptions } from './file-journal-options.ts'
import { nodeFiles } from './files.ts'
import { soleLeader } from './journal-group.ts'
import type {
  AppendOptions,
  Journal,
  JournalOwner,
  JournalState,
  JournalStats,
  MachineSource,
} from './journal.ts'
import { describeOpenError } from './open-error.ts'
import { buildSnapshot } from './snapshot-thread.ts'
import {
  noLogStart,
  parseSnapshotName,
  snapshotPath,
  snapshotSize,
  writeSnapshot,
} from './snapshot-file.ts'
import {
  listIfExists,
  readStreamRecords,
  readStreamSnapshot,
  streamDir,
  type StreamRecords,
} from './stream-reader.ts'

/** The members of the group that its streams use. */
export interface SharedLog {
  readonly options: Required<FileJournalOptions>
  readonly log: FileJournal
  /** Why the log failed. */
  readonly failure: SetteeError | undefined
  /** The bytes of all records that were recovered or appended since the log was opened. */
  readonly recordBytes: number
  /** Appends a record of a stream and returns its position. */
  append(stream: string, index: number, record: Uint8Array, options?: AppendOptions): number
  /** Makes recovery start from the newest snapshot of each stream, then drops old records. */
  truncate(): Promise<void>
  snapshotAllStreams(): Promise<void>
}

/** An entry of the sparse index that maps record indexes to positions in the physical log. */
interface SparseIndexEntry {
  readonly index: number
  readonly position: number
  /** {@link SharedLog.recordBytes} before this record. */
  readonly bytesBefore: number
}

/** The sparse index has about this many entries per segment. */
const indexEntriesPerSegment = 64

/**
 * The weight of other streams' records in deciding whether a snapshot is due. With a weight of 0,
 * an idle stream would prevent truncation forever. With a weight of 1, an idle stream with a large
 * state would write snapshots constantly.
 */
const otherStreamsWeight = 1 / 4

export class LogStream implements Journal {
  readonly name: string
  readonly buildSnapshot?: NonNullable<Journal['buildSnapshot']>
  readonly #shared: SharedLog
  readonly #dir: string
  #phase: 'waiting' | 'opening' | 'open' | 'closed' = 'waiting'
  #owner: JournalOwner | undefined
  #closing: Promise<void> | undefined

  #lastIndex = 0
  #durableIndex = 0
  /** Position of the last record that is durable. */
  #durablePosition = 0
  /** Positions of the records that are not durable. */
  readonly #inFlight = new Queue<number>()
  #onFlushed: (() => void) | undefined
  /** Snapshots from memory that wait until the owner's state is durable. */
  readonly #stateWaiters: (() => void)[] = []
  #waitingSnapshotCount = 0

  #snapshotIndex = 0
  #snapshotBytes = 0
  /** {@link SharedLog.recordBytes} when the snapshot was taken. */
  #bytesAtSnapshot = 0
  /** The bytes of this stream's records since the snapshot. */
  #streamBytes = 0
  /** The first entry is at or before the oldest record that the snapshot does not cover. */
  #sparseIndex: SparseIndexEntry[] = []
  #pendingSnapshot: Promise<void> | undefined
  readonly #buildAbort = new AbortController()

  constructor(shared: SharedLog, name: string) {
    this.#shared = shared
    this.name = name
    this.#dir = streamDir(shared.options.dir, name)
    // A worker thread can use only the real file system.
    if (shared.options.files === nodeFiles) this.buildSnapshot = this.#buildSnapshot.bind(this)
  }

  get condition(): LogCondition {
    return this.#shared.log
  }

  get snapshotIndex(): number {
    return this.#snapshotIndex
  }

  get allowsEarly(): boolean {
    return this.#waitingSnapshotCount === 0
  }

  /** Whether the stream has state but was not opened. */
  get isUnclaimed(): boolean {
    return (this.#phase === 'waiting' || this.#phase === 'opening') && this.#lastIndex > 0
  }

  /** The first position of the log that this stream still needs. */
  get neededFrom(): number {
    return this.#sparseIndex[0]?.position ?? Infinity
  }

  // ---- called by the owner --------------------------------------------------------------------

  async open(owner: JournalOwner): Promise<void> {
    assert(this.#phase === 'waiting', 'a stream can be opened only once')
    const { dir, segmentBytes } = this.#shared.options
    if (this.#shared.log.stats().state === 'closed') throw closedError(this.name, dir)
    this.#phase = 'opening'
    try {
      await this.#recover(owner)
      if (this.#shared.failure !== undefined) throw this.#shared.failure
      if (this.#closing !== undefined) throw closedError(this.name, dir)
    } catch (error) {
      this.#phase = 'waiting'
      if (!isSetteeError(error, 'SETTEE_JOURNAL_FORMAT'))
        throw describeOpenError(dir, segmentBytes, error)
      const details = { ...error.details, dir, stream: this.name }
      const message = `in the stream "${this.name}" of ${dir}, ${error.message}`
      throw formatError(message, { cause: error.cause, details })
    }
    this.#owner = owner
    this.#phase = 'open'
    this.#trimSparseIndex(this.#snapshotIndex)
    owner.onLead?.(soleLeader.epoch)
  }

  append(record: Uint8Array, options?: AppendOptions): number {
    if (this.#phase !== 'open') throw closedError(this.name, this.#shared.options.dir)
    const position = this.#shared.append(this.name, this.#lastIndex + 1, record, options)
    this.#lastIndex++
    this.#streamBytes += record.length
    this.#inFlight.push(position)
    this.#addIndexEntry(position, record.length)
    return this.#lastIndex
  }

  expedite(): void {
    if (this.#inFlight.length > 0) this.#shared.log.expedite()
  }

  saveSnapshot(index: number, bytes: Uint8Array): Promise<void> {
    const { files, maxSnapshotBytes } = this.#shared.options
    return this.#save(index, async () => {
      if (bytes.length > maxSnapshotBytes) throw tooLargeError(bytes.length, maxSnapshotBytes)
      await writeSnapshot(files, this.#dir, { index, bytes, logStart: noLogStart })
      return bytes.length
    })
  }

  snapshotAllStreams(): Promise<void> {
    return this.#shared.snapshotAllStreams()
  }

  isCurrent(): boolean {
    return true
  }

  stats(): JournalStats {
    const { state, sizeBytes, flushCount } = this.#shared.log.stats()
    const [oldestEntry] = this.#sparseIndex
    const bytesBefore = Math.max(oldestEntry?.bytesBefore ?? Infinity, this.#bytesAtSnapshot)
    const otherStreamsBytes = Math.max(
      this.#shared.recordBytes - bytesBefore - this.#streamBytes,
      0,
    )
    return {
      state: this.#phase === 'open' ? state : ('closed' satisfies JournalState),
      firstIndex: oldestEntry?.index ?? this.#lastIndex + 1,
      lastIndex: this.#lastIndex,
      durableIndex: this.#durableIndex,
      snapshotIndex: this.#snapshotIndex,
      bytesSinceSnapshot: this.#streamBytes + otherStreamsBytes * otherStreamsWeight,
      sizeBytes: sizeBytes + this.#snapshotBytes,
      flushCount,
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  // ---- called by the group --------------------------------------------------------------------

  /** Saves the owner's current state, which has all durable records applied. */
  async snapshotFromMemory(): Promise<void> {
    this.#waitingSnapshotCount++
    try {
      await this.#waitUntilOwnerIsDurable()
      while (this.#pendingSnapshot !== undefined) await this.#pendingSnapshot.catch(() => undefined)
    } finally {
      this.#waitingSnapshotCount--
    }
    const machine = this.#phase === 'open' ? this.#owner?.machine : undefined
    if (machine === undefined || this.#durableIndex === 0) return
    await this.saveSnapshot(this.#durableIndex, machine.snapshot())
  }

  /** Captures which records are durable now, and returns a function that reads them into `cut`. */
  planCut(cut: StreamCut): () => Promise<void> {
    const { dir, files } = this.#shared.options
    const [index, records] = [this.#snapshotIndex, this.#recordsSinceSnapshot()]
    return async () => {
      if (index > 0) cut.onSnapshot(index, await readStreamSnapshot(files, this.#dir, index))
      await readStreamRecords(files, dir, records, (_index, record) => cut.add(record))
    }
  }

  /** Called during recovery with the stream's current snapshot. */
  onSnapshot(index: number): void {
    this.#snapshotIndex = index
    this.#lastIndex = index
    this.#durableIndex = index
  }

  /** Called during recovery for each of the stream's records. */
  onRecord(index: number, position: number, sizeBytes: number): void {
    const isFirst = this.#sparseIndex.length === 0
    const isNext = index === this.#durableIndex + 1
    if (isFirst ? index > this.#snapshotIndex + 1 : !isNext) {
      const { dir } = this.#shared.options
      throw corrupt(
        dir,
        0,
        `found record ${index} of "${this.name}" where an older record was expected`,
      )
    }
    this.#durableIndex = index
    this.#durablePosition = position
    this.#lastIndex = Math.max(index, this.#snapshotIndex)
    if (index > this.#snapshotIndex) this.#streamBytes += sizeBytes
    this.#addIndexEntry(position, sizeBytes, index)
  }

  /** Called at the end of recovery. */
  onRecovered(): void {
    this.#durableIndex = this.#lastIndex
  }

  onDurable(position: number): void {
    const previousDurableIndex = this.#durableIndex
    for (let next = this.#inFlight.peek(); next !== undefined && next <= position;) {
      this.#durablePosition = next
      this.#durableIndex++
      this.#inFlight.shift()
      next = this.#inFlight.peek()
    }
    if (this.#durableIndex > previousDurableIndex) this.notifyDurable()
    this.checkFlushed()
  }

  /**
   * Notifies the owner of the durable index, which also makes it check whether a snapshot is due.
   */
  notifyDurable(): void {
    if (this.#durableIndex > 0) this.#owner?.onDurable(this.#durableIndex)
  }

  onFailed(error: SetteeError): void {
    this.#owner?.onFailed(error)
    this.checkFlushed()
  }

  /** Lets `close` continue when no more records can become durable soon. */
  checkFlushed(): void {
    const { log, failure } = this.#shared
    const isDone = this.#inFlight.length === 0 || failure !== undefined || log.isStuck
    if (isDone) this.#onFlushed?.()
    if (this.#stateWaiters.length > 0) for (const wake of this.#stateWaiters.splice(0)) wake()
  }

  // ---- private --------------------------------------------------------------------------------

  async #waitUntilOwnerIsDurable(): Promise<void> {
    const shared = this.#shared
    while (this.#owner?.isAhead === true) {
      if (shared.failure !== undefined) throw shared.failure
      if (shared.log.isStuck) {
        const message = `the state of "${this.name}" has records that wait for disk space`
        throw journalError('SETTEE_JOURNAL_SNAPSHOT_FAILED', message)
      }
      this.expedite()
      await new Promise<void>((resolve) => this.#stateWaiters.push(resolve))
    }
  }

  async #recover(owner: JournalOwner): Promise<void> {
    const { dir, files } = this.#shared.options
    const snapshot = await this.#readSnapshot()
    if (snapshot !== undefined) owner.onSnapshot(this.#snapshotIndex, snapshot)
    const visit = owner.onRecord.bind(owner)
    await readStreamRecords(files, dir, this.#recordsSinceSnapshot(), visit)
    if (snapshot !== undefined) await this.#removeOtherSnapshots(this.#snapshotIndex)
  }

  async #readSnapshot(): Promise<Uint8Array | undefined> {
    const { files, onWarning } = this.#shared.options
    if (this.#snapshotIndex === 0) return undefined
    try {
      return await readStreamSnapshot(files, this.#dir, this.#snapshotIndex)
    } catch (error) {
      const hasAllRecords = this.#sparseIndex[0]?.index === 1
      if (!hasAllRecords || !isSetteeError(error, 'SETTEE_JOURNAL_CORRUPT')) throw error
      this.#snapshotIndex = 0
      const [problem] = error.message.split(';', 1)
      onWarning(`${problem}; the log still has all records that it covers, but check the disk`)
      return undefined
    }
  }

  #recordsSinceSnapshot(): StreamRecords {
    const [oldestEntry] = this.#sparseIndex
    const hasRecords = oldestEntry !== undefined && this.#durableIndex > this.#snapshotIndex
    const place = hasRecords && {
      start: this.#shared.log.locate(oldestEntry.position),
      lastPosition: this.#durablePosition,
    }
    return { stream: this.name, afterIndex: this.#snapshotIndex, place: place || undefined }
  }

  #addIndexEntry(position: number, sizeBytes: number, index = this.#lastIndex): void {
    const bytesBefore = this.#shared.recordBytes - sizeBytes
    const last = this.#sparseIndex.at(-1)
    const bytesPerEntry = this.#shared.options.segmentBytes / indexEntriesPerSegment
    if (last !== undefined && bytesBefore - last.bytesBefore < bytesPerEntry) return
    this.#sparseIndex.push({ index, position, bytesBefore })
  }

  #trimSparseIndex(snapshotIndex: number): void {
    if (snapshotIndex === this.#lastIndex) this.#sparseIndex = []
    const first = this.#sparseIndex.findLastIndex(({ index }) => index <= snapshotIndex + 1)
    if (first > 0) this.#sparseIndex.splice(0, first)
  }

  #buildSnapshot(index: number, source: MachineSource): Promise<void> {
    assert(index === this.#durableIndex, 'a snapshot must be built from all durable records')
    const { dir, maxSnapshotBytes } = this.#shared.options
    // Capture the range now, because records that become durable later do not belong to the
    // snapshot.
    const records = this.#recordsSinceSnapshot()
    return this.#save(index, async () => {
      const job = { dir, records, index, source, maxSnapshotBytes }
      const size = await buildSnapshot(job, this.#buildAbort.signal)
      if (size > maxSnapshotBytes) throw tooLargeError(size, maxSnapshotBytes)
      return size
    })
  }

  #save(index: number, write: () => Promise<number>): Promise<void> {
    assert(index > 0 && index <= this.#durableIndex, 'a snapshot must cover only durable records')
    assert(index >= this.#snapshotIndex, 'a snapshot must not be older than the previous one')
    assert(this.#pendingSnapshot === undefined, 'only one snapshot can be saved at a time')
    this.#pendingSnapshot = this.#writeAndActivate(index, write).finally(() => {
      this.#pendingSnapshot = undefined
    })
    return this.#pendingSnapshot
  }

  /** The previous snapshot is kept until the log marks the new one as current. */
  async #writeAndActivate(index: number, write: () => Promise<number>): Promise<void> {
    const { files, dir } = this.#shared.options
    const { recordBytes } = this.#shared
    const coveredBytes = this.#streamBytes
    try {
      if (this.#phase !== 'open') throw closedError(this.name, dir)
      await files.makeDir(this.#dir)
      this.#snapshotBytes = snapshotSize(await write())
      this.#snapshotIndex = index
      this.#bytesAtSnapshot = recordBytes
      this.#streamBytes -= coveredBytes
      this.#trimSparseIndex(index)
      await this.#shared.truncate()
      await this.#removeOtherSnapshots(index)
    } catch (cause) {
      if (isSetteeError(cause, 'SETTEE_JOURNAL_RECORD_TOO_LARGE')) throw cause
      throw journalError(
        'SETTEE_JOURNAL_SNAPSHOT_FAILED',
        `the snapshot at ${index} could not be saved in ${this.#dir}: ${messageOf(cause)}`,
        { cause },
      )
    }
  }

  /** Removes all other snapshots, including the temporary files of a killed thread. */
  async #removeOtherSnapshots(index: number): Promise<void> {
    const { files } = this.#shared.options
    const currentName = path.basename(snapshotPath(this.#dir, index))
    for (const name of await listIfExists(files, this.#dir)) {
      const isSnapshot = parseSnapshotName(name.replace(/\.tmp$/, '')) !== undefined
      if (isSnapshot && name !== currentName) await files.remove(path.join(this.#dir, name))
    }
  }

  async #close(): Promise<void> {
    const wasOpen = this.#phase === 'open'
    this.#phase = 'closed'
    if (!wasOpen) return
    this.#buildAbort.abort()
    this.expedite()
    await new Promise<void>((resolve) => {
      this.#onFlushed = resolve
      this.checkFlushed()
    })
    await this.#pendingSnapshot?.catch(() => undefined)
    this.#owner = undefined
  }
}

function closedError(stream: string, dir: string): SetteeError {
  return journalError(
    'SETTEE_JOURNAL_CLOSED',
    `the stream "${stream}" of the journal in ${dir} is not open`,
  )
}

function tooLargeError(sizeBytes: number, maxBytes: number): SetteeError {
  return journalError(
    'SETTEE_JOURNAL_RECORD_TOO_LARGE',
    `a snapshot of ${sizeBytes} bytes is over the limit of ${maxBytes}; raise maxSnapshotBytes`,
  )
}

/** What prevents the log of all streams from accepting work. Its members are always current. */
export type LogCondition = Pick<FileJournal, 'pendingFlushMs' | 'fullReason'>

/** Returns undefined unless `journal` is a stream of a journal group on disk. */
export function conditionOf(journal: Journal): LogCondition | undefined {
  return journal instanceof LogStream ? journal.condition : undefined
}
