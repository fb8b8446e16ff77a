/**
 * The rows of an evicted firing. Each eviction writes a new head row, which lists the parts. A part
 * never changes. Small parts are merged like the digits of a binary counter, so a history has few
 * of them, and each entry is written only a few times.
 *
 *     head row   | version | head | parts | segment |      the segment follows the last part
 *     part row   | version | segment |
 *     segment    | payload, if it is the first | entries | signals |
 */
import { crc32c, sizeRange, type Random } from '@settee/kit/internal'
import { formatVersion, list, struct, uint, type Field } from '@settee/kit/internal/fields'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { head, segment, type Head, type Segment } from '../../core/eviction/head.ts'
import type { RowRef } from '../../core/eviction/stub-page.ts'

/** Where a segment ends in the history. It begins at the end of the one before it. */
export interface Span {
  readonly entryEnd: number
  readonly signalEnd: number
  /** In characters. */
  readonly length: number
}

export interface Part extends Span, RowRef {}

export interface HeadRow {
  readonly head: Head
  readonly parts: readonly Part[]
  readonly rest: Segment
}

export interface EncodedRow extends RowRef {
  readonly bytes: Uint8Array
}

const version = formatVersion('a row of the scheduler', 1)
// prettier-ignore
export const part = struct<Part>({ entryEnd: uint, signalEnd: uint, length: uint, write: uint, checksum: uint })
export const headRow = struct<HeadRow>({ head, parts: list(part), rest: segment })
/** Counted for each entry and signal, in addition to its text. */
const itemOverhead = 8
/** It is reused, unless a large row has made it grow. */
let writer: ByteWriter | undefined
const maxReusedBytes = 2 ** 16

export function pickWrite(random: Random): number {
  return random.below(2 ** 20) * 2 ** 32 + random.u32()
}

/** @param sizeBytes an estimate for a large row. */
export function encodeRow<Value>(
  field: Field<Value>,
  value: Value,
  write: number,
  sizeBytes = 0,
): EncodedRow {
  if (sizeBytes > maxReusedBytes) writer = new ByteWriter(sizeBytes, sizeRange.max)
  writer ??= new ByteWriter(undefined, sizeRange.max)
  writer.reset()
  version.write(writer, 1)
  field.write(writer, value)
  const bytes = new Uint8Array(writer.bytes())
  if (bytes.length > maxReusedBytes) writer = undefined
  return { bytes, write, checksum: crc32c(bytes, 0, bytes.length) }
}

/** Returns undefined if the bytes are not those that `ref` refers to. */
export function decodeRow<Value>(
  field: Field<Value>,
  bytes: Uint8Array,
  ref: RowRef,
): Value | undefined {
  if (crc32c(bytes, 0, bytes.length) !== ref.checksum) return undefined
  const reader = new ByteReader(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length))
  version.read(reader)
  return field.read(reader)
}

/** Returns what lies between two spans. Without `end`, that is all the rest. */
export function sliceHistory(whole: Segment, previous: Span | undefined, end?: Span): Segment {
  return {
    payload: previous === undefined ? whole.payload : '',
    entries: whole.entries.slice(previous?.entryEnd, end?.entryEnd),
    signals: whole.signals.slice(previous?.signalEnd, end?.signalEnd),
  }
}

export function joinSegments(segments: readonly Segment[]): Segment {
  return {
    payload: segments[0]!.payload,
    entries: segments.flatMap(({ entries }) => entries),
    signals: segments.flatMap(({ signals }) => signals),
  }
}

/** Decides which of the stored parts stay, and which spans become new parts. */
export function planParts(
  whole: Segment,
  storedParts: readonly Part[],
  inlineLength: number,
  partLength: number,
): { readonly kept: Part[]; readonly spans: Span[] } {
  const kept = [...storedParts]
  let length = splitHistory(whole, kept.at(-1), Infinity)[0]!.length
  if (length <= inlineLength) return { kept, spans: [] }
  const maxMergedLength = () => Math.min(2 * length, partLength - length)
  while (kept.length > 0 && kept.at(-1)!.length <= maxMergedLength()) length += kept.pop()!.length
  return { kept, spans: splitHistory(whole, kept.at(-1), partLength) }
}

function splitHistory(whole: Segment, previous: Span | undefined, maxLength: number): Span[] {
  const { payload, entries, signals } = whole
  const spans: Span[] = []
  let { entryEnd = 0, signalEnd = 0 } = previous ?? {}
  let length = previous === undefined ? payload.length : 0
  while (entryEnd < entries.length || signalEnd < signals.length) {
    if (length >= maxLength) {
      spans.push({ entryEnd, signalEnd, length })
      length = 0
    }
    const text = entryEnd < entries.length ? entries[entryEnd++]! : signals[signalEnd++]!.text
    length += text.length + itemOverhead
  }
  return [...spans, { entryEnd, signalEnd, length }]
}
