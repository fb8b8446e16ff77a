/**
 * Remembers which keys each sealed block has, in 4 bytes for each record. Without it, every search
 * for an id would decompress the archive, and an action on thousands of ids would take hours.
 */
import { hash53 } from '@settee/kit/internal'
import type { Block } from './block-store.ts'

export class KeyIndex {
  readonly #hashes = new WeakMap<Block, Uint32Array>()
  readonly #firstKeys = new WeakMap<Block, string>()

  /** Returns `unindexed` only for the second key, because one search costs less than the index. */
  look(block: Block, key: string): 'absent' | 'possible' | 'unindexed' {
    if (block.writer !== undefined) return 'possible'
    const hashes = this.#hashes.get(block)
    if (hashes !== undefined) return hashes.includes(hashOf(key)) ? 'possible' : 'absent'
    if (!this.#firstKeys.has(block)) this.#firstKeys.set(block, key)
    return this.#firstKeys.get(block) === key ? 'possible' : 'unindexed'
  }

  add(block: Block, keys: readonly string[]): void {
    this.#hashes.set(block, Uint32Array.from(keys, hashOf))
  }
}

function hashOf(key: string): number {
  return hash53(key) % 2 ** 32
}
