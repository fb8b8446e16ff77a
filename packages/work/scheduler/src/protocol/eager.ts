/**
 * Eager starts. A process that starts a saga or workflow, and also runs it, sends the first checkpoint
 * with the enqueue. The scheduler stores the enqueue, the start of the run and the checkpoint in one
 * record, or declines and stores only the enqueue.
 *
 *     start ─► grant ─► step ─► save ─► … ─► finish
 */
import { exchange } from '@settee/bolt/internal'
import { flag, list, oneOf, optional, struct, uint } from '@settee/kit/internal/fields'
import { callFields, report } from './frames.ts'
import { withStamps } from './stamp.ts'
import { workflowCheckpoint } from '../histories/protocol/fields.ts'
import type { WorkflowCheckpoint } from '../histories/protocol/history.ts'
import { enqueueVerdicts, maxHeld, type Call, type EnqueueVerdict } from './worker-api.ts'
import type { Report, ReportReceipt } from './worker-api.ts'

export interface EagerApi {
  /** The scheduler's time, which the entries of a checkpoint need. */
  time(): Promise<number>
  /** Like an enqueue. A repeated request gets the same grant. */
  start(request: EagerRequest): Promise<EagerResponse>
  /** Like `WorkerApi.report`, for outcomes that a caller waits for. */
  finish(report: Report): Promise<ReportReceipt>
}

export interface EagerRequest {
  readonly call: Call
  /** The worker's estimate of the scheduler's time, on which the checkpoint is based. */
  readonly at: number
  readonly checkpoint: WorkflowCheckpoint
}

export interface EagerResponse {
  readonly verdict: EnqueueVerdict
  /** The scheduler's time when the request arrived. */
  readonly at: number
  /** Set if the worker has the first attempt, and the checkpoint is durable. */
  readonly grant: Grant | undefined
  /**
   * Whether the grant is withheld because of an end that is not durable yet. If the scheduler crashes
   * before it is, the attempt is still this worker's, and a poll brings it.
   */
  readonly isInDoubt: boolean
}

export interface Grant {
  readonly token: number
  readonly jobId: number
  readonly firingId: number
  readonly startedAt: number
  /** Whether the firing had no signal by the time of the response. Otherwise the worker must ask. */
  readonly isUpToDate: boolean
}

/** The scheduler declines if the worker's estimate of the time is further off. */
export const maxClockErrorMs = 50
/** The limit for the payload and for the first checkpoint, in characters. */
export const maxEagerLength = 2 ** 14

/** Whether a checkpoint can be stored before its attempt has begun. */
export function mayBeFirst(checkpoint: WorkflowCheckpoint): boolean {
  const { from, entries, seen, wakeAt, problemJson, effects = [], result } = checkpoint
  const isPlain = problemJson === '' && effects.length === 0 && result === undefined
  const length = entries.reduce((sum, entry) => sum + entry.length + 1, 0)
  return from + seen + wakeAt === 0 && isPlain && length > 0 && length <= maxEagerLength
}

export function hasSameEntries(one: readonly string[], other: readonly string[]): boolean {
  return one.length === other.length && one.every((entry, i) => entry === other[i])
}

const grant = struct<Grant>({
  token: uint,
  jobId: uint,
  firingId: uint,
  startedAt: uint,
  isUpToDate: flag,
})
const tokens = list(uint, maxHeld)

export const eagerExchanges = {
  time: exchange('time', struct({}), uint),
  start: exchange(
    'start',
    withStamps(
      struct<EagerRequest>({
        call: struct(callFields),
        at: uint,
        checkpoint: workflowCheckpoint,
      }),
      ({ call }) => [call],
    ),
    struct<EagerResponse>({
      verdict: oneOf(enqueueVerdicts),
      at: uint,
      grant: optional(grant),
      isInDoubt: flag,
    }),
  ),
  finish: exchange('finish', report, struct<ReportReceipt>({ late: tokens, ended: tokens })),
}
