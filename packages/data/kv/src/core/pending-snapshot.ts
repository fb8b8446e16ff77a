/**
 * A snapshot whose chunks have not all been read. Its records stay on the heap until they are
 * encoded, also those that the range has replaced. Encoded chunks are outside the heap, so encoding
 * ahead of a slow reader limits that memory.
 */
import { Queue } from '@settee/kit/internal'

/** The snapshot is encoded completely before writes can have replaced a quarter of the range. */
const encodedBytesPerWrittenByte = 4

export class PendingSnapshot implements IterableIterator<Uint8Array> {
  #source: Iterator<Uint8Array> | undefined
  readonly #chunks = new Queue<Uint8Array>()
  /** How much must still be encoded for the writes so far; negative if the reader is ahead. */
  #dueBytes = 0

  constructor(source: Iterable<Uint8Array>) {
    this.#source = source[Symbol.iterator]()
  }

  get holdsRecords(): boolean {
    return this.#source !== undefined
  }

  /** With Infinity, it releases all records. */
  onWritten(sizeBytes: number): void {
    this.#dueBytes += encodedBytesPerWrittenByte * sizeBytes
    while (this.#dueBytes > 0 && this.holdsRecords) this.#encodeChunk()
  }

  next(): IteratorResult<Uint8Array> {
    if (this.#chunks.length === 0) this.#encodeChunk()
    const value = this.#chunks.shift()
    return value === undefined ? this.return() : { done: false, value }
  }

  return(): IteratorResult<Uint8Array> {
    this.#source = undefined
    this.#chunks.clear()
    return { done: true, value: undefined }
  }

  [Symbol.iterator](): this {
    return this
  }

  #encodeChunk(): void {
    const next = this.#source?.next()
    if (next === undefined || next.done === true) {
      this.#source = undefined
      return
    }
    this.#chunks.push(next.value)
    this.#dueBytes -= next.value.length
  }
}
