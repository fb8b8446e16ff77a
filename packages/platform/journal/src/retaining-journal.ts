/**
 * A journal whose records can be read again by their location, including those before its snapshot.
 * For data that is too large for memory, such as message bodies.
 *
 *     segment 3    segment 4    segment 5  │ snapshot │  segment 6    segment 7
 *     kept until the owner removes them                  read at a restart
 */
import path from 'node:path'
import { assert, isSetteeError } from '@settee/kit/internal'
import { findRecordEnd, recordHeaderBytes } from './batch-format.ts'
import { journalError } from './errors.ts'
import { resolveOptions, type FileJournalOptions } from './file-journal-options.ts'
import { FileJournal } from './file-journal.ts'
import { readFully } from './files.ts'
import type { AppendOptions, Journal } from './journal.ts'
import { InMemoryJournal } from './memory-journal.ts'
import { markedEnd, removeMarks, sectorBytes } from './sector-marks.ts'
import { openSegment, parseSegmentName, segmentPath, type Segment } from './segment.ts'

/** The location of a record. */
export interface RecordPlace {
  /** Sequence number of its segment, from 1. */
  readonly segment: number
  readonly position: number
  /** The size of the record as it was appended. */
  readonly sizeBytes: number
}

/** See {@link createRetainingJournal}. */
export interface RetainingJournal extends Journal {
  /** The location of the last appended record, or of the record that `onRecord` is receiving. */
  readonly last: Omit<RecordPlace, 'sizeBytes'>
  /** Where the durable records end. Defined only for an open file journal. */
  readonly flushedEnd?: Omit<RecordPlace, 'sizeBytes'> | undefined
  /** The age of the flush in flight; 0 if there is none. Defined only for a file journal. */
  readonly pendingFlushMs?: number
  /** The oldest segment that a restart reads. A snapshot advances it. */
  readonly firstReplayedSegment: number
  /**
   * Reads durable records, combining adjacent ones into one read. Never rejects: the result for an
   * unreadable record is SETTEE_JOURNAL_CORRUPT, _CLOSED, or the error of the file system.
   * @param allocate provides the buffers. The records may be views into them.
   */
  read(
    locations: readonly RecordPlace[],
    allocate?: (sizeBytes: number) => Buffer,
  ): Promise<(Uint8Array | Error)[]>
  /**
   * Removes the segments before `segment`, which must not exceed `firstReplayedSegment`. Reads in
   * progress finish first.
   */
  removeBefore(segment: number): Promise<void>
}

/**
 * Like `createFileJournal`, but segments stay until they are removed, and records can be read
 * again.
 * @throws SETTEE_JOURNAL_BAD_OPTION, naming the option and its value.
 */
export function createRetainingJournal(options: FileJournalOptions): RetainingJournal {
  return new RetainingFileJournal(resolveOptions(options))
}

/** {@link createRetainingJournal} in memory, to be opened once. */
export function createRetainingMemoryJournal(segmentBytes: number): RetainingJournal {
  return new RetainingMemoryJournal(segmentBytes)
}

/** How many idle files stay open. Otherwise scattered reads would open a file for each record. */
const maxIdleFiles = 256
/**
 * The maximum number of concurrent reads per call. The thread pool has four threads, and flushes
 * need one of them.
 */
const maxConcurrentReads = 3
/** Reading across a gap of this size is cheaper than another trip to the thread pool. */
const maxGapBytes = 16 * 1024
/** A combined read that has reached this size is not extended by further records. */
const maxRunBytes = 2 ** 20

type Allocate = (sizeBytes: number) => Buffer

interface OpenFile {
  readonly segment: Promise<Segment>
  readerCount: number
}

class RetainingFileJournal extends FileJournal implements RetainingJournal {
  readonly last = { segment: 0, position: 0 }
  readonly #options: Required<FileJournalOptions>
  /** The open files, least recently used first. */
  readonly #files = new Map<number, OpenFile>()
  readonly #reads = new Set<Promise<unknown>>()
  #isClosed = false

