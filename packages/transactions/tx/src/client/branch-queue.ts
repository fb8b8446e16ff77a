/**
 * Runs phase two on one resource: commits and rolls back branches with limited concurrency, in the
 * order of the coordinator's requests. Based on Seata's AbstractRMHandler.
 *
 * Failing branches must not delay healthy branches. Branches that have already failed in this
 * process therefore queue behind new branches and get at most half of the slots, and an application
 * function that hangs loses its slot. A SQL statement keeps its slot, because it holds a connection
 * and has its own timeout.
 *
 * Every response has a status. Seata omits the status when the resource throws; its codec then
 * cannot encode the response, and its coordinator never receives it.
 */
import {
  describeError,
  isSetteeError,
  parseSpan,
  Queue,
  runWithContext,
  type Clock,
  type Span,
  type Timer,
  type Tracer,
} from '@settee/kit/internal'
import type { Long } from '@settee/wire/internal'
import { txError } from '../errors.ts'
import type { SeataPeer } from '../protocol/peer.ts'
import {
  BranchStatus,
  BranchType,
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
import { noteUndone } from './read-set.ts'
import type { Resource } from './resource.ts'
import { maxReasonLength } from './rollback-reason.ts'

export type BranchEndRequest = BranchCommitRequest | BranchRollbackRequest
export type BranchEndResponse = BranchCommitResponse | BranchRollbackResponse

export interface BranchJob {
  readonly request: BranchEndRequest
  readonly requestId: number
  readonly peer: SeataPeer
}

export interface BranchQueueLimits {
  /** Branches of one resource that are committed or rolled back concurrently. Default 16. */
  readonly maxRunning: number
  /** Branches of one resource that may wait for a slot; more are refused. Default 10,000. */
  readonly maxWaiting: number
}

/** A confirm or cancel that has run this long gives its slot to a waiting branch, in ms. */
const overdueMs = 1000
/** The maximum number of failed branches to track. An evicted branch counts as new again. */
const maxTrackedFailures = 100_000

interface Run {
  readonly branchId: Long
  readonly startMs: number
  readonly isRetry: boolean
}

export class BranchQueue {
  readonly resource: Resource
  readonly #limits: BranchQueueLimits
  readonly #tracer: Tracer
  readonly #clock: Clock
  readonly #waitingJobs = new Queue<BranchJob>()
  readonly #waitingRetries = new Map<Long, BranchJob>()
  /** The runs that hold a slot, the oldest first. */
  readonly #slots = new Set<Run>()
  readonly #unfinishedRuns = new Set<Promise<void>>()
  /** Branches that have failed or hung in this process. */
  readonly #failedBranchIds = new Set<Long>()
  #retryCount = 0
  /** Commits that wait in a batch of the resource. They use no slot, so they delay no rollback. */
  #batchedCount = 0
  #timer: Timer | undefined

  constructor(
    resource: Resource,
    limits: BranchQueueLimits,
    { tracer, clock }: { readonly tracer: Tracer; readonly clock: Clock },
  ) {
    this.#tracer = tracer
    this.#clock = clock
    this.resource = resource
    this.#limits = limits
  }

  push(job: BranchJob): void {
    const { maxRunning, maxWaiting } = this.#limits
    const { branchId } = job.request
    if (this.#slots.size >= maxRunning || this.#retryCount > 0) this.#evictOverdue()
    const isRetry = this.#failedBranchIds.size > 0 && this.#failedBranchIds.has(branchId)
    if (isRetry && this.#unfinishedRuns.size > maxRunning + maxWaiting) {
      return this.#refuse(
        job,
        `${this.#unfinishedRuns.size} calls of "${this.resource.resourceId}" hang`,
      )
    }
    if (this.#tryToStart(job, isRetry)) return
    const supersededJob = this.#waitingRetries.get(branchId)
    if (supersededJob !== undefined) this.#refuse(supersededJob, 'the coordinator has asked again')
    else if ((isRetry ? this.#waitingRetries.size : this.#waitingJobs.length) >= maxWaiting) {
      return this.#refuse(
        job,
        `${maxWaiting} branches of "${this.resource.resourceId}" are already waiting`,
      )
    }
    if (isRetry || supersededJob !== undefined) this.#waitingRetries.set(branchId, job)
    else this.#waitingJobs.push(job)
    this.#watchSlots()
  }

  /**
   * Drops the waiting branches, which the coordinator will retry, and waits for the running ones.
   */
  async stop(): Promise<void> {
    this.#waitingJobs.clear()
    this.#waitingRetries.clear()
    this.#timer?.cancel()
    await this.finishRunning()
  }

  /** Resolves when the branches that are running now have been answered. */
  async finishRunning(): Promise<void> {
    await Promise.all(this.#unfinishedRuns)
  }

  #refuse({ peer, requestId, request }: BranchJob, reason: string): void {
    peer.answer(requestId, buildRetryResponse(request, reason))
  }

  /** Returns false if no slot is free. */
  #tryToStart(job: BranchJob, isRetry: boolean): boolean {
    const { maxRunning } = this.#limits
    const isCommit = job.request.type === MessageType.BranchCommit
    if (isCommit && this.#batchedCount < (this.resource.maxBatchedCommits ?? 0)) {
      this.#batchedCount++
      this.#start(job, undefined)
      return true
    }
    if (this.#slots.size >= maxRunning) return false
    if (isRetry && this.#retryCount >= maxRunning / 2) return false
    this.#start(job, this.#takeSlot(job, isRetry))
    return true
  }

  #takeSlot({ request }: BranchJob, isRetry: boolean): Run {
    const run = { branchId: request.branchId, startMs: this.#clock.monotonic(), isRetry }
    this.#slots.add(run)
    if (isRetry) this.#retryCount++
    return run
  }

  #freeSlot(run: Run): void {
    if (this.#slots.delete(run) && run.isRetry) this.#retryCount--
  }

  /** @param run undefined for a batched commit. */
  #start(job: BranchJob, run: Run | undefined): void {
    const work: Promise<void> = this.#run(job).then(() => {
      this.#unfinishedRuns.delete(work)
      if (run === undefined) this.#batchedCount--
      else this.#freeSlot(run)
      this.#startWaiting()
    })
    this.#unfinishedRuns.add(work)
  }

  #startWaiting(): void {
    const waitingJobs = this.#waitingJobs
    while (waitingJobs.length > 0 && this.#tryToStart(waitingJobs.peek()!, false))
      waitingJobs.shift()
    if (this.#waitingRetries.size === 0) return
    for (const [branchId, job] of this.#waitingRetries) {
      if (!this.#tryToStart(job, true)) return
      this.#waitingRetries.delete(branchId)
    }
  }

  #evictOverdue(): void {
    if (this.resource.branchType !== BranchType.TCC) return
    const overdueBeforeMs = this.#clock.monotonic() - overdueMs
    const slotCount = this.#slots.size
    for (const run of this.#slots) {
      if (run.startMs > overdueBeforeMs) break
      this.#freeSlot(run)
      this.#rememberFailure(run.branchId)
    }
    if (this.#slots.size === slotCount) return
    // Every running call was hanging, so most waiting branches will hang too. Start all of them, so
    // that the healthy branches among them can finish.
    while (this.#slots.size === 0 && this.#waitingJobs.length > 0) {
      const job = this.#waitingJobs.shift()!
      const run = { branchId: job.request.branchId, startMs: overdueBeforeMs, isRetry: false }
      this.#rememberFailure(run.branchId)
      this.#start(job, run)
    }
    this.#startWaiting()
  }

  /** Checks periodically for overdue runs while any branch is waiting. */
  #watchSlots(): void {
    if (this.#timer !== undefined || this.resource.branchType !== BranchType.TCC) return
    if (this.#waitingJobs.length + this.#waitingRetries.size === 0) return
    this.#timer = this.#clock.after(overdueMs, () => {
      this.#timer = undefined
      this.#evictOverdue()
      this.#watchSlots()
    })
  }

  #rememberFailure(branchId: Long): void {
    this.#failedBranchIds.add(branchId)
    if (this.#failedBranchIds.size > maxTrackedFailures)
      this.#failedBranchIds.delete(this.#failedBranchIds.values().next().value!)
  }

  async #run({ request, requestId, peer }: BranchJob): Promise<void> {
    const parentSpan = parentSpanOf(request.applicationData)
    const name = request.type === MessageType.BranchCommit ? 'tx BranchCommit' : 'tx BranchRollback'
    // A branch without a trace gets no span, because the span would have no parent. The kind
    // `consumer` gives each attempt its own span id.
    const span =
      parentSpan === undefined ? undefined : this.#tracer.open('consumer', name, parentSpan)
    span?.set('xid', request.xid)
    span?.set('tx.resource', request.resourceId)
    const response = await endBranch(this.resource, request, span)
    const { branchStatus } = response
    const hasEnded =
      branchStatus === BranchStatus.PhaseTwo_Committed ||
      branchStatus === BranchStatus.PhaseTwo_Rollbacked
    if (branchStatus === BranchStatus.PhaseTwo_Rollbacked) noteUndone(request.branchId, this.#clock)
    if (!hasEnded) this.#rememberFailure(request.branchId)
    else if (this.#failedBranchIds.size > 0) this.#failedBranchIds.delete(request.branchId)
    peer.answer(requestId, response)
  }
}

/** The response for a branch that has not ended. The coordinator retries it later. */
export function buildRetryResponse(request: BranchEndRequest, reason: string): BranchEndResponse {
  return request.type === MessageType.BranchCommit
    ? buildResponse(request, BranchStatus.PhaseTwo_CommitFailed_Retryable, reason)
    : buildResponse(request, BranchStatus.PhaseTwo_RollbackFailed_Retryable, reason)
}

/** Returns the parent span that the registering process stored with the branch. */
function parentSpanOf(applicationData: string): Span | undefined {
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
    // Start with an empty context: if the connection to the coordinator was opened inside a
    // transaction, its callbacks still carry that transaction's context.
    const work = runWithContext(span === undefined ? {} : { span }, () =>
      request.type === MessageType.BranchCommit
        ? resource.commitBranch(xid, branchId, applicationData)
        : resource.rollbackBranch(xid, branchId, decodeRepair(applicationData), applicationData),
    )
    const status = await work
    if (span !== undefined) endSpan(span, status)
    return buildResponse(request, status, '')
  } catch (error) {
    span?.end(error)
    if (!isSetteeError(error, 'SETTEE_TX_HEURISTIC'))
      return buildRetryResponse(request, describeError(error, maxReasonLength))
    return request.type === MessageType.BranchCommit
      ? buildResponse(request, BranchStatus.PhaseTwo_CommitFailed_Unretryable, error.message)
      : buildResponse(request, BranchStatus.PhaseTwo_RollbackFailed_Unretryable, error.message)
  }
}

/**
 * The process that began the transaction may have died, so each branch records the outcome in its
 * span.
 */
function endSpan(span: Span, status: BranchStatus): void {
  if (status === BranchStatus.PhaseTwo_Committed) span.set('tx.outcome', 'committed')
  else if (status === BranchStatus.PhaseTwo_Rollbacked) span.set('tx.outcome', 'rolledBack')
  else {
    const name = nameOf(BranchStatus, status)
    const code = name.includes('Commit') ? 'SETTEE_TX_COMMIT_FAILED' : 'SETTEE_TX_ROLLBACK_FAILED'
    span.set('tx.branch.status', name)
    return span.end(txError(code, `the branch has the status ${name}`))
  }
  span.end()
}

/**
 * The protocol carries a reason only in a failed result, so a non-empty `msg` makes the result
 * Failed.
 */
function buildResponse(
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
