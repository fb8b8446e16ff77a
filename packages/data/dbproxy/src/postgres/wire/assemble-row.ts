/** Builds a DataRow from the cells of other rows and from computed numbers. */
import { parseDecimal, toBase10000 } from '../../core/decimal.ts'
import type { CellSource } from '../../engine/ports.ts'
import { fromServer, headerBytes } from './messages.ts'

const int8Oid = 20
const firstCellOffset = headerBytes + 2
const nullCell = Buffer.alloc(4, 0xff)
/** The server's binary forms of the numerics that have no digits. */
const specialNumerics: Readonly<Record<string, string>> = {
  NaN: '00000000c0000000',
  Infinity: '00000000d0000020',
  '-Infinity': '00000000f0000020',
}

/** @param binaryTypes the type of each column that has the binary format. */
export function assembleRow(
  sources: readonly CellSource<Buffer>[],
  binaryTypes: readonly (number | undefined)[],
): Buffer {
  const parts = sources.flatMap((source, at) => {
    if (typeof source !== 'string') return [source === null ? nullCell : findCell(source.row, at)]
    const [size, bytes] = [Buffer.alloc(4), encodeNumber(source, binaryTypes[at])]
    size.writeInt32BE(bytes.length)
    return [size, bytes]
  })
  const row = Buffer.concat([Buffer.alloc(firstCellOffset, fromServer.dataRow), ...parts])
  row.writeInt32BE(row.length - 1, 1)
  row.writeUInt16BE(sources.length, headerBytes)
  return row
}

function findCell(row: Buffer, index: number): Buffer {
  const endOf = (start: number): number => start + 4 + Math.max(0, row.readInt32BE(start))
  let start = firstCellOffset
  for (let at = 0; at < index; at++) start = endOf(start)
  return row.subarray(start, endOf(start))
}

function encodeNumber(text: string, binaryType: number | undefined): Buffer {
  if (binaryType === undefined) return Buffer.from(text)
  if (binaryType === int8Oid) {
    const bytes = Buffer.alloc(8)
    bytes.writeBigInt64BE(BigInt(text))
    return bytes
  }
  if (text in specialNumerics) return Buffer.from(specialNumerics[text]!, 'hex')
  const value = parseDecimal(text)
  const { digits, weight } = toBase10000(value)
  const sign = value.units < 0n ? 0x4000 : 0
  const words = [digits.length, weight, sign, value.scale, ...digits]
  return Buffer.from(words.flatMap((word) => [word >> 8, word]))
}
