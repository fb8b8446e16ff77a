/** The responses of the scheduler's admin API. */
import {
  Applied,
  forOperators,
  hiddenText,
  hideQuotes,
  type ShownBy,
} from '@settee/boot/internal/api'
import * as v from 'valibot'
import { reasonTemplates, statuses, type WhyKind } from '../statuses.ts'

const [number, string, boolean] = [v.number(), v.string(), v.boolean()]
const [numbers, strings, instant] = [v.array(number), v.array(string), v.nullable(number)]
export const status = v.picklist(statuses)

/** Set if the response lacks the firings of partitions that have not answered. */
export const missingPartitions = v.optional(numbers)
/** Set if partitions do not have the change yet. They get it as soon as they answer. */
export const laggingPartitions = v.optional(numbers)

/** The reason for a delay or failure. `message` is the English text. */
export const Why = forOperators(
  v.object({
    kind: v.picklist(Object.keys(reasonTemplates) as WhyKind[]),
    values: v.record(string, v.union([string, number])),
    isPast: boolean,
    message: string,
  }),
  hideQuotes,
)
export type Why = ShownBy<typeof Why>

/** A range of scheduled times, or null. With `isCapped` there are more than `count`. */
export const timeRange = v.nullable(
  v.object({ from: number, to: number, count: number, isCapped: boolean }),
)

/**
 * A firing on a timeline. If it represents skipped or missed times, `endedAt` is the last of those
 * times.
 */
export const Mark = v.object({
  id: number,
  status,
  scheduledAt: number,
  startedAt: instant,
  endedAt: instant,
})
export type Mark = ShownBy<typeof Mark>

export const FiringView = v.object({
  ...Mark.entries,
  job: string,
  /** The scheduled time, or the enqueue id. */
  key: string,
  cause: v.picklist(['time', 'call', 'person', 'step']),
  /** Whether the firing has not ended. A dead firing is still open. */
  isOpen: boolean,
  why: v.nullable(Why),
  /**
   * `delayMs` is the time from the scheduled time to the first start, and `durationMs` is the time
   * from the first start to the end. If the start or the end has not happened yet, the value is
   * measured up to now.
   */
  delayMs: number,
  durationMs: number,
  /** The number of skipped or missed times; a lower bound if `isCapped` is set. */
  count: number,
  isCapped: boolean,
})
export type FiringView = ShownBy<typeof FiringView>

export const ShardView = v.object({
  shard: number,
  status,
  why: v.nullable(Why),
  retryAt: instant,
  /**
   * The progress of the shard. Both are 0 if the handler has reported no progress, or if the
   * progress is no longer stored.
   */
  done: number,
  total: number,
  /** The last ten attempts. */
  attempts: v.array(
    v.object({
      token: number,
      worker: string,
      startedAt: number,
      endedAt: instant,
      // prettier-ignore
      ending: v.picklist(['running', 'succeeded', 'failed', 'hopeless', 'released', 'lost', 'abandoned']),
      reason: string,
      traceId: string,
    }),
  ),
})
export type ShardView = ShownBy<typeof ShardView>

/**
 * A firing with its shards. More than 100 shards have pages, with the worst status
 * first.
 */
export const FiringDetail = v.object({
  ...FiringView.entries,
  /** This and `result` are cut after 32,768 characters. */
  payload: string,
  /** One line for each shard. */
  result: v.optional(string),
  /** The key of a unique or debounced firing, while it holds it. */
  heldKey: v.optional(
    v.object({ key: string, mode: v.picklist(['waiting', 'unfinished', 'debounce']) }),
  ),
  /** Set if the firing calls `onFailure`: the id of the dead firing. */
  failureOf: v.optional(string),
  managedBy: v.optional(v.picklist(['saga', 'workflow'])),
  shardCount: number,
  shards: v.array(ShardView),
})
export type FiringDetail = ShownBy<typeof FiringDetail>

export const JobView = v.object({
  job: string,
  app: string,
  /** The option that defines the schedule; `when` is its value. */
  whenKind: v.picklist(['cron', 'fixedRateMs', 'fixedDelayMs', 'at', 'call']),
  when: string,
  timeZone: string,
  status,
  why: v.nullable(Why),
  /**
   * `since` is when the job entered this status, and `firing` is the firing that causes the status.
   */
  since: instant,
  firing: v.nullable(number),
  isPaused: boolean,
  /** Whether an operator's edits override the options in the code. */
  isEdited: boolean,
  /** The next scheduled time, which is in the past while the job is late. */
  nextAt: instant,
  /** The number of workers that can run the job. */
  workerCount: number,
  openCount: number,
  deadCount: number,
  last: v.nullable(Mark),
  /**
   * `marks` has the worst firing in each sixtieth of `spanMs`. `incident` is the worst firing among
   * those that ended in that span and the job's last firing, or null if that firing had no problem.
   */
  marks: v.array(Mark),
  incident: v.nullable(FiringView),
  /**
   * Firings that ended before this time are no longer stored; null if all firings are still stored.
   */
  keptSince: instant,
  /** The next ten scheduled times. */
  times: numbers,
})
export type JobView = ShownBy<typeof JobView>

