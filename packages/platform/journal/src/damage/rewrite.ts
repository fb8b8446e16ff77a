/**
 * Makes a damaged file valid again when no replica can repair it. Intact records keep their offsets
 * and indexes. A single flipped bit is corrected by the checksum, and a header is rebuilt from the
 * surrounding data. Any other damaged record is replaced by a filler: a record of 0xff bytes, which
 * no state machine reads as a command. The owner must save a snapshot that covers the fillers.
 */
import path from 'node:path'
import { crc32c } from '@settee/kit/internal'
import { alignBatch, batchHeaderBytes, encodeBatchHeader, encodeRecord } from '../batch-format.ts'
import { recordHeaderBytes } from '../batch-format.ts'
import { readFully, writeFully, type JournalFiles } from '../files.ts'
import { insertMarks, markedEnd, withoutMarks } from '../sector-marks.ts'
import { encodeSegmentHeader, segmentHeaderBytes } from '../segment-header.ts'
import { parseSegmentName, segmentPath } from '../segment.ts'
import { parseSnapshotName, readSnapshot } from '../snapshot-file.ts'
import { findByteError, isOneBit, viewOf } from './checksum-error.ts'
import { findWrittenEnd, inspectFile, overlaps, usedHeaderBytes } from './inspect.ts'
import type { ByteRange, DamagedBatch } from './inspect.ts'
import { readAndInspect, type InspectedFile } from './log-files.ts'

/** Bytes that have lost their records, and the number of fillers in their place. */
export interface LostRange extends ByteRange {
  readonly recordCount: number
  /** The damaged bytes, without sector marks and without the header of the first record. */
  readonly remains: Uint8Array
}

export interface Rewrite {
  readonly file: string
  readonly ranges: readonly ByteRange[]
  readonly original: Buffer
  /**
   * The content of the repaired file; undefined for a snapshot whose damage cannot be corrected
   * from its checksum.
   */
  readonly bytes: Buffer | undefined
  /** The ranges in which `bytes` may differ from `original`. */
  readonly patches: readonly ByteRange[]
  readonly lost: readonly LostRange[]
  /**
   * Whether the damage extends to the end of the log, so that the number of lost records is
   * unknown.
   */
  readonly isEndLost: boolean
}

const fillerByte = 0xff
/**
 * The largest record to correct. At this size, other damage is mistaken for one flipped bit with a
 * probability of 1 in 8,000.
 */
const maxCorrectedRecordBytes = 2 ** 16
/**
 * The largest snapshot to correct. At this size the probability of a wrong correction is 1 in 32.
 * That risk is accepted, because the alternative is the loss of all state.
 */
const maxCorrectedSnapshotBytes = 2 ** 24
/** The size for a missing segment that has no neighbour to take the size from. */
const fallbackSegmentBytes = 2 ** 25

export function isFiller(payload: Uint8Array): boolean {
  return payload.every((byte) => byte === fillerByte)
}

/**
 * Plans the repair of a file, without changing it.
 * @param confirmedRanges for a file that is being written: the ranges whose damage was confirmed.
 */
export async function planRewrite(
  files: JournalFiles,
  file: string,
  confirmedRanges?: readonly ByteRange[],
): Promise<Rewrite> {
  const inspection = await readAndInspect(files, file)
  const isSelected = (range: ByteRange): boolean =>
    confirmedRanges?.some((one) => one.end === 0 || overlaps(one, range)) ?? true
  const ranges = inspection.ranges.filter(isSelected)
  const plan = {
    file,
    ranges,
    original: inspection.bytes,
    patches: ranges,
    lost: [],
    isEndLost: false,
  }
  const sequence = parseSegmentName(path.basename(file))
  if (ranges.length === 0) return { ...plan, bytes: inspection.bytes }
  if (sequence === undefined) return { ...plan, bytes: correctSnapshot(inspection.bytes) }
  const [previousSegment, nextSegment] = [
    await inspectNeighbour(files, file, -1),
    await inspectNeighbour(files, file, 1),
  ]
  const bytes = withHeader(inspection, sequence, previousSegment, nextSegment)
  const { batches, salt } = await inspectFile(path.basename(file), bytes, inspection.isFinal)
  const firstIndex = previousSegment.nextIndex ?? (await findFirstIndex(files, file, sequence))
  const selectedBatches = batches.filter(isSelected)
  if (selectedBatches[0]?.start === segmentHeaderBytes) selectedBatches[0].firstIndex ??= firstIndex
  const { lost, isEndLost } = rewriteBatches(
    bytes,
    salt,
    selectedBatches,
    inspection.isFinal ? nextSegment : undefined,
  )
  const isWiped = inspection.sizeBytes === undefined && inspection.lastBatchAt === 0
  const isLastMissing = !inspection.isFinal && (isWiped || inspection.bytes.length < bytes.length)
  const patches = [...ranges, ...selectedBatches]
  return { ...plan, bytes, patches, lost, isEndLost: isEndLost || isLastMissing }
}