  constructor(options: Required<FileJournalOptions>) {
    super(options)
    this.#options = options
    this.retainer = {
      onPlace: (sequence, at) => {
        this.last.segment = sequence
        this.last.position = at
      },
    }
  }

  async read(
    locations: readonly RecordPlace[],
    allocate: Allocate = (sizeBytes) => Buffer.allocUnsafe(sizeBytes),
  ): Promise<(Uint8Array | Error)[]> {
    if (this.#isClosed) {
      const message = `the journal in ${this.#options.dir} is not open`
      return locations.map(() => journalError('SETTEE_JOURNAL_CLOSED', message))
    }
    const read = this.#readRuns(groupIntoRuns(locations), allocate)
    this.#reads.add(read)
    const records = await read
    this.#reads.delete(read)
    return records
  }

  async removeBefore(segment: number): Promise<void> {
    assert(
      segment <= this.firstReplayedSegment,
      'segments that a restart needs must not be removed',
    )
    const { files, dir } = this.#options
    await Promise.all(this.#reads)
    await this.#closeFiles((sequence) => sequence < segment)
    for (const name of await files.list(dir)) {
      if ((parseSegmentName(name) ?? Infinity) < segment) await files.remove(path.join(dir, name))
    }
  }

  override async close(): Promise<void> {
    await super.close()
    this.#isClosed = true
    await Promise.all(this.#reads)
    await this.#closeFiles(() => true)
  }

  async #readRuns(
    runs: readonly RecordPlace[][],
    allocate: Allocate,
  ): Promise<(Uint8Array | Error)[]> {
    if (runs.length <= 1) return this.#readSequentially(runs, allocate)
    const runsPerReader = Math.ceil(runs.length / maxConcurrentReads)
    const readerResults = Array.from({ length: maxConcurrentReads }, (_, i) =>
      this.#readSequentially(runs.slice(i * runsPerReader, (i + 1) * runsPerReader), allocate),
    )
    return (await Promise.all(readerResults)).flat()
  }

  async #readSequentially(
    runs: readonly RecordPlace[][],
    allocate: Allocate,
  ): Promise<(Uint8Array | Error)[]> {
    const records: (Uint8Array | Error)[] = []
    for (const run of runs) {
      const { files, dir } = this.#options
      const { segment } = run[0]!
      let read = await this.#readRun(run, allocate)
      if (read.some(isDamage) && (await files.repair?.(segmentPath(dir, segment)))) {
        read = await this.#readRun(run, allocate)
      }
      records.push(...read)
    }
    return records
  }

  async #readRun(run: readonly RecordPlace[], allocate: Allocate): Promise<(Uint8Array | Error)[]> {
    const file = this.#open(run[0]!.segment)
    let records: (Uint8Array | Error)[]
    file.readerCount++
    try {
      records = await readRun(await file.segment, run, allocate)
    } catch (error) {
      records = run.map(() => error as Error)
    }
    file.readerCount--
    const hasTooMany = (): boolean => this.#files.size > maxIdleFiles
    if (hasTooMany()) await this.#closeFiles(hasTooMany)
    return records
  }

  #open(sequence: number): OpenFile {
    let file = this.#files.get(sequence)
    if (file === undefined) {
      const { files, dir } = this.#options
      file = { segment: openSegment(files, dir, sequence), readerCount: 0 }
      file.segment.catch(() => this.#files.delete(sequence))
    }
    this.#files.delete(sequence)
    this.#files.set(sequence, file)
    return file
  }

  async #closeFiles(shouldClose: (sequence: number) => boolean): Promise<void> {
    for (const [sequence, { segment, readerCount }] of this.#files) {
      if (readerCount > 0 || !shouldClose(sequence)) continue
      this.#files.delete(sequence)
      await segment.then(({ file }) => file.close()).catch(() => undefined)
    }
  }
}

