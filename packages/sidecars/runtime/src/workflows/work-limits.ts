/** Dapr's limits on concurrent turns or activities. Items get their places in the order of arrival. */
import type { WorkLimit } from '../config/model.ts'

interface Semaphore<Item> extends WorkLimit {
  readonly holders: Set<Item>
  readonly waiting: Set<Item>
}

export class WorkLimits<Item extends { readonly name: string }> {
  /** Those of one name come first, so that an item which waits there holds up no other name. */
  readonly #semaphores: readonly Semaphore<Item>[]

  constructor(limits: readonly WorkLimit[] = []) {
    this.#semaphores = limits
      .toSorted((one, other) => Number(one.name === undefined) - Number(other.name === undefined))
      .map((limit) => ({ ...limit, holders: new Set(), waiting: new Set() }))
  }

  /** Returns false if the item must wait until `release` returns it. */
  acquire(item: Item): boolean {
    for (const { name = item.name, maxCount, holders, waiting } of this.#semaphores) {
      if (name !== item.name || holders.has(item)) continue
      if (holders.size >= maxCount) {
        waiting.add(item)
        return false
      }
      holders.add(item)
    }
    return true
  }

  /** Returns the items that may run now. */
  release(item: Item): Item[] {
    const admitted: Item[] = []
    for (const { holders, waiting } of this.#semaphores) {
      waiting.delete(item)
      const [next] = waiting
      if (!holders.delete(item) || next === undefined) continue
      waiting.delete(next)
      if (this.acquire(next)) admitted.push(next)
    }
    return admitted
  }
}