/** @param nextSegment the next segment, if the log continues there. */
function rewriteBatches(
  bytes: Buffer,
  salt: number,
  batches: readonly DamagedBatch[],
  nextSegment: InspectedFile | undefined,
): Pick<Rewrite, 'lost' | 'isEndLost'> {
  const unterminatedBatch = batches.find(({ end, hasHeader }) => end === bytes.length && !hasHeader)
  if (unterminatedBatch !== undefined) unterminatedBatch.nextIndex = nextSegment?.firstIndex
  const lost: LostRange[] = []
  let isEndLost = false
  for (const [i, batch] of batches.entries()) {
    const next = batches[i + 1]
    if (next?.start === alignBatch(batch.end) && !next.hasHeader) divideIndexes(batch, next)
    const ending = batch === unterminatedBatch ? (nextSegment ? 'leave' : 'zeros') : 'batch'
    const { losses: batchLosses, end } = rewriteBatch(bytes, salt, batch, ending)
    isEndLost ||= batchLosses.length > 0 && batch.nextIndex === undefined
    lost.push(...batchLosses)
    // Without a header, lost records may have been after their fillers, even those of the batch before.
    const mayHideRecords = lost.length > 0 && ending !== 'zeros' && alignBatch(end) < batch.end
    if (mayHideRecords)
      lost.push({ start: end, end: batch.end, recordCount: 0, remains: Buffer.of() })
  }
  return { lost, isEndLost }
}

/** Writes only the changed ranges in place, so that a journal may keep appending to the file. */
export async function applyRewrite(files: JournalFiles, plan: Rewrite): Promise<void> {
  const { file, bytes, original, patches } = plan
  if (bytes === undefined) return
  const isNew = original.length === 0 || original.length > bytes.length
  const handle = await (isNew ? files.create(`${file}.tmp`) : files.open(file))
  try {
    for (const { start, end } of isNew ? [{ start: 0, end: bytes.length }] : patches) {
      await writeFully(handle, bytes.subarray(start, end), start)
    }
    await handle.sync()
  } finally {
    await handle.close()
  }
  if (!isNew) return
  await files.rename(`${file}.tmp`, file)
  await files.syncDir(path.dirname(file))
}

/** A process that was killed before its flush has left bytes that look repaired, but are not durable. */
export async function flushRewritten(files: JournalFiles, file: string): Promise<void> {
  const dir = path.dirname(file)
  if (!(await files.list(dir)).includes(path.basename(file))) return
  const handle = await files.open(file)
  try {
    const bytes = Buffer.allocUnsafe(handle.sizeBytes)
    await writeFully(handle, bytes.subarray(0, await readFully(handle, bytes, 0)), 0)
    await handle.sync()
  } finally {
    await handle.close()
  }
  await files.syncDir(dir)
}

/** Copies the damaged bytes into `dir`, one file for each range. */
export async function keepAside(files: JournalFiles, dir: string, plan: Rewrite): Promise<void> {
  const name = `${path.basename(path.dirname(plan.file))}-${path.basename(plan.file)}`
  for (const { start, end } of plan.ranges) {
    const bytes = plan.original.subarray(start, end)
    const usedBytes = bytes.subarray(0, findWrittenEnd(bytes) + batchHeaderBytes)
    await writeDurably(files, path.join(dir, `${name}.at-${start}`), usedBytes)
  }
}

export async function writeDurably(
  files: JournalFiles,
  file: string,
  bytes: Uint8Array,
): Promise<void> {
  await files.makeDir(path.dirname(file))
  const handle = await files.create(file)
  try {
    await writeFully(handle, bytes, 0)
    await handle.sync()
  } finally {
    await handle.close()
  }
  await files.syncDir(path.dirname(file))
}

