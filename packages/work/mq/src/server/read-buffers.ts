/**
 * Reuses the memory into which a backlog is read. New buffers at that rate cause full garbage
 * collections. A buffer is reused only after each record of its read has been released, so a record
 * that is never released only leaves the buffer to the garbage collector.
 */
import { crc32 } from 'node:zlib'
import { assert } from '@settee/kit/internal'
import { locateFields, type MessageRecord } from '../core/message-record.ts'

const stepBytes = 64 * 1024
const maxFreeCount = 8

/** The buffers of one read. */
export class ReadBuffers {
  readonly #free: Buffer[]
  readonly #used: Buffer[] = []
  #heldCount: number

  /** @param free the pool that all reads share. */
  constructor(free: Buffer[], recordCount: number) {
    this.#free = free
    this.#heldCount = recordCount
  }

  readonly allocate = (sizeBytes: number): Buffer => {
    if (sizeBytes < stepBytes) return Buffer.allocUnsafe(sizeBytes)
    const at = this.#free.findLastIndex(
      ({ length }) => length >= sizeBytes && length <= 2 * sizeBytes,
    )
    const buffer =
      at < 0
        ? Buffer.allocUnsafe(Math.ceil(sizeBytes / stepBytes) * stepBytes)
        : this.#free.splice(at, 1)[0]!
    this.#used.push(buffer)
    return buffer.subarray(0, sizeBytes)
  }

  onRelease(): void {
    if (--this.#heldCount > 0) return
    this.#free.push(...this.#used)
    this.#free.splice(0, this.#free.length - maxFreeCount)
  }
}

/** A `message` or `copy` record in such a buffer. It has one holder at a time. */
export class BufferedRecord {
  /** These are computed at once, while the bytes are still in the processor's cache. */
  readonly fields: MessageRecord | undefined
  readonly bodyCrc: number
  readonly #buffers: ReadBuffers
  #bytes: Uint8Array | undefined

  constructor(bytes: Uint8Array, buffers: ReadBuffers) {
    this.fields = locateFields(bytes)
    this.bodyCrc = this.fields === undefined ? 0 : crc32(this.fields.body) | 0
    this.#bytes = bytes
    this.#buffers = buffers
  }

  get bytes(): Uint8Array {
    assert(this.#bytes !== undefined, 'a released record must not be used')
    return this.#bytes
  }

  /** No view of its bytes may be used afterwards. */
  release(): void {
    assert(this.#bytes !== undefined, 'a record is released once')
    this.#bytes = undefined
    this.#buffers.onRelease()
  }
}
