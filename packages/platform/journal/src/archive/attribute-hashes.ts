/**
 * Remembers which attributes each block has, in 4 bytes for each distinct one, so that a search
 * reads only the blocks with a match. The files of an earlier process are indexed in the background.
 */
import { hash32 } from '@settee/kit/internal'
import type { Block, BlockStore } from './block-store.ts'
import type { Attributes, RecordCodec } from './record-codec.ts'

export class AttributeHashes<Item> {
  readonly #store: BlockStore
  readonly #codec: RecordCodec<Item>
  /** Sorted. */
  readonly #sealed = new WeakMap<Block, Int32Array>()
  #tail: { readonly block: Block; readonly hashes: Set<number> } | undefined
  #catchingUp: Promise<void> | undefined
  #isClosed = false

  constructor(store: BlockStore, codec: RecordCodec<Item>) {
    this.#store = store
    this.#codec = codec
  }

  /** Call this for each record of a new block. */
  add(block: Block, item: Item): void {
    if (this.#codec.attributesOf === undefined) return
    if (this.#tail?.block !== block) {
      if (this.#tail !== undefined) this.#seal(this.#tail.block, this.#tail.hashes)
      this.#tail = { block, hashes: new Set() }
    }
    const attributes = this.#codec.attributesOf(item)
    if (attributes === undefined) return
    for (const hash of hashesOf(attributes)) this.#tail.hashes.add(hash)
    this.#catchingUp ??= this.#catchUp()
  }

  /** Returns the blocks that may have a record with all these attributes. */
  select(attributes: Attributes): Block[] {
    this.#catchingUp ??= this.#catchUp()
    const [wanted, tail] = [hashesOf(attributes), this.#tail]
    return this.#store.blocks.filter((block) => {
      if (block === tail?.block) return wanted.every((hash) => tail.hashes.has(hash))
      const hashes = this.#sealed.get(block)
      return hashes === undefined || wanted.every((hash) => includes(hashes, hash))
    })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#catchingUp
  }

  /** A block that cannot be read now stays unindexed, and so is part of every search. */
  async #catchUp(): Promise<void> {
    await this.#store.loading
    for (const block of this.#store.blocks.toReversed()) {
      if (this.#isClosed) return
      if (block.writer !== undefined || this.#sealed.has(block)) continue
      const items = await this.#store.readRecords(block, this.#codec)
      const hashes = items?.flatMap((item) => hashesOf(this.#codec.attributesOf!(item)))
      if (hashes !== undefined) this.#seal(block, new Set(hashes))
    }
  }

  #seal(block: Block, hashes: ReadonlySet<number>): void {
    this.#sealed.set(block, Int32Array.from(hashes).sort())
  }
}

function hashesOf(attributes: Attributes = {}): number[] {
  return Object.entries(attributes).map(([name, value]) => hash32(`${name}=${value}`, 1))
}

function includes(sorted: Int32Array, hash: number): boolean {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (sorted[middle]! < hash) low = middle + 1
    else high = middle
  }
  return sorted[low] === hash
}
