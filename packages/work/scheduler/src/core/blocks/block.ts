/**
 * A block is one row of the table with up to 1,024 firings of one ordinary job. The row never changes.
 * The state says which of its firings still belong to it, and what has become of them.
 */
import { hashName } from '@settee/kit/internal'
import { uint, type FieldReader } from '@settee/kit/internal/fields'
import type { JobStatus } from '../../protocol/job-client.ts'
import type { RowRef } from '../eviction/stub-page.ts'

/** The kinds, with the status of their firings. New ones are added at the end. @format */
export const statusOfKind = {
  deferred: 'deferred',
  /** Due, and without runs, because the job is not declared or its options hold the firing back. */
  queued: 'waiting',
  ready: 'waiting',
  /** Waits for its next attempt. */
  retrying: 'waiting',
  dead: 'dead',
  /** Dead in the row, and retried since. */
  revived: 'waiting',
  succeeded: 'succeeded',
  cancelled: 'cancelled',
  /** Open in the row, and cancelled since. */
  discarded: 'cancelled',
  /** Waits for a worker with newer code. */
  unreadable: 'waiting',
} as const satisfies Record<string, JobStatus>

export type BlockKind = keyof typeof statusOfKind

export const maxBlockCount = 1024

export interface BlockOf<Job> extends RowRef {
  readonly job: Job
  kind: BlockKind
  /** The line in which its firings wait for a worker, or empty; see server/blocks/lines.ts. */
  line: string
  /**
   * For a timed kind, when its first firing is due, which is a steady time for `retrying`. An
   * `unreadable` one is due if a worker has joined after this steady time. Otherwise it is when its
   * last firing was due, died or ended.
   */
  at: number
  /** Until this steady time, the kept ids have all its enqueue ids. */
  readonly keptUntilMs: number
  /** The size of the row. */
  readonly sizeBytes: number
  /** A Bloom filter of the enqueue ids. */
  readonly filter: Uint8Array
  /** The ids of its firings; see {@link setIds}. */
  ids: Uint8Array
  count: number
  firstId: number
  lastId: number
}

type Members = Pick<BlockOf<unknown>, 'ids' | 'count' | 'firstId' | 'lastId'>

export function isEndedKind(kind: BlockKind): boolean {
  return kind === 'succeeded' || statusOfKind[kind] === 'cancelled'
}

export function isTimedKind(kind: BlockKind): boolean {
  return kind === 'deferred' || kind === 'retrying' || kind === 'unreadable'
}

/** Whether such firings wait for a worker, in the order of their ids. */
export function isLineKind(kind: BlockKind): boolean {
  return kind === 'queued' || kind === 'ready'
}

/** Stores rising ids as their differences, each a `uint` that mostly takes one byte. */
export function setIds<One extends object>(block: One, ids: readonly number[]): One & Members {
  const bytes: number[] = []
  for (let i = 0; i < ids.length; i++) {
    let rest = ids[i]! - (ids[i - 1] ?? 0)
    for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push(128 + (rest % 128))
    bytes.push(rest)
  }
  const bounds = { count: ids.length, firstId: ids[0]!, lastId: ids.at(-1)! }
  return Object.assign(block, bounds, { ids: Uint8Array.from(bytes) })
}

/** The core cannot load `ByteReader`. Bytes that a checksum has covered need only this. */
class Reader implements FieldReader {
  readonly #bytes: Buffer
  #at = 0

  constructor({ buffer, byteOffset, length }: Uint8Array) {
    this.#bytes = Buffer.from(buffer, byteOffset, length)
  }

  get remaining(): number {
    return this.#bytes.length - this.#at
  }

  u8(): number {
    return this.#bytes.readUInt8(this.#at++)
  }

  u16(): number {
    return this.u8() * 256 + this.u8()
  }

  utf8(sizeBytes: number): string {
    return this.#bytes.toString('utf8', this.#at, (this.#at += sizeBytes))
  }

  raw(sizeBytes: number): Uint8Array {
    return this.#bytes.subarray(this.#at, (this.#at += sizeBytes))
  }
}

export function readerOf(bytes: Uint8Array): FieldReader {
  return new Reader(bytes)
}

export function listIds(block: Pick<Members, 'ids'>): number[] {
  const reader = new Reader(block.ids)
  const ids: number[] = []
  for (let id = 0; reader.remaining > 0;) ids.push((id += uint.read(reader)))
  return ids
}

export function hasId(block: Members, id: number): boolean {
  return block.firstId <= id && id <= block.lastId && listIds(block).includes(id)
}

/** With these, a full block is read in vain for about one in 50,000 of the ids that it lacks. @format */
const [filterBytesPerKey, probeCount] = [3, 12]
const minFilterBytes = 16

export function buildFilter(keys: readonly string[]): Uint8Array {
  const filter = new Uint8Array(minFilterBytes + filterBytesPerKey * keys.length)
  const hash = new Int32Array(3)
  for (const key of keys) {
    hashName(key, hash)
    for (let probe = 0; probe < probeCount; probe++) {
      const bit = bitOf(hash, probe, filter)
      filter[bit >> 3]! |= 1 << (bit & 7)
    }
  }
  return filter
}

/** @param hash from `hashName`. */
export function mayHaveKey(filter: Uint8Array, hash: Int32Array): boolean {
  for (let probe = 0; probe < probeCount; probe++) {
    const bit = bitOf(hash, probe, filter)
    if ((filter[bit >> 3]! & (1 << (bit & 7))) === 0) return false
  }
  return true
}

function bitOf(hash: Int32Array, probe: number, { length }: Uint8Array): number {
  const word = hash[0]! + Math.imul(probe, hash[1]!) + Math.imul(probe * probe, hash[2]!)
  return (word >>> 1) % (8 * length)
}
