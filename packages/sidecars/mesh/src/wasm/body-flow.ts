/**
 * Passes one body and its trailers through proxy-wasm filters. A filter that pauses keeps what it
 * has been shown.
 */
import { bufferTypes, HeaderList, mapTypes, type HeaderPair } from '@settee/wasm/internal/host'
import type { Direction, FilterStream } from './stream.ts'

/** Undefined for every part of a body but the last. Empty if the message ends without trailers. */
export type Trailers = readonly HeaderPair[] | undefined

export interface BodyOutput {
  /** The first call also means that the head may be sent, so `bytes` may be empty. */
  write(bytes: Buffer, trailers: Trailers): void
  /** Called when the filter has paused and holds `sizeBytes`. */
  onHeld(stream: FilterStream, sizeBytes: number): void
}

/** While a filter has paused the headers, the sender is paused when this much has arrived. */
const maxQueuedBytes = 64 * 1024
const noBytes = Buffer.alloc(0)

export class BodyFlow {
  /** Whether the whole message has arrived. */
  hasEnded = false
  /** Whether the filters have been shown a part of the body. */
  hasBegun = false
  /** Whether the end of the message has passed all filters. */
  hasPassed = false
  /** As they have arrived. */
  trailers: readonly HeaderPair[] = []
  readonly #direction: Direction
  readonly #type: number
  readonly #trailersType: number
  readonly #output: BodyOutput
  /** Undefined until the headers have passed. */
  #streams: readonly FilterStream[] | undefined
  #queue: Buffer[] = []
  #queuedBytes = 0
  #hasSentEnd = false
  /** For each filter, the memory whose start is its buffer. It has room for more. */
  readonly #storage: (Buffer | undefined)[] = []

  constructor(direction: Direction, output: BodyOutput) {
    this.#direction = direction
    this.#type = bufferTypes[`${direction}Body`]
    this.#trailersType = mapTypes[`${direction}Trailers`]
    this.#output = output
  }

  get isFull(): boolean {
    return this.#queuedBytes > maxQueuedBytes
  }

  get isOpen(): boolean {
    return this.#streams !== undefined
  }

  /** Keeps `bytes`, which must not change. */
  add(bytes: Buffer): void {
    this.#queue.push(bytes)
    this.#queuedBytes += bytes.length
  }

  open(streams: readonly FilterStream[]): void {
    this.#streams = streams
    this.flush(this.hasEnded)
  }

  /** Shows the filters what has arrived. */
  flush(hasEnded: boolean): void {
    this.hasEnded = hasEnded
    if (this.#streams === undefined || this.#hasSentEnd) return
    if (this.#queuedBytes === 0 && !hasEnded) return
    const bytes = this.#queue.length === 1 ? this.#queue[0]! : Buffer.concat(this.#queue)
    this.#queue = []
    this.#queuedBytes = 0
    this.#hasSentEnd = hasEnded
    this.hasBegun = true
    this.#pass(0, bytes, hasEnded ? this.trailers : undefined)
  }

  /**
   * Shows the filters an empty part of a body that has not begun. A filter that buffers bodies
   * pauses it, and so keeps the head back. If none does, the head can be sent.
   */
  probe(): void {
    if (this.hasBegun || this.#streams === undefined) return
    this.hasBegun = true
    this.#pass(0, noBytes, undefined, true)
  }

  #pass(index: number, bytes: Uint8Array, trailers: Trailers, isProbe = false): void {
    if (bytes.length === 0 && trailers === undefined && !isProbe) return
    const stream = this.#streams![index]
    if (stream === undefined) {
      this.hasPassed = trailers !== undefined
      return this.#output.write(bytes as Buffer, trailers)
    }
    const { buffers, headers } = stream
    const { length } = (buffers[this.#type] = this.#append(index, buffers[this.#type], bytes))
    const next = (): void => {
      const left = trailers && headers[this.#trailersType]!.pairs()
      this.#pass(index + 1, this.#take(index), left, isProbe)
    }
    if (trailers !== undefined && trailers.length > 0)
      this.#showTrailers(index, bytes.length > 0, trailers)
    else stream.show(this.#direction, 'body', [length, trailers !== undefined], next)
    const held = buffers[this.#type]
    if (held !== undefined) this.#output.onHeld(stream, held.length)
  }

  /**
   * As in Envoy, the body callback does not announce the end if trailers follow. A filter that waits
   * for that end in order to judge the body could be bypassed with a trailer, so it gets one more
   * body callback unless its trailer callback has taken over.
   */
  #showTrailers(index: number, hasNewBytes: boolean, trailers: readonly HeaderPair[]): void {
    const stream = this.#streams![index]!
    const { buffers, instance } = stream
    const [direction, type] = [this.#direction, this.#type]
    // The last part waits for the trailers, so that a head which is still held can make room for them.
    let passed: Uint8Array = noBytes
    if (hasNewBytes)
      stream.show(direction, 'body', [buffers[type]!.length, false], () => {
        passed = this.#take(index)
      })
    const held = (buffers[type] ??= noBytes)
    const added = stream.headers[this.#trailersType]!.pairs()
    const list = (stream.headers[this.#trailersType] = new HeaderList([...trailers, ...added]))
    const finish = (): void =>
      this.#pass(index + 1, Buffer.concat([passed, this.#take(index)]), list.pairs())
    const { hostCallCount } = instance
    stream.show(direction, 'trailers', [list.pairs().length, true], () => {
      const isIgnored = instance.hostCallCount === hostCallCount
      if (!isIgnored && (held.length === 0 || buffers[type] !== held)) return finish()
      stream.show(direction, 'body', [held.length, true], finish)
    })
  }

  #take(index: number): Uint8Array {
    const { buffers } = this.#streams![index]!
    const bytes = buffers[this.#type] ?? noBytes
    buffers[this.#type] = this.#storage[index] = undefined
    return bytes
  }

  /** Doubles the storage, so that a body in many small parts is not copied for each part. */
  #append(index: number, held: Uint8Array | undefined, bytes: Uint8Array): Uint8Array {
    if (held === undefined || held.length === 0) return bytes
    const length = held.length + bytes.length
    let storage = this.#storage[index]
    if (storage?.buffer !== held.buffer || storage.length < length) {
      storage = this.#storage[index] = Buffer.allocUnsafeSlow(2 * length)
      storage.set(held)
    }
    storage.set(bytes, held.length)
    return storage.subarray(0, length)
  }
}
