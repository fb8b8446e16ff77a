/**
 * Tracks the times that were missed because of a schedule change, until an operator runs or
 * dismisses them. Both actions are recorded as an enqueue whose id is the time, so the run gets
 * that time's idempotency key.
 */
import { idOfCall } from '../core/call-ids.ts'
import { endedFiringsOf } from '../core/ended-lists.ts'
import { isMissedByChange } from '../core/reschedule.ts'
import { keyOf, type Firing } from '../core/state.ts'
import { never } from '../protocol/durable.ts'
import type { SchedulerCore } from './scheduler-core.ts'

type Dependencies = Pick<SchedulerCore, 'state' | 'writer'>

export class MissedTimes {
  readonly #scheduler: Dependencies
  readonly #records = new Set<Firing>()

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
  }

  /** Call this after the journal has been replayed. */
  start(): void {
    for (const entries of this.#scheduler.state.ended.values())
      for (const firing of entries) this.add(firing)
  }

  /** Records the firing if it was missed because of a schedule change. */
  add(firing: Firing): void {
    if (isMissedByChange(firing)) this.#records.add(firing)
  }

  /** Returns the unresolved times, oldest first. */
  list(): Firing[] {
    for (const record of this.#records) if (this.#isResolved(record)) this.#records.delete(record)
    return [...this.#records]
  }

  async run(record: Firing): Promise<void> {
    await this.#enqueue(record, 'time', record.scheduledAt)
  }

  async dismiss(record: Firing): Promise<void> {
    const firing = await this.#enqueue(record, 'person', never)
    await this.#scheduler.writer.submit('cancel', {
      job: record.job.name,
      firing,
      isDeadOnly: false,
    })
  }

  #enqueue(record: Firing, cause: Firing['cause'], at: number): Promise<number> {
    const call = { job: record.job.name, key: keyOf(record), payload: '', trace: '', priority: 0 }
    return this.#scheduler.writer.submit('call', { ...call, cause, at })
  }

  /** A time is also resolved if its job was removed, or if a replay has processed it. */
  #isResolved(record: Firing): boolean {
    const { state } = this.#scheduler
    const { job, id } = record
    const key = keyOf(record)
    if (state.jobs.get(job.name) !== job || idOfCall(state, job.name, key) !== undefined)
      return true
    const isSameTime = (one: Firing): boolean =>
      one.key === key || (one.cause === 'time' && one.scheduledAt === record.scheduledAt)
    return endedFiringsOf(state, job).some(
      (one) => one.id > id && one.phase !== 'missed' && isSameTime(one),
    )
  }
}

/**
 * Returns the scheduled time to display. A firing that dismisses a missed time is deferred forever,
 * so that it cannot run before it is cancelled. For such a firing, the missed time is read from its
 * key.
 */
export function displayTimeOf({ cause, scheduledAt, key }: Firing): number {
  return cause === 'person' && scheduledAt === never ? Date.parse(key) : scheduledAt
}
