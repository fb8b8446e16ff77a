/** The table to which waiting workflows move. It outlives the schedulers that lead in turn. */
import { MemoryRowStore, type MemoryRows, type RowStore } from '@settee/journal/internal/tables'
import type { Chance } from '@settee/sim/chance'
import type { World } from '../../../scheduler/test/support/simulation.ts'

/** So short that most waits and sleeps are evicted, and so small that histories have several rows. */
export function drawEvictionLimits(chance: Chance) {
  // prettier-ignore
  const evictionTuning = {
    leadMs: 600, minWaitMs: 700, minIdleMs: 1, scanPauseMs: 4000,
    inlineLength: chance.pick([100, 8192]), partLength: chance.pick([500, 100_000]),
  }
  return { evictAfterMs: chance.pick([1, 300]), maxEvicted: 1000, evictionTuning }
}

export class Table {
  readonly rows: MemoryRows
  readonly #world: World
  readonly #onWrite: () => void
  readonly #isFaulty: boolean
  #term = 0
  #awayUntilMs = 0

  constructor(world: World, rows: MemoryRows, onWrite: () => void) {
    this.#world = world
    this.rows = rows
    this.#onWrite = onWrite
    this.#isFaulty = world.chance.happens(0.5)
  }

  /** The requests of a leader that has died still take effect, until the next one leads. */
  readonly open = (isAlive: () => boolean): RowStore => {
    const term = ++this.#term
    const store = new MemoryRowStore({
      rows: this.rows,
      isLeading: () => term === this.#term,
      intercept: (operation, when) => this.#intercept(operation, when),
    })
    const answer = <Result>(request: Promise<Result>): Promise<Result> =>
      request.finally(() => (isAlive() ? undefined : new Promise(() => {})))
    const hide = <Row>(row: Row) =>
      this.#strikes('unreadable rows', 0.05)
        ? this.#world.chance.pick(['missing', 'damaged'] as const)
        : row
    return {
      put: (rows) => answer(store.put(rows)),
      get: (keys) => answer(store.get(keys).then((rows) => rows.map(hide))),
      scan: (after, limit) => answer(store.scan(after, limit)),
      remove: (keys) => answer(store.remove(keys)),
    }
  }

  async #intercept(operation: keyof RowStore, when: 'before' | 'after'): Promise<void> {
    const world = this.#world
    if (when === 'after' && (operation === 'put' || operation === 'remove')) {
      world.count('writes of rows')
      this.#onWrite()
    }
    await world.pause(this.#strikes('slow tables', 0.1) ? 2000 : 15)
    if (this.#strikes('absent tables', 0.03))
      this.#awayUntilMs = world.nowMs + world.chance.pick([1, 2000])
    if (world.nowMs < this.#awayUntilMs) throw new Error('the table is away')
  }

  #strikes(fault: string, share: number): boolean {
    const world = this.#world
    if (!this.#isFaulty || world.isCalm || !world.chance.happens(share)) return false
    world.count(fault)
    return true
  }
}
