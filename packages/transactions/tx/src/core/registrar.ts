/**
 * Registers branches, and queues those whose rows are locked. The owner supplies the journal and
 * the time. The queue is not persisted.
 *
 *     register ─► rows free, no waiter ahead ─► propose ─► reply
 *              └► wait: deadlock? ─► its youngest transaction is refused immediately
 *                       └► locksReleased, or a waiter leaves ─► propose ─► reply, or keep waiting
 *                       └► deadline ─► refused, naming the holder
 *                       └► holderRollsBack ─► refused, if it holds row locks of its database
 *                       └► giveWay ─► refused, if the holder waits for those row locks
 *                       └► its own transaction ends ─► refused as late
 *
 * A request that does not wait is not queued. It is refused while a waiter is ahead of it.
 */
import { Queue, type SetteeError } from '@settee/kit/internal'
import { mayHaveConstraintLocks, removeConstraintLocks } from '../protocol/constraint-lock.ts'
import type { ReadRows } from '../protocol/reads.ts'
import { BlockedHolders } from './blocked-holders.ts'
import type { RegisterBranchCommand } from './commands.ts'
import { findWaitCycle, findYoungestEdge, type WaitCycle, type WaitEdge } from './deadlock.ts'
import { readLockOptions, type LockOptions } from './application-data.ts'
import {
  eachRow,
  LockQueue,
  needsOneRow,
  type LockQueueOptions,
  type LockWaiter,
} from './lock-queue.ts'
import { parseLockRequest, type LockRequest } from './lock-request.ts'
import {
  asGivingWay,
  deadlockRefusal,
  queuedRowRefusal,
  takesLocks,
  type DeadlockLink,
  type Refusal,
} from './refusal.ts'
import { findRegistrationRefusal } from './registration.ts'
import type { CommandResult, Effect } from './result.ts'
import type { CoordinatorState } from './state.ts'
import { isFailed, type LockRow, type RowLock } from './transaction.ts'

/** A registration without the fields that the coordinator adds. */
export type RegisterRequest = Pick<
  RegisterBranchCommand,
  'xid' | 'branchType' | 'resourceId' | 'clientId' | 'lockKeys' | 'applicationData' | 'isLarge'
>

export interface Registration {
  readonly request: RegisterRequest
  readonly branchId: number
  /** Called once, with a refusal, with a journal error, or with neither on success. */
  readonly reply: (
    refusal: Refusal | null,
    error: SetteeError | undefined,
    branchId: number,
  ) => void
  /** Whether the client is still connected. */
  readonly isCallerOpen: () => boolean
}

export interface RegistrarPorts {
  /** Wall time in ms. */
  readonly now: () => number
  /** Journals and applies a command. `done` receives either an error or a result. */
  readonly propose: (
    command: RegisterBranchCommand,
    done: (error: SetteeError | undefined, result: CommandResult | undefined) => void,
  ) => void
  /** Returns a new branch id. Default: a registration always keeps its id. */
  readonly nextId?: () => number
  /** Called when a request starts to wait, because `nextDueAt` may have changed. */
  readonly onWait: () => void
}

/** A registration with its lock options. */
export interface Attempt extends Registration {
  readonly wait: LockOptions
  /** Set if there may be constraint locks. The awaited ones are then missing from `request`. */
  readonly locks?: LockRequest
}

const maxCyclesPerCheck = 100

export class Registrar {
  readonly #state: CoordinatorState
  readonly #ports: RegistrarPorts
  readonly #queue: LockQueue<Attempt>
  readonly #blockedHolders: BlockedHolders<Attempt>
  readonly #wokenWaiters = new Queue<LockWaiter<Attempt>>()
  #isTryingWoken = false
  #lastProposedId = 0

  constructor(state: CoordinatorState, ports: RegistrarPorts, options: LockQueueOptions = {}) {
    this.#state = state
    this.#ports = ports
    this.#queue = new LockQueue(state, options)
    this.#blockedHolders = new BlockedHolders(state, this.#queue)
  }

  /** Requests that wait for rows. */
  get waiterCount(): number {
    return this.#queue.size
  }
  /** The waiting requests in order of arrival; read-only for callers. */
  get queue(): LockQueue<Attempt> {
    return this.#queue
  }
  /** The time in ms at which {@link expire} next has work. */
  get nextDueAt(): number {
    return this.#queue.nextDueAt
  }

