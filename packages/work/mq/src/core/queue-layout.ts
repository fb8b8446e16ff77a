/**
 * The queues of a topic. A topic has no partitions, but clients of RocketMQ's remoting protocol
 * expect some, so each message belongs to a queue:
 *
 *     it has an order key          the queue of that key
 *     its sender chose a queue     that queue
 *     otherwise                    its offset modulo the number of queues at that offset
 *
 * When a topic grows, each key that has a stored message keeps its queue. So no message changes its
 * queue, and all stored messages of a key are in one. Committed offsets depend on these rules, so
 * they must never change.
 */
import { bytes, list, struct, uint, type ValueOf } from '@settee/kit/internal/fields'
import { defaultQueueCount, maxQueueCount, orderOf, queueOrderKeys } from './queue-id.ts'

/** An earlier number of queues, the offset at which it ended, and the keys that still use it. */
const generation = struct({ count: uint, end: uint, keptKeys: bytes })
export const storedLayout = struct({ count: uint, earlier: list(generation, maxQueueCount) })

const queuesByOrder = new Map(queueOrderKeys.map((key, queue) => [orderOf(key), queue]))
/** The start of a key filter, with one bit for each key that stands for a queue. @format */
const reservedBytes = maxQueueCount / 8
/** A filter is made smaller while it keeps this many bits for each key. */
const bitsPerKey = 32
const maxFilterBytes = 2 ** 20
/** Every snapshot contains the filters, so a topic that has grown often gets only small ones. */
const maxTopicFilterBytes = 4 * maxFilterBytes
const smallFilterBytes = 4096

export class QueueLayout {
  count: number = defaultQueueCount
  /** The oldest first. */
  earlier: readonly ValueOf<typeof generation>[] = []

  get isDefault(): boolean {
    return this.count === defaultQueueCount && this.earlier.length === 0
  }

  /** @param end the offset of the topic's next message. */
  resize(count: number, end: number, keptKeys: Uint8Array): void {
    if (end > 0) this.#addGeneration({ count: this.count, end, keptKeys })
    this.count = count
  }

  restore({ count, earlier }: ValueOf<typeof storedLayout>): void {
    for (const one of earlier) this.#addGeneration(one)
    this.count = count
  }

  select(order: number, chosenQueue: number | undefined, offset: number): number {
    if (order === 0 && chosenQueue !== undefined) return chosenQueue % this.count
    const count = this.earlier.length === 0 ? this.count : this.#countFor(order, offset)
    if (order === 0) return offset % count
    const namedQueue = queuesByOrder.get(order) ?? count
    return namedQueue < count ? namedQueue : order % count
  }

  #countFor(order: number, offset: number): number {
    for (const { count, end, keptKeys } of this.earlier)
      if (order === 0 ? offset < end : hasKey(keptKeys, order)) return count
    return this.count
  }

  /** The filter is copied, because it is a view of a record or of a whole snapshot. */
  #addGeneration(added: ValueOf<typeof generation>): void {
    this.earlier = [...this.earlier, { ...added, keptKeys: new Uint8Array(added.keptKeys) }]
  }
}

/** Builds a Bloom filter of order keys. A false match only keeps a new key in the earlier queues. */
export class KeyFilterBuilder {
  readonly #filter: Uint8Array
  #keyCount = 0

  constructor({ earlier }: QueueLayout) {
    const usedBytes = earlier.reduce((sum, { keptKeys }) => sum + keptKeys.length, 0)
    const sizeBytes = usedBytes < maxTopicFilterBytes ? maxFilterBytes : smallFilterBytes
    this.#filter = new Uint8Array(reservedBytes + sizeBytes)
  }

  add(order: number): void {
    if (order === 0 || hasKey(this.#filter, order)) return
    const bit = bitOf(this.#filter, order)
    this.#filter[bit >>> 3]! |= 1 << (bit & 7)
    this.#keyCount++
  }

  /** Sizes are powers of two, so a key keeps its bit if the two halves are merged. */
  finish(): Uint8Array {
    const hashed = this.#filter.subarray(reservedBytes)
    let sizeBytes = this.#keyCount === 0 ? 1 : hashed.length
    while (sizeBytes > 1 && (sizeBytes / 2) * 8 >= this.#keyCount * bitsPerKey) {
      sizeBytes /= 2
      for (let i = 0; i < sizeBytes; i++) hashed[i]! |= hashed[sizeBytes + i]!
    }
    return this.#filter.subarray(0, reservedBytes + sizeBytes)
  }
}

function hasKey(filter: Uint8Array, order: number): boolean {
  const bit = bitOf(filter, order)
  return (filter[bit >>> 3]! & (1 << (bit & 7))) !== 0
}

/** @format */
function bitOf(filter: Uint8Array, order: number): number {
  return queuesByOrder.get(order) ?? maxQueueCount + (order % ((filter.length - reservedBytes) * 8))
}
