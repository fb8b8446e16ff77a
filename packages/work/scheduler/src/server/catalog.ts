/**
 * Manages job definitions and calendars. Code declares a job, and the declaration of the newest
 * worker wins, so both a rollout and its rollback end with the right declaration. An operator's
 * edits override the declaration until they are reset.
 */
import { messageOf } from '@settee/kit/internal'
import { dropTimes, keepsTimes, splitDueTimes, type ResumeResult } from '../core/catch-up.ts'
import { managerOf } from '../protocol/job-name.ts'
import { policy as policies, timing as timings, type Content } from '../core/commands.ts'
import { shortageOf, withFollowUpJobs } from '../core/limits.ts'
import {
  applyEdits,
  checkName,
  definitionOf,
  hasSchedule,
  haveSameTiming,
  mergeEdits,
  setsSchedule,
  specOf,
} from '../core/options.ts'
import type { Definition, Edits, Policy, Spec } from '../core/options.ts'
import { countRemainingFirings } from '../core/planner.ts'
import {
  findRepeatedTime,
  lastFiredAt,
  planScheduleChange,
  type ScheduleChangePlan,
} from '../core/reschedule.ts'
import type { JobRights } from '../core/roster.ts'
import type { Job } from '../core/state.ts'
import type { Timetable } from '../core/timing.ts'
import { badOption, jobError } from '../errors.ts'
import { messageCatalog } from '../message-catalog.ts'
import { checkSmallPayload } from '../protocol/call.ts'
import { explainNewFormat } from '../protocol/limit.ts'
import type { Offer, Profile } from '../protocol/worker-api.ts'
import { checkExclusions, checkTiming, timetableOf } from '../time/timetable.ts'
import { checkDeclaration, findOwner, withOwner } from './job-access.ts'
import { markJob } from './run-keys.ts'
import type { SchedulerCore } from './scheduler-core.ts'
import { ShardCounts } from './shard-counts.ts'

type Dependencies = Pick<
  SchedulerCore,
  'state' | 'roster' | 'dispatcher' | 'writer' | 'limits' | 'log' | 'now' | 'isWarming'
> & {
  readonly isSecondary?: boolean
  readonly hasFormatVersion: (version: number) => boolean
  readonly requireFormat: (feature: string) => void
}

/** A job declaration that was refused. */
export interface Refusal {
  readonly job: string
  readonly app: string
  readonly message: string
}

const maxCalendars = 1000
const maxCalendarLength = 100_000

/**
 * Methods that change something throw SETTEE_JOB_BAD_OPTION, _NOT_FOUND, _CONFLICT, and the errors
 * of `JournalWriter.submit`.
 */