  register(registration: Registration): void {
    const { request } = registration
    const attempt = { ...registration, wait: lockOptionsOf(request) }
    this.#start(mayHaveConstraintLocks(request.lockKeys) ? this.#separateAwaited(attempt) : attempt)
  }

  /** Processes the effects of a command. */
  handle(effects: readonly Effect[]): void {
    if (this.#queue.size === 0) return
    for (const effect of effects) {
      if (effect.kind === 'locksReleased') this.#tryAll(this.#queue.wake(effect.locks))
      else if (effect.kind === 'holderRollsBack') this.#refuseRollbackBlockers(effect.locks)
      else if (effect.kind === 'drive') this.#refuseLate(effect.xid)
      else if (effect.kind === 'settled') this.#onSettled(effect.xid)
    }
  }

  /**
   * Refuses the waiters past their deadline.
   *
   * @param now wall time in ms.
   */
  expire(now: number): void {
    for (const waiter of this.#queue.takeExpired(now)) {
      const attempt = waiter.request
      this.#tryAll(this.#queue.leave(waiter))
      // Try once more without waiting, because the row may have just become free.
      const wait = { ...attempt.wait, lockWaitMs: 0 }
      if (attempt.isCallerOpen()) this.#start({ ...attempt, wait })
    }
  }

  /**
   * A statement of `holderXid` waits for the database's locks on `rows`. Refuses the waiters that
   * have those locks, and wait for that holder; see blocked-holders.ts.
   */
  giveWay(holderXid: string, resourceIds: readonly string[], rows: ReadRows): void {
    const report = { resourceIds, rows, at: this.#ports.now() }
    this.#refuseRowLockers(this.#blockedHolders.report(holderXid, report), true)
  }

  /** Fails all waiting requests, when the coordinator stops or its journal fails. */
  refuseAll(error: SetteeError): void {
    for (const { request } of this.#queue.clear()) request.reply(null, error, request.branchId)
  }

  /** Keeps awaited constraint locks out of the journal; see lock-request.ts. */
  #separateAwaited(attempt: Attempt): Attempt {
    const { request } = attempt
    try {
      const locks = this.#lockRequestOf(attempt)
      const lockKeys = removeConstraintLocks(request.lockKeys, 'await')
      return { ...attempt, locks, request: { ...request, lockKeys } }
    } catch {
      // The state machine refuses these lock keys with the same error, and records that.
      return attempt
    }
  }

  #start(attempt: Attempt): void {
    const now = this.#ports.now()
    const refusal = this.#findWaitReason(attempt, now)
    if (refusal === null) this.#propose(attempt, null, now)
    else this.#waitOrRefuse(attempt, refusal, now)
  }

  /**
   * Returns the reason why the request must wait. Null means that the command should be proposed,
   * even if only to record its refusal on the timeline.
   */
  #findWaitReason(attempt: Attempt, now: number): Refusal | null {
    const command = buildCommand(attempt, 0, now)
    const refusal = findRegistrationRefusal(this.#state, command, attempt.locks?.awaited)
    // A lock conflict that the committed state already shows needs no journal record.
    if (refusal !== null) return refusal.conflict === null ? null : refusal
    if (this.#queue.size === 0 || !takesLocks(attempt.request.branchType)) return null
    const obstacle = this.#queue.findObstacle(this.#lockRequestOf(attempt))
    if (obstacle?.kind !== 'queued') return null
    const { row, ahead } = obstacle
    return queuedRowRefusal(command, row, { ...this.#describe(ahead.xid), since: ahead.since })
  }

  #waitOrRefuse(attempt: Attempt, refusal: Refusal, now: number): void {
    const { wait, reply, branchId } = attempt
    const waiter = canWaitSucceed(refusal, wait)
      ? this.#queue.park(attempt, this.#lockRequestOf(attempt), { ...wait, now })
      : null
    if (waiter === null) return reply(refusal, undefined, branchId)
    this.#resolveDeadlocks(waiter.xid, now, [waiter])
    this.#tryAll(this.#queue.wakeOne(waiter))
    this.#ports.onWait()
  }

  /**
   * Keeps branch ids in the order of registration, although requests overtake those that wait. A
   * branch that locks first recognises the undo logs of later branches by their ids.
   */
  #withLatestId(attempt: Attempt): Attempt {
    const newId = attempt.branchId < this.#lastProposedId ? this.#ports.nextId?.() : undefined
    this.#lastProposedId = newId ?? attempt.branchId
    return newId === undefined ? attempt : { ...attempt, branchId: newId }
  }

  #propose(original: Attempt, waiter: LockWaiter<Attempt> | null, now: number): void {
    const attempt = this.#withLatestId(original)
    const { reply, branchId } = attempt
    const lockWaitedMs = waiter === null ? 0 : Math.max(now - waiter.since, 0)
    this.#ports.propose(buildCommand(attempt, lockWaitedMs, now), (error, result) => {
      const refusal = result?.refusal ?? null
      if (refusal !== null && refusal.conflict !== null) {
        if (waiter === null) this.#waitOrRefuse(attempt, refusal, this.#ports.now())
        else this.#keepWaiting(waiter, refusal)
        return
      }
      reply(refusal, error, branchId)
      if (this.#queue.size > 0) this.#onReplied(attempt, waiter, result?.refusal === null)
    })
  }

