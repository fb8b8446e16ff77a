/** Admin API handlers of the scheduler, loaded on the first request. */
import { randomBytes } from 'node:crypto'
import { idConflict, isDuration, parseDuration, several } from '@settee/kit/internal'
import { idOfCall } from '../core/call-ids.ts'
import { operatorStamp } from '../protocol/stamp.ts'
import {
  asksOperator,
  catchUp,
  findDueTimes,
  keepsTimes,
  maxMissedCount,
} from '../core/catch-up.ts'
import { endedFiringsOf } from '../core/ended-lists.ts'
import { instantOf, hasSchedule } from '../core/options.ts'
import { keyOf, type Job } from '../core/state.ts'
import { badOption, jobError } from '../errors.ts'
import { isSaga, managerOf } from '../protocol/job-name.ts'
import type { Scheduler } from '../server/scheduler.ts'
import { timetableOf } from '../time/timetable.ts'
import { checkPayloadParses, calendarEditHandlers, jobEditHandlers } from './editing.ts'
import { listLimits } from './limit-views.ts'
import { findListedIds } from './listed-firings.ts'
import { firingOf, otherQueries, firingQueries, jobQueries, type Handlers } from './queries.ts'
import { timelineOf } from './timeline.ts'
import { Views } from './views.ts'
import { formatTimes } from '../statuses.ts'
import type { JobMonitor } from './monitor.ts'

/** The response to a replay counts at most this many scheduled times. */
const maxCountedTimes = 1000
const maxAwaitedStubs = 1000
const maxCommandsPerFlush = 1000

export function createHandlers(scheduler: Scheduler, monitor: JobMonitor): Handlers {
  return {
    ...jobQueries(scheduler, monitor),
    ...firingQueries(scheduler, monitor),
    ...otherQueries(scheduler),
    ...jobEditHandlers(scheduler),
    ...calendarEditHandlers(scheduler),
    ...jobActions(scheduler),
    ...runAction(scheduler, monitor),
    ...firingActions(scheduler),
    limits: ({ limit, skip }) => listLimits(scheduler.permits.owner!, limit, skip),
    timeline: (key) => timelineOf(scheduler, new Views(scheduler, monitor), key),
  }
}

function jobActions(scheduler: Scheduler): Pick<Handlers, 'pause' | 'resume' | 'replay'> {
  const { catalog } = scheduler
  const pauseStateOf = (job: string) => (catalog.jobOf(job).isPaused ? 'paused' : 'active')
  return {
    async pause({ job }, { describe }) {
      const before = pauseStateOf(job)
      await catalog.pause(job)
      const undo = { method: 'resume', request: { job }, ...findExpiry(scheduler, job) }
      describe(
        before === 'paused'
          ? { message: `job "${job}" was already paused` }
          : { message: `paused job "${job}"`, before, after: 'paused', undo },
      )
      return { job }
    },
    async resume({ job, ...request }, { describe }) {
      const before = pauseStateOf(job)
      if (request.catchUp && request.drop)
        throw badOption('--catch-up and --drop cannot be combined')
      if (!request.catchUp && !request.drop) checkNothingIsOwed(scheduler, catalog.jobOf(job))
      const shouldCatchUp = request.catchUp || (!request.drop && keepsTimes(catalog.jobOf(job)))
      const times = await catalog.resume(job, shouldCatchUp)
      const after = times.dropped ? `active; dropped ${formatTimes(times.dropped)}` : 'active'
      // A new pause brings back neither the dropped times nor those that have fired.
      const undo = !times.dropped && !times.caughtUp && { method: 'pause', request: { job } }
      describe(
        before === 'active'
          ? { message: `job "${job}" was not paused` }
          : { message: `resumed job "${job}"`, before, after, ...(undo && { undo }) },
      )
      return { job, wasPaused: before === 'paused', ...times }
    },
    async replay({ dryRun, ...request }, { describe }) {
      const { now } = scheduler
      const job = catalog.jobOf(request.job)
      const from = parsePastTime(request.from, now)
      const timetable = hasSchedule(job.timing) && catalog.timetableOf(job)
      if (!timetable) throw refusalError(`job "${job.name}" has no schedule that could be replayed`)
      // Refuse a paused job, because resuming it could drop the replayed times.
      if (job.isPaused) throw refusalError(`job "${job.name}" is paused; resume it first`)
      checkScheduleUnchanged(scheduler, job, from)
      const dueAt = timetable.next(from - 1)
      const { times = [], missedCount = 0 } =
        dueAt > now ? {} : catchUp({ ...job, dueAt }, timetable, now, maxCountedTimes)
      const [before, after] = [new Date(job.cursor).toISOString(), new Date(from).toISOString()]
      if (job.dueAt < from)
        throw refusalError(
          `job "${job.name}" has due times since ${before} that have not fired, and this replay would drop them`,
        )
      await catalog.replay(job.name, from, dryRun)
      describe({ message: `replayed the schedule of job "${job.name}"`, before, after })
      const isCapped = times.length === maxCountedTimes || missedCount === maxMissedCount
      return { count: times.length, missedCount, isCapped, catchUp: job.policy.catchUp }
    },
  }
}

