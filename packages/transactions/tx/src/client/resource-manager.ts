/**
 * Connects the resources of this process to the coordinator: registers their branches (phase one)
 * and passes commit and rollback requests to them (phase two). Based on AbstractResourceManager,
 * DataSourceManager and AbstractRMHandler in org.apache.seata.rm.
 *
 * A registration whose response is lost may have created a branch. For AT, that branch has no undo
 * log: its commit deletes nothing, and its rollback writes a rollback marker. The registration is
 * therefore sent once more, which is equivalent to running the local transaction again. Other
 * branch types would be ended twice, so their registration fails.
 */
import {
  backoffMs,
  countOrZeroRange,
  countRange,
  currentContext,
  durationRange,
  isSetteeError,
  lockOnlyXid,
  numberOptions,
  runWithContext,
  sleep,
  type SetteeError,
} from '@settee/kit/internal'
import type { Long } from '@settee/wire/internal'
import { badOption, txError } from '../errors.ts'
import { addLocation, isSetteeCoordinator } from '../protocol/branch-location.ts'
import { markXid } from '../protocol/carried.ts'
import { deniedCode } from '../protocol/denial.ts'
import { leavingSoon } from '../protocol/global-end.ts'
import { maxSmallContextLength } from '../protocol/large-context.ts'
import { prependReads } from '../protocol/reads.ts'
import { withdrawalData } from '../protocol/offers.ts'
import type { SeataPeer } from '../protocol/peer.ts'
import {
  BranchStatus,
  BranchType,
  ExceptionCode,
  fromWireOrdinal,
  MessageType,
  nameOf,
  ResultCode,
  type BranchRegisterRequest,
  type BranchRegisterResponse,
  type BranchReportResponse,
  type GlobalLockQueryResponse,
  type GlobalStatus,
  type RequestMessage,
  type TransactionResult,
  type UndoLogDeleteRequest,
} from '../protocol/index.ts'
import { encodeApplicationData, traceForPhaseTwo } from './application-data.ts'
import { callWithRetry } from './call-with-retry.ts'
import { BranchQueue, buildRetryResponse } from './branch-queue.ts'
import type { CoordinatorLink } from './coordinator-link.ts'
import { areReadsRefused } from './global-outcome.ts'
import { ReadChecks } from './read-checks.ts'
import { ScopeWrites } from './scope-writes.ts'
import { watchOrphans } from './orphan-watch.ts'
import type { BranchPort, BranchRegistration, InternalRegistration, Resource } from './resource.ts'
import { isDatabaseResource, ResourceGroup, type DatabaseResource } from './resource-group.ts'
import { lockConflictError } from './lock-conflict.ts'

export interface ResourceManagerOptions {
  /** Longest wait for one response, in ms, not counting the wait for locks. Default 15,000. */
  readonly requestTimeoutMs?: number
  /**
   * Branches of one resource that run phase two concurrently. A TCC function stops counting after 1
   * s. Default 16.
   */
  readonly maxRunningBranches?: number
  /** Branches of one resource that may wait for a slot; more are refused. Default 10,000. */
  readonly maxWaitingBranches?: number
  /** Called when old undo logs cannot be deleted, or a resource fails to close. */
  readonly onWarning: (error: unknown) => void
}

const limitTable = {
  requestTimeoutMs: [15_000, durationRange],
  maxRunningBranches: [16, countRange],
  maxWaitingBranches: [10_000, countOrZeroRange],
} as const

const responseGraceMs = 1000
const maxReportAttempts = 5
/** The longest wait for the coordinator's batched commits before closing, in ms. */
const leaveTimeoutMs = 1000
/** The backoff between attempts if the coordinator does not wait for locks itself. */
const lockBackoff = { minMs: 10, maxMs: 200 }

export class ResourceManager implements BranchPort {
  readonly writes: ScopeWrites
  readonly reads: ReadChecks
  readonly #link: CoordinatorLink
  readonly #onWarning: ResourceManagerOptions['onWarning']
  readonly #limits: Readonly<Record<keyof typeof limitTable, number>>
  readonly #queues = new Map<string, BranchQueue>()
  /** Each resource, with the function that stops the search for its orphans. */
  readonly #resources = new Map<Resource, () => void>()
  #isClosed = false
  #lastAtXid: string | undefined

