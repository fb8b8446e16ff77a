/**
 * The head of a segment, in a page of its own: writing records never rewrites it. Big-endian.
 *
 *   0       4         8         12         16     20           28       32          4096
 *   | magic | version | follows | sequence | salt | size (u64) | crc32c | zeros ... | batches ...
 *
 * follows is the salt of the segment before this one, so that one of another journal, such as a
 * backup of another machine, is not taken for a part of this; 0 where there is none.
 */
import { crc32c } from '@settee/kit'
import { checkFormat, corrupt, segmentMagic, writeFormat } from './file-format.ts'

export const segmentHeaderBytes = 4096
const checksumAt = 28
const two32 = 2 ** 32

/** What a segment's head says. */
export interface SegmentHeader {
  /** Segments are numbered without gaps, in the order in which they are filled. */
  readonly sequence: number
  /** Salt of the segment before it; 0 for the first of all. */
  readonly follows: number
  /** Random: checksums start from it, so that nothing but this segment's batches passes for one. */
  readonly salt: number
  readonly sizeBytes: number
}

export function encodeSegmentHeader(header: SegmentHeader): Uint8Array {
  const bytes = new Uint8Array(segmentHeaderBytes)
  const view = new DataView(bytes.buffer)
  writeFormat(view, segmentMagic)
  view.setUint32(8, header.follows)
  view.setUint32(12, header.sequence)
  view.setUint32(16, header.salt)
  view.setUint32(20, Math.floor(header.sizeBytes / two32))
  view.setUint32(24, header.sizeBytes >>> 0)
  view.setUint32(checksumAt, crc32c(bytes, 0, checksumAt))
  return bytes
}

/** @throws SETTEE_JOURNAL_CORRUPT, or SETTEE_JOURNAL_FORMAT when another release wrote `file`. */
export function decodeSegmentHeader(file: string, bytes: Uint8Array): SegmentHeader {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  if (view.getUint32(checksumAt) !== crc32c(bytes, 0, checksumAt)) {
    throw corrupt(file, 0, 'the checksum of its head is wrong')
  }
  checkFormat(file, view, segmentMagic)
  return {
    sequence: view.getUint32(12),
    follows: view.getUint32(8),
    salt: view.getUint32(16),
    sizeBytes: view.getUint32(20) * two32 + view.getUint32(24),
  }
}
