/** Reads lines and pieces of a fixed size from chunks of any size. */

export type Chunks = AsyncIterable<Buffer> | Iterable<Buffer>

const lineFeed = 0x0a

/** It holds one chunk and one piece at a time. */
export class ChunkReader {
  readonly #chunks: AsyncIterator<Buffer> | Iterator<Buffer>
  #rest: Buffer = Buffer.alloc(0)

  constructor(chunks: Chunks) {
    this.#chunks =
      Symbol.asyncIterator in chunks ? chunks[Symbol.asyncIterator]() : chunks[Symbol.iterator]()
  }

  async hasMore(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const next = await this.#chunks.next()
      if (next.done === true) return false
      this.#rest = next.value
    }
    return true
  }

  /** Returns fewer bytes only at the end of the input. */
  read(sizeBytes: number): Promise<Buffer> {
    return this.#readUpTo(sizeBytes, undefined)
  }

  /** Includes the line feed. Returns undefined if there is none within `maxBytes`. */
  async readLine(maxBytes: number): Promise<Buffer | undefined> {
    const line = await this.#readUpTo(maxBytes, lineFeed)
    return line.at(-1) === lineFeed ? line : undefined
  }

  async #readUpTo(maxBytes: number, lastByte: number | undefined): Promise<Buffer> {
    const piece = Buffer.allocUnsafe(maxBytes)
    let length = 0
    while (length < maxBytes && (await this.hasMore())) {
      const available = this.#rest.subarray(0, maxBytes - length)
      const end = lastByte === undefined ? 0 : available.indexOf(lastByte) + 1
      const count = available.copy(piece, length, 0, end || available.length)
      this.#rest = this.#rest.subarray(count)
      length += count
      if (end > 0) break
    }
    return piece.subarray(0, length)
  }
}
