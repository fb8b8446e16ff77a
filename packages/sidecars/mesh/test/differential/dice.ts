/** Seeded choices for the generators of exchanges. */
import { createSeededRandom, type Random } from '@settee/kit'

export class Dice {
  readonly #random: Random

  constructor(seed: number) {
    this.#random = createSeededRandom(seed)
  }

  /** An integer from `min` to `max`, both included. */
  between(min: number, max: number): number {
    return min + this.#random.below(max - min + 1)
  }

  chance(probability: number): boolean {
    return this.#random.float() < probability
  }

  pick<const Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)]!
  }

  /** A list of `min` to `max` results of `create`. */
  repeat<Item>(min: number, max: number, create: (index: number) => Item): Item[] {
    return Array.from({ length: this.between(min, max) }, (_, index) => create(index))
  }

  shuffle<Item>(items: readonly Item[]): Item[] {
    const rest = [...items]
    return items.map(() => rest.splice(this.#random.below(rest.length), 1)[0]!)
  }

  /** Any bytes. They repeat with a prime period, so that large bodies are cheap. */
  bytes(length: number): Buffer {
    const period = Buffer.from(Array.from({ length: 251 }, () => this.#random.below(256)))
    return Buffer.alloc(length, period)
  }
}
