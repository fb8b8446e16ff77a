/**
 * Converts values to shard keys, such that values that are equal in the database give equal keys.
 * An ambiguous value gives no key, so a lookup goes to all shards and an INSERT is refused.
 */
import type { KeyType } from './rules.ts'

/** An integer, a time in µs since 1970, or a text in lower case without trailing spaces. */
export type Key = number | bigint | string

/** How to read a key: the type from the rule, plus properties of the database and the column. */
export interface KeyReading {
  readonly type: KeyType
  /** The collation treats some non-ASCII letters as equal to other letters. */
  readonly hasLooseCollation?: boolean
  /** The server drops the offset of a value for a column without a zone. */
  readonly dropsOffset?: boolean
}

export const usPerDay = 86_400_000_000
const timePattern =
  /^(\d{4})-(\d\d)-(\d\d)(?:[ T](\d\d):(\d\d)(?::(\d\d)(?:\.(\d{1,6}))?)?)? ?(Z|[+-]\d\d(?::?\d\d)?)?$/

export function readKey(value: unknown, keyReading: KeyReading): Key | undefined {
  const { type } = keyReading
  if (type === 'integer') return readInteger(value)
  if (value instanceof Uint8Array && type === 'uuid' && value.length === 16)
    return Buffer.from(value).toString('hex')
  if (typeof value !== 'string') return undefined
  if (type === 'uuid') {
    const digits = value.replaceAll(/[-{}]/g, '').toLowerCase()
    return /^[\da-f]{32}$/.test(digits) ? digits : undefined
  }
  if (type !== 'text') return readTime(value, keyReading)
  if (keyReading.hasLooseCollation === true && /[^ -~]/.test(value)) return undefined
  let end = value.length
  while (value[end - 1] === ' ') end--
  return value.slice(0, end).replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase())
}

export function readInteger(value: unknown): number | bigint | undefined {
  if (typeof value === 'number') return Number.isSafeInteger(value) ? value + 0 : undefined
  if (typeof value !== 'bigint' && !(typeof value === 'string' && /^[+-]?\d{1,65}$/.test(value))) {
    return undefined
  }
  const approximation = Number(value)
  return Number.isSafeInteger(approximation) ? approximation + 0 : BigInt(value)
}

function readTime(value: string, { type, dropsOffset }: KeyReading): number | undefined {
  const match = timePattern.exec(value)
  if (match === null) return undefined
  const [year, month, day, hour, minute, second] = match
    .slice(1, 7)
    .map((part) => Number(part ?? 0))
  const [fraction = '', offset] = match.slice(7)
  if (type === 'timestamptz' ? offset === undefined : offset !== undefined && !dropsOffset) {
    return undefined
  }
  // MySQL can store an invalid date as 0000-00-00.
  const monthIndex = year! * 12 + month! - 1
  const dayCount = firstDayOf(monthIndex + 1) - firstDayOf(monthIndex)
  if (month! < 1 || month! > 12 || day! < 1 || day! > dayCount) return undefined
  const minutes = hour! * 60 + minute! - (type === 'timestamptz' ? parseOffsetMinutes(offset!) : 0)
  const us = (minutes * 60 + second!) * 1e6 + Number(fraction.padEnd(6, '0'))
  return (firstDayOf(monthIndex) + day! - 1) * usPerDay + us
}

function parseOffsetMinutes(offset: string): number {
  if (offset === 'Z') return 0
  const minutes =
    Number(offset.slice(1, 3)) * 60 + (offset.length > 3 ? Number(offset.slice(-2)) : 0)
  return offset.startsWith('-') ? -minutes : minutes
}

/** @param month counted from January of the year 0. @returns days since 1970. */
function firstDayOf(month: number): number {
  // Years are counted from March, so that the leap day is the last day of a year.
  const year = Math.floor((month - 2) / 12)
  const leapDays = Math.floor(year / 4) - Math.floor(year / 100) + Math.floor(year / 400)
  return year * 365 + leapDays + Math.floor((153 * (month - 2 - year * 12) + 2) / 5) - 719_468
}

/**
 * Returns the index of the day, month or year that contains the time. 1970-01-01 has the index 0.
 */
export function periodOf(us: number, every: 'day' | 'month' | 'year'): number {
  const day = Math.floor(us / usPerDay)
  if (every === 'day') return day
  let month = Math.floor(day / 30.436875) + 1
  while (firstDayOf(1970 * 12 + month) > day) month--
  return every === 'month' ? month : Math.floor(month / 12)
}

/**
 * Parses an array in PostgreSQL's text form. Returns undefined unless the array is one-dimensional.
 */
export function readArray(text: string): (string | null)[] | undefined {
  if (text === '{}') return []
  if (!text.startsWith('{') || !text.endsWith('}')) return undefined
  const element = /(?:"((?:[^"\\]|\\.)*)"|([^\s"\\{},]+))[,}]/suy
  const elements: (string | null)[] = []
  for (element.lastIndex = 1; element.lastIndex < text.length;) {
    const [, quoted, bare] = element.exec(text) ?? []
    if (quoted !== undefined) elements.push(quoted.replaceAll(/\\(.)/gsu, '$1'))
    else if (bare === undefined) return undefined
    else elements.push(bare.toUpperCase() === 'NULL' ? null : bare)
  }
  return elements
}
