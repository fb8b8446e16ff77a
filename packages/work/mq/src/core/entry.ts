/**
 * The index entry of a message: enough to find, filter and order it without reading it.
 *
 *     0         4          8      12      16     24    32             44
 *     | segment | position | size | order | time | tag | terms (3 × 4) |
 *
 * A message has either an order key or a chosen queue, so the two share a field.
 */
import type { RecordPlace } from '@settee/journal/internal'
import { hash32, hash53 } from '@settee/kit/internal'
import type { Envelope } from '../protocol/message.ts'
import { removeSuffix } from './message-id.ts'
import { chosenQueueOf, orderOf } from './queue-id.ts'
import type { QueueLayout } from './queue-layout.ts'

export interface Entry extends RecordPlace {
  /** Hash of the order key, 0 for none. A collision only makes the two keys wait for each other. */
  readonly order: number
  /** The queue that its sender chose, if it has no order key. */
  readonly chosenQueue?: number | undefined
  /** When the message was published or is due, in ms since the Unix epoch. */
  readonly at: number
  /** Hash of the tag. */
  readonly tag: number
  readonly terms: Terms
}

/** A 96-bit Bloom filter of the search terms: id, keys and xid. */
export type Terms = readonly [number, number, number]

/** The location of a missing record. Real segments are numbered from 1. */
export const missingPlace: RecordPlace = { segment: 0, position: 0, sizeBytes: 0 }
export const entryBytes = 44
const termsAt = 32
/** Added to a chosen queue. It is above every hash of an order key. */
const chosenQueueBase = 2 ** 29 + 1

export function entryOf(message: Envelope, place: RecordPlace, at: number): Entry {
  const { segment, position, sizeBytes } = place
  const order = orderOf(message.orderKey)
  const chosenQueue = chosenQueueOf(message)
  const terms = termsOf(searchTermsOf(message))
  return { segment, position, sizeBytes, order, chosenQueue, at, tag: hash53(message.tag), terms }
}

/** The strings by which a search finds a message. */
export function searchTermsOf({
  id,
  keys,
  xid,
}: Pick<Envelope, 'id' | 'keys' | 'xid'>): readonly string[] {
  const terms = xid === '' ? [id, ...keys] : [id, xid, ...keys]
  const sentId = removeSuffix(id)
  return sentId === id ? terms : [...terms, sentId]
}

export function termsOf(searchStrings: readonly string[]): Terms {
  const terms: [number, number, number] = [0, 0, 0]
  for (const searchString of searchStrings) {
    const hash = hash32(searchString, 4)
    terms[0] |= threeBitsOf(hash)
    terms[1] |= threeBitsOf(hash >>> 15)
    terms[2] |= threeBitsOf(Math.imul(hash, 0x9e3779b1) >>> 17)
  }
  return terms
}

function threeBitsOf(hash: number): number {
  return (1 << hash) | (1 << (hash >>> 5)) | (1 << (hash >>> 10))
}

/** False if the entry at `at` certainly lacks one of the strings from which `terms` was built. */
export function mayContainTerms(view: DataView, at: number, terms: Terms): boolean {
  for (let i = 0; i < terms.length; i++) {
    if ((view.getInt32(at + termsAt + 4 * i) & terms[i]!) !== terms[i]) return false
  }
  return true
}

export function writePlace(view: DataView, at: number, place: RecordPlace): void {
  view.setUint32(at, place.segment)
  view.setUint32(at + 4, place.position)
  view.setUint32(at + 8, place.sizeBytes)
}

export function writeEntry(view: DataView, at: number, entry: Entry): void {
  writePlace(view, at, entry)
  const { order, chosenQueue } = entry
  view.setUint32(at + 12, chosenQueue === undefined ? order : chosenQueueBase + chosenQueue)
  view.setFloat64(at + 16, entry.at)
  view.setFloat64(at + 24, entry.tag)
  for (let i = 0; i < entry.terms.length; i++) view.setInt32(at + termsAt + 4 * i, entry.terms[i]!)
}

export function readSegment(view: DataView, at: number): number {
  return view.getUint32(at)
}

export function readTime(view: DataView, at: number): number {
  return view.getFloat64(at + 16)
}

/** @param offset the offset of the message in its topic. */
export function readQueue(view: DataView, at: number, offset: number, queues: QueueLayout): number {
  const order = view.getUint32(at + 12)
  return order >= chosenQueueBase
    ? order - chosenQueueBase
    : queues.select(order, undefined, offset)
}

/** The fields that a pull and a commit need, which are cheaper to read than the whole entry. */
export type EntrySummary = Pick<Entry, 'segment' | 'sizeBytes' | 'at' | 'tag'>

export function readSummary(view: DataView, at: number): EntrySummary {
  return {
    segment: view.getUint32(at),
    sizeBytes: view.getUint32(at + 8),
    at: view.getFloat64(at + 16),
    tag: view.getFloat64(at + 24),
  }
}

export function readEntry(view: DataView, at: number): Entry {
  const terms = at + termsAt
  const order = view.getUint32(at + 12)
  return {
    segment: readSegment(view, at),
    position: view.getUint32(at + 4),
    sizeBytes: view.getUint32(at + 8),
    order: order >= chosenQueueBase ? 0 : order,
    chosenQueue: order >= chosenQueueBase ? order - chosenQueueBase : undefined,
    at: readTime(view, at),
    tag: view.getFloat64(at + 24),
    terms: [view.getInt32(terms), view.getInt32(terms + 4), view.getInt32(terms + 8)],
  }
}

/** The disk space of a message, including its entry. */
export function weightOf({ sizeBytes }: Pick<Entry, 'sizeBytes'>): number {
  return sizeBytes + entryBytes
}

/** Copies `bytes`, padded with zeros to `sizeBytes`. */
export function copyToView(bytes: Uint8Array, sizeBytes = bytes.length): DataView {
  const copy = new Uint8Array(sizeBytes)
  copy.set(bytes)
  return new DataView(copy.buffer)
}

export function bytesOf(view: DataView, sizeBytes = view.byteLength): Uint8Array {
  return new Uint8Array(view.buffer, view.byteOffset, sizeBytes)
}
