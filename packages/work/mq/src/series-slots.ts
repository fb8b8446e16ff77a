/** Divides a fixed number of sets of metric series among topics or groups that come and go. */
import type { Meter } from '@settee/kit/internal'

export interface Measurable {
  readonly isRetired: boolean
  measure(meter: Meter): void
}

export class SeriesSlots {
  readonly #meter: Meter
  readonly #maxCount: number
  /** The functions that remove the series of each name. */
  readonly #removers = new Map<string, (() => void)[]>()

  constructor(meter: Meter, maxCount: number) {
    this.#meter = meter
    this.#maxCount = maxCount
  }

  /**
   * Without a free slot, a name takes that of a removed name, or else that of a retired one.
   * @returns the number of names without series.
   */
  assign(current: ReadonlyMap<string, Measurable>): number {
    const names = this.#meter.remove === undefined ? [] : [...this.#removers.keys()]
    const removed = names.filter((name) => !current.has(name))
    const retired = names.filter((name) => current.get(name)?.isRetired)
    for (const [name, one] of current) {
      if (this.#removers.has(name)) continue
      if (this.#removers.size >= this.#maxCount) {
        const former = removed.pop() ?? (one.isRetired ? undefined : retired.pop())
        if (former === undefined) continue
        for (const remove of this.#removers.get(former)!) remove()
        this.#removers.delete(former)
      }
      this.#add(name, one)
    }
    return [...current.keys()].filter((name) => !this.#removers.has(name)).length
  }

  #add(owner: string, measurable: Measurable): void {
    const meter = this.#meter
    const removers: (() => void)[] = []
    this.#removers.set(owner, removers)
    measurable.measure({
      ...meter,
      gauge(name, options, read) {
        meter.gauge(name, options, read)
        removers.push(() => meter.remove!(name, options))
      },
    })
  }
}
