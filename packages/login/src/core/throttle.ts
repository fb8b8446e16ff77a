/**
 * Limits guessing. An attempt is counted before its password is looked at, so that many at once gain
 * nothing. One address cannot lock a person out for the others.
 */
const windowMs = 15 * 60_000
/** Attempts that may fail in a window. */
const maxFailures = { ofNameAtAddress: 5, ofAddress: 50, ofName: 100 }
/** Beyond it the oldest is forgotten. */
const maxCounters = 100_000

export class Throttle {
  /** The oldest first. */
  readonly #counters = new Map<string, { count: number; readonly untilMs: number }>()

  /**
   * @param isSpared of the limit for a name, which many addresses together could use up.
   * @returns how long to wait in ms, or else what takes the attempt back when it was right.
   */
  attempt(name: string, address: string, nowMs: number, isSpared = false): number | (() => void) {
    for (const [key, { untilMs }] of this.#counters) {
      if (untilMs > nowMs && this.#counters.size < maxCounters) break
      this.#counters.delete(key)
    }
    const limits = [
      [`${address} ${name}`, maxFailures.ofNameAtAddress],
      [address, maxFailures.ofAddress],
      [`* ${name}`, isSpared ? Infinity : maxFailures.ofName],
    ] as const
    const all = limits.map(([key, most]) => {
      return {
        key,
        most,
        counter: this.#counters.get(key) ?? { count: 0, untilMs: nowMs + windowMs },
      }
    })
    const full = all.filter(({ counter, most }) => counter.count >= most)
    if (full.length > 0) return Math.max(...full.map(({ counter }) => counter.untilMs)) - nowMs
    for (const { key, counter } of all) {
      counter.count++
      this.#counters.set(key, counter)
    }
    return () => {
      // Empty ones cost a guesser nothing, and would push the full ones out.
      for (const { key, counter } of all) {
        if (--counter.count === 0 && this.#counters.get(key) === counter) this.#counters.delete(key)
      }
    }
  }
}
