/**
 * Counts the starts and ends of sagas. Only the leader counts, and not while it replays the journal,
 * so the sum over all nodes has each saga once.
 */
import type { Counter, Histogram, Meter } from '@settee/kit/internal'
import type { Firing, Job } from '@settee/scheduler/internal/module'
import { metrics } from '../metrics.ts'
import { titleOf, type SagaMonitor } from './monitor.ts'
import { outcomeOf } from './outcome.ts'

interface Handles {
  readonly started: Counter
  readonly ended: ReadonlyMap<string, Counter>
  readonly duration: Histogram
}

const outcomes = ['succeeded', 'compensated', 'failed', 'abandoned', 'unreadable']
/** Further sagas share one label, so that they leave room for the process's other series. */
const maxNames = 200
const otherName = '(other)'

export class SagaCounters {
  readonly #monitor: SagaMonitor
  readonly #meter: Meter
  readonly #handles = new Map<string, Handles>()

  constructor(monitor: SagaMonitor, meter: Meter) {
    this.#monitor = monitor
    this.#meter = meter
  }

  /** Prometheus sees a counter's first increase only if it has scraped the 0 before. */
  bindKnownSagas(): void {
    for (const job of this.#monitor.jobs()) this.#handlesOf(job)
  }

  countStart({ job }: Firing): void {
    if (this.#isLeading) this.#handlesOf(job).started.add()
  }

  countEnd(firing: Firing): void {
    if (!this.#isLeading) return
    const { ended, duration } = this.#handlesOf(firing.job)
    ended.get(outcomeOf(firing).status)!.add()
    duration.record(Math.max(firing.endedAt - firing.scheduledAt, 0) / 1000)
  }

  get #isLeading(): boolean {
    return this.#monitor.scheduler.state.observer !== undefined
  }

  #handlesOf(job: Job): Handles {
    const name = titleOf(job).saga
    const saga = this.#handles.has(name) || this.#handles.size < maxNames ? name : otherName
    const handles = this.#handles.get(saga) ?? this.#bind(saga)
    this.#handles.set(saga, handles)
    return handles
  }

  #bind(saga: string): Handles {
    const bindOutcome = (outcome: string): [string, Counter] => [
      outcome,
      metrics.bind(this.#meter, 'settee_saga_ended_total', { saga, outcome }),
    ]
    return {
      started: metrics.bind(this.#meter, 'settee_saga_started_total', { saga }),
      ended: new Map(outcomes.map(bindOutcome)),
      duration: metrics.bind(this.#meter, 'settee_saga_duration_seconds', { saga }),
    }
  }
}
