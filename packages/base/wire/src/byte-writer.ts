/**
 * Writes big-endian fields into one growing arena.
 *
 * One writer serves a whole connection: messages are encoded consecutively and sent in a single
 * write. There is one DataView per arena, none per frame, and no BigInt: a 64-bit id is a safe
 * integer, and a bigint only when a peer's id is larger (measured: a DataView store is 2 to 10
 * times cheaper than Buffer.writeXX).
 */
import { assert, numberOption, sizeRange, type NumberRange } from '@settee/kit/internal'
import { badOption, wireError } from './errors.ts'
import type { FastBuffer } from './fast-buffer.ts'

/** A 64-bit integer: a number when that is exact, a bigint otherwise. */
export type Long = number | bigint

const two32 = 2 ** 32
const maxWorstCaseBytes = 64 * 1024
const defaultMaxBytes = 64 * 2 ** 20
const initialBytesRange: NumberRange = { ...sizeRange, min: 0 }
/** An arena must hold the largest backlog plus the messages that follow it. */
const arenaRange: NumberRange = { ...sizeRange, max: 2 * sizeRange.max }

/**
 * Writers share a pool of arenas of this size. A writer whose arena has grown larger keeps that
 * arena.
 */
const pooledArenaBytes = 1024
const maxPooledArenas = 1024
const pooledArenas: FastBuffer[] = []
const pooledViews: DataView[] = []
const noBytes = allocate(0)
const noView = viewOf(noBytes)

export class ByteWriter {
  #bytes = noBytes
  #view = noView
  #length = 0
  /** The last result of `bytes()` in this arena. Consecutive records often have the same size. */
  #written: Buffer = noBytes
  readonly #maxBytes: number

  /**
   * @param initialBytes size of the first arena. Default 4 KiB.
   * @param maxBytes limit of the arena; past it, writing throws SETTEE_WIRE_OVERLOADED.
   *   Default 64 MiB.
   * @throws SETTEE_WIRE_BAD_OPTION.
   */
  constructor(initialBytes?: number, maxBytes?: number) {
    const firstBytes = numberOption(
      'initialBytes',
      initialBytes,
      4096,
      initialBytesRange,
      badOption,
    )
    this.#maxBytes = numberOption('maxBytes', maxBytes, defaultMaxBytes, arenaRange, badOption)
    if (firstBytes === 0) return
    this.#bytes = allocate(Math.min(firstBytes, this.#maxBytes))
    this.#view = viewOf(this.#bytes)
  }

  /** Bytes written so far: the offset at which the next field goes. */
  get length(): number {
    return this.#length
  }

  /** Discards everything after `length`, for use after an encoder threw. */
  truncate(length: number): void {
    assert(length <= this.#length, 'truncate() cannot increase the length')
    this.#length = length
  }

  /** The written bytes, valid until the next write or reset. */
  bytes(start = 0): Buffer {
    if (start !== 0 || this.#length === 0) return this.#bytes.subarray(start, this.#length)
    if (this.#written.length !== this.#length) this.#written = this.#bytes.subarray(0, this.#length)
    return this.#written
  }

  /** Returns the written bytes, which the caller may keep. The writer continues in a new arena. */
  take(nextBytes: number = this.#bytes.length): Buffer {
    const writtenBytes = this.#bytes.subarray(0, this.#length)
    this.#bytes = allocate(Math.min(nextBytes, this.#maxBytes))
    this.#view = viewOf(this.#bytes)
    this.#written = noBytes
    this.#length = 0
    return writtenBytes
  }

  reset(): void {
    this.#length = 0
  }

  /**
   * Like {@link reset}, but also returns a small arena to the pool. For writers that may stay idle.
   */
  release(): void {
    this.#length = 0
    if (this.#bytes.length !== pooledArenaBytes || pooledArenas.length === maxPooledArenas) return
    pooledArenas.push(this.#bytes)
    pooledViews.push(this.#view)
    this.#bytes = this.#written = noBytes
    this.#view = noView
  }

  u8(value: number): void {
    this.#reserve(1)
    this.#view.setUint8(this.#length, value)
    this.#length += 1
  }

  u16(value: number): void {
    this.#reserve(2)
    this.#view.setUint16(this.#length, value)
    this.#length += 2
  }

  /** Also writes a signed value: the bits are the same. */
  u32(value: number): void {
    this.#reserve(4)
    this.#view.setUint32(this.#length, value)
    this.#length += 4
  }

  i64(value: Long): void {
    this.#reserve(8)
    if (typeof value === 'bigint') {
      assert(BigInt.asIntN(64, value) === value, '64-bit field needs a bigint of 64 bits')
      this.#view.setBigInt64(this.#length, value)
    } else {
      assert(Number.isSafeInteger(value), '64-bit field needs a safe integer or a bigint')
      this.#view.setInt32(this.#length, Math.floor(value / two32))
      this.#view.setUint32(this.#length + 4, value >>> 0)
    }
    this.#length += 8
  }

  /** Appends a copy of `source`. */
  raw(source: Uint8Array): void {
    this.#reserve(source.length)
    this.#bytes.set(source, this.#length)
    this.#length += source.length
  }

  /** Appends `text` as UTF-8 without a length and returns its size in bytes. */
  utf8(text: string): number {
    // A UTF-16 unit takes at most three bytes. The exact size costs a pass over the text, so it is
    // computed only if the worst case would not fit, or would triple the size of a large arena.
    const worstCaseBytes = text.length * 3
    const fits =
      worstCaseBytes <= maxWorstCaseBytes && this.#length + worstCaseBytes <= this.#maxBytes
    this.#reserve(fits ? worstCaseBytes : Buffer.byteLength(text))
    const size = this.#bytes.utf8Write(text, this.#length)
    this.#length += size
    return size
  }

  /** Overwrites 16 bits at `offset`, for a length that is known only after its field is written. */
  patchU16(offset: number, value: number): void {
    this.#view.setUint16(offset, value)
  }

  /** Overwrites 32 bits at `offset`, for a length that is known only after its field is written. */
  patchU32(offset: number, value: number): void {
    this.#view.setUint32(offset, value)
  }

  #reserve(size: number): void {
    const neededBytes = this.#length + size
    if (neededBytes > this.#bytes.length) this.#grow(neededBytes)
  }

  #grow(neededBytes: number): void {
    if (neededBytes > this.#maxBytes) {
      throw wireError(
        'SETTEE_WIRE_OVERLOADED',
        `${neededBytes} bytes do not fit into the write arena of ${this.#maxBytes} bytes; ` +
          'send less at a time or raise the limit',
      )
    }
    this.#written = noBytes
    if (
      this.#bytes === noBytes &&
      neededBytes <= pooledArenaBytes &&
      pooledArenaBytes <= this.#maxBytes
    ) {
      this.#bytes = pooledArenas.pop() ?? allocate(pooledArenaBytes)
      this.#view = pooledViews.pop() ?? viewOf(this.#bytes)
      return
    }
    const newArena = allocate(
      Math.min(this.#maxBytes, Math.max(neededBytes, this.#bytes.length * 2)),
    )
    newArena.set(this.#bytes.subarray(0, this.#length))
    this.#bytes = newArena
    this.#view = viewOf(newArena)
  }
}

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

function allocate(size: number): FastBuffer {
  return Buffer.allocUnsafeSlow(size) as FastBuffer
}
