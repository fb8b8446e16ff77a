/** The types of `jobs(ctx)`. */
import type { JobOptions } from '../core/options.ts'
import type { JobStatus } from '../protocol/job-client.ts'
import type { ScheduleTimes } from '../protocol/schedule-options.ts'
import type { Job } from './job.ts'

/** The options that jobs, sagas and workflows have when they are started. */
export interface EnqueueOptions {
  /**
   * A deduplication id of up to 200 characters. The id of a job is known until 72 hours after the
   * job was due, and that of a saga or workflow while the archive has it. By default, a step, job
   * or consumer derives an id that its next attempt repeats, and other code generates one.
   */
  readonly id?: string | undefined
  /** Delay before the job fires. In a transaction it counts from the commit. */
  readonly delayMs?: number | undefined
  /** The earliest time to fire, by the scheduler's clock. */
  readonly at?: Date | string | undefined
  /** From 1 to 9; higher runs first. Default: the priority of the job. */
  readonly priority?: number | undefined
}

/** Options of {@link Jobs.enqueue}. `maxAttempts`, `backoff` and `timeoutMs` override the job's. */
export interface JobEnqueueOptions extends EnqueueOptions {
  readonly maxAttempts?: number | undefined
  readonly backoff?: JobOptions['backoff'] | undefined
  readonly timeoutMs?: number | undefined
  /** The key under which the job's `limit` counts this firing and its follow-up jobs. */
  readonly limitKey?: string | undefined
  /**
   * What `unique`, `debounce` or `throttleMs` goes by, in up to 200 characters. Unlike an id, a key
   * can be used again. For `unique` and `throttleMs` the default is the payload. They refuse a key that
   * is present but undefined, which probably comes from a missing field.
   */
  readonly key?: string
  /**
   * Stores nothing while a firing with this key has not started (`waiting`), or has not succeeded,
   * died or been cancelled (`unfinished`). The first payload stays.
   */
  readonly unique?: 'waiting' | 'unfinished' | undefined
  /**
   * Fires once no enqueue with this key has come for `delayMs`, and at the latest `maxDelayMs` after
   * the first one, by default ten times `delayMs`. The newest payload runs.
   */
  readonly debounce?:
    | { readonly delayMs: number; readonly maxDelayMs?: number | undefined }
    | undefined
  /**
   * Stores only the first enqueue with this key in each period of this length, up to a day. The
   * periods count from the Unix epoch, by the caller's clock.
   */
  readonly throttleMs?: number | undefined
}

/** The result of {@link Jobs.enqueue}. */
export interface Enqueued {
  /** Pass it to `status`, `result`, `cancel` or `retry`. */
  readonly id: string
  /**
   * True if no firing was created, because the id or the key was already known. The first enqueue
   * will fire or has fired; it may be an earlier attempt of this same call, whose response was lost.
   * Inside `tx.run`, keys are compared only after the commit.
   */
  readonly isDuplicate?: true
}

/** One item of {@link Jobs.enqueueMany}. */
export type EnqueueItem<Payload> = JobEnqueueOptions & PayloadOption<Payload>

type PayloadOption<Payload> = undefined extends Payload
  ? { readonly payload?: Payload }
  : { readonly payload: Payload }

/** One firing of a job, from {@link Jobs.status} and {@link Jobs.list}. */
export interface JobInfo<Payload = unknown> {
  readonly id: string
  readonly status: JobStatus
  /** Absent once the firing has succeeded or was cancelled. */
  readonly payload?: Payload
  /** Present while the firing holds a key. */
  readonly key?: string
  /** How many attempts have counted, including a running one. */
  readonly attempts: number
  /** When the firing was or will be due. */
  readonly scheduledAt: Date
  readonly endedAt?: Date
  /** What the last attempt has reported, summed over the shards. A restart of the scheduler forgets it. */
  readonly progress?: { readonly done: number; readonly total: number }
  /** Why the last attempt has failed or was given back. */
  readonly error?: string
}

/** The result of {@link Jobs.counts}. Firings that have ended count while they are kept. */
export interface JobCounts extends Readonly<Record<JobStatus, number>> {
  readonly isPaused: boolean
}

/** A schedule, from {@link Jobs.listSchedules}. */
export interface JobSchedule<Payload = unknown> extends ScheduleTimes {
  readonly key: string
  readonly payload?: Payload
  /** Absent if no time is left. */
  readonly nextAt?: Date
  /** Whether an operator has paused this schedule. */
  readonly isPaused: boolean
}

/** Selects a page of {@link Jobs.list} or {@link Jobs.listSchedules}. */
export interface JobPageOptions {
  /** From 1 to 1,000. Default 100. A page with large payloads has fewer items. */
  readonly limit?: number | undefined
  /** The `next` of the previous page. */
  readonly after?: string | undefined
}

/** Items in the order of their creation, within each partition. */
export interface JobPage<Item> {
  readonly items: readonly Item[]
  /** Absent if there is no further page. */
  readonly next?: string
}

type JobName<Payload = unknown, Result = unknown> = Job<Payload, Result> | string
/** The id from `enqueue`, or the key that a unique or debounced firing still holds. */
type FiringName = string | { readonly key: string }

