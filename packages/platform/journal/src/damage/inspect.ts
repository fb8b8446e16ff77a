/**
 * Finds all damage in the bytes of a segment or snapshot. Unlike the scan at startup, it does not
 * stop at an error, but continues at the next valid record or batch. Each damaged range is
 * therefore as small as the checksums allow.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { crc32c } from '@settee/kit/internal'
import { alignBatch, batchHeaderBytes, decodeBatchHeader, findRecordEnd } from '../batch-format.ts'
import { recordHeaderBytes, type BatchHeader, type ViewedBytes } from '../batch-format.ts'
import {
  markedEnd,
  hasUnwrittenSector,
  nextSector,
  sectorMark,
  withoutMarks,
} from '../sector-marks.ts'
import { segmentHeaderBytes } from '../segment-header.ts'
import { parseSegmentName, zeros } from '../segment.ts'
import { solveSalt, viewOf } from './checksum-error.ts'
import { isBatchTorn, isHeaderTorn } from './torn-write.ts'

/** The bytes [start, end) of a file. */
export interface ByteRange {
  readonly start: number
  readonly end: number
}

/** A damaged batch. If headers are lost, it extends to the next valid header. */
export interface DamagedBatch extends ByteRange {
  readonly hasHeader: boolean
  /**
   * The indexes of its first record and of the record after its last; undefined without a valid
   * header.
   */
  firstIndex: number | undefined
  nextIndex: number | undefined
  /**
   * The ranges that are not valid records, as offsets in the batch's data after the sector marks
   * are removed.
   */
  readonly gaps: readonly ByteRange[]
  readonly validCount: number
  /** The size of the gaps and the valid records together. */
  readonly dataBytes: number
}

export interface Inspection {
  /** The damaged ranges in ascending order; empty for an intact file. */
  readonly ranges: ByteRange[]
  readonly batches: DamagedBatch[]
  /**
   * The segment's salt; 0 if it can be recovered neither from the segment header nor from a batch.
   */
  salt: number
  /** The segment's original size, if its header is valid. */
  sizeBytes: number | undefined
  /** The index of the first record, and of the record after the last. */
  firstIndex: number | undefined
  nextIndex: number | undefined
  /**
   * The offset of the last batch with a valid header, or 0. Everything before it was acknowledged.
   */
  lastBatchAt: number
  /** Where the log ends in this file. */
  end: number
  /** Whether an incomplete last write follows `end`. That does not count as damage. */
  isTorn: boolean
  leavesSegment: boolean
}

/** The used bytes of a segment header; the rest of its page is unused. */
export const usedHeaderBytes = 32
/** The bytes that are checked per turn of the event loop. */
const bytesPerTurn = 2 ** 20
/**
 * The maximum number of bytes to checksum in the search for the next valid record. If the search
 * reaches this limit, the rest of the batch counts as damaged.
 */
const maxSearchBytes = 2 ** 26
const maxSaltAttempts = 1000
/** What a store of files returns for lost bytes. No record has such a length. */
const lostRun = Buffer.alloc(4096, 0xff)

/**
 * @param name the file name of a segment or a snapshot.
 * @param isFinal whether the segment is sealed: the log is known to continue in the next segment,
 *   so this segment cannot end in a torn write.
 */
export async function inspectFile(
  name: string,
  bytes: Uint8Array,
  isFinal = false,
): Promise<Inspection> {
  // prettier-ignore
  const inspection: Inspection = {
    ranges: [], batches: [], salt: 0, sizeBytes: undefined, firstIndex: undefined,
    nextIndex: undefined, lastBatchAt: 0, end: bytes.length, isTorn: false, leavesSegment: false,
  }
  const sequence = parseSegmentName(name)
  if (sequence !== undefined) await inspectSegment(inspection, sequence, bytes, isFinal)
  else if (!(await isSnapshotValid(bytes))) inspection.ranges.push({ start: 0, end: bytes.length })
  return inspection
}

/** Formats ranges as `bytes 4096 to 4200, 9000 to 9015`. */
export function describeRanges(ranges: readonly ByteRange[]): string {
  if (ranges.every(({ end }) => end === 0)) return 'all bytes (it is missing or empty)'
  const firstRanges = ranges.slice(0, 3).map(({ start, end }) => `${start} to ${end - 1}`)
  const suffix = ranges.length > 3 ? ` and ${ranges.length - 3} more ranges` : ''
  return `bytes ${firstRanges.join(', ')}${suffix}`
}

export function overlaps(one: ByteRange, other: ByteRange): boolean {
  return one.start < other.end && other.start < one.end
}

/** Returns the offset after the last byte that is not zero. */
export function findWrittenEnd(bytes: Uint8Array): number {
  for (let end = bytes.length; end > 0; end -= zeros.length) {
    const start = Math.max(end - zeros.length, 0)
    const piece = bytes.subarray(start, end)
    if (Buffer.compare(piece, zeros.subarray(0, piece.length)) === 0) continue
    let lastOffset = piece.length
    while (piece[lastOffset - 1] === 0) lastOffset--
    return start + lastOffset
  }
  return 0
}

