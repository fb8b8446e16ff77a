/** Counts by key. A key whose count is 0 takes no memory. */
export class Tally<Key = string> {
  total = 0
  readonly #counts = new Map<Key, number>()

  of(key: Key): number {
    return this.#counts.get(key) ?? 0
  }

  add(key: Key, change: number): void {
    const count = this.of(key) + change
    if (count === 0) this.#counts.delete(key)
    else this.#counts.set(key, count)
    this.total += change
  }

  entries(): MapIterator<[Key, number]> {
    return this.#counts.entries()
  }
}