  /** @throws SETTEE_TX_BAD_OPTION. */
  constructor(link: CoordinatorLink, options: ResourceManagerOptions) {
    this.#link = link
    this.writes = new ScopeWrites(options.onWarning)
    this.#onWarning = options.onWarning
    this.#limits = numberOptions('', options, limitTable, badOption)
    this.reads = new ReadChecks(link, this.#limits.requestTimeoutMs)
  }

  /** The resource ids that this process registers with the coordinator, joined by commas. */
  get resourceIds(): string {
    const ids = this.#queues.values().map(({ resource }) => resource.resourceId)
    return [...new Set(ids)].join(',')
  }

  /** @throws SETTEE_TX_BAD_OPTION for an id that cannot be registered, or is in use. */
  add(resource: Resource): void {
    const { resourceId } = resource
    if (resourceId === '' || resourceId.includes(',')) {
      throw txError(
        'SETTEE_TX_BAD_OPTION',
        `resourceId "${resourceId}" must not be empty or contain a comma, which separates ids`,
      )
    }
    const isDatabase = isDatabaseResource(resource)
    if (this.#queues.has(keyOf(resource)) && !(isDatabase && this.#findGroup(resource))) {
      throw txError(
        'SETTEE_TX_BAD_OPTION',
        `"${resourceId}" is already under global transactions; share its pool`,
      )
    }
    // An ORM may open connections after the client has closed.
    if (this.#isClosed) return
    if (isDatabase) this.#addToGroups(resource)
    else this.#addQueue(resource)
    const { clock } = this.#link
    const statusOf = (xid: string): Promise<GlobalStatus> => this.#queryStatus(xid)
    this.#resources.set(resource, watchOrphans(resource, { clock, port: this, statusOf }))
    // A further pool of a known database is registered too, so that waiting branches are retried.
    this.#link.register()
  }

  #addQueue(resource: Resource): void {
    const { maxRunningBranches, maxWaitingBranches } = this.#limits
    const limits = { maxRunning: maxRunningBranches, maxWaiting: maxWaitingBranches }
    this.#queues.set(keyOf(resource), new BranchQueue(resource, limits, this.#link))
  }

  #addToGroups(resource: DatabaseResource): void {
    for (const key of listGroupKeys(resource)) {
      if (!this.#queues.has(keyOf(key))) this.#addQueue(new ResourceGroup(key.resourceId, resource))
      this.#findGroup(key)?.add(resource)
    }
    const surplus = this.#findGroup(resource)!.findSurplus()
    if (surplus === undefined) return
    for (const key of listGroupKeys(surplus)) this.#findGroup(key)?.remove(surplus)
    this.#resources.get(surplus)!()
    this.#resources.delete(surplus)
    surplus.close().catch(this.#onWarning)
  }

  #findGroup(key: ResourceKey): ResourceGroup | undefined {
    const resource = this.#queues.get(keyOf(key))?.resource
    return resource instanceof ResourceGroup ? resource : undefined
  }

  /**
   * Makes a request for locks meet those of the branches that were stored under a former id. A
   * coordinator that cannot relate two ids, such as Seata's, gets the former one.
   */
  adaptRequest<Request extends RequestMessage>(request: Request): Request {
    if (!('lockKey' in request) || request.branchType !== BranchType.AT) return request
    const group = this.#findGroup(request)
    if (group?.formerIds === undefined) return request
    if (!isSetteeCoordinator(this.#link.serverVersion))
      return { ...request, resourceId: group.sharedFormerId }
    const { formerIds } = group
    return { ...request, applicationData: addLocation(request.applicationData, { formerIds }) }
  }

  registerBranch(registration: BranchRegistration): Promise<Long> {
    if (registration.xid === lockOnlyXid) return this.#awaitLockable(registration)
    return this.writes.register(registration, this.#registerOrRepeat)
  }

  readonly #registerOrRepeat = async (registration: BranchRegistration): Promise<Long> => {
    if (registration.branchType === BranchType.AT) this.#lastAtXid = registration.xid
    const { clock } = this.#link
    const deadlineMs = clock.monotonic() + Math.min(registration.lockWaitMs, remainingMs(clock))
    try {
      return await this.#registerUntil(registration, deadlineMs)
    } catch (error) {
      const isResponseLost =
        isSetteeError(error, 'SETTEE_TX_BRANCH_UNCONFIRMED') &&
        !isSetteeError(error.cause, 'SETTEE_WIRE_TIMEOUT')
      if (!isResponseLost || registration.branchType !== BranchType.AT) throw error
      return this.#registerUntil(registration, deadlineMs)
    }
  }

  /** @param deadlineMs the end of the wait for locks. */
  async #registerUntil(registration: BranchRegistration, deadlineMs: number): Promise<Long> {
    const { clock, random } = this.#link
    const leaderDeadlineMs = clock.monotonic() + this.#limits.requestTimeoutMs
    const { xid, branchType } = registration
    const reads = branchType === BranchType.AT ? this.reads.forBranch(xid) : undefined
    for (let failures = 1; ; failures++) {
      const lockWaitMs = Math.max(Math.ceil(deadlineMs - clock.monotonic()), 0)
      const response = await this.#register(registration, lockWaitMs, reads?.encode())
      if (response.resultCode === ResultCode.Success) {
        reads?.accept()
        return response.branchId
      }
      if (reads !== undefined && areReadsRefused(response)) {
        const conflict = reads.judge(response.msg)
        if (conflict === undefined) continue
        throw conflict
      }
      const failure = this.#toError(response, registration)
      // Settee's coordinator has already waited for the lock. Seata's coordinator refuses
      // immediately, so the client polls.
      const pauseMs = backoffMs(failures, lockBackoff, random)
      const isLockRetryable = failure.details['failFast'] === false
      const wasNotExecuted = failure.code === 'SETTEE_TX_COORDINATOR_UNAVAILABLE'
      const untilMs = wasNotExecuted ? leaderDeadlineMs : deadlineMs
      if (!(isLockRetryable || wasNotExecuted) || clock.monotonic() + pauseMs >= untilMs)
        throw failure
      await sleep(pauseMs, clock)
    }
  }

  /**
   * Asks the coordinator for the position of a branch that the commit will carry.
   *
   * @returns undefined if the branch must be registered, which also gives the reason for a refusal.
   * @throws SETTEE_ACCESS_DENIED.
   */
  async findPosition(
    { xid, branchType, resourceId }: BranchRegistration,
    applicationData: string,
  ): Promise<number | undefined> {
    const branch = { xid: markXid(xid), branchType, resourceId, lockKey: '', applicationData }
    try {
      const response = await this.#link.call<typeof MessageType.BranchRegister>(
        { type: MessageType.BranchRegister, ...branch },
        Math.min(this.#limits.requestTimeoutMs, remainingMs(this.#link.clock)),
      )
      return response.resultCode === ResultCode.Success ? Number(response.branchId) : undefined
    } catch (error) {
      if (isSetteeError(error, deniedCode)) throw error
      return undefined
    }
  }

  async reportBranch(
    xid: string,
    branch: Parameters<BranchPort['reportBranch']>[1],
  ): Promise<void> {
    if (xid === lockOnlyXid) return
    const { branchId, branchType, resourceId, status, actionContext } = branch
    const data = actionContext
      ? JSON.stringify({ actionContext, trace: traceForPhaseTwo() })
      : (branch.applicationData ?? '')
    const applicationData = branch.isUnchanged && data.length > maxSmallContextLength ? '' : data
    await callWithRetry<typeof MessageType.BranchReport>(
      this.#link,
      {
        type: MessageType.BranchReport,
        xid,
        branchId,
        branchStatus: status,
        resourceId,
        applicationData,
        branchType,
      },
      {
        limitMs: this.#limits.requestTimeoutMs,
        attemptMs: this.#limits.requestTimeoutMs,
        maxAttempts: maxReportAttempts,
        findRefusal: (response) => this.#findRefusal(response, { xid, resourceId }),
      },
    )
    this.writes.noteReport(xid, branch)
  }

  /** See `InternalResourceHost`. */
  withdrawBranch(xid: string, branch: { branchId: Long; resourceId: string }): Promise<void> {
    const failure = { branchType: BranchType.AT, status: BranchStatus.PhaseOne_Failed }
    return this.reportBranch(xid, { ...branch, ...failure, applicationData: withdrawalData })
  }

  async isLockable(
    xid: string,
    resourceId: string,
    lockKeys: string,
    stamp?: string,
  ): Promise<boolean> {
    const limitMs = limitResponseWait(this.#limits.requestTimeoutMs, this.#link.clock)
    const response = await callWithRetry<typeof MessageType.GlobalLockQuery>(
      this.#link,
      {
        type: MessageType.GlobalLockQuery,
        xid: xid === lockOnlyXid ? '' : xid,
        branchType: BranchType.AT,
        resourceId,
        lockKey: lockKeys,
        applicationData: stamp === undefined ? '' : addLocation('', { stamp }),
      },
      { limitMs, attemptMs: limitMs },
    )
    if (response.resultCode === ResultCode.Success) return response.lockable
    const failure = this.#toError(response, { xid, resourceId })
    if (failure.code === 'SETTEE_TX_LOCK_CONFLICT') return false
    throw failure
  }

  /**
   * Replaces the registration when global locks are only checked, not acquired. The caller holds
   * the database's row locks, so no other transaction can change the rows and lock them after this
   * check.
   *
   * @returns 0, because no branch is created.
   */
  async #awaitLockable({
    resourceId,
    lockKeys,
    lockWaitMs,
    stamp,
  }: InternalRegistration): Promise<Long> {
    const { clock, random } = this.#link
    const deadlineMs = clock.monotonic() + Math.min(lockWaitMs, remainingMs(clock))
    for (let failures = 1; ; failures++) {
      if (await this.isLockable(lockOnlyXid, resourceId, lockKeys, stamp)) return 0
      const remainingWaitMs = deadlineMs - clock.monotonic()
      if (remainingWaitMs <= 0) {
        throw txError(
          'SETTEE_TX_LOCK_CONFLICT',
          `${lockKeys.slice(0, 200)} of "${resourceId}" is locked by a global transaction; ` +
            'try again when it has ended',
          { details: { resourceId, failFast: false } },
        )
      }
      await sleep(Math.min(backoffMs(failures, lockBackoff, random), remainingWaitMs), clock)
    }
  }

  /** Handles the coordinator's requests on the resource manager's connection. */
  readonly onRequest = (
    message: RequestMessage,
    requestId: number,
    _frameType: number,
    peer: SeataPeer,
  ): void => {
    switch (message.type) {
      case MessageType.BranchCommit:
      case MessageType.BranchRollback: {
        const queue = this.#queues.get(keyOf(message))
        if (queue !== undefined) return queue.push({ request: message, requestId, peer })
        const reason = `this process does not serve "${message.resourceId}"`
        return peer.answer(requestId, buildRetryResponse(message, reason))
      }
      case MessageType.UndoLogDelete:
        return this.#deleteUndoLogs(message)
      default:
        // Only clients send the other requests.
        return undefined
    }
  }

  async #queryStatus(
    xid: string,
    extraData = '',
    timeoutMs = this.#limits.requestTimeoutMs,
  ): Promise<GlobalStatus> {
    const request = { type: MessageType.GlobalStatus, xid, extraData } as const
    const response = await this.#link.call<typeof MessageType.GlobalStatus>(request, timeoutMs)
    return response.globalStatus
  }

