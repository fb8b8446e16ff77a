/** Ranges of the key-value store. Their bounds are UTF-8, with one character for each byte. */
import { countBefore } from '@settee/kit/internal'

/** The keys from `start` to before `end`. */
export interface KeyRange {
  readonly start: string
  readonly end: string
}

/** The `member` of an attempt on all keys that its resource, `prefix*`, matches. @format */
export const rangeMember = 'range'

function encodeKey(text: string): string {
  return String.fromCharCode(...new TextEncoder().encode(text))
}

function decodeKey(bytes: string): string {
  if (!/[\x80-\xff]/.test(bytes)) return bytes
  const decoder = new TextDecoder('utf-8', { ignoreBOM: true })
  return decoder.decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)))
}

/** The keys that a name or `prefix*` matches. */
export function rangeOf(pattern: string): KeyRange {
  if (pattern === '*') return { start: '', end: '\xff' }
  const start = encodeKey(pattern.replace(/\*$/, ''))
  if (!pattern.endsWith('*')) return { start, end: `${start}\0` }
  const nextByte = String.fromCharCode(start.charCodeAt(start.length - 1) + 1)
  return { start, end: start.slice(0, -1) + nextByte }
}

/** The longest text with which all keys of the range begin. */
export function sharedPrefixOf({ start, end }: KeyRange): string {
  let length = 0
  while (length < start.length && start[length] === end[length]) length++
  const isNextByte = end.charCodeAt(length) === start.charCodeAt(length) + 1
  if (isNextByte && end.length === length + 1) length++
  return decodeKey(start.slice(0, length)).replace(/\ufffd+$/, '')
}

/** The places in the order of keys at which another set of patterns begins to match. */
export class RangeBounds {
  readonly #bounds: readonly string[]

  constructor(patterns: readonly string[]) {
    const bounds = patterns.map(rangeOf).flatMap(({ start, end }) => [start, end])
    this.#bounds = [...new Set(bounds)].toSorted()
  }

  /** One key for each part of the range. The same patterns match all keys of a part. */
  listSamples({ start, end }: KeyRange): readonly string[] {
    const bounds = this.#bounds
    let low = countBefore(bounds, (bound) => bound <= start)
    const samples = [decodeKey(start)]
    for (; low < bounds.length && bounds[low]! < end; low++) samples.push(decodeKey(bounds[low]!))
    return samples
  }
}
