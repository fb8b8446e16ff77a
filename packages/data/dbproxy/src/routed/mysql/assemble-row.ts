/** Builds a row of the MySQL protocol from the cells of other rows and from computed numbers. */
import type { CellSource } from '../ports.ts'

const nullMarker = 0xfb

/**
 * The size of fixed-length values in a binary row, by type code. All other values are
 * length-prefixed.
 */
export const fixedBytes: Readonly<Record<number, number>> = {
  1: 1,
  2: 2,
  3: 4,
  4: 4,
  5: 8,
  8: 8,
  9: 4,
  13: 2,
}

/**
 * The size of the NULL bitmap. A binary row begins with a zero byte, then has one bit for each
 * column, starting at the third bit.
 */
export function nullBitmapSize(fieldCount: number): number {
  return (fieldCount + 9) >> 3
}

/** @param binaryTypes the type code of each column if the rows are binary, otherwise undefined. */
export function assembleMysqlRow(
  sources: readonly CellSource<Buffer>[],
  binaryTypes: readonly number[] | undefined,
): Buffer {
  const [first] = sources
  if (first && typeof first === 'object' && sources.every((one) => one === first)) return first.row
  const cells = sources.map((source, at) => {
    if (typeof source === 'string') return encodeNumber(source, binaryTypes?.[at])
    return source && findCell(source.row, at, binaryTypes)
  })
  if (binaryTypes === undefined)
    return Buffer.concat(cells.map((cell) => cell ?? Buffer.of(nullMarker)))
  const head = Buffer.alloc(1 + nullBitmapSize(cells.length))
  for (const [at, cell] of cells.entries())
    if (cell === null) head[1 + ((at + 2) >> 3)]! |= 1 << ((at + 2) & 7)
  return Buffer.concat([head, ...cells.filter((cell) => cell !== null)])
}

function encodeNumber(text: string, binaryType = -1): Buffer {
  const size = fixedBytes[binaryType]
  // A DECIMAL is short enough for a length of one byte.
  if (size === undefined) return Buffer.from(String.fromCharCode(text.length) + text, 'latin1')
  const bytes = Buffer.alloc(8)
  bytes.writeBigInt64LE(BigInt(text))
  return bytes.subarray(0, size)
}

/** Returns the cell with its length prefix. */
function findCell(
  row: Buffer,
  index: number,
  binaryTypes: readonly number[] | undefined,
): Buffer | null {
  let start = binaryTypes ? 1 + nullBitmapSize(binaryTypes.length) : 0
  for (let at = 0; ; at++) {
    const isNull = binaryTypes && hasNullBit(row, at)
    const size = isNull ? 0 : (fixedBytes[binaryTypes?.[at] ?? -1] ?? prefixedSize(row, start))
    if (at === index) return isNull ? null : row.subarray(start, start + size)
    start += size
  }
}

/** Cuts a row off after the cells of `fields`, so that a copy of it has no hidden cells. */
export function takeCells(
  packet: { readonly buffer: Buffer; readonly offset: number; readonly end: number },
  fields: readonly { readonly columnType: number }[],
  isBinary: boolean,
): Buffer {
  const row = packet.buffer.subarray(packet.offset, packet.end)
  let end = isBinary ? 1 + nullBitmapSize(fields.length) : 0
  for (const [at, { columnType }] of fields.entries()) {
    if (isBinary && hasNullBit(row, at)) continue
    end += (isBinary ? fixedBytes[columnType] : undefined) ?? prefixedSize(row, end)
  }
  return row.subarray(0, end)
}

/** In a binary row, the NULL bitmap starts at the third bit of the second byte. */
function hasNullBit(row: Buffer, index: number): boolean {
  return (row[1 + ((index + 2) >> 3)]! & (1 << ((index + 2) & 7))) !== 0
}

function prefixedSize(row: Buffer, start: number): number {
  const first = row[start]!
  if (first <= nullMarker) return first === nullMarker ? 1 : 1 + first
  const lengthBytes = first === 0xfe ? 8 : first - 0xfa
  return 1 + lengthBytes + row.readUIntLE(start + 1, Math.min(lengthBytes, 6))
}
