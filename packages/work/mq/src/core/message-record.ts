/**
 * A `message` or `copy` record whose fields are located, but not decoded. It follows the layout of
 * `envelope`. Each position is that of a field's length: two bytes for a text, and one for a list.
 */
import { recordHeaderBytes } from './records.ts'

export interface MessageRecord {
  readonly bytes: Uint8Array
  readonly idAt: number
  readonly tagAt: number
  readonly keysAt: number
  readonly orderKeyAt: number
  readonly propertiesAt: number
  readonly traceAt: number
  readonly xidAt: number
  readonly producerAt: number
  readonly bornAt: number
  readonly bodyStart: number
  readonly body: Uint8Array
}

/**
 * Returns undefined for a compressed message, a forwarded dead letter, or a list of more than 127
 * items. The record's checksum must have been verified.
 */
export function locateFields(bytes: Uint8Array): MessageRecord | undefined {
  const idAt = endOfText(bytes, recordHeaderBytes)
  const tagAt = endOfText(bytes, idAt)
  const keysAt = endOfText(bytes, tagAt)
  if (bytes[keysAt]! > 127) return undefined
  const orderKeyAt = endOfList(bytes, keysAt, 1)
  const propertiesAt = endOfNumber(bytes, endOfNumber(bytes, endOfText(bytes, orderKeyAt)))
  if (bytes[propertiesAt]! > 127) return undefined
  const traceAt = endOfList(bytes, propertiesAt, 2)
  if (bytes[traceAt]! > 127) return undefined
  const xidAt = endOfList(bytes, traceAt, 2)
  const producerAt = endOfText(bytes, xidAt)
  const timeAt = endOfText(bytes, producerAt)
  const originAt = endOfNumber(bytes, timeAt)
  const gzipAt = endOfText(bytes, originAt)
  if (gzipAt !== originAt + 2 || bytes[gzipAt] !== 0) return undefined
  const bodyStart = endOfNumber(bytes, gzipAt + 1)
  const bornAt = readNumber(bytes, timeAt, originAt)
  const bodyEnd = bodyStart + readNumber(bytes, gzipAt + 1, bodyStart)
  return {
    bytes,
    idAt,
    tagAt,
    keysAt,
    orderKeyAt,
    propertiesAt,
    traceAt,
    xidAt,
    producerAt,
    bornAt,
    bodyStart,
    body: bytes.subarray(bodyStart, bodyEnd),
  }
}

export function endOfText(bytes: Uint8Array, at: number): number {
  return at + 2 + ((bytes[at]! << 8) | bytes[at + 1]!)
}

function endOfList(bytes: Uint8Array, at: number, textsPerItem: number): number {
  let end = at + 1
  for (let count = bytes[at]! * textsPerItem; count > 0; count--) end = endOfText(bytes, end)
  return end
}

function endOfNumber(bytes: Uint8Array, at: number): number {
  let last = at
  while (bytes[last]! > 127) last++
  return last + 1
}

function readNumber(bytes: Uint8Array, start: number, end: number): number {
  let value = 0
  for (let at = end - 1; at >= start; at--) value = value * 128 + (bytes[at]! & 127)
  return value
}
