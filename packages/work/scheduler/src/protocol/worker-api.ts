/**
 * The API that a worker needs from a scheduler. It is implemented by Settee's scheduler, in process
 * or over Bolt, and by an adapter for an XXL-Job admin.
 *
 *     join ─► poll ─► poll ─► …      one at a time; a poll is also the heartbeat
 *               └► start ─► handler ─► report, repeated until it is acknowledged
 *
 * A poll lists the runs that the worker has, and the response is the difference from what it should
 * have. So any request may safely be lost or repeated.
 */
import type { Keying } from './keys.ts'
import type { Stamped } from './stamp.ts'
import type { DurableApi, HistorySnapshot } from './durable.ts'
import type { HistoryPage, WorkflowCheckpoint } from '../histories/protocol/history.ts'

export interface WorkerApi {
  /** Resolves with one message for each job declaration that is refused. */
  join(profile: Profile): Promise<readonly string[]>
  /**
   * Resolves when there are assignments, after {@link pollWaitMs}, or when the next poll arrives.
   */
  poll(heldRuns: HeldRuns): Promise<Assignments>
  /**
   * Resolves when the outcomes are durable. The result lists the tokens of the outcomes that were
   * refused because they arrived too late.
   */
  report(report: Report): Promise<readonly number[]>
  /** A worker reports to each partition separately, so that one that is away delays no other. */
  partitionOf?(token: number): number
}

/** The API that an application needs from Settee's scheduler. */
export interface Link extends WorkerApi, DurableApi {
  /** Resolves when the firing is durable. Retries with the same id until its timeout. */
  enqueue(call: Call): Promise<EnqueueVerdict>
  /** Returns what {@link enqueue} would return now, without storing anything. */
  check(call: Call): Promise<EnqueueVerdict>
  close(): Promise<void>
}

export interface Pair {
  readonly name: string
  readonly value: string
}

export interface Profile {
  readonly app: string
  readonly zone: string
  readonly labels: readonly Pair[]
  /**
   * How long the process has been running. If processes declare a job differently, the declaration
   * of the newest process applies.
   */
  readonly ageMs: number
  /** The maximum number of concurrent runs, over all handlers. */
  readonly concurrency: number
  readonly handlers: readonly Offer[]
  /** The handlers that obey `isDecision`. */
  readonly deciders?: readonly string[]
  /** Whether the worker understands `details`, and payloads of 64 KiB or more. One of 0.4.0 does not. */
  readonly readsDetails?: true
}

export interface Offer {
  /** The handler's name, or {@link anyHandler} for a worker that does not list its handlers. */
  readonly name: string
  /** The maximum number of concurrent runs of this handler in this worker. */
  readonly concurrency: number
  /** The `JobOptions` of the job with the same name, as JSON. If empty, no job is declared. */
  readonly options: string
  /** The default payload of the job. */
  readonly payload: string
}

export interface HeldRuns {
  /** Tokens of the running attempts that have not been asked to stop. */
  readonly running: readonly number[]
  /** All other tokens that the worker has received, until their outcomes are acknowledged. */
  readonly ending: readonly number[]
  /** The worker accepts no new runs. */
  readonly isDraining: boolean
}

export interface Assignments {
  /** The worker must join (again). The other fields are then empty. */
  readonly isUnknown: boolean
  readonly starts: readonly Start[]
  /**
   * The worker must report an outcome for each stop. For a token that it has never seen, it reports
   * `released`.
   */
  readonly stops: readonly Stop[]
  /** Each is sent only once. */
  readonly tickets?: readonly Ticket[]
}

/** Announces an inspection; see inspections.ts. `job` and `id` lead to its partition. */
export interface Ticket {
  readonly job: string
  readonly id: string
  readonly key: string
}

/** One attempt of one shard of a firing. */
export interface Start {
  /** The fencing token, which is greater than that of every earlier attempt. */
  readonly token: number
  readonly job: string
  /** The numeric id of the job, starting at 1. */
  readonly jobId: number
  readonly handler: string
  /** Identifies the firing within its job: the scheduled time, or the enqueue id. */
  readonly key: string
  /** `scheduledAt` and `startedAt` are in ms since the Unix epoch, by the scheduler's clock. */
  readonly scheduledAt: number
  readonly startedAt: number
  readonly shard: number
  readonly shardCount: number
  readonly attempt: number
  /** Encoded by `writeValue` (JSON for plain values), like `results`. Empty means no payload. */
  readonly payload: string
  /** The results of the previous job, one per shard. */
  readonly results: readonly string[]
  /** Whether a follow-up job needs the result. */
  readonly wantsResult: boolean
  /** The trace and baggage headers as JSON, or empty. */
  readonly trace: string
  /** The stored entries and signals of a saga. */
  readonly sagaHistory?: HistorySnapshot | undefined
  /** The first page of a workflow's history. */
  readonly history?: HistoryPage | undefined
  /**
   * The attempt has no slot, and must call no step. If it leaves one ready, the text of its outcome
   * is the time of its next timer.
   */
  readonly isDecision?: true
  /** Only Settee's scheduler sends them, and only for an ordinary job. */
  readonly details?: RunDetails | undefined
}