  /**
   * Asks for the AT commits that the coordinator holds back for a batch, and runs them. Otherwise
   * their undo logs would stay until a process of the application connects again.
   */
  async finishCleanUp(): Promise<void> {
    if (this.#lastAtXid === undefined || !this.#link.isReady) return
    // After a failure, the coordinator sends the commits to the next process.
    await this.#queryStatus(this.#lastAtXid, leavingSoon, leaveTimeoutMs).catch(() => {})
    for (const queue of this.#queues.values()) {
      if (queue.resource.branchType === BranchType.AT) await queue.finishRunning()
    }
  }

  /** Waits for the branches that are ending, then closes the resources. */
  async close(): Promise<void> {
    this.#isClosed = true
    for (const stopWatching of this.#resources.values()) stopWatching()
    await Promise.all(this.#queues.values().map((queue) => queue.stop()))
    await Promise.all(this.#resources.keys().map((one) => one.close().catch(this.#onWarning)))
  }

  #deleteUndoLogs({ resourceId, saveDays }: UndoLogDeleteRequest): void {
    const resource = this.#queues.get(resourceId)?.resource
    if (resource === undefined) return
    runWithContext({}, () => resource.deleteUndoLogs(saveDays)).catch(this.#onWarning)
  }

  async #register(
    registration: BranchRegistration,
    lockWaitMs: number,
    reads: string | undefined,
  ): Promise<BranchRegisterResponse> {
    const { xid, branchType, resourceId, lockKeys } = registration
    const applicationData = encodeApplicationData(registration, lockWaitMs)
    const request: BranchRegisterRequest = {
      type: MessageType.BranchRegister,
      xid,
      branchType,
      resourceId,
      lockKey: lockKeys,
      applicationData: reads === undefined ? applicationData : prependReads(reads, applicationData),
    }
    const link = this.#link
    const timeoutMs = limitResponseWait(this.#limits.requestTimeoutMs + lockWaitMs, link.clock)
    try {
      return await link.call<typeof MessageType.BranchRegister>(request, timeoutMs)
    } catch (error) {
      if (!mayHaveArrived(error)) throw error
      throw txError(
        'SETTEE_TX_BRANCH_UNCONFIRMED',
        `the coordinator did not confirm the registration of a branch of "${resourceId}" in ${xid}: ` +
          `${error.message}; roll the local transaction back and run it again`,
        { cause: error, details: { xid, resourceId } },
      )
    }
  }

  #findRefusal(
    response: BranchReportResponse,
    branch: { readonly xid: string; readonly resourceId: string },
  ): SetteeError | undefined {
    return response.resultCode === ResultCode.Success ? undefined : this.#toError(response, branch)
  }

  #toError(
    response: TransactionResult | GlobalLockQueryResponse,
    { xid, resourceId }: { readonly xid: string; readonly resourceId: string },
  ): SetteeError {
    const code = fromWireOrdinal(response.exceptionCode, this.#link.serverVersion)
    const exceptionCode = nameOf(ExceptionCode, code)
    const details = { xid, resourceId, exceptionCode }
    switch (code) {
      case ExceptionCode.LockKeyConflict:
      case ExceptionCode.LockKeyConflictFailFast: {
        const failFast = code === ExceptionCode.LockKeyConflictFailFast
        return lockConflictError(response.msg, { ...details, failFast })
      }
      case ExceptionCode.IO:
        return txError('SETTEE_TX_BRANCH_UNCONFIRMED', response.msg, { details })
      case ExceptionCode.NotRaftLeader:
        return txError('SETTEE_TX_COORDINATOR_UNAVAILABLE', response.msg, { details })
      case ExceptionCode.BranchRegisterFailed:
      case ExceptionCode.BranchReportFailed:
      case ExceptionCode.FailedWriteSession:
      case ExceptionCode.FailedStore:
        return txError('SETTEE_TX_STORE_FAILED', response.msg, { details })
      default:
        return txError('SETTEE_TX_BRANCH_REFUSED', response.msg, { details })
    }
  }
}

type ResourceKey = Pick<Resource, 'resourceId' | 'branchType'>

/** A pool also ends the branches that an earlier release has registered under its former id. */
function listGroupKeys(resource: DatabaseResource): readonly ResourceKey[] {
  const { formerResourceId: resourceId, branchType } = resource
  return resourceId === undefined ? [resource] : [resource, { resourceId, branchType }]
}

/**
 * A database has the same resource id in AT and XA mode. The keys differ, so that neither mode ends
 * the other mode's branches.
 */
function keyOf({ resourceId, branchType }: ResourceKey): string {
  return branchType === BranchType.XA ? `XA,${resourceId}` : resourceId
}

/** The time left until the current request's deadline, in ms. */
function remainingMs(clock: { monotonic(): number }): number {
  const { deadlineMs = Infinity } = currentContext()
  return deadlineMs - clock.monotonic()
}

/** A wait for a lock can last until the deadline, so its refusal, which names the lock, comes later. */
function limitResponseWait(limitMs: number, clock: { monotonic(): number }): number {
  const leftMs = remainingMs(clock)
  return leftMs <= 0 ? leftMs : Math.min(limitMs, leftMs + responseGraceMs)
}

function mayHaveArrived(error: unknown): error is SetteeError {
  return (
    isSetteeError(error, 'SETTEE_WIRE_TIMEOUT') ||
    isSetteeError(error, 'SETTEE_WIRE_CLOSED') ||
    isSetteeError(error, 'SETTEE_TX_BAD_MESSAGE')
  )
}
