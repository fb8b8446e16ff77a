/**
 * The format of a batch: the records that were written and flushed together. Big-endian.
 *
 *   batch     0      1       2             8        12       16
 *             | mark | flags | index (u48) | length | crc32c | record | record | ...
 *
 *   record    0        4        8
 *             | crc32c | length | payload (length bytes)
 *
 * - index is that of the first record. One batch is in flight at a time, so a batch proves that all
 *   records before its index were acknowledged. Empty batches are written only for this proof: when
 *   the journal is closed, and where the log continues in the next segment (a flag).
 * - length covers the whole batch, including its sector marks (sector-marks.ts).
 * - Checksums are seeded with the segment's salt. A record's checksum covers the bytes after it,
 *   and the header's checksum the bytes before it.
 * - A batch starts at a multiple of 16, so that its header lies in one sector.
 */
import { crc32c } from '@settee/kit/internal'
import { sectorMark } from './sector-marks.ts'

export const batchHeaderBytes = 16
export const recordHeaderBytes = 8
const batchAlignment = 16
const checksumAt = 12
const two32 = 2 ** 32

/** Marks a batch after which the log continues in the next segment. */
const leavesSegmentFlag = 1

/** Bytes together with a DataView of them. */
export interface ViewedBytes {
  readonly bytes: Uint8Array
  readonly view: DataView
}

export interface BatchHeader {
  /** The index of the first record; for an empty batch, of the next record. */
  readonly firstIndex: number
  /** Bytes of the whole batch in the file. */
  readonly length: number
  /** Whether the log continues in the next segment. */
  readonly leavesSegment: boolean
}

/** The first offset at or after `end` where a batch may start. */
export function alignBatch(end: number): number {
  return Math.ceil(end / batchAlignment) * batchAlignment
}

export function encodeBatchHeader(
  { bytes, view }: ViewedBytes,
  at: number,
  header: BatchHeader,
  salt: number,
): void {
  bytes[at] = sectorMark
  bytes[at + 1] = header.leavesSegment ? leavesSegmentFlag : 0
  view.setUint16(at + 2, Math.floor(header.firstIndex / two32))
  view.setUint32(at + 4, header.firstIndex >>> 0)
  view.setUint32(at + 8, header.length)
  view.setUint32(at + checksumAt, crc32c(view, at, at + checksumAt, salt))
}

/** Returns undefined unless a batch of the segment with this salt starts at `at`. */
export function decodeBatchHeader(
  { bytes, view }: ViewedBytes,
  at: number,
  salt: number,
): BatchHeader | undefined {
  if (bytes[at] !== sectorMark) return undefined
  if (view.getUint32(at + checksumAt) !== crc32c(view, at, at + checksumAt, salt)) return undefined
  return {
    firstIndex: view.getUint16(at + 2) * two32 + view.getUint32(at + 4),
    length: view.getUint32(at + 8),
    leavesSegment: bytes[at + 1] === leavesSegmentFlag,
  }
}

/**
 * Writes a record without sector marks at `at`; the caller ensures that it fits. Returns its end
 * offset.
 */
export function encodeRecord(
  { bytes, view }: ViewedBytes,
  at: number,
  payload: Uint8Array,
  salt: number,
): number {
  const payloadAt = at + recordHeaderBytes
  const end = payloadAt + payload.length
  view.setUint32(at + 4, payload.length)
  bytes.set(payload, payloadAt)
  view.setUint32(at, crc32c(view, at + 4, end, salt))
  return end
}

/**
 * Returns the end offset of the record at `at`; undefined unless it is valid and ends by `limit`.
 */
export function findRecordEnd(
  { view }: ViewedBytes,
  at: number,
  limit: number,
  salt: number,
): number | undefined {
  if (at + recordHeaderBytes > limit) return undefined
  const end = at + recordHeaderBytes + view.getUint32(at + 4)
  if (end > limit || view.getUint32(at) !== crc32c(view, at + 4, end, salt)) return undefined
  return end
}