export interface RunDetails {
  /** The enqueue id as the caller knows it, or the scheduled time. */
  readonly id: string
  readonly maxAttempts: number
  /** Whether a caller can ask for the result. */
  readonly keepsResult: boolean
  /** False until the installation has format version 6. */
  readonly takesLargeResult: boolean
  /** Set if the run calls `onFailure` instead of the handler. */
  readonly failureReason?: string | undefined
}

/** `lost` means that the run is no longer assigned to this worker. */
export const stopReasons = ['timeout', 'replaced', 'cancelled', 'lost'] as const

export interface Stop {
  readonly token: number
  readonly why: (typeof stopReasons)[number]
}

/**
 * - `failed`: retried after a pause, or dead if this was the last attempt.
 * - `hopeless`: dead immediately, because a retry cannot help.
 * - `released`: never started, or stopped by a clean shutdown, so the attempt does not count.
 * - `lost`: its process is gone. Treated like `failed`, but without the pause.
 */
export const outcomeKinds = ['succeeded', 'failed', 'hopeless', 'released', 'lost'] as const

export interface Outcome {
  readonly token: number
  readonly kind: (typeof outcomeKinds)[number]
  /** After a success, the result if it is wanted. Otherwise the reason for the failure. */
  readonly text: string
  /** Empty if the attempt has no trace. */
  readonly traceId: string
  /** The last checkpoint of a durable firing. */
  readonly checkpoint?: WorkflowCheckpoint | undefined
  /** For `failed`: replaces the backoff. */
  readonly pauseMs?: number | undefined
  /** For `released`: only other code can understand the run. */
  readonly isUnreadable?: boolean | undefined
}

/** The progress and new log lines of an attempt, for the console. */
export interface Note {
  readonly token: number
  readonly traceId: string
  /** Both are 0 until the handler reports progress. */
  readonly done: number
  readonly total: number
  /**
   * How many lines the attempt logged before `lines`. The scheduler uses this to detect duplicates
   * and gaps.
   */
  readonly linesBefore: number
  readonly lines: readonly Line[]
}

export interface Line {
  /** In ms since the Unix epoch, by the clock of the worker. */
  readonly at: number
  readonly text: string
}

export interface Report {
  readonly notes: readonly Note[]
  readonly outcomes: readonly Outcome[]
}

export interface ReportReceipt {
  /** The tokens of the outcomes that were refused because they arrived too late. */
  readonly late: readonly number[]
  /** The tokens of the outcomes whose checkpoint has ended its firing. */
  readonly ended: readonly number[]
}

export interface Call extends Stamped {
  readonly job: string
  readonly id: string
  /** Empty means the job's default payload. */
  readonly payload: string
  readonly trace: string
  /** The job fires at the later of `at` and the end of `delayMs`; 0 means not set. */
  readonly at: number
  readonly delayMs: number
  /** 0 means the job's priority. */
  readonly priority: number
  readonly keying?: Keying | undefined
}

/**
 * - `unknown`: the scheduler has not reported a verdict.
 * - `stored`: the id is new.
 * - `duplicate`: the id is known, and no difference from the first enqueue was found.
 * - `different`: the first enqueue with this id has other content.
 * - `cancelled`: an operator has cancelled the firing that has this id.
 */
export const enqueueVerdicts = ['unknown', 'stored', 'duplicate', 'different', 'cancelled'] as const
export type EnqueueVerdict = (typeof enqueueVerdicts)[number]

/**
 * The reason of a run that is `lost` in a graceful shutdown. Journals store this text, and
 * the scheduler compares it, so it must not change.
 */
export const stoppingReason = 'the run is stopped, for its application is stopping'
export const anyHandler = '*'
export const pollWaitMs = 1000
/** Workflows that wait behind runs of this age get decision runs. */
export const longRunMs = 1000
/**
 * The response to a report with more outcomes is never delayed. The worker waits for it before its
 * next report, which keeps the batches large under load.
 */
export const maxLingeringOutcomes = 3
export const maxHandlers = 1000
/** The maximum number of concurrent runs of one worker. */
export const maxConcurrency = 4096
/**
 * The maximum number of tokens that a worker may hold, including stuck handlers and unacknowledged
 * outcomes.
 */
export const maxHeld = 4 * maxConcurrency
export const maxPayloadBytes = 4 * 2 ** 20
/** The limit for the inputs and events of sagas, for default payloads, and for all in release 0.4.0. */
export const maxSmallPayloadBytes = 32 * 1024
const maxSmallResultBytes = 4096

/** The shards of a firing share the limit, because a follow-up job gets all their results at once. */
export function maxResultBytesOf(shardCount: number, mayBeLarge: boolean): number {
  return mayBeLarge ? Math.floor(maxPayloadBytes / shardCount) : maxSmallResultBytes
}

export const maxShards = 1000
export const maxReasonLength = 500
export const maxLineLength = 4000
export const maxTraceLength = 8192
/**
 * Once an assignment response or a report has this many characters, no further items are added to
 * it.
 */
export const batchLength = 2 ** 19
