/** Reads the queue's files in the database: their blocks, with the recent writes applied. */
import { type LruCache, createLruCache } from '@settee/kit/internal/lru-cache'
import { applyWrite, blockAt, blockBytes, cutBlock, maxBlocksPerCall } from './blocks.ts'
import type { Blocks, BlockSource } from './blocks.ts'
import type { FileWrite, StoredFile } from './file-machine.ts'

/** Takes the place of bytes that the table has lost. Zeros would look like the end of the log. */
const lostByte = 0xff

/** Returns the blocks from `first` to `last` at their full size, without the recent writes. */
export async function loadBlocks(
  source: BlockSource,
  { id, storedBytes }: StoredFile,
  first: number,
  last: number,
): Promise<Blocks> {
  const blocks: Blocks = new Map()
  for (let number = first; number <= last; number++) blocks.set(number, Buffer.alloc(blockBytes))
  // A standby that lags, or a new leader that has removed the file, is no loss of data.
  for (const isFenced of first * blockBytes < storedBytes ? [false, true] : []) {
    const rows = await source.read(id, first, last, isFenced)
    let isComplete = true
    for (const [number, block] of blocks) {
      const storedPart = cutBlock(block, number, storedBytes)
      const row = rows.get(number)?.subarray(0, storedPart.length) ?? []
      storedPart.fill(lostByte, row.length).set(row)
      isComplete &&= row.length === storedPart.length
    }
    if (isComplete) break
  }
  return blocks
}

export class FileReader {
  readonly #source: BlockSource
  /** The current content of the blocks that were loaded last, oldest first. */
  readonly #cache: LruCache<string, Uint8Array>
  /** Copies of the files that are being loaded, which collect the writes of that time. */
  readonly #loads = new Set<StoredFile>()

  /** @param maxCachedBlocks above 0, the owner must report each write to {@link onWrite}. */
  constructor(source: BlockSource, maxCachedBlocks = 0) {
    this.#source = source
    this.#cache = createLruCache(maxCachedBlocks)
  }

  onWrite(file: StoredFile, write: FileWrite): void {
    for (const { id, writes } of this.#loads) if (id === file.id) writes.push(write)
    applyWrite(write, (number) => {
      // Consumers are about to read a new block, perhaps only after it has been merged.
      const isNew = number * blockBytes >= Math.max(write.at, file.storedBytes)
      if (isNew && !this.#cache.has(keyOf(file, number))) this.#cacheUnstored(file, number)
      return this.#cache.get(keyOf(file, number))
    })
  }

  /** Like `JournalFile.read`. It may read fewer bytes than the file has. */
  async read(file: StoredFile, into: Uint8Array, at: number): Promise<number> {
    const end = Math.min(at + into.length, file.sizeBytes)
    if (end <= at) return 0
    if (at >= file.writtenBytes) return into.subarray(0, end - at).fill(0).length
    const first = blockAt(at)
    const cached = this.#cache.get(keyOf(file, first))
    const last = Math.min(blockAt(end - 1), first + maxBlocksPerCall - 1)
    let position = at
    for (const block of cached ? [cached] : await this.#load(file, first, last)) {
      const offset = position % blockBytes
      const part = block.subarray(offset, offset + end - position)
      into.set(part, position - at)
      position += part.length
    }
    return position - at
  }

  async #load(file: StoredFile, first: number, last: number): Promise<Iterable<Uint8Array>> {
    const copy = { ...file, writes: [...file.writes] }
    this.#loads.add(copy)
    try {
      const blocks = await loadBlocks(this.#source, copy, first, last)
      for (const write of copy.writes) applyWrite(write, (number) => blocks.get(number))
      // An operator may put a lost row back.
      for (const [number, block] of blocks)
        if (block[0] !== lostByte) this.#cache.set(keyOf(file, number), block)
      return blocks.values()
    } finally {
      this.#loads.delete(copy)
    }
  }

  #cacheUnstored(file: StoredFile, number: number): void {
    const block = Buffer.alloc(blockBytes)
    const findBlock = (other: number) => (other === number ? block : undefined)
    for (const write of file.writes) applyWrite(write, findBlock)
    this.#cache.set(keyOf(file, number), block)
  }
}

function keyOf({ id }: StoredFile, number: number): string {
  return `${id} ${number}`
}