/** Once a paused job has missed a time, an operator must decide about it, which a revert cannot. */
function findExpiry({ catalog }: Scheduler, name: string): { expiresAt?: number } {
  const job = catalog.jobOf(name)
  const timetable = !keepsTimes(job) && hasSchedule(job.timing) && catalog.timetableOf(job)
  const expiresAt = timetable ? timetable.next(job.cursor) : Infinity
  return expiresAt === Infinity ? {} : { expiresAt }
}

/** Only the operator knows whether the pause was meant to leave these times out. */
function checkNothingIsOwed({ catalog, now }: Scheduler, job: Job): void {
  const timetable =
    job.isPaused && !keepsTimes(job) && hasSchedule(job.timing) && catalog.timetableOf(job)
  const owed = timetable && findDueTimes(job, timetable, now)
  if (!owed || !asksOperator(job, timetable, owed.from)) return
  throw refusalError(
    `job "${job.name}" has not fired for ${formatTimes(owed)}; resume it with --catch-up to make up for that, or with --drop`,
  )
}

/**
 * Refuses a replay across a schedule change. Under the new schedule, the same period fires at a
 * different time and so gets a different idempotency key. A barrier would therefore not detect that
 * the work is repeated.
 */
function checkScheduleUnchanged({ state, now }: Scheduler, job: Job, from: number): void {
  // A fixed delay has no scheduled times to compare.
  if (job.timing.fixedDelayMs > 0) return
  const timetable = timetableOf({ ...job.timing, except: [] })
  const times = [...endedFiringsOf(state, job), ...(job.backlog?.firings ?? [])]
    .filter(({ cause, runs }) => cause === 'time' && runs.length > 0)
    .map(({ scheduledAt }) => scheduledAt)
  const lastAt = times.reduce(
    (last, at) => (at > last && at <= now && timetable.next(at - 1) !== at ? at : last),
    0,
  )
  if (lastAt < from) return
  const time = new Date(lastAt).toISOString()
  throw refusalError(
    `job "${job.name}" fired for ${time} under another schedule, so its work could be done twice; replay from a later time`,
  )
}

function parsePastTime(text: string, now: number): number {
  if (text === 'now') return now
  const at = isDuration(text) ? now - parseDuration('from', text) : instantOf('from', text)
  if (at > 0 && at <= now) return at
  throw badOption(`from must be between 1970 and now, not "${text}"`)
}

function runAction(scheduler: Scheduler, monitor: JobMonitor): Pick<Handlers, 'run'> {
  const { state, catalog, roster } = scheduler
  return {
    async run({ job, payload, extra, id: givenId }, { describe }) {
      const manager = managerOf(job)
      if (manager) throw refusalError(`job "${job}" is a ${manager}; use "settee ${manager} start"`)
      const { policy, timing } = catalog.jobOf(job)
      if (hasSchedule(timing) && !extra) throw extraFiringError(job)
      checkPayloadParses(scheduler, policy, payload)
      const id = givenId ?? createManualId()
      const call = {
        job,
        id,
        payload: payload.toWellFormed(),
        trace: '',
        at: 0,
        delayMs: 0,
        priority: 0,
        stamp: givenId === undefined ? undefined : operatorStamp,
      }
      const verdict = await scheduler.receipts.enqueue(call, undefined, 'person')
      if (verdict === 'different')
        throw idConflict({ id, isDerived: false }, `a firing of job "${job}"`)
      const [firing, isDuplicate] = [idOfCall(state, job, id) ?? 0, verdict !== 'stored']
      const message = isDuplicate
        ? `did not run job "${job}": the id is already known`
        : `ran job "${job}"`
      describe({ message, after: `#${firing}` })
      const openFiring = state.firings.get(firing)
      return {
        firing,
        workerCount: roster.poolOf(policy).members.length,
        why:
          openFiring?.phase === 'queued'
            ? new Views(scheduler, monitor).firing(openFiring).why
            : null,
        ...(isDuplicate && { isDuplicate }),
      }
    },
  }
}

