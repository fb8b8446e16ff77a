/**
 * The schedules that applications create while they run, such as one for each tenant. Each is a job
 * without a handler, whose firings enqueue the real job. So the real job's options, limits, pause and
 * lists cover the work, and operators see and replay the schedule like any other.
 */
import { isSetteeError } from '@settee/kit/internal'
import type { JobRights } from '../core/roster.ts'
import type { Job } from '../core/state.ts'
import type { TimeWindow } from '../core/timing.ts'
import { jobError } from '../errors.ts'
import { checkSmallPayload } from '../protocol/call.ts'
import type { Change, SchedulePage, ScheduleView } from '../protocol/job-client.ts'
import { limitKeyHeader } from '../protocol/limit.ts'
import { checkSchedule, scheduleNameOf } from '../protocol/schedule-options.ts'
import type { CheckedSchedule, ScheduleTimes } from '../protocol/schedule-options.ts'
import { batchLength } from '../protocol/worker-api.ts'
import { timetableOf } from '../time/timetable.ts'
import type { Catalog } from './catalog.ts'
import { planWindow } from './managed-jobs.ts'
import type { KeyedEnqueues } from './keyed-enqueues.ts'
import { markFiring } from './run-keys.ts'
import type { SchedulerCore } from './scheduler-core.ts'

interface Dependencies extends Pick<SchedulerCore, 'state' | 'writer' | 'now'> {
  readonly catalog: Pick<Catalog, 'defineSchedule' | 'timetableOf' | 'checkJobLimit'>
  readonly keyedEnqueues: Pick<KeyedEnqueues, 'gather'>
  readonly requireFormat: (feature: string) => void
}

type Upsert = Extract<Change, { kind: 'upsertSchedule' }>

export class Schedules {
  readonly #scheduler: Dependencies

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
  }

  /** Returns 0 if the schedule is as it was. Every process may repeat the call when it starts. */
  async upsert(job: string, request: Upsert, { owner }: JobRights): Promise<number> {
    const { state, catalog, keyedEnqueues, requireFormat } = this.#scheduler
    const { key, options, payload, app } = request
    requireFormat('a schedule that an application creates')
    const name = scheduleNameOf(job, key)
    const times = JSON.parse(options) as ScheduleTimes
    const checked = checkSchedule(times)
    checkSmallPayload(job, payload)
    await keyedEnqueues.gather(job)
    const old = state.jobs.get(name)
    if (old !== undefined && old.policy.schedule === undefined)
      throw jobError('SETTEE_JOB_REFUSED', `the name "${name}" belongs to another job`)
    const oldOptions = old?.policy.schedule!.options
    const hasSameOwner = JSON.stringify(owner) === JSON.stringify(old?.policy.owner)
    if (oldOptions === options && hasSameOwner && old!.payload === payload) return 0
    const hasSameTimes = oldOptions !== undefined && timesOf(oldOptions) === timesOf(options)
    const window = hasSameTimes ? old!.timing.window : this.#planWindow(name, checked, old)
    if (window === 'over') return 0
    const headers = JSON.stringify({ [limitKeyHeader]: times.limitKey ?? key })
    const trace = markFiring({ job, id: key, trace: headers })
    const schedule = { key, trace, options, priority: times.priority ?? 0 }
    const policy = { ...checked.policy, app, next: [job], owner, schedule }
    const timing = { ...checked.timing, window }
    await catalog.defineSchedule(name, { timing, policy, payload })
    return 1
  }

  /** What the schedule has already enqueued stays. */
  async remove(job: string, key: string): Promise<number> {
    const { state, writer } = this.#scheduler
    const name = scheduleNameOf(job, key)
    if (state.jobs.get(name)?.policy.schedule === undefined) return 0
    return writer.submit('remove', { job: name })
  }

  list(job: string, after: number, limit: number): SchedulePage {
    const { state, catalog } = this.#scheduler
    const found = state.jobs
      .values()
      .filter(({ id, policy }) => id > after && policy.schedule && policy.next[0] === job)
    const items: ScheduleView[] = []
    let length = 0
    for (const one of found) {
      const { key, options } = one.policy.schedule!
      const nextAt = catalog.timetableOf(one)?.next(one.cursor) ?? Infinity
      const { payload, isPaused } = one
      items.push({ key, options, payload, isPaused, nextAt: nextAt < Infinity ? nextAt : 0 })
      length += options.length + payload.length
      if (items.length >= limit || length >= batchLength) return { items, next: one.id }
    }
    return { items, next: 0 }
  }

  #planWindow(
    job: string,
    { timing, startAt, endAt, count }: CheckedSchedule,
    old: Job | undefined,
  ): TimeWindow | 'over' | undefined {
    if (startAt + endAt + count === 0) return undefined
    const { now } = this.#scheduler
    const { cron, fixedRateMs } = timing
    const from = Math.max(startAt - 1, now)
    const first =
      cron === '' && startAt > 0
        ? startAt + Math.ceil((from + 1 - startAt) / fixedRateMs) * fixedRateMs
        : timetableOf(timing).next(from)
    const [start, end] = [first, endAt].map((at) => ({ at, delayMs: 0 }))
    try {
      return planWindow(
        timing,
        { job, start: start!, end: end!, count, requestId: '' },
        now,
        old?.firedAt ?? 0,
      )
    } catch (error) {
      if (!isSetteeError(error, 'SETTEE_JOB_BAD_OPTION')) throw error
      // The options are valid, so the end has passed. An existing schedule may still owe times.
      return old ? { first: old.timing.window?.first ?? 0, last: endAt, requestId: '' } : 'over'
    }
  }
}

/** Returns the options that choose the times, so that a change of the others does not restart `count`. */
function timesOf(options: string): string {
  const { priority: _priority, limitKey: _key, ...times } = JSON.parse(options) as ScheduleTimes
  return JSON.stringify({ ...times, catchUp: undefined, catchUpWindowMs: undefined })
}