function inspectNeighbour(files: JournalFiles, file: string, step: number): Promise<InspectedFile> {
  const sequence = parseSegmentName(path.basename(file))! + step
  return readAndInspect(files, segmentPath(path.dirname(file), sequence))
}

/** Returns the segment's first index, if the log after a snapshot begins with this segment. */
async function findFirstIndex(
  files: JournalFiles,
  file: string,
  sequence: number,
): Promise<number | undefined> {
  const dir = path.dirname(file)
  for (const index of (await files.list(dir)).map(parseSnapshotName)) {
    if (index === undefined) continue
    const snapshot = await readSnapshot(files, dir, index).catch(() => undefined)
    if (snapshot?.logStart.segment === sequence) return snapshot.logStart.firstIndex
  }
  return sequence === 1 ? 1 : undefined
}

/**
 * Divides the lost records between two adjacent damaged batches, according to the space in each.
 * This is needed when the header of the second batch is lost.
 */
function divideIndexes(batch: DamagedBatch, next: DamagedBatch): void {
  if (batch.firstIndex === undefined) return
  const minNextIndex = batch.firstIndex + batch.validCount + batch.gaps.length
  const lastGap = batch.gaps.at(-1)
  const capacityLimit = lastGap
    ? Math.floor((lastGap.end - lastGap.start) / recordHeaderBytes) - 1
    : 0
  const surplus = (next.nextIndex ?? 0) - minNextIndex - next.validCount
  const neededCount = next.validCount > 0 ? next.gaps.length : 0
  batch.nextIndex = next.firstIndex =
    minNextIndex + Math.max(Math.min(surplus - neededCount, capacityLimit), 0)
}

/** Returns a copy of the segment at its full size, with a valid header. */
function withHeader(
  inspection: InspectedFile,
  sequence: number,
  previousSegment: InspectedFile,
  nextSegment: InspectedFile,
): Buffer {
  if (inspection.sizeBytes !== undefined)
    return Buffer.concat([inspection.bytes], inspection.sizeBytes)
  const hasBody = inspection.bytes.length > segmentHeaderBytes
  const sizeBytes = hasBody
    ? inspection.bytes.length
    : (nextSegment.sizeBytes ?? previousSegment.sizeBytes ?? fallbackSegmentBytes)
  const salt =
    inspection.salt || (nextSegment.sizeBytes === undefined ? 0 : nextSegment.bytes.readUInt32BE(8))
  const bytes = Buffer.concat([inspection.bytes], sizeBytes)
  const header = encodeSegmentHeader({ sequence, follows: previousSegment.salt, salt, sizeBytes })
  bytes.set(header.subarray(0, usedHeaderBytes))
  return bytes
}

function correctSnapshot(original: Buffer): Buffer | undefined {
  if (original.length > maxCorrectedSnapshotBytes) return undefined
  // Move the checksum to the front, because `findByteError` expects a record, and a snapshot has
  // its checksum at the end.
  const record = Buffer.concat([original.subarray(-4), original.subarray(0, -4)])
  const error = findByteError(record, 0, isOneBit)
  if (error === undefined) return undefined
  record[error.at]! ^= error.mask
  return Buffer.concat([record.subarray(4), record.subarray(0, 4)])
}

/** @param ending what follows: another batch, the end of the log, or the next segment. */
function rewriteBatch(
  bytes: Buffer,
  salt: number,
  batch: DamagedBatch,
  ending: 'batch' | 'zeros' | 'leave',
): { losses: LostRange[]; end: number } {
  const { start, hasHeader } = batch
  const from = start + batchHeaderBytes
  // Leave space for the batch that links to the next segment.
  const capacityLimit = bytes.length - (bytes.length % batchHeaderBytes) - batchHeaderBytes
  const data = withoutMarks(bytes, from, ending === 'batch' ? batch.end : capacityLimit)
  const { gaps, missingCount, recordCount, length } = countMissingRecords(batch, data, salt)
  const largestGap = gaps.toSorted((a, b) => b.end - b.start - (a.end - a.start))[0]
  const lost = gaps.map((gap) => {
    const count = gap === largestGap ? missingCount - gaps.length + 1 : 1
    const remains = Uint8Array.from(data.subarray(gap.start + recordHeaderBytes, gap.end))
    writeFillers(data.subarray(gap.start, gap.end), count, salt)
    const range = { start: markedEnd(from, gap.start), end: markedEnd(from, gap.end) }
    return { ...range, recordCount: count, remains }
  })
  bytes.fill(0, start, batch.end)
  bytes.set(data.subarray(0, length), from)
  const end = insertMarks(bytes, from, from + length)
  const firstIndex = batch.firstIndex ?? (batch.nextIndex ?? recordCount + 1) - recordCount
  const viewedBytes = { bytes, view: viewOf(bytes) }
  const emptyHeader = { firstIndex: firstIndex + recordCount, length: batchHeaderBytes }
  encodeBatchHeader(
    viewedBytes,
    start,
    { firstIndex, length: end - start, leavesSegment: false },
    salt,
  )
  if (ending === 'leave') {
    const at = length === 0 ? start : alignBatch(end)
    encodeBatchHeader(viewedBytes, at, { ...emptyHeader, leavesSegment: true }, salt)
  } else if (ending === 'batch' && !hasHeader) {
    for (let at = alignBatch(end); at < batch.end; at += batchHeaderBytes) {
      encodeBatchHeader(viewedBytes, at, { ...emptyHeader, leavesSegment: false }, salt)
    }
  }
  return { losses: lost, end }
}

