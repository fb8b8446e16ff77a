/**
 * Distinguishes a write that a power loss has torn from a write that was damaged later. Only the
 * last batch of a log can be torn.
 *
 * A segment is filled with zeros before it is written, so a torn sector contains the start of its
 * new bytes followed by zeros. A batch counts as torn only if such zeros explain why it is invalid.
 * If a flipped bit or a changed byte explains it instead, the batch counts as damaged.
 */
import { batchHeaderBytes, decodeBatchHeader, findRecordEnd } from '../batch-format.ts'
import { recordHeaderBytes } from '../batch-format.ts'
import {
  isUnwritten,
  markedEnd,
  hasUnwrittenSector,
  nextSector,
  withoutMarks,
} from '../sector-marks.ts'
import { findByteError, isOneBit, rewind, syndromeOf, viewOf } from './checksum-error.ts'

/** If at least this many bytes are missing, they can explain any wrong checksum. */
const checksumBytes = 4
/**
 * Longer records are searched only for a flipped bit, because a torn write would too often be
 * mistaken for one changed byte.
 */
const maxByteSearchBytes = 2 ** 16

/**
 * Whether the invalid batch header at `at` is torn. Sectors of `bytes` start at multiples of 512.
 */
export function isHeaderTorn(bytes: Uint8Array, at: number, salt: number): boolean {
  const sectorEnd = Math.min(nextSector(at), bytes.length)
  // Four bits of the sector mark are set, so one flipped bit cannot clear it.
  if (bytes[at] === 0 || isUnwritten(bytes, at, sectorEnd)) return true
  if (bytes.subarray(at + batchHeaderBytes - 1, sectorEnd).some(Boolean)) return false
  if (at + batchHeaderBytes < sectorEnd) return true
  const header = Uint8Array.from(bytes.subarray(at, sectorEnd))
  const viewedBytes = { bytes: header, view: viewOf(header) }
  for (let bit = 0; bit < 8 * batchHeaderBytes; bit++) {
    header[bit >> 3]! ^= 1 << (bit & 7)
    if (decodeBatchHeader(viewedBytes, 0, salt) !== undefined) return false
    header[bit >> 3]! ^= 1 << (bit & 7)
  }
  return true
}

/** Whether the batch in [at, end), which has a valid header and invalid records, is torn. */
export function isBatchTorn(bytes: Uint8Array, at: number, end: number, salt: number): boolean {
  if (hasUnwrittenSector(bytes, at, end)) return true
  if (hasLostSector(bytes, at, end)) return false
  const from = at + batchHeaderBytes
  const data = withoutMarks(bytes, from, end)
  const viewedBytes = { bytes: data, view: viewOf(data) }
  let start = 0
  for (let next; (next = findRecordEnd(viewedBytes, start, data.length, salt)) !== undefined;) {
    start = next
  }
  const rest = data.subarray(start)
  if (rest.length < recordHeaderBytes || hasFlippedLength(rest, salt)) return false
  const zeroRuns = findZeroRuns(bytes, markedEnd(from, start), end)
  const record = rest.subarray(0, recordHeaderBytes + viewOf(rest).getUint32(4))
  const runsInRecord = zeroRuns.filter((run) => run.start < record.length)
  const acceptsMask = record.length > maxByteSearchBytes ? isOneBit : () => true
  const error = findByteError(record, salt, acceptsMask)
  if (error !== undefined) {
    const run = runsInRecord.find((one) => one.start <= error.at && error.at < one.end)
    return run !== undefined && (!isOneBit(error.mask) || run.end > record.length)
  }
  if (runsInRecord.some((run) => run.start < recordHeaderBytes)) return true
  if (runsInRecord.length !== 1) return runsInRecord.length > 1
  const lostBytes = Math.min(runsInRecord[0]!.end, record.length) - runsInRecord[0]!.start
  if (lostBytes >= checksumBytes) return true
  return rewind(syndromeOf(record, salt), record.length - runsInRecord[0]!.start) < 256 ** lostBytes
}

/** A store of files returns 0xff for the bytes that it has lost. No write has that as a mark. */
function hasLostSector(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = nextSector(start); at < end; at = nextSector(at)) {
    if (bytes.subarray(at, Math.min(nextSector(at), end)).every((byte) => byte === 0xff))
      return true
  }
  return false
}

/** Whether flipping one bit of its length makes the record at the start of `rest` valid. */
function hasFlippedLength(rest: Uint8Array, salt: number): boolean {
  const view = viewOf(rest)
  const length = view.getUint32(4)
  const isFlipped = Array.from({ length: 32 }).some((_, bit) => {
    view.setUint32(4, length ^ (1 << bit))
    return findRecordEnd({ bytes: rest, view }, 0, rest.length, salt) !== undefined
  })
  view.setUint32(4, length)
  return isFlipped
}

/**
 * Returns the trailing zeros of each sector in [from, end), as offsets in the data without marks.
 */
function findZeroRuns(
  bytes: Uint8Array,
  from: number,
  end: number,
): { start: number; end: number }[] {
  const zeroRuns = []
  for (let at = from, dataEnd = 0; at < end; at = nextSector(at)) {
    const piece = withoutMarks(bytes, at, Math.min(nextSector(at), end))
    const zeroCount = piece.length - 1 - piece.findLastIndex(Boolean)
    dataEnd += piece.length
    if (zeroCount > 0) zeroRuns.push({ start: dataEnd - zeroCount, end: dataEnd })
  }
  return zeroRuns
}
