/**
 * Phase two on one resource: branches are committed and rolled back a few at a time, in the order
 * in which the coordinator asks. Original: AbstractRMHandler.
 *
 * Every request is answered with a status. The original answers without one when the resource
 * throws, which its own codec cannot write, so that its coordinator waits for nothing.
 */
import {
  isSetteeError,
  messageOf,
  parseSpan,
  Queue,
  runWithContext,
  type Span,
  type Tracer,
} from '@settee/kit'
import { txError } from '../errors.ts'
import type { SeataPeer } from '../peer.ts'
import {
  BranchStatus,
  ExceptionCode,
  MessageType,
  nameOf,
  ResultCode,
  type BranchCommitRequest,
  type BranchCommitResponse,
  type BranchRollbackRequest,
  type BranchRollbackResponse,
} from '../protocol/index.ts'
import { decodeRepair } from '../protocol/repair.ts'
import type { Resource } from './resource.ts'

export type BranchEndRequest = BranchCommitRequest | BranchRollbackRequest
export type BranchEndResponse = BranchCommitResponse | BranchRollbackResponse

export interface BranchJob {
  readonly request: BranchEndRequest
  readonly requestId: number
  readonly peer: SeataPeer
}

export interface BranchQueueLimits {
  /** Branches of one resource that end at the same time. Default 16. */
  readonly maxRunning: number
  /** Branches of one resource that wait for that; more are refused. Default 10,000. */
  readonly maxWaiting: number
}

export class BranchQueue {
  readonly resource: Resource
  readonly #limits: BranchQueueLimits
  readonly #tracer: Tracer
  readonly #waiting = new Queue<BranchJob>()
  readonly #running = new Set<Promise<void>>()
  /** Commits that wait for a batch of the resource: they take no place of a rollback. */
  readonly #batched = new Set<Promise<void>>()

  constructor(resource: Resource, limits: BranchQueueLimits, tracer: Tracer) {
    this.#tracer = tracer
    this.resource = resource
    this.#limits = limits
  }

  push(job: BranchJob): void {
    const { maxWaiting } = this.#limits
    if (this.#start(job)) return
    if (this.#waiting.length < maxWaiting) {
      this.#waiting.push(job)
    } else {
      const why = `${maxWaiting} branches of ${this.resource.resourceId} wait already`
      job.peer.answer(job.requestId, notEnded(job.request, why))
    }
  }

  /** Drops what waits, for the coordinator asks again, and resolves when nothing runs any more. */
  async stop(): Promise<void> {
    this.#waiting.clear()
    await Promise.all([...this.#running, ...this.#batched])
  }

  /** False when there is no place for it. */
  #start(job: BranchJob): boolean {
    const isBatched =
      job.request.type === MessageType.BranchCommit &&
      this.#batched.size < (this.resource.maxBatchedCommits ?? 0)
    if (!isBatched && this.#running.size >= this.#limits.maxRunning) return false
    const runs = isBatched ? this.#batched : this.#running
    const run: Promise<void> = this.#run(job).then(() => {
      runs.delete(run)
      while (this.#waiting.length > 0 && this.#start(this.#waiting.peek()!)) this.#waiting.shift()
    })
    runs.add(run)
    return true
  }

  async #run({ request, requestId, peer }: BranchJob): Promise<void> {
    const place = placeOf(request.applicationData)
    const name = request.type === MessageType.BranchCommit ? 'tx BranchCommit' : 'tx BranchRollback'
    // Of a branch without a trace nobody could tell to what it belongs. As a consumer each attempt
    // gets an id of its own.
    const span = place === undefined ? undefined : this.#tracer.open('consumer', name, place)
    span?.set('xid', request.xid)
    span?.set('tx.resource', request.resourceId)
    peer.answer(requestId, await endBranch(this.resource, request, span))
  }
}

/** The answer to a branch that has not ended: the coordinator tries again later. */
export function notEnded(request: BranchEndRequest, why: string): BranchEndResponse {
  return request.type === MessageType.BranchCommit
    ? answerTo(request, BranchStatus.PhaseTwo_CommitFailed_Retryable, why)
    : answerTo(request, BranchStatus.PhaseTwo_RollbackFailed_Retryable, why)
}

/** Where the process that registered the branch wants its end to be seen. */
function placeOf(applicationData: string): Span | undefined {
  if (!applicationData.includes('"trace"')) return undefined
  try {
    const { trace } = JSON.parse(applicationData) as { readonly trace?: unknown }
    return typeof trace === 'string' ? parseSpan(trace) : undefined
  } catch {
    return undefined
  }
}

async function endBranch(
  resource: Resource,
  request: BranchEndRequest,
  span: Span | undefined,
): Promise<BranchEndResponse> {
  const { xid, branchId, applicationData } = request
  try {
    // A connection may have been opened inside of a transaction and would hand its context on.
    const work = runWithContext(span === undefined ? {} : { span }, () =>
      request.type === MessageType.BranchCommit
        ? resource.commitBranch(xid, branchId, applicationData)
        : resource.rollbackBranch(xid, branchId, decodeRepair(applicationData), applicationData),
    )
    const status = await work
    if (span !== undefined) endSpan(span, status)
    return answerTo(request, status, '')
  } catch (error) {
    span?.end(error)
    if (!isSetteeError(error, 'SETTEE_TX_HEURISTIC')) return notEnded(request, messageOf(error))
    return request.type === MessageType.BranchCommit
      ? answerTo(request, BranchStatus.PhaseTwo_CommitFailed_Unretryable, error.message)
      : answerTo(request, BranchStatus.PhaseTwo_RollbackFailed_Unretryable, error.message)
  }
}

/** Whoever began the transaction may be dead, so each branch says what has come of it. */
function endSpan(span: Span, status: BranchStatus): void {
  if (status === BranchStatus.PhaseTwo_Committed) span.set('tx.outcome', 'committed')
  else if (status === BranchStatus.PhaseTwo_Rollbacked) span.set('tx.outcome', 'rolledBack')
  else {
    const name = nameOf(BranchStatus, status)
    const code = name.includes('Commit') ? 'SETTEE_TX_COMMIT_FAILED' : 'SETTEE_TX_ROLLBACK_FAILED'
    span.set('tx.branch.status', name)
    return span.end(txError(code, `the branch is ${name}`))
  }
  span.end()
}

/** A reason travels only in a failed result. */
function answerTo(
  request: BranchEndRequest,
  branchStatus: BranchStatus,
  msg: string,
): BranchEndResponse {
  const isCommit = request.type === MessageType.BranchCommit
  return {
    type: isCommit ? MessageType.BranchCommitResult : MessageType.BranchRollbackResult,
    resultCode: msg === '' ? ResultCode.Success : ResultCode.Failed,
    msg,
    exceptionCode:
      msg === '' || isCommit ? ExceptionCode.Unknown : ExceptionCode.BranchRollbackFailed_Retriable,
    xid: request.xid,
    branchId: request.branchId,
    branchStatus,
  }
}