async function isSnapshotValid(bytes: Uint8Array): Promise<boolean> {
  const end = bytes.length - 4
  let crc = 0
  for (let at = 0; at < end; at += bytesPerTurn) {
    if (at > 0) await nextTurn()
    crc = crc32c(bytes, at, Math.min(at + bytesPerTurn, end), crc)
  }
  return end > 0 && viewOf(bytes).getUint32(end) === crc
}

async function inspectSegment(
  inspection: Inspection,
  sequence: number,
  fileBytes: Uint8Array,
  isFinal: boolean,
): Promise<void> {
  const view = viewOf(fileBytes)
  const checksumAt = usedHeaderBytes - 4
  const hasHeader =
    fileBytes.length >= usedHeaderBytes &&
    view.getUint32(checksumAt) === crc32c(fileBytes, 0, checksumAt) &&
    view.getUint32(12) === sequence
  inspection.salt = hasHeader ? view.getUint32(16) : findSalt(fileBytes)
  if (hasHeader) inspection.sizeBytes = Number(view.getBigUint64(20))
  else inspection.ranges.push({ start: 0, end: fileBytes.length && usedHeaderBytes })
  const sizeBytes = inspection.sizeBytes ?? fileBytes.length
  const bytes = fileBytes.length < sizeBytes ? Buffer.concat([fileBytes], sizeBytes) : fileBytes
  await inspectBatches(inspection, { bytes, view: viewOf(bytes) }, isFinal)
  const lastOffset = inspection.ranges.at(-1)?.end ?? 0
  const [shorter, longer] = [
    Math.min(fileBytes.length, sizeBytes),
    Math.max(fileBytes.length, sizeBytes),
  ]
  if (shorter < longer && lastOffset < longer) {
    inspection.ranges.push({ start: Math.max(shorter, lastOffset), end: longer })
  }
}

async function inspectBatches(
  inspection: Inspection,
  segment: ViewedBytes,
  isFinal: boolean,
): Promise<void> {
  const { bytes } = segment
  const { salt } = inspection
  const writtenEnd = findWrittenEnd(bytes)
  let lastYieldAt = 0
  inspection.end = segmentHeaderBytes
  for (
    let at = inspection.end;
    at + batchHeaderBytes <= bytes.length;
    at = alignBatch(inspection.end)
  ) {
    if (at - lastYieldAt > bytesPerTurn) lastYieldAt = await nextTurn(at)
    const header = readHeader(segment, at, salt)
    if (header !== undefined) recordHeader(inspection, at, header)
    if (header?.leavesSegment) return void (inspection.leavesSegment = true)
    const validCount = header && countValidRecords(bytes, at, at + header.length, salt)
    if (validCount !== undefined) {
      inspection.nextIndex = header!.firstIndex + validCount
      continue
    }
    const nextAt = findHeader(segment, at + batchHeaderBytes, writtenEnd, salt)
    if (nextAt === undefined && !isFinal && isTorn(bytes, at, header, salt)) {
      Object.assign(inspection, { end: at, isTorn: writtenEnd > at })
      return
    }
    recordDamage(inspection, bytes, at, header ? at + header.length : nextAt)
  }
}

function isTorn(bytes: Uint8Array, at: number, header: BatchHeader | undefined, salt: number) {
  return header ? isBatchTorn(bytes, at, at + header.length, salt) : isHeaderTorn(bytes, at, salt)
}

function recordHeader(
  inspection: Inspection,
  at: number,
  { firstIndex, length }: BatchHeader,
): void {
  const previousBatch = inspection.batches.at(-1)
  if (previousBatch !== undefined && alignBatch(previousBatch.end) === at)
    previousBatch.nextIndex = firstIndex
  if (at === segmentHeaderBytes) inspection.firstIndex = firstIndex
  inspection.nextIndex = firstIndex
  inspection.lastBatchAt = at
  inspection.end = at + length
}

/**
 * Records a damaged batch.
 * @param end undefined if no valid header gives the end of the batch.
 */
function recordDamage(
  inspection: Inspection,
  bytes: Uint8Array,
  start: number,
  end?: number,
): void {
  const hasHeader = inspection.lastBatchAt === start
  const from = start + batchHeaderBytes
  const limit = end ?? Math.min(nextSector(findWrittenEnd(bytes) - 1), bytes.length)
  const data = withoutMarks(bytes, from, limit)
  const { gaps, validCount } = findGaps(data, inspection.salt)
  const firstIndex = inspection.nextIndex
  inspection.nextIndex = undefined
  inspection.end = end ?? bytes.length
  const batchRange = { start, end: inspection.end }
  const records = { gaps, validCount, dataBytes: data.length }
  inspection.batches.push({
    ...batchRange,
    ...records,
    hasHeader,
    firstIndex,
    nextIndex: undefined,
  })
  const ranges = gaps.map((gap) => ({
    start: markedEnd(from, gap.start),
    end: markedEnd(from, gap.end),
  }))
  if (hasHeader && ranges.length > 0) inspection.ranges.push(...ranges)
  else inspection.ranges.push(batchRange)
}

