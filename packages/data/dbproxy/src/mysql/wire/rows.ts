/**
 * Column definitions and rows. A client with a prepared statement needs binary rows, even if a
 * shard returns text rows.
 */
import type { Cell, Column, LinkRow } from '../../engine/ports.ts'
import { encodeUint, Fields, marker } from './packets.ts'
import { charsetOfCollation, decodeText, type Charset } from './text.ts'

export const fieldType = {
  decimal: 0,
  tiny: 1,
  short: 2,
  long: 3,
  float: 4,
  double: 5,
  null: 6,
  timestamp: 7,
  longlong: 8,
  int24: 9,
  date: 10,
  time: 11,
  datetime: 12,
  year: 13,
  newDecimal: 246,
  tinyBlob: 249,
  blob: 252,
} as const

/** The size of each integer type in the binary format, in bytes. */
export const integerBytes: Readonly<Record<number, number | undefined>> = {
  [fieldType.tiny]: 1,
  [fieldType.short]: 2,
  [fieldType.year]: 2,
  [fieldType.long]: 4,
  [fieldType.int24]: 4,
  [fieldType.longlong]: 8,
}

export function isDate(type: number): boolean {
  return type === fieldType.date || type === fieldType.datetime || type === fieldType.timestamp
}

export interface WireColumn extends Column {
  readonly charset: Charset
}

/** The name follows the catalog, database, table alias and table name. */
function fieldsAtName(definition: Buffer): Fields {
  const fields = new Fields(definition)
  for (let index = 0; index < 4; index++) fields.skip(fields.count())
  return fields
}

export function decodeColumn(definition: Buffer): WireColumn {
  const name = decodeText(fieldsAtName(definition).counted(), 'utf8')
  // These fields are read from the end, because MariaDB may insert an additional field before them.
  const fields = new Fields(definition.subarray(-12))
  const charset = charsetOfCollation(fields.uint(2)) ?? 'utf8'
  fields.skip(4)
  return { name, charset, type: fields.uint(1), flags: fields.uint(2), decimals: fields.uint(1) }
}

/** The estimated memory of a row in addition to its bytes. */
export const rowOverheadBytes = 160
const noCells: readonly Cell[] = []

/** Removes the columns from index `shownCount` on from a text row. */
export function splitRow(
  payload: Buffer,
  columns: readonly WireColumn[],
  shownCount: number,
  isBinary: boolean,
): LinkRow<Buffer> {
  const sizeBytes = payload.length + rowOverheadBytes
  if (shownCount === columns.length && !isBinary)
    return { row: payload, hidden: noCells, sizeBytes }
  const fields = new Fields(payload)
  const row = isBinary ? toBinaryRow(fields, columns, shownCount) : takeCells(fields, shownCount)
  const hidden: Cell[] = []
  for (let index = shownCount; index < columns.length; index++) {
    const start = skipNull(fields) ? undefined : fields.skip(fields.count())
    hidden.push(
      start === undefined
        ? null
        : decodeText(payload, columns[index]!.charset, start, fields.offset),
    )
  }
  return { row, hidden, sizeBytes }
}

export function skipNull(fields: Fields): boolean {
  if (fields.bytes[fields.offset] !== marker.null) return false
  fields.skip(1)
  return true
}

function takeCells(fields: Fields, count: number): Buffer {
  const start = fields.offset
  for (let index = 0; index < count; index++) if (!skipNull(fields)) fields.skip(fields.count())
  return fields.bytes.subarray(start, fields.offset)
}

function toBinaryRow(fields: Fields, columns: readonly Column[], count: number): Buffer {
  // A zero byte, then the NULL bitmap, which starts at the third bit.
  const head = Buffer.allocUnsafe(1 + ((count + 9) >> 3)).fill(0)
  const parts: Buffer[] = [head]
  for (let index = 0; index < count; index++) {
    if (skipNull(fields)) head[1 + ((index + 2) >> 3)]! |= 1 << ((index + 2) & 7)
    else parts.push(toBinaryCell(fields, columns[index]!.type))
  }
  return Buffer.concat(parts)
}

function toBinaryCell(fields: Fields, type: number): Buffer {
  const isFloating = type === fieldType.float || type === fieldType.double
  const size = integerBytes[type]
  if (size === undefined && !isFloating && !isDate(type) && type !== fieldType.time) {
    return takeCells(fields, 1)
  }
  const text = fields.counted().toString('latin1')
  if (size === undefined && !isFloating) return isDate(type) ? encodeDate(text) : encodeTime(text)
  const bytes = Buffer.allocUnsafe(8)
  if (type === fieldType.float) return bytes.subarray(0, bytes.writeFloatLE(Number(text)))
  if (type === fieldType.double) bytes.writeDoubleLE(Number(text))
  else bytes.writeBigUInt64LE(BigInt.asUintN(64, BigInt(text)))
  return bytes.subarray(0, size)
}

/** Parses a date or a time into its numeric fields and its microseconds. */
function parseTemporal(text: string): [numbers: number[], micros: number] {
  const [whole = '', fraction = ''] = text.split('.')
  return [whole.match(/\d+/g)?.map(Number) ?? [], Number(fraction.padEnd(6, '0'))]
}

/**
 * Uses the shortest encoding, as a server does, because drivers format the fields that are present.
 */
function encodeDate(text: string): Buffer {
  const [[year = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0], micros] =
    parseTemporal(text)
  let size = year + month + day > 0 ? 4 : 0
  if (hour + minute + second > 0) size = 7
  if (micros > 0) size = 11
  const head = Buffer.of(size, year, year >> 8, month, day, hour, minute, second)
  return Buffer.concat([head, encodeUint(micros, 4)], 1 + size)
}

function encodeTime(text: string): Buffer {
  const [[hours = 0, minute = 0, second = 0], micros] = parseTemporal(text)
  let size = hours + minute + second > 0 ? 8 : 0
  if (micros > 0) size = 12
  const sign = text.startsWith('-') ? 1 : 0
  const head = Buffer.of(size, sign, Math.floor(hours / 24), 0, 0, 0, hours % 24, minute, second)
  return Buffer.concat([head, encodeUint(micros, 4)], 1 + size)
}
