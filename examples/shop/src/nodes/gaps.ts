/** The times in which no buyer was told "bought", from the first purchase to the last. */

/** The longest that has ended between one fault and the next. */
export interface Gap {
  readonly what: string
  gapMs: number
}

/** Purchases whose beginning is remembered. */
const recentCount = 100

export class Gaps {
  readonly all: Gap[] = [{ what: 'before any fault', gapMs: 0 }]
  #begunMs: readonly number[] = []
  #lastMs: number | undefined

  get longestMs(): number {
    return Math.max(...this.all.map(({ gapMs }) => gapMs))
  }

  begin(what: string): Gap {
    this.all.push({ what, gapMs: 0 })
    return this.all.at(-1)!
  }

  /** A purchase has committed. Times are those of `performance.now`. */
  note(begunMs: number, nowMs: number = performance.now()): void {
    const gap = this.all.at(-1)!
    gap.gapMs = Math.max(gap.gapMs, Math.round(nowMs - (this.#lastMs ?? nowMs)))
    this.#lastMs = nowMs
    this.#begunMs = [...this.#begunMs, begunMs].slice(-recentCount)
  }

  countBegunAfter(sinceMs: number): number {
    return this.#begunMs.filter((begunMs) => begunMs > sinceMs).length
  }
}
