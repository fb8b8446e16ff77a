/** Seeded choices for the generators. */
import { createSeededRandom } from '@settee/kit/internal'

export interface Choices {
  readonly chance: (probability: number) => boolean
  /** Both limits are included. */
  readonly between: (min: number, max: number) => number
  readonly pick: <const Item>(items: readonly Item[]) => Item
}

export function createChoices(seed: number): Choices {
  const random = createSeededRandom(seed)
  return {
    chance: (probability) => random.float() < probability,
    between: (min, max) => min + random.below(max - min + 1),
    pick: (items) => items[random.below(items.length)]!,
  }
}