function firingActions(scheduler: Scheduler): Pick<Handlers, 'cancel' | 'retry' | 'promote'> {
  const { catalog } = scheduler
  return {
    async cancel({ job, firing, dead, all, listed }, { describe }) {
      const isForOne = firing !== undefined && !dead && !all
      const lostCount = isForOne ? await scheduler.eviction.giveUp(catalog.jobOf(job), firing) : 0
      if (lostCount > 0) {
        const others = lostCount > 1 ? ` and ${lostCount - 1} more` : ''
        describe({
          message: `gave up firing ${firing}${others} of job "${job}", whose row is lost`,
        })
        return { count: lostCount }
      }
      checkNotManaged(job)
      if (all === (firing !== undefined || dead)) {
        throw badOption('choose the firings to cancel with --firing or --dead, or else with --all')
      }
      const { count, what } = await applyToFirings(scheduler, 'cancel', job, {
        firing,
        dead,
        listed,
      })
      describe({ message: `cancelled ${what}` })
      return { count }
    },
    async retry({ job, firing, listed }, { describe }) {
      const { count, what } = await applyToFirings(scheduler, 'retry', job, {
        firing,
        dead: true,
        listed,
      })
      describe({ message: `retried ${what}` })
      return { count }
    },
    async promote({ job, firing }, { describe }) {
      const { count, what } = await applyToFirings(scheduler, 'due', job, { firing })
      describe({ message: `started ${what} early` })
      return { count }
    },
  }
}

function extraFiringError(job: string): Error {
  return refusalError(
    `job "${job}" has a schedule, and an extra firing has its own idempotency key, so it would do its work again; to make up for a time, use "settee job retry" or "settee job replay"; to fire it anyway, add --extra`,
  )
}

export function createManualId(): string {
  return `by-hand-${randomBytes(6).toString('hex')}`
}

function checkNotManaged(job: string): void {
  if (isSaga(job))
    throw refusalError(
      `job "${job}" is a saga, and cancelling it would not undo its steps; use "settee saga compensate" or "settee saga abandon"`,
    )
  if (managerOf(job) === 'workflow')
    throw refusalError(
      `job "${job}" is a workflow, and cancelling its firings would not undo their steps; use "settee workflow cancel" or "settee workflow terminate"`,
    )
}

interface FiringSelection {
  readonly firing?: number | undefined
  readonly dead?: boolean
  readonly listed?: string | undefined
}

/**
 * Validates the job and the firing first, so that no unknown name or id reaches the journal. Without
 * a firing, it selects all that are `listed`, or else all firings of the job.
 */
async function applyToFirings(
  scheduler: Scheduler,
  kind: 'cancel' | 'retry' | 'due',
  name: string,
  { firing: id = 0, dead: isDeadOnly = false, listed }: FiringSelection,
): Promise<{ count: number; what: string }> {
  const { state, catalog, writer, missedTimes, eviction } = scheduler
  const job = catalog.jobOf(name)
  const missedTime = missedTimes.list().find((one) => one.id === id && one.job === job)
  if (missedTime !== undefined && kind !== 'due') {
    await (kind === 'retry' ? missedTimes.run(missedTime) : missedTimes.dismiss(missedTime))
    return { count: 1, what: `the missed time ${keyOf(missedTime)} of job "${name}"` }
  }
  if (id !== 0) await eviction.recallById(job, id)
  const firing = id === 0 ? undefined : firingOf(state, job, id)
  const ids = id === 0 && listed ? findListedIds(scheduler, job, listed, isDeadOnly) : [id]
  const submit = (one: number): Promise<number> => {
    const retry = { job: name, firing: one }
    const contents = { retry, cancel: { ...retry, isDeadOnly }, due: { firing: one } }
    return writer.submit(kind, contents[kind])
  }
  let count = 0
  for (let from = 0; from < ids.length; from += maxCommandsPerFlush)
    for (const one of await Promise.all(ids.slice(from, from + maxCommandsPerFlush).map(submit)))
      count += one
  if (kind === 'cancel' && ids[0] === 0) await endCancelledStubs(scheduler, job)
  if (firing && count === 0)
    throw refusalError(`nothing was done, because firing ${id} of job "${name}" is ${firing.phase}`)
  return { count, what: `${firing ? `firing ${id}` : several(count, 'firing')} of job "${name}"` }
}

/** Ends the first ones before the response, so that a small job can be removed right afterwards. */
async function endCancelledStubs({ state, eviction }: Scheduler, job: Job): Promise<void> {
  const table = state.stubs.tables.get(job)
  const stubs = table?.list(0, maxAwaitedStubs).filter(({ id }) => id <= table.cancelledUpTo) ?? []
  await Promise.allSettled(stubs.map(async ({ id }) => eviction.recallById(job, id)))
}

function refusalError(message: string): Error {
  return jobError('SETTEE_JOB_REFUSED', message)
}
