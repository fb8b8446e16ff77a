/** An ordered map of immutable records: a list of sorted blocks. */

const maxBlockLength = 512

/** The number of leading items for which `isBefore` holds. */
export function countBefore<Value>(
  items: readonly Value[],
  isBefore: (item: Value) => boolean,
): number {
  let low = 0
  for (let high = items.length; low < high;) {
    const middle = (low + high) >>> 1
    if (isBefore(items[middle]!)) low = middle + 1
    else high = middle
  }
  return low
}

export class SortedMap<Value extends { readonly key: string }> {
  size = 0
  /** Only a single block can be empty. */
  readonly #blocks: Value[][] = [[]]
  /** The result of the last search, because a write first reads its key. */
  #soughtKey: string | undefined
  #at = 0
  #slot = 0

  get first(): Value | undefined {
    return this.#blocks[0]![0]
  }

  get(key: string): Value | undefined {
    const found = this.#seek(key)[this.#slot]
    return found?.key === key ? found : undefined
  }

  set(value: Value): void {
    const block = this.#seek(value.key)
    if (block[this.#slot]?.key === value.key) {
      block[this.#slot] = value
      return
    }
    block.splice(this.#slot, 0, value)
    this.size++
    this.#soughtKey = undefined
    if (block.length > maxBlockLength) {
      this.#blocks.splice(this.#at + 1, 0, block.splice(maxBlockLength / 2))
    }
  }

  delete(key: string): void {
    const block = this.#seek(key)
    if (block[this.#slot]?.key !== key) return
    block.splice(this.#slot, 1)
    this.size--
    this.#soughtKey = undefined
    if (block.length === 0 && this.#blocks.length > 1) this.#blocks.splice(this.#at, 1)
  }

  /** The records from `start` to before `end`. Do not change the map meanwhile. */
  *scan(start: string, end: string, reverse = false): Generator<Value> {
    const from = reverse ? end : start
    const step = reverse ? -1 : 1
    let at = this.#findBlock(from)
    let block = this.#blocks[at]
    let slot = findSlot(block!, from) - (reverse ? 1 : 0)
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

  #seek(key: string): Value[] {
    if (key !== this.#soughtKey) {
      this.#soughtKey = key
      this.#at = this.#findBlock(key)
      this.#slot = findSlot(this.#blocks[this.#at]!, key)
    }
    return this.#blocks[this.#at]!
  }

  /** The last block that starts at or before `key`, or the first. */
  #findBlock(key: string): number {
    let low = 0
    for (let high = this.#blocks.length - 1; low < high;) {
      const middle = (low + high + 1) >>> 1
      if (this.#blocks[middle]![0]!.key <= key) low = middle
      else high = middle - 1
    }
    return low
  }
}

/** Like `countBefore`, without a closure for each write. */
function findSlot(block: readonly { readonly key: string }[], key: string): number {
  let low = 0
  for (let high = block.length; low < high;) {
    const middle = (low + high) >>> 1
    if (block[middle]!.key < key) low = middle + 1
    else high = middle
  }
  return low
}
