/**
 * Counts the starts and ends of sagas or workflows. Only the leader counts, and not while it replays
 * the journal, so the sum over all nodes has each of them once.
 */
import type { Counter, Histogram, Meter } from '@settee/kit/internal'
import type { Firing, Job } from '@settee/scheduler/internal/module'
import { splitName } from './kind.ts'
import type { Monitor } from './monitor.ts'

interface Handles {
  readonly started: Counter
  readonly ended: ReadonlyMap<string, Counter>
  readonly duration: Histogram
}

/** In seconds. */
export const durationBuckets: readonly number[] = [
  0.01, 0.03, 0.1, 0.3, 1, 3, 10, 30, 60, 300, 900, 3600, 21_600, 86_400, 259_200, 604_800,
  2_592_000,
]

/** Further names share one label, so that they leave room for the process's other series. */
const maxNames = 200
const otherName = '(other)'

export class Counters {
  readonly #monitor: Monitor
  readonly #meter: Meter
  readonly #handles = new Map<string, Handles>()

  constructor(monitor: Monitor, meter: Meter) {
    this.#monitor = monitor
    this.#meter = meter
  }

  /** Prometheus sees a counter's first increase only if it has scraped the 0 before. */
  bindKnownNames(): void {
    for (const job of this.#monitor.jobs()) this.#handlesOf(job)
  }

  countStart({ job }: Firing): void {
    if (this.#isLeading) this.#handlesOf(job).started.add()
  }

  countEnd(firing: Firing): void {
    if (!this.#isLeading) return
    const { ended, duration } = this.#handlesOf(firing.job)
    ended.get(this.#monitor.kind.outcomeOf(firing).status)!.add()
    duration.record(Math.max(firing.endedAt - firing.scheduledAt, 0) / 1000)
  }

  get #isLeading(): boolean {
    return this.#monitor.scheduler.isRunning
  }

  #handlesOf(job: Job): Handles {
    const { name } = splitName(job)
    const label = this.#handles.has(name) || this.#handles.size < maxNames ? name : otherName
    const handles = this.#handles.get(label) ?? this.#bind(label)
    this.#handles.set(label, handles)
    return handles
  }

  #bind(name: string): Handles {
    const [{ metrics, outcomes }, meter] = [this.#monitor.kind, this.#meter]
    return {
      started: metrics.bindStarted(meter, name),
      ended: new Map(outcomes.map((one) => [one, metrics.bindEnded(meter, name, one)])),
      duration: metrics.bindDuration(meter, name),
    }
  }
}
