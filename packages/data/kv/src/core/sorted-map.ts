/** An ordered map of immutable records: a list of sorted blocks. */
import { hash32 } from '@settee/kit/internal'

const maxBlockLength = 256
/** The table of places has at least this many entries for each key, up to 16 MiB. */
const placesPerKey = 4
const maxPlaces = 2 ** 22

export class SortedMap<Value extends { readonly key: string }> {
  size = 0
  /** Only a single block can be empty. */
  readonly #blocks: Value[][] = [[]]
  /** The keys of each block. A search spends its time on cache misses, so it avoids the records. */
  readonly #keys: string[][] = [[]]
  /** For each block but the first, a key after the previous block and not after its own keys. */
  readonly #bounds: string[] = []
  /**
   * Where the last key with each hash was found, as block and slot. An entry is only a guess that
   * saves the search, so changes need not update it.
   */
  #places = new Int32Array(16)
  /** The result of the last search, because a write first reads its key. */
  #soughtKey: string | undefined
  #at = 0
  #slot = 0

  get first(): Value | undefined {
    return this.#blocks[0]![0]
  }

  get(key: string): Value | undefined {
    return this.#seek(key) ? this.#blocks[this.#at]![this.#slot] : undefined
  }

  set(value: Value): void {
    const exists = this.#seek(value.key)
    const block = this.#blocks[this.#at]!
    if (exists) {
      block[this.#slot] = value
      return
    }
    const keys = this.#keys[this.#at]!
    block.splice(this.#slot, 0, value)
    keys.splice(this.#slot, 0, value.key)
    this.size++
    const { length } = this.#places
    if (length < Math.min(this.size * placesPerKey, maxPlaces)) {
      this.#places = new Int32Array(2 * length)
    }
    this.#soughtKey = undefined
    if (block.length <= maxBlockLength) return
    const half = maxBlockLength / 2
    this.#bounds.splice(this.#at, 0, keys[half]!)
    this.#blocks.splice(this.#at + 1, 0, block.splice(half))
    this.#keys.splice(this.#at + 1, 0, keys.splice(half))
  }

  delete(key: string): void {
    if (!this.#seek(key)) return
    const at = this.#at
    this.#blocks[at]!.splice(this.#slot, 1)
    this.#keys[at]!.splice(this.#slot, 1)
    this.size--
    this.#soughtKey = undefined
    if (this.#blocks[at]!.length > 0 || this.#blocks.length === 1) return
    this.#blocks.splice(at, 1)
    this.#keys.splice(at, 1)
    this.#bounds.splice(Math.max(at - 1, 0), 1)
  }

  /** The records from `start` to before `end`. Do not change the map meanwhile. */
  *scan(start: string, end: string, reverse = false): Generator<Value> {
    const from = reverse ? end : start
    const step = reverse ? -1 : 1
    let at = this.#findBlock(from)
    let block = this.#blocks[at]
    let slot = findSlot(this.#keys[at]!, from) - (reverse ? 1 : 0)
    while (block !== undefined) {
      for (; slot >= 0 && slot < block.length; slot += step) {
        const value = block[slot]!
        if (value.key < start || value.key >= end) return
        yield value
      }
      at += step
      block = this.#blocks[at]
      slot = reverse ? (block?.length ?? 0) - 1 : 0
    }
  }

  /** All records in order, unaffected by later changes. It copies only references. */
  capture(): readonly (readonly Value[])[] {
    return this.#blocks.map((block) => block.slice())
  }

  /** Sets `#at` and `#slot` to the place of `key`, and returns whether it exists. */
  #seek(key: string): boolean {
    if (key !== this.#soughtKey) {
      this.#soughtKey = key
      const hash = hash32(key, 0) & (this.#places.length - 1)
      const place = this.#places[hash]!
      this.#at = Math.floor(place / maxBlockLength)
      this.#slot = place % maxBlockLength
      if (this.#keys[this.#at]?.[this.#slot] === key) return true
      this.#at = this.#findBlock(key)
      this.#slot = findSlot(this.#keys[this.#at]!, key)
      this.#places[hash] = this.#at * maxBlockLength + this.#slot
    }
    return this.#keys[this.#at]![this.#slot] === key
  }

  #findBlock(key: string): number {
    const at = findSlot(this.#bounds, key)
    return this.#bounds[at] === key ? at + 1 : at
  }
}

/** Like `countBefore`, without a closure for each write. */
function findSlot(keys: readonly string[], key: string): number {
  let low = 0
  for (let high = keys.length; low < high;) {
    const middle = (low + high) >>> 1
    if (keys[middle]! < key) low = middle + 1
    else high = middle
  }
  return low
}