/**
 * See {@link jobs}. The functions can be destructured. They need the right `enqueue` on their job, but
 * the lists, and the changes to all its firings, need `run`.
 * Inside `tx.run`, each change happens if and only if the transaction commits, and one that returns a
 * count returns undefined. Reads do not see the changes of an open transaction.
 */
export interface Jobs {
  /**
   * Resolves when the scheduler has stored the firing durably, even if no worker is running yet.
   * With a known `id` or `key` no firing is created, and the result has `isDuplicate`.
   *
   * @throws SETTEE_JOB_BAD_OPTION, _BAD_PAYLOAD, _TOO_LARGE, _FULL, _BUSY, _UNREACHABLE: no firing.
   *   SETTEE_ACCESS_DENIED: no firing, because this service lacks the right `enqueue`.
   *   SETTEE_ID_CONFLICT: no firing, because the id is known with another payload or time.
   *   SETTEE_JOB_REFUSED: the firing with this id was cancelled, so nothing fires for it.
   *   SETTEE_JOB_UNCONFIRMED: the job may fire; enqueue it again with `details.id` as its `id`.
   */
  readonly enqueue: <Payload = unknown>(
    job: JobName<Payload>,
    ...rest: undefined extends Payload
      ? [payload?: NoInfer<Payload>, options?: JobEnqueueOptions]
      : [payload: NoInfer<Payload>, options?: JobEnqueueOptions]
  ) => Promise<Enqueued>
  /**
   * Enqueues the items in their order, and stores none if one of them is invalid. Inside `tx.run`,
   * all or none are stored. `options` apply to all items, and an item's own options override them.
   *
   * @throws like `enqueue`. If some items may have been stored, `details.remaining` has all that are
   *   not confirmed, with ids that make it safe to pass them again.
   */
  readonly enqueueMany: <Payload = unknown>(
    job: JobName<Payload>,
    items: readonly EnqueueItem<NoInfer<Payload>>[],
    options?: Omit<JobEnqueueOptions, 'id'> & { readonly id?: undefined },
  ) => Promise<Enqueued[]>
  /** Returns undefined if the firing is unknown, or has ended and is no longer kept. */
  readonly status: <Payload = unknown>(
    job: JobName<Payload>,
    firing: FiringName,
  ) => Promise<JobInfo<Payload> | undefined>
  /**
   * Waits for the firing to end, without a time limit, and returns what its handler has returned; with
   * several shards, an array of that. `signal` aborts the wait, not the job.
   *
   * @throws SETTEE_JOB_FAILED if the firing is dead or was cancelled, as `details.status` says.
   *   SETTEE_JOB_NOT_FOUND. SETTEE_JOB_BAD_PAYLOAD if it has succeeded with a result that could not be stored.
   */
  readonly result: <Result = unknown>(
    job: JobName<unknown, Result>,
    id: string,
    options?: { readonly signal?: AbortSignal | undefined },
  ) => Promise<Result>
  /**
   * Cancels one firing, or all that are `waiting` (and deferred), `dead` or open (`all`). The signal of
   * a running handler aborts. Returns how many firings it has cancelled.
   */
  readonly cancel: (
    job: JobName,
    firings: FiringName | { readonly status: 'deferred' | 'waiting' | 'dead' | 'all' },
  ) => Promise<number | undefined>
  /** Gives one dead firing, or all, new attempts with the same keys. Returns how many they were. */
  readonly retry: (
    job: JobName,
    firings: string | { readonly status: 'dead' },
  ) => Promise<number | undefined>
  readonly counts: (job: JobName) => Promise<JobCounts>
  readonly list: <Payload = unknown>(
    job: JobName<Payload>,
    options: JobPageOptions & { readonly status: JobStatus },
  ) => Promise<JobPage<JobInfo<Payload>>>
  /** No further run starts, on any worker. Running ones go on, and enqueues are accepted. */
  readonly pause: (job: JobName) => Promise<void>
  /** The job's `catchUp` decides on the scheduled times that have passed. */
  readonly resume: (job: JobName) => Promise<void>
  /** Overrides the option `concurrency` until `settee job reset`. 0 means no limit. */
  readonly setConcurrency: (job: JobName, concurrency: number) => Promise<void>
  /**
   * Creates or changes the schedule with this key, which enqueues the job at each of its times. A time
   * waits until the schedule's previous firing has ended. The same call again changes nothing.
   *
   * ```ts
   * await upsertSchedule(report, tenant.id, { cron: '0 6 * * *', timeZone: tenant.zone, payload: { tenantId: tenant.id } })
   * ```
   */
  readonly upsertSchedule: <Payload = unknown>(
    job: JobName<Payload>,
    key: string,
    options: ScheduleTimes & PayloadOption<NoInfer<Payload>>,
  ) => Promise<void>
  /** Returns 1, or 0 if there was no such schedule. What it has already enqueued still runs. */
  readonly removeSchedule: (job: JobName, key: string) => Promise<number | undefined>
  readonly listSchedules: <Payload = unknown>(
    job: JobName<Payload>,
    options?: JobPageOptions,
  ) => Promise<JobPage<JobSchedule<Payload>>>
}