/**
 * Corrects flipped bits in `data`. Returns the remaining gaps and the number of records in them.
 */
function countMissingRecords(
  batch: DamagedBatch,
  data: Uint8Array,
  salt: number,
): { gaps: ByteRange[]; missingCount: number; recordCount: number; length: number } {
  const { firstIndex, nextIndex, hasHeader } = batch
  const gaps = batch.gaps
    .map(({ start, end }) => ({ start, end: Math.min(end, data.length) }))
    .filter(({ start, end }) => !correctRecord(data.subarray(start, end), salt))
  const validCount = batch.validCount + batch.gaps.length - gaps.length
  const expectedCount =
    nextIndex === undefined || firstIndex === undefined ? undefined : nextIndex - firstIndex
  let length = Math.min(batch.dataBytes, data.length)
  // Without a header, the bytes after the last record may be padding and empty batches.
  const lastGap = hasHeader ? undefined : gaps.at(-1)
  if (lastGap?.end === length) {
    const isBlank = !data.subarray(lastGap.start, lastGap.end).some(Boolean)
    const isShort = lastGap.end - lastGap.start < (isBlank ? batchHeaderBytes : recordHeaderBytes)
    const isPadding =
      isShort || (expectedCount === undefined ? isBlank : expectedCount - validCount < gaps.length)
    if (isPadding) length = gaps.pop()!.start
  }
  const recordCount = expectedCount ?? validCount + gaps.length
  const missingCount = recordCount - validCount
  const capacity = Math.max(0, ...gaps.map(({ start, end }) => end - start)) / recordHeaderBytes
  const fits = gaps.length === 0 ? missingCount === 0 : missingCount - gaps.length + 1 <= capacity
  if (fits && missingCount >= gaps.length) return { gaps, missingCount, recordCount, length }
  // The lost records do not fit into the gaps. Extend the last gap into unused space if possible,
  // and otherwise replace the whole batch with fillers.
  const isTail =
    missingCount > gaps.length && length + missingCount * recordHeaderBytes <= data.length
  if (!isTail) {
    const wholeBatch = [{ start: 0, end: data.length }]
    return { gaps: wholeBatch, missingCount: recordCount, recordCount, length: data.length }
  }
  const tail = { start: gaps.at(-1)?.end === length ? gaps.pop()!.start : length, end: data.length }
  return { gaps: [...gaps, tail], missingCount, recordCount, length: data.length }
}

function correctRecord(record: Uint8Array, salt: number): boolean {
  if (record.length > maxCorrectedRecordBytes) return false
  const error = findByteError(record, salt, isOneBit)
  if (error === undefined) return false
  record[error.at]! ^= error.mask
  const view = viewOf(record)
  const isValid =
    view.getUint32(4) === record.length - recordHeaderBytes &&
    view.getUint32(0) === crc32c(record, 4, record.length, salt)
  if (!isValid) record[error.at]! ^= error.mask
  return isValid
}

function writeFillers(gap: Uint8Array, count: number, salt: number): void {
  const viewedBytes = { bytes: gap, view: viewOf(gap) }
  const firstFiller = Buffer.alloc(gap.length - count * recordHeaderBytes, fillerByte)
  let at = encodeRecord(viewedBytes, 0, firstFiller, salt)
  while (at < gap.length) at = encodeRecord(viewedBytes, at, firstFiller.subarray(0, 0), salt)
}
