/**
 * CRC-32C (Castagnoli polynomial, reflected: 0x82F63B78; RFC 3720, B.4), computed 16 bytes per
 * step.
 *
 * CRC-32C was chosen because it detects more burst errors than the CRC-32 of zlib and is the usual
 * choice of storage systems.
 */

/**
 * 16 tables of 256 entries. Table k gives the contribution to the checksum of a byte that is
 * followed by k more bytes.
 */
const tables: Int32Array = buildTables()

/** The checksum of `bytes[start, end)`; `seed` is a previous checksum to continue from, or a salt. */
export function crc32c(bytes: Uint8Array | DataView, start: number, end: number, seed = 0): number {
  const view =
    bytes instanceof DataView ? bytes : new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  return ~update(view, start, end, ~seed) >>> 0
}

/** It is a function of its own, so that the compiler sees one kind of view and only 32-bit sums. */
function update(view: DataView, start: number, end: number, initial: number): number {
  let crc = initial | 0
  let at = start
  for (const last = end - 16; at <= last; at += 16) {
    crc =
      ofWord(view.getInt32(at + 12, true), 0) ^
      ofWord(view.getInt32(at + 8, true), 1024) ^
      ofWord(view.getInt32(at + 4, true), 2048) ^
      ofWord(view.getInt32(at, true) ^ crc, 3072)
  }
  for (; at + 4 <= end; at += 4) crc = ofWord(view.getInt32(at, true) ^ crc, 0)
  for (; at < end; at++) crc = (crc >>> 8) ^ tables[(crc ^ view.getUint8(at)) & 255]!
  return crc
}

/** The contribution of four bytes, from the four tables that start at `first`. */
const ofWord = (word: number, first: number): number =>
  tables[first + 768 + (word & 255)]! ^
  tables[first + 512 + ((word >>> 8) & 255)]! ^
  tables[first + 256 + ((word >>> 16) & 255)]! ^
  tables[first + (word >>> 24)]!

function buildTables(): Int32Array {
  const result = new Int32Array(16 * 256)
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1
    result[byte] = crc
  }
  for (let i = 256; i < result.length; i++) {
    const previous = result[i - 256]!
    result[i] = (previous >>> 8) ^ result[previous & 255]!
  }
  return result
}
