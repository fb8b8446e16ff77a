/** A file that is being created. It stays in memory until it is complete. */
import { applyWrite, blockBytes, cutBlock, isAllZeros, type Blocks } from './blocks.ts'

export class NewFile {
  sizeBytes = 0
  /** Only zeros follow this offset, so an unused segment takes no space. */
  storedBytes = 0
  readonly #blocks: Uint8Array[] = []

  write(bytes: Uint8Array, at: number): void {
    const end = at + bytes.length
    this.sizeBytes = Math.max(this.sizeBytes, end)
    if (at >= this.storedBytes && isAllZeros(bytes)) return
    this.storedBytes = Math.max(this.storedBytes, end)
    while (this.#blocks.length * blockBytes < end) this.#blocks.push(Buffer.alloc(blockBytes))
    applyWrite({ at, bytes }, (number) => this.#blocks[number])
  }

  toBlocks(): Blocks {
    return new Map(this.#blocks.map((block, i) => [i, cutBlock(block, i, this.storedBytes)]))
  }
}