function readHeader(segment: ViewedBytes, at: number, salt: number): BatchHeader | undefined {
  const header = decodeBatchHeader(segment, at, salt)
  const isValid =
    header && header.length >= batchHeaderBytes && at + header.length <= segment.bytes.length
  return isValid ? header : undefined
}

function findHeader(segment: ViewedBytes, from: number, to: number, salt: number) {
  const end = Math.min(to, segment.bytes.length - batchHeaderBytes + 1)
  for (let at = from; at < end; at += batchHeaderBytes) {
    if (readHeader(segment, at, salt) !== undefined) return at
  }
  return undefined
}

/** The number of records of a batch; undefined unless all are valid. */
export function countValidRecords(
  bytes: Uint8Array,
  at: number,
  end: number,
  salt: number,
): number | undefined {
  if (hasUnwrittenSector(bytes, at, end)) return undefined
  const data = withoutMarks(bytes, at + batchHeaderBytes, end)
  const viewedData = { bytes: data, view: viewOf(data) }
  let count = 0
  for (let start: number | undefined = 0; start < data.length; count++) {
    start = findRecordEnd(viewedData, start, data.length, salt)
    if (start === undefined) return undefined
  }
  return count
}

function findGaps(data: Uint8Array, salt: number): { gaps: ByteRange[]; validCount: number } {
  const viewedData = { bytes: data, view: viewOf(data) }
  const gaps: ByteRange[] = []
  let validCount = 0
  for (let start = 0; start < data.length;) {
    const validEnd = findRecordEnd(viewedData, start, data.length, salt)
    const end = validEnd ?? findNextRecord(viewedData, start, salt)
    if (validEnd === undefined) gaps.push(...splitGap(viewedData, start, end))
    else validCount++
    start = end
  }
  return { gaps, validCount }
}

/**
 * Splits a gap into one range per record, if the records' length fields add up exactly to the size
 * of the gap.
 */
function splitGap({ view }: ViewedBytes, start: number, end: number): ByteRange[] {
  const records: ByteRange[] = []
  let at = start
  while (at + recordHeaderBytes <= end && view.getUint32(at + 4) > 0) {
    records.push({ start: at, end: (at += recordHeaderBytes + view.getUint32(at + 4)) })
  }
  return at === end ? records : [{ start, end }]
}

/**
 * Finds the next valid record after the invalid record at `start`. It searches byte by byte, up to
 * the end that the invalid record's length field gives if a valid record starts there.
 */
function findNextRecord(data: ViewedBytes, start: number, salt: number): number {
  const { length } = data.bytes
  if (start + recordHeaderBytes > length) return length
  const declaredEnd = start + recordHeaderBytes + data.view.getUint32(start + 4)
  const isDeclaredEndValid = findRecordEnd(data, declaredEnd, length, salt) !== undefined
  const limit = isDeclaredEndValid ? declaredEnd : length
  let remainingBytes = maxSearchBytes
  for (
    let at = start + recordHeaderBytes;
    at + recordHeaderBytes <= limit && remainingBytes > 0;
    at++
  ) {
    const sizeBytes = data.view.getUint32(at + 4)
    // A search through a whole lost segment could cost the leader its lease.
    if (at % lostRun.length === 0 && lostRun.equals(data.bytes.subarray(at, at + lostRun.length)))
      at += lostRun.length - recordHeaderBytes
    if (at + recordHeaderBytes + sizeBytes > limit) continue
    if (findRecordEnd(data, at, limit, salt) !== undefined) return at
    remainingBytes -= sizeBytes
  }
  return limit
}

/**
 * Recovers the salt from the checksum of a batch header. It returns the first candidate under which
 * the batch's records or the next batch header are also valid.
 */
function findSalt(bytes: Uint8Array): number {
  const segment = { bytes, view: viewOf(bytes) }
  let attempts = 0
  const end = bytes.length - 2 * batchHeaderBytes
  for (
    let at = segmentHeaderBytes;
    at < end && attempts < maxSaltAttempts;
    at += batchHeaderBytes
  ) {
    if (bytes[at] !== sectorMark || bytes[at + 1] !== 0 || bytes[at + 2] !== 0) continue
    attempts++
    const salt = solveSalt(bytes, at, at + batchHeaderBytes - 4)
    const length = readHeader(segment, at, salt)?.length
    if (length === undefined) continue
    const next = alignBatch(at + length)
    const hasNext = next <= end && readHeader(segment, next, salt) !== undefined
    if (hasNext || countValidRecords(bytes, at, at + length, salt)) return salt
  }
  return 0
}
