/** How a file is divided into blocks, and what a store of blocks provides. */
import type { FileWrite } from './file-machine.ts'

/** @format */
export const blockBytes: number = 64 * 1024
/** The most blocks that one statement reads, or one transaction writes. */
export const maxBlocksPerCall = 32

/** The bytes of some blocks of a file, by their numbers. The last block of a file may be short. */
export type Blocks = Map<number, Uint8Array>

export interface BlockSource {
  /**
   * Returns the stored blocks from `first` to `last`.
   * @param isFenced rejects unless the server has all that this leader has recorded.
   */
  read(file: number, first: number, last: number, isFenced: boolean): Promise<Blocks>
}

/** Only the leader may call these methods. All of them can be repeated. */
export interface BlockStore extends BlockSource {
  /** Keeps each stored block with a higher version, because a former leader's write may arrive late. */
  write(file: number, version: number, blocks: Blocks): Promise<void>
  /** Returns the numbers of the blocks from `first` on that have at least this version. */
  listBlocks(file: number, version: number, first: number): Promise<number[]>
  listFiles(): Promise<number[]>
  remove(file: number): Promise<void>
}

const zeros = Buffer.alloc(blockBytes)

export function blockAt(offset: number): number {
  return Math.floor(offset / blockBytes)
}

/** Returns the part of a block that lies before the offset `end` of its file. */
export function cutBlock(block: Uint8Array, number: number, end: number): Uint8Array {
  return block.subarray(0, Math.max(end - number * blockBytes, 0))
}

/** Copies a write into those of its blocks that `findBlock` returns. */
export function applyWrite(
  { at, bytes }: Omit<FileWrite, 'index'>,
  findBlock: (number: number) => Uint8Array | undefined,
): void {
  for (let start = 0; start < bytes.length;) {
    const offset = (at + start) % blockBytes
    const end = start + blockBytes - offset
    findBlock(blockAt(at + start))?.set(bytes.subarray(start, end), offset)
    start = end
  }
}

export function isAllZeros(bytes: Uint8Array): boolean {
  for (let start = 0; start < bytes.length; start += blockBytes) {
    const part = bytes.subarray(start, start + blockBytes)
    if (part[0] !== 0 || !zeros.subarray(0, part.length).equals(part)) return false
  }
  return true
}