  #onReplied(attempt: Attempt, waiter: LockWaiter<Attempt> | null, isGranted: boolean): void {
    if (isGranted && takesLocks(attempt.request.branchType)) {
      this.#tryAll(this.#queue.granted(waiter ?? this.#lockRequestOf(attempt), attempt.branchId))
    }
    if (waiter !== null) this.#tryAll(this.#queue.leave(waiter))
    // Other requests may now wait for this transaction. That closes a cycle if another branch of
    // this transaction is waiting too.
    if (isGranted) this.#resolveDeadlocks(attempt.request.xid, this.#ports.now())
  }

  /** Handles a waiter whose attempt failed because another request took the row first. */
  #keepWaiting(waiter: LockWaiter<Attempt>, refusal: Refusal): void {
    const attempt = waiter.request
    const now = this.#ports.now()
    const isWaiting =
      canWaitSucceed(refusal, attempt.wait) && now < waiter.deadline && attempt.isCallerOpen()
    if (isWaiting) {
      this.#tryAll(this.#queue.keepWaiting(waiter))
      this.#resolveDeadlocks(waiter.xid, now, [waiter])
      this.#ports.onWait()
      return
    }
    attempt.reply(refusal, undefined, attempt.branchId)
    this.#tryAll(this.#queue.leave(waiter))
  }

  /**
   * Tries the waiters in a loop, not recursively: each may wake the next, and queues can be long.
   */
  #tryAll(waiters: readonly LockWaiter<Attempt>[]): void {
    for (const waiter of waiters) this.#wokenWaiters.push(waiter)
    if (this.#isTryingWoken) return
    this.#isTryingWoken = true
    const now = this.#ports.now()
    for (
      let waiter = this.#wokenWaiters.shift();
      waiter !== undefined;
      waiter = this.#wokenWaiters.shift()
    ) {
      if (!this.#queue.has(waiter)) continue
      if (waiter.request.isCallerOpen()) this.#try(waiter, now)
      else for (const next of this.#queue.leave(waiter)) this.#wokenWaiters.push(next)
    }
    this.#isTryingWoken = false
  }

  #try(waiter: LockWaiter<Attempt>, now: number): void {
    const command = buildCommand(waiter.request, 0, now)
    const refusal = findRegistrationRefusal(this.#state, command, waiter.awaited)
    if (refusal !== null && refusal.conflict !== null) this.#keepWaiting(waiter, refusal)
    else this.#propose(waiter.request, waiter, now)
  }

  /**
   * The holder's rollback needs these rows in the database, so waiters that hold database locks are
   * refused.
   */
  #refuseRollbackBlockers(locks: readonly RowLock[]): void {
    this.#refuseRowLockers(this.#queue.waitersFor(locks))
  }

  /** @param isFinal whether to tell the clients that they must not ask again. */
  #refuseRowLockers(waiters: readonly LockWaiter<Attempt>[], isFinal = false): void {
    for (const waiter of waiters) {
      if (!waiter.holdsRowLocks || waiter.isTrying) continue
      const { request: attempt } = waiter
      const reply: Registration['reply'] = (refusal, error, branchId) =>
        attempt.reply(isFinal && refusal ? asGivingWay(refusal) : refusal, error, branchId)
      this.#tryAll(this.#queue.leave(waiter))
      this.#start({ ...attempt, reply, wait: { ...attempt.wait, lockWaitMs: 0 } })
    }
  }

  /**
   * Called when a transaction is ending. Its waiting registrations are now too late, and are
   * refused immediately.
   */
  #refuseLate(xid: string): void {
    for (const waiter of this.#queue.waitersOf(xid)) {
      if (waiter.isTrying) continue
      waiter.isTrying = true
      this.#tryAll([waiter])
    }
  }

  #onSettled(xid: string): void {
    this.#refuseLate(xid)
    const transaction = this.#state.transactions.get(xid)
    if (transaction === undefined || !isFailed(transaction.status)) return
    // Requests that wait for this failed transaction's rows will wait for a long time, so any
    // request may now overtake them on their other rows.
    const locks = transaction.branches.flatMap((branch) => branch.locks)
    for (const waiter of this.#queue.waitersFor(locks)) {
      this.#tryAll(this.#queue.wake(eachRow(waiter)))
    }
  }

  /** @param newWaiters the new waiters of `xid`, if nothing else has changed. */
  #resolveDeadlocks(xid: string, now: number, newWaiters?: readonly LockWaiter<Attempt>[]): void {
    // Each iteration breaks one cycle. Cycles beyond the limit end when their waiters time out.
    for (let cycleCount = 0; cycleCount < maxCyclesPerCheck; cycleCount++) {
      const cycle = findWaitCycle(this.#state, this.#queue, xid, newWaiters)
      if (cycle === null) return
      if (this.#breakCycleByOvertaking(cycle)) continue
      const { waiter } = findYoungestEdge(this.#state, cycle)
      const links = cycle.map((edge) => this.#describeEdge(edge))
      const refusal = deadlockRefusal(buildCommand(waiter.request, 0, now), links)
      this.#tryAll(this.#queue.leave(waiter))
      waiter.request.reply(refusal, undefined, waiter.request.branchId)
    }
  }

  /**
   * Breaks a cycle by letting one waiter overtake another. Returns false if the cycle consists only
   * of waits for held rows.
   */
  #breakCycleByOvertaking(cycle: WaitCycle<Attempt>): boolean {
    for (const { waiter, obstacle } of cycle) {
      if (obstacle.kind !== 'queued') continue
      const { row, ahead } = obstacle
      const overtakers = [...this.#findOneRowWaitersBetween(row, ahead, waiter), waiter]
      for (const overtaker of overtakers) this.#queue.allowOvertaking(overtaker, ahead)
      this.#tryAll(overtakers.flatMap((overtaker) => this.#queue.wakeOne(overtaker)))
      return true
    }
    return false
  }

  /** Returns the waiters that need only `row`, and arrived after `first` and before `last`. */
  #findOneRowWaitersBetween(
    row: LockRow,
    first: LockWaiter<Attempt>,
    last: LockWaiter<Attempt>,
  ): LockWaiter<Attempt>[] {
    return [...this.#queue.queueOf(row)].filter(
      (waiter) =>
        waiter.ticket > first.ticket && waiter.ticket < last.ticket && needsOneRow(waiter),
    )
  }

  #describeEdge({ waiter, obstacle, to }: WaitEdge<Attempt>): DeadlockLink {
    const row = obstacle.kind === 'held' ? obstacle.lock : obstacle.row
    return { ...this.#describe(waiter.xid), row, holder: to }
  }

  #describe(xid: string): { xid: string; name: string; applicationId: string } {
    const { name = '', applicationId = '' } = this.#state.transactions.get(xid) ?? {}
    return { xid, name, applicationId }
  }

  #lockRequestOf({ request, locks }: Attempt): LockRequest {
    return locks ?? parseLockRequest(request, this.#state.limits.maxLockKeysPerBranch)
  }
}

function buildCommand(
  { request, branchId }: Registration,
  lockWaitedMs: number,
  now: number,
): RegisterBranchCommand {
  const { xid, branchType, resourceId, clientId, lockKeys, applicationData } = request
  // prettier-ignore
  const command = { kind: 'registerBranch', xid, branchType, resourceId, clientId, lockKeys, applicationData, branchId, lockWaitedMs, now } as const
  return request.isLarge ? { ...command, isLarge: true } : command
}

/**
 * Waiting cannot succeed if the holder is rolling back and the waiter holds database row locks,
 * because the rollback may need those rows.
 */
function canWaitSucceed({ conflict }: Refusal, { holdsRowLocks }: LockOptions): boolean {
  return !(conflict !== null && conflict.isHolderRollingBack && holdsRowLocks)
}

function lockOptionsOf(request: RegisterRequest): LockOptions {
  if (!takesLocks(request.branchType)) return { lockWaitMs: 0, holdsRowLocks: false }
  return readLockOptions(request.applicationData)
}