export class Catalog {
  refusals: readonly Refusal[] = []
  /** Names of jobs for which running versions of one application declare different schedules. */
  disputed: ReadonlySet<string> = new Set()
  /** Jobs whose schedule cannot be computed, with the reason. */
  readonly unplanned = new Map<Job, string>()
  readonly #shardCounts: ShardCounts
  readonly #scheduler: Dependencies
  /** The version of the roster whose declarations were last applied. */
  #reconciledVersion = 0
  #reconciling: Promise<void> | undefined
  #addingCount = 0

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
    this.#shardCounts = new ShardCounts(scheduler)
  }

  jobOf(name: string): Job {
    const job = this.#scheduler.state.jobs.get(name)
    if (job === undefined)
      throw jobError('SETTEE_JOB_NOT_FOUND', messageCatalog.format('job.notFound', { name }))
    return job
  }

  readonly timetableOf = (job: Job): Timetable | undefined => {
    const { calendar } = job.timing
    const except = this.#scheduler.state.calendars.get(calendar)
    try {
      // Without its calendar the job would fire on holidays.
      if (calendar !== '' && except === undefined)
        throw badOption(`calendar "${calendar}" does not exist`)
      return timetableOf(job.timing, except)
    } catch (error) {
      this.unplanned.set(job, messageOf(error))
      return undefined
    }
  }

  /** Returns the command that {@link edit} would write. `reset` restores the code's declaration. */
  draft(name: string, edits: Edits | 'reset', replacesEdits = false): Content<'define'> {
    const job = this.#scheduler.state.jobs.get(name)
    if (job?.policy.schedule !== undefined) {
      throw jobError(
        'SETTEE_JOB_CONFLICT',
        `job "${name}" is a schedule that only its application can change, with upsertSchedule(); you can pause or remove it`,
      )
    }
    if (job !== undefined && job.declared !== '') {
      return this.#buildDefinition(
        name,
        job.declared,
        edits === 'reset' ? {} : mergeEdits(replacesEdits ? {} : editsOf(job), edits),
      )
    }
    if (edits === 'reset')
      throw jobError(
        'SETTEE_JOB_CONFLICT',
        `job "${name}" is not declared in code, so it cannot be reset`,
      )
    return this.#buildDefinition(
      name,
      '',
      mergeEdits(
        replacesEdits || job === undefined || job.version === 0 ? {} : definitionOf(job),
        edits,
      ),
    )
  }

  /** Creates a job or changes the given options. `replacesEdits` discards earlier edits. */
  async edit(
    name: string,
    edits: Edits | 'reset',
    replacesEdits = false,
    pauses = false,
  ): Promise<void> {
    const draft = { ...this.draft(name, edits, replacesEdits), pauses }
    // A schedule that an operator has set needs no application's right.
    await this.#define(
      edits !== 'reset' && setsSchedule(edits) ? withOwner(draft, undefined) : draft,
    )
    this.#reconciledVersion = 0
  }

  /** Creates or changes the job that stands for an application's schedule; see schedules.ts. */
  defineSchedule(name: string, { timing, policy, payload }: Spec): Promise<void> {
    this.checkJobLimit(name)
    const version = this.#scheduler.state.jobs.get(name)?.version ?? 0
    const spec = { timing: timings.share(timing), policy: policies.share(policy), payload }
    return this.#define({
      job: name,
      version,
      ...spec,
      declared: '',
      edits: '',
      cursor: 0,
      pauses: false,
    })
  }

  /** A paused job does not fire, and starts only the runs that an operator requests. */
  async pause(name: string): Promise<void> {
    await this.#scheduler.writer.submit('pause', {
      job: this.#requireDefinedJob(name).name,
      isPaused: true,
    })
  }

  /**
   * @param shouldCatchUp whether due times are caught up according to the job's `catchUp` option.
   *   Otherwise they are dropped.
   */
  async resume(name: string, shouldCatchUp: boolean): Promise<ResumeResult> {
    const { writer, now } = this.#scheduler
    const job = this.#requireDefinedJob(name)
    const mayHaveDueTimes = job.isPaused && hasSchedule(job.timing)
    const timetable = mayHaveDueTimes && this.timetableOf(job)
    const times = timetable
      ? splitDueTimes(job, timetable, now, shouldCatchUp)
      : { dropped: null, caughtUp: null }
    // What a catch-up leaves out stays a missed time if that is reported, or can still be run.
    const staysMissed = shouldCatchUp && (keepsTimes(job) || managerOf(name) !== undefined)
    if (times.dropped && !staysMissed) await writer.submit('fire', dropTimes(job, times.dropped))
    if (mayHaveDueTimes && !shouldCatchUp) {
      if (!timetable) {
        throw jobError(
          'SETTEE_JOB_CONFLICT',
          `cannot determine which times job "${name}" would drop: ${this.unplanned.get(job)}; fix that, or resume it with --catch-up`,
        )
      }
      await this.#moveCursor(name, now, false)
    }
    await writer.submit('pause', { job: name, isPaused: false })
    return times
  }

  /**
   * Makes all scheduled times since `from` due again, including times that have already fired. Each
   * time keeps its original shard count.
   */
  async replay(name: string, from: number, isDryRun = false): Promise<void> {
    const cursor = Math.max(Math.floor(from) - 1, 0)
    if (!Number.isSafeInteger(cursor)) throw badOption(`${from} is not a valid time`)
    const job = this.#requireDefinedJob(name)
    const drafts = this.#shardCounts.draftReplay(job, from)
    if (isDryRun) return
    const endRewind = this.#shardCounts.beginRewind(job)
    try {
      if (drafts.length > 0) await Promise.all(drafts.map((draft) => this.#define(draft)))
    } finally {
      endRewind()
    }
    // The move changes the job's version, so a `fire` that is decided from here on has no effect.
    await this.#moveCursor(name, cursor, true)
  }

  readonly isRewinding = (job: Job): boolean => this.#shardCounts.isRewinding(job)

  async remove(name: string): Promise<void> {
    const { writer, roster } = this.#scheduler
    const { app } = this.jobOf(name).policy
    if (
      roster.members
        .values()
        .some(({ profile, offers }) => profile?.app === app && offers.get(name)?.options)
    ) {
      throw jobError(
        'SETTEE_JOB_CONFLICT',
        `the running application "${app}" declares job "${name}"; remove the job from the code, or pause it`,
      )
    }
    if ((await writer.submit('remove', { job: name })) === 0) {
      throw jobError(
        'SETTEE_JOB_CONFLICT',
        `job "${name}" has firings that have not ended; pause it and cancel them first`,
      )
    }
    this.#reconciledVersion = 0
  }

  /** Creates or replaces a calendar, or removes it if `except` is undefined. */
  async setCalendar(name: string, except: readonly string[] | undefined): Promise<void> {
    const { state, writer } = this.#scheduler
    checkName('the name of a calendar', name)
    checkExclusions(except ?? [])
    const isNew = !state.calendars.has(name)
    if (
      (isNew && state.calendars.size >= maxCalendars) ||
      String(except).length > maxCalendarLength
    ) {
      throw badOption(
        `the limit is ${maxCalendars} calendars of ${maxCalendarLength} characters each`,
      )
    }
    const affectedJobs = state.jobs
      .values()
      .filter(({ timing }) => timing.calendar === name)
      .toArray()
    if (except === undefined && affectedJobs.length > 0) {
      throw jobError(
        'SETTEE_JOB_CONFLICT',
        `job "${affectedJobs[0]!.name}" uses calendar "${name}"`,
      )
    }
    // Advance the cursors first, so that a past holiday does not fire when it is removed from the
    // calendar.
    const cursors = new Map<Job, number>()
    for (const job of affectedJobs) {
      if (job.timing.fixedDelayMs > 0 || writer.refusal !== undefined) continue
      const cursor = this.#processedUntil(job)
      cursors.set(job, cursor)
      writer.decide('move', { job: job.name, version: job.version, cursor, mayRewind: false })
    }
    await writer.durable()
    for (const [job, cursor] of cursors)
      if (job.cursor < cursor) throw concurrentChangeError(job.name)
    await writer.submit('calendar', { name, isRemoved: except === undefined, except: except ?? [] })
  }

  /** Applies the workers' declarations. Never rejects, because the next sweep retries a failure. */
  async reconcile(): Promise<void> {
    const { roster, isSecondary } = this.#scheduler
    if (isSecondary) return
    while (this.#reconciling !== undefined) await this.#reconciling
    if (this.#reconciledVersion === roster.version || this.#scheduler.isWarming) return
    this.#reconciledVersion = roster.version
    const writes = this.#draftDeclared().map((draft) => this.#define(draft))
    this.#reconciling = Promise.allSettled(writes).then((results) => {
      // A refusal can also end without a change of the workers, when the format version rises.
      const mayHeal = this.refusals.length > 0 && !this.#scheduler.hasFormatVersion(6)
      if (mayHeal || results.some(({ status }) => status === 'rejected'))
        this.#reconciledVersion = 0
      this.#reconciling = undefined
    })
    await this.#reconciling
  }

  /** Throws SETTEE_JOB_FULL if this job is new and the job limit is reached. */
  checkJobLimit(name: string): void {
    const { state, limits } = this.#scheduler
    if (state.jobs.has(name) || state.jobs.size + this.#addingCount < limits.maxJobs) return
    throw jobError(
      'SETTEE_JOB_FULL',
      `the limit of ${limits.maxJobs} jobs is reached; remove some, or raise --job.max-jobs`,
    )
  }

  #draftDeclared(): Content<'define'>[] {
    const members = [...this.#scheduler.roster.members.values()].sort(
      (one, other) => other.startedMs - one.startedMs,
    )
    /** The options of the newest worker, by job and application. */
    const newestOptions = new Map<string, string>()
    const disputed = new Set<string>()
    const drafts = new Map<string, Content<'define'>>()
    const refusals = new Map<string, Refusal>()
    const refuse = (job: string, app: string, error: unknown): void => {
      const message = `the declaration of job "${job}" by application "${app}" was refused: ${messageOf(error)}`
      refusals.set(`${job}/${app}`, { job, app, message })
    }
    for (const { profile, offers, rights } of members) {
      for (const [job, offer] of offers) {
        const { app } = profile!
        if (offer.options === '') continue
        const denial = checkDeclaration(rights, offer)
        if (denial !== undefined) {
          refuse(job, app, denial)
          continue
        }
        const newest = newestOptions.get(`${job}/${app}`)
        if (newest !== undefined) {
          if (!haveSameTiming(newest, offer.options)) disputed.add(job)
          continue
        }
        newestOptions.set(`${job}/${app}`, offer.options)
        try {
          this.#declare(profile!, offer, rights, drafts)
        } catch (error) {
          refuse(job, app, error)
        }
      }
    }
    this.refusals = [...refusals.values()]
    this.disputed = disputed
    return [...drafts.values()]
  }

  #declare(
    declarer: Profile,
    { name, options, payload }: Offer,
    rights: JobRights,
    drafts: Map<string, Content<'define'>>,
  ): void {
    const job = this.#scheduler.state.jobs.get(name)
    const { app } = declarer
    const owner = (drafts.get(name) ?? job)?.policy.app || app
    if (owner !== app) {
      throw badOption(
        `application "${owner}" already has a job of that name; rename the job, or move it with: settee job edit ${name} --app ${app}`,
      )
    }
    const declared = JSON.stringify({
      ...(JSON.parse(options) as object),
      app,
      handler: name,
      payload,
    })
    this.#checkFormat(JSON.parse(options) as Definition)
    const [edits, isUnchanged] = [job ? editsOf(job) : {}, declared === job?.declared]
    const ownsSchedule = setsSchedule(JSON.parse(options) as Edits) && !setsSchedule(edits)
    const scheduleOwner = ownsSchedule ? findOwner(job, rights, isUnchanged) : undefined
    const hasSameOwner = JSON.stringify(scheduleOwner) === JSON.stringify(job?.policy.owner)
    if (isUnchanged && hasSameOwner && !hasLostCatchUp(job!, options, edits)) return
    const draft = withOwner(this.#buildDefinition(name, declared, edits, drafts), scheduleOwner)
    if (draft.policy.hasOnFailure) this.#scheduler.requireFormat('onFailure')
    drafts.set(name, markJob(draft, job?.backlog?.firings ?? []))
  }

  #checkFormat({ limit }: Definition): void {
    const problem = limit && !this.#scheduler.hasFormatVersion(6) && explainNewFormat(limit)
    if (!problem) return
    // The next sweep tries again.
    this.#reconciledVersion = 0
    throw badOption(problem)
  }

  #buildDefinition(
    name: string,
    declared: string,
    edits: Edits,
    drafts?: Map<string, Content<'define'>>,
  ): Content<'define'> {
    const { state } = this.#scheduler
    const job = state.jobs.get(name)
    const { timing, policy, payload } = specOf(
      name,
      applyEdits(JSON.parse(declared || '{}') as Definition, edits),
    )
    checkTiming(timing)
    this.checkJobLimit(name)
    if (withFollowUpJobs(policy.next, (one) => drafts?.get(one) ?? state.jobs.get(one)).has(name)) {
      throw badOption(
        `next leads back to job "${name}", which would be an endless cycle; use fixedDelayMs to repeat a job`,
      )
    }
    const editsJson =
      declared === '' || Object.keys(edits).length === 0 ? '' : JSON.stringify(edits)
    for (const text of [payload, declared, editsJson]) checkSmallPayload(name, text)
    const pastShards =
      job &&
      (job.policy.shards === policy.shards ? job.policy.pastShards : this.#shardCounts.record(job))
    const { owner, hasHeaderKeys } = job?.policy ?? {}
    const spec = {
      timing: timings.share({ ...timing, window: job?.timing.window }),
      policy: policies.share({ ...policy, pastShards, owner, hasHeaderKeys }),
      payload: payload.toWellFormed(),
    }
    return {
      job: name,
      version: job?.version ?? 0,
      ...spec,
      declared,
      edits: editsJson,
      cursor: 0,
      pauses: false,
    }
  }

  /**
   * Returns the latest instant, no later than now, up to which the job has no unprocessed scheduled
   * times.
   */
  #processedUntil(job: Job): number {
    const { now } = this.#scheduler
    if (!hasSchedule(job.timing)) return now
    const timetable = this.timetableOf(job)
    return timetable === undefined ? job.cursor : Math.min(now, timetable.next(job.cursor) - 1)
  }

  async #define(draft: Content<'define'>): Promise<void> {
    const { state, writer } = this.#scheduler
    const job = state.jobs.get(draft.job)
    const hasSameTiming = JSON.stringify(draft.timing) === JSON.stringify(job?.timing)
    // The job's due times are known only after the firings that are being written have been
    // applied.
    if (!hasSameTiming && job?.plan === 'firing') {
      await writer.durable()
      draft = this.#shardCounts.refresh(draft, job)
    }
    if (!hasSameTiming && job?.plan === 'firing') throw concurrentChangeError(draft.job)
    const { fires, cursor, heldAt } = hasSameTiming
      ? { fires: [], cursor: 0, heldAt: job?.policy.heldAt }
      : this.#planScheduleChange(job, draft)
    const policy = heldAt === undefined ? draft.policy : policies.share({ ...draft.policy, heldAt })
    const addedCount = draft.version === 0 ? 1 : 0
    this.#addingCount += addedCount
    const results = await Promise.all([
      ...fires.map((fire) => writer.submit('fire', { ...fire, version: draft.version })),
      writer.submit('define', { ...draft, policy, cursor }),
    ]).finally(() => (this.#addingCount -= addedCount))
    if (results.at(-1) === 0) throw concurrentChangeError(draft.job)
  }

  /**
   * Plans a schedule change. A new schedule applies from now on: if a daily time of 02:00 is
   * changed to 03:00 at noon, the job does not fire again today. A one-time schedule always fires,
   * even if its time is in the past.
   */
  #planScheduleChange(
    job: Job | undefined,
    { timing }: Content<'define'>,
  ): ScheduleChangePlan & Pick<Policy, 'heldAt'> {
    const { state, limits, log, now } = this.#scheduler
    const maxCursor = (timing.at || Infinity) - 1
    if (job === undefined || !hasSchedule(job.timing))
      return { fires: [], cursor: Math.min(now, maxCursor) }
    const [before, after] = [job.timing, timing].map((one) =>
      timetableOf(one, state.calendars.get(one.calendar)),
    ) as [Timetable, Timetable]
    const mayFire = !this.unplanned.has(job) && shortageOf(state, limits, job) === ''
    const remainingFirings = mayFire ? countRemainingFirings(job) : 0
    const doneAt = lastFiredAt(state, job, now)
    const change = { job, timing, before, after, now, doneAt, remainingFirings }
    const { fires, cursor } = planScheduleChange(change)
    const heldAt = findRepeatedTime(change, cursor)
    if (heldAt !== undefined) {
      const [fired, next] = [doneAt, heldAt].map((at) => new Date(at).toISOString())
      const message = `the job already fired for ${fired}, so ${next} of its new schedule will not fire and raises an incident instead`
      log.warn(message, { job: job.name })
    }
    return { fires, cursor: Math.min(cursor, maxCursor), heldAt }
  }

  async #moveCursor(job: string, cursor: number, mayRewind: boolean): Promise<void> {
    const { version } = this.#requireDefinedJob(job)
    const result = await this.#scheduler.writer.submit('move', { job, version, cursor, mayRewind })
    if (result === 0) throw concurrentChangeError(job)
  }

  #requireDefinedJob(name: string): Job {
    const job = this.jobOf(name)
    if (job.version > 0) return job
    throw jobError(
      'SETTEE_JOB_CONFLICT',
      `job "${name}" was enqueued, but no application has declared it yet`,
    )
  }
}

/** Release 0.4.0 has not stored `last`, which was its default. */
function hasLostCatchUp({ policy }: Job, options: string, edits: Edits): boolean {
  if (policy.catchUp !== 'ask') return false
  return applyEdits(JSON.parse(options) as Definition, edits).catchUp === 'last'
}

function concurrentChangeError(name: string): Error {
  return jobError(
    'SETTEE_JOB_CONFLICT',
    `job "${name}" was changed concurrently; reload it and try again`,
  )
}

export function editsOf({ edits }: Job): Edits {
  return JSON.parse(edits || '{}') as Edits
}
