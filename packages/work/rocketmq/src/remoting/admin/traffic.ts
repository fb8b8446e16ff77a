/** Samples the counters of topics and groups, for the rates and daily totals that `mqadmin` prints. */
import type { Store, Subscription, Topic } from '@settee/mq/internal/broker'

/** Messages since the listener started: until now, and until the last two local midnights. */
type Totals = Record<'TodayNow' | 'TodayMorning' | 'YesterdayMorning', number>

const intervalMs = 10_000

export class Traffic {
  readonly stored: Totals = { TodayNow: 0, TodayMorning: 0, YesterdayMorning: 0 }
  readonly delivered: Totals = { ...this.stored }
  readonly #store: Store
  readonly #samples = new WeakMap<Topic | Subscription, { count: number; rate: number }>()
  #sampledMs = -Infinity
  #day = ''

  constructor(store: Store) {
    this.#store = store
    this.tick()
  }

  /** The messages per second that topics have stored, or that groups have received. */
  rateOf(sources: Iterable<Topic | Subscription>): number {
    return [...sources].reduce((sum, one) => sum + (this.#samples.get(one)?.rate ?? 0), 0)
  }

  tick(): void {
    const { steadyMs, state, clock } = this.#store
    const elapsedMs = steadyMs - this.#sampledMs
    if (elapsedMs < intervalMs) return
    this.#sampledMs = steadyMs
    const sample = (source: Topic | Subscription, count: number, totals: Totals): void => {
      const added = elapsedMs === Infinity ? 0 : count - (this.#samples.get(source)?.count ?? 0)
      totals.TodayNow += added
      this.#samples.set(source, { count, rate: (added * 1000) / elapsedMs })
    }
    for (const topic of state.topics.values()) sample(topic, topic.end, this.stored)
    for (const one of state.subscriptions.values())
      sample(one, one.totals.delivered, this.delivered)
    const day = new Date(clock.now()).toDateString()
    for (const totals of day === this.#day ? [] : [this.stored, this.delivered]) {
      totals.YesterdayMorning = totals.TodayMorning
      totals.TodayMorning = totals.TodayNow
    }
    this.#day = day
  }
}