function isDamage(record: Uint8Array | Error): boolean {
  if (record instanceof Uint8Array) return false
  const { code } = record as NodeJS.ErrnoException
  return code === 'ENOENT' || code === 'EIO' || isSetteeError(record, 'SETTEE_JOURNAL_CORRUPT')
}

function endOf({ position, sizeBytes }: RecordPlace): number {
  return markedEnd(position, recordHeaderBytes + sizeBytes)
}

/** Groups locations into runs that lie close together in the same file. */
function groupIntoRuns(locations: readonly RecordPlace[]): RecordPlace[][] {
  const runs: RecordPlace[][] = []
  let last: RecordPlace | undefined
  for (const location of locations) {
    const gapBytes = last?.segment === location.segment ? location.position - endOf(last) : -1
    const run = gapBytes >= 0 && gapBytes <= maxGapBytes ? runs.at(-1) : undefined
    if (run !== undefined && location.position - run[0]!.position < maxRunBytes) run.push(location)
    else runs.push([location])
    last = location
  }
  return runs
}

async function readRun(
  segment: Segment,
  run: readonly RecordPlace[],
  allocate: Allocate,
): Promise<(Uint8Array | Error)[]> {
  const base = run[0]!.position - (run[0]!.position % sectorBytes)
  const bytes = allocate(endOf(run.at(-1)!) - base)
  bytes.fill(0, await readFully(segment.file, bytes, base))
  const viewedBytes = { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length) }
  // If the records fill only a small part of the buffer, copy them, because views would keep the
  // whole buffer in memory.
  const isSparse = run.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) < bytes.length / 4
  return run.map((location) => {
    const isOnMark = location.position % sectorBytes === 0
    const start = location.position - base + (isOnMark ? 1 : 0)
    const end = removeMarks(bytes, start, endOf(location) - base)
    if (findRecordEnd(viewedBytes, start, end, segment.salt) !== end) {
      const details = { file: segment.path, offset: location.position }
      const message = `${details.file} is damaged at offset ${details.offset}: the record is not valid`
      return journalError('SETTEE_JOURNAL_CORRUPT', message, { details })
    }
    const record = bytes.subarray(start + recordHeaderBytes, end)
    return isSparse ? Buffer.from(record) : record
  })
}

class RetainingMemoryJournal extends InMemoryJournal implements RetainingJournal {
  readonly last = { segment: 0, position: 0 }
  readonly #segmentBytes: number
  readonly #segments = new Map<number, Buffer>()
  #end = Infinity

  constructor(segmentBytes: number) {
    super({})
    this.#segmentBytes = segmentBytes
  }

  get firstReplayedSegment(): number {
    return this.last.segment
  }

  override append(record: Uint8Array, options?: AppendOptions): number {
    // Nothing is replayed, so the base journal only counts the records.
    const index = super.append(record.subarray(0, 0), options)
    const { last } = this
    if (this.#end + record.length > this.#segmentBytes) {
      const sizeBytes = Math.max(this.#segmentBytes, record.length)
      this.#segments.set(++last.segment, Buffer.allocUnsafeSlow(sizeBytes))
      this.#end = 0
    }
    this.#segments.get(last.segment)!.set(record, this.#end)
    last.position = this.#end
    this.#end += record.length
    return index
  }

  async read(locations: readonly RecordPlace[]): Promise<(Uint8Array | Error)[]> {
    return locations.map(({ segment, position, sizeBytes }) => {
      const bytes = this.#segments.get(segment)?.subarray(position, position + sizeBytes)
      return bytes === undefined ? new Error(`segment ${segment} was removed`) : Buffer.from(bytes)
    })
  }

  async removeBefore(segment: number): Promise<void> {
    for (const sequence of this.#segments.keys()) {
      if (sequence < segment) this.#segments.delete(sequence)
    }
  }
}