export const JobList = v.object({
  now: number,
  /**
   * When the jobs were scanned. With thousands of jobs, the counts and the selection of listed jobs
   * may be a few seconds old.
   */
  countedAt: number,
  count: number,
  counts: v.array(v.object({ status, count: number })),
  workerCount: number,
  upcoming: v.array(v.object({ job: string, at: number })),
  items: v.array(JobView),
  missingPartitions,
})
export type JobList = ShownBy<typeof JobList>

export const JobDetail = v.object({
  ...JobView.entries,
  now: number,
  version: number,
  isDeclared: boolean,
  /**
   * `scheduleCount` is the number of schedules that applications have created for this job.
   * `scheduleOf` is set if this job stands for one of them.
   */
  features: v.optional(
    v.object({
      takesBatches: boolean,
      hasOnFailure: boolean,
      scheduleCount: number,
      scheduleOf: v.nullable(v.object({ job: string, key: string })),
    }),
  ),
  /** Set for the job of a saga or workflow, whose firings are started and cancelled there. */
  managedBy: v.optional(v.picklist(['saga', 'workflow'])),
  /**
   * `owed` is the range of due times of a paused job. `keepsTimes` is whether resuming the job
   * catches up on those times by default.
   */
  owed: timeRange,
  keepsTimes: boolean,
  /** The part of `owed` that the job's options leave out even if it catches up. */
  droppedByCatchUp: timeRange,
  /**
   * The options in flag syntax. `inCode` is the declared value if an edit overrides it, else null.
   */
  options: v.array(
    forOperators(
      v.object({ name: string, value: string, isDefault: boolean, inCode: v.nullable(string) }),
      (option: { name: string; isDefault: boolean; inCode: string | null }) =>
        option.name === 'payload'
          ? {
              ...option,
              ...(!option.isDefault && { value: hiddenText }),
              inCode: option.inCode && hiddenText,
            }
          : option,
    ),
  ),
  missingPartitions,
})
export type JobDetail = ShownBy<typeof JobDetail>

export const Log = v.object({
  firing: number,
  /** Fencing token of the attempt; 0 while there is none. */
  attempt: number,
  nextAttempt: v.nullable(number),
  /** Whether this attempt or a later one may still log more lines. */
  isLive: boolean,
  /**
   * False if nothing was logged or the log is gone. Only the logs of dead runs survive a restart.
   */
  isKept: boolean,
  /**
   * `goneCount` is how many of the requested lines are no longer stored. `next` is the value to
   * pass as `from` in the next request.
   */
  goneCount: number,
  next: number,
  lines: v.array(v.object({ at: number, text: string })),
})
export type Log = ShownBy<typeof Log>

export const WorkerView = v.object({
  worker: string,
  app: string,
  state: v.picklist(['ready', 'draining', 'silent', 'away']),
  runCount: number,
  concurrency: number,
  zone: string,
  labels: string,
  handlerCount: number,
  /** The names of the first twenty handlers. */
  handlers: strings,
})
export type WorkerView = ShownBy<typeof WorkerView>

const limitLoad = { usedCount: number, waitingCount: number }
const maximum = v.nullable(number)
const rate = { count: number, periodMs: number }

const LimitView = v.object({
  name: string,
  concurrency: maximum,
  perKey: maximum,
  perSecond: maximum,
  /** `startCount` is the use within the last period. */
  rates: v.array(v.object({ ...rate, startCount: number })),
  ratesPerKey: v.array(v.object(rate)),
  /** When a rate that is used up allows the next start. */
  resumesAt: v.nullable(number),
  /** After a restart, it waits for processes that had its permits. */
  awaitsHolders: v.boolean(),
  ...limitLoad,
  /** The five keys with the longest queues. */
  keys: v.array(v.object({ key: string, ...limitLoad, resumesAt: v.nullable(number) })),
})
export type LimitView = ShownBy<typeof LimitView>

export const LimitList = v.object({
  now: number,
  count: number,
  items: v.array(LimitView),
  missingPartitions,
})
export type LimitList = ShownBy<typeof LimitList>

export const Times = v.object({ timeZone: string, times: numbers })

/** The result of an edit: the changes, without the text of payloads, and the next ten times. */
export const Edited = v.object({
  ...Applied.entries,
  ...Times.entries,
  laggingPartitions,
})
export type Edited = ShownBy<typeof Edited>
