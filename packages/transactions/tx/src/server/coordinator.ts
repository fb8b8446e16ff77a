/**
 * The coordinator's shell: supplies the pure core with time, ids, the journal and timers, and
 * carries out its effects. A process has one shell, to which the sessions pass their requests.
 *
 *     request ─► command ─► journal ─► apply ─► response
 *                                        └► effects ─► phase two calls, woken waiters, timers
 *
 * Every acknowledged change is durable, except the end of a committed branch (early-ends.ts). When
 * the disk is full, new work is refused, but running transactions can still end. After a failed
 * flush, everything is refused and `onFailed` is called.
 */
import {
  messageOf,
  numberOptions,
  silentMeter,
  type Clock,
  type Service,
  type SetteeError,
  type Timer,
} from '@settee/kit/internal'
import {
  createReplica,
  type ProposeOptions,
  type Replica,
  type ReplicaStats,
} from '@settee/journal/internal'
import type { TransactionArchive } from '../admin/archive.ts'
import type {
  BranchOutcome,
  CarriedCommitCommand,
  Command,
  RegisterBranchCommand,
} from '../core/commands.ts'
import { findLockConflict, pendingWork, statusOf } from '../core/coordinator.ts'
import { IdSequence, instantOf, type IdGap } from '../core/id-sequence.ts'
import type { LockQueue } from '../core/lock-queue.ts'
import { createCoordinatorMachine, type CoordinatorMachine } from '../core/machine.ts'
import {
  failedOutcome,
  findOutcomeWithoutCall,
  PhaseTwo,
  type BranchCall,
} from '../core/phase-two.ts'
import { branchNotStored, type LockConflict } from '../core/refusal.ts'
import { Registrar, type Registration, type RegisterRequest } from '../core/registrar.ts'
import type { CommandResult, Effect } from '../core/result.ts'
import type { CoordinatorState } from '../core/state.ts'
import { badOption } from '../errors.ts'
import type { CarriedBranch } from '../protocol/carried.ts'
import { GlobalStatus } from '../protocol/status.ts'
import { Begins, type BeginReply, type BeginRequest } from './begins.ts'
import { ConcurrentCommits } from './concurrent-commits.ts'
import { limitTable, type CoordinatorShellOptions } from './coordinator-options.ts'
import { createCoordinatorTime, LeaderTimeEstimate } from './coordinator-time.ts'
import { DependentCommits } from './dependent-commits.ts'
import { chooseEndOptions } from './early-ends.ts'
import { notExecuted } from './failures.ts'
import { LargeContexts } from './large-contexts.ts'
import { OperatorActions } from './operator-actions.ts'
import { SettleWaiters, type Reply } from './settle-waiters.ts'
import { SnapshotRequests } from './snapshot-requests.ts'
import { postponePresumedEnds } from './xa-presumption.ts'
import { StepMetrics } from '../metrics.ts'
import { txMessageCatalog } from '../message-catalog.ts'

/** The delay before a command that a busy or full journal refused is proposed again, in ms. */
const journalBusyPauseMs = 100
/** How often a coordinator on hold looks whether the hold has ended, in ms. */
const holdPollMs = 250
/** Error texts are truncated, so this many outcomes always fit into one journal record. */
const maxOutcomesPerCommand = 1000
/** Only transactions that have begun may use the space that is left on a full disk. */
const newWork: ProposeOptions = { reserve: false }
const runningWork: ProposeOptions = { reserve: true }

export class CoordinatorShell implements Service {
  readonly name = 'tx'
  readonly operatorActions: OperatorActions
  readonly begins: Begins
  readonly dependentCommits: DependentCommits
  readonly snapshots: SnapshotRequests
  readonly #options: CoordinatorShellOptions
  readonly #clock: Clock
  /** Returns the coordinator's time. It is replaced when this process becomes the leader. */
  #now: () => number
  readonly #machine: CoordinatorMachine
  readonly #replica: Replica<Command, CommandResult>
  readonly #phaseTwo: PhaseTwo
  readonly #registrar: Registrar
  readonly #largeContexts: LargeContexts
  readonly #settleWaiters: SettleWaiters
  /** Undefined without a meter, which saves the clock reads. */
  readonly #metrics: StepMetrics | undefined
  readonly #outcomes: BranchOutcome[] = []
  readonly #concurrentCommits = new ConcurrentCommits((outcome) => this.#onOutcome(outcome))
  readonly #leaderTime: LeaderTimeEstimate
  #ids = new IdSequence(0)
  #idGap: IdGap | undefined
  /** When the time was last taken from the wall clock without journaling the jump, in ms. */
  #startedAt = -Infinity
  #timer: Timer | undefined
  #timerDueAt = Infinity
  #version = 0
  #isRunning = false
  #isLeading = false

  /** Throws SETTEE_TX_BAD_OPTION. */
  constructor(options: CoordinatorShellOptions) {
    const limits = numberOptions('', options, limitTable, badOption)
    this.#options = options
    this.#clock = options.clock
    this.#now = () => options.clock.now()
    const { meter = silentMeter } = options
    this.#metrics = meter === silentMeter ? undefined : new StepMetrics(meter, options.clock)
    this.#machine = createCoordinatorMachine(options.core)
    this.#leaderTime = new LeaderTimeEstimate(options.clock)
    const apply = (command: Command, index: number): CommandResult => {
      this.#version++
      if (!this.#isLeading) this.#leaderTime.see(command.now)
      return this.#machine.apply(command, index)
    }
    this.#replica = createReplica<Command, CommandResult>({
      journal: options.journal,
      machine: { ...this.#machine, apply },
      clock: options.clock,
      random: options.random,
      snapshotEveryBytes: limits.snapshotEveryBytes,
      onLead: () => this.#resume(),
      onFollow: () => this.#resign(),
      onFailed: (error) => this.#fail(error),
    })
    const { archive } = options
    if (archive !== undefined) this.#replica.observe(archive)
    this.state.onFinished = archive?.add.bind(archive)
    this.state.onErased = archive?.erase.bind(archive)
    this.#phaseTwo = new PhaseTwo(this.#machine.state, options.phaseTwo)
    const ports = {
      now: () => this.#now(),
      propose: (command: RegisterBranchCommand, done: Reply) =>
        this.#propose(command, done, newWork),
      nextId: () => this.#ids.next(this.#now()),
      onWait: () => this.#runDueWork(),
    }
    this.#registrar = new Registrar(this.#machine.state, ports, options.lockQueue)
    this.operatorActions = new OperatorActions({
      state: this.#machine.state,
      phaseTwo: this.#phaseTwo,
      now: ports.now,
      propose: (command, done) => this.#propose(command, done),
      pump: ports.onWait,
    })
    this.begins = new Begins({
      ...limits,
      state: this.state,
      now: ports.now,
      takeIds: (now, count) => this.#ids.nextBlock(now, count),
      propose: (command, done, how) => this.#propose(command, done, how),
      whenDurable: (done) => this.#replica.whenDurable!(done, { linger: true }),
      address: options.address,
      isHeld: options.isHeld ?? (() => false),
      metrics: this.#metrics,
    })
    this.#largeContexts = this.#createLargeContexts(limits.maxContextMemoryBytes)
    this.dependentCommits = this.#createDependentCommits()
    this.snapshots = this.#createSnapshotRequests()
    this.#settleWaiters = new SettleWaiters({
      clock: options.clock,
      limitMs: limits.settleWaitMs,
      statusOf: (xid) => statusOf(this.state, xid),
    })
  }

  #createLargeContexts(maxTotalBytes: number): LargeContexts {
    return new LargeContexts({
      state: this.state,
      maxTotalBytes,
      hasFormat6: () => this.hasFormat6,
      register: (registration) => this.#registrar.register(registration),
    })
  }

  #createDependentCommits(): DependentCommits {
    return new DependentCommits({
      state: this.state,
      lockQueue: this.#registrar.queue,
      clock: this.#clock,
      now: () => this.#now(),
      propose: (command, done) => this.#propose(command, done),
      rollback: (xid, reason, done) => this.rollback(xid, reason, done),
      canCommitJointly: () => this.hasFormat6,
    })
  }

  #createSnapshotRequests(): SnapshotRequests {
    return new SnapshotRequests({
      state: this.state,
      phaseTwo: this.#phaseTwo,
      clock: this.#clock,
      random: this.#options.random,
      confirm: (done) => (this.#isLeading ? this.confirm(done) : done(notLeading())),
      pump: () => this.#runDueWork(),
    })
  }

  /** The committed state; read-only for callers. */
  get state(): CoordinatorState {
    return this.#machine.state
  }
  get hasFormat6(): boolean {
    return this.#options.hasFormat6?.() ?? true
  }
  get archive(): TransactionArchive | undefined {
    return this.#options.archive
  }
  /** The retry schedule of phase two. */
  get schedule(): PhaseTwo {
    return this.#phaseTwo
  }
  get lockWaiterCount(): number {
    return this.#registrar.waiterCount
  }
  /** The registrations that wait for locks; read-only for callers. */
  get lockQueue(): LockQueue<Registration> {
    return this.#registrar.queue
  }
  /** Increases with every change of {@link state}. */
  get version(): number {
    return this.#version
  }
  /** The current time on the clock that commands use, in ms. */
  now(): number {
    return this.#now()
  }
  stats(): ReplicaStats {
    return this.#replica.stats()
  }

  /** Recovers the state, then resumes pending work. */
  start(): Promise<void> {
    return this.#replica.start()
  }

  /** Stops accepting requests, and responds to all accepted ones. */
  async stop(): Promise<void> {
    this.#resign()
    await this.#replica.stop()
    this.#settleWaiters.settleAll()
    this.#registrar.refuseAll(notLeading())
  }

  /** Calls `done` once {@link state} is known to contain every decision made before this call. */
  confirm(done: (error?: SetteeError) => void): void {
    const { journal } = this.#options
    if (journal.confirm === undefined) done()
    else if (this.#isLeading) journal.confirm(done)
    else done(notLeading())
  }

  /** @param address the address at which the client connected; part of the xid. */
  begin(request: BeginRequest, reply: BeginReply, address?: string): void {
    this.begins.begin(request, reply, address)
  }

  /**
   * Registers a branch. A request that may wait is answered when it has its locks, when it times
   * out, or when waiting can no longer succeed.
   */
  registerBranch(
    request: RegisterRequest,
    reply: Registration['reply'],
    isCallerOpen: () => boolean,
  ): void {
    const branchId = this.#ids.next(this.#now())
    const laneRefusal = this.#phaseTwo.lanes.shortageOf(request)
    if (laneRefusal !== undefined) {
      return this.#withTiming(reply)(
        branchNotStored({ ...request, branchId }, laneRefusal),
        undefined,
        branchId,
      )
    }
    this.#largeContexts.register({
      request,
      branchId,
      reply: this.#withTiming(reply),
      isCallerOpen,
    })
  }

  #withTiming(reply: Registration['reply']): Registration['reply'] {
    const metrics = this.#metrics
    if (metrics === undefined) return reply
    const startMs = metrics.start()
    return (refusal, error, branchId) => {
      metrics.registered(startMs, refusal, error)
      reply(refusal, error, branchId)
    }
  }

  /**
   * Returns the conflict if a transaction other than `xid` holds one of the rows, and otherwise
   * null.
   */
  findLockConflict(xid: string, resourceId: string, lockKeys: string): LockConflict | null {
    return findLockConflict(this.state, { xid, resourceId, lockKeys })
  }

  /** See {@link Registrar.giveWay}. */
  giveWay(...notice: Parameters<Registrar['giveWay']>): void {
    this.#registrar.giveWay(...notice)
  }

  statusOf(xid: string): GlobalStatus {
    return statusOf(this.state, xid)
  }

  reportBranch(
    report: Omit<Extract<Command, { kind: 'reportBranch' }>, 'kind' | 'now'>,
    reply: Reply,
  ): void {
    this.#propose({ kind: 'reportBranch', ...report, now: this.#now() }, (error, result) => {
      reply(error, result)
      this.snapshots.update(report.xid)
    })
  }

  withdrawBranch(xid: string, branchId: number, reply: Reply): void {
    this.#propose({ kind: 'withdrawBranch', xid, branchId, now: this.#now() }, reply)
  }

  globalReport(xid: string, status: GlobalStatus, reply: Reply): void {
    this.#propose({ kind: 'globalReport', xid, status, now: this.#now() }, reply)
  }

  /** Replies when phase two has finished, has failed for the first time, or takes too long. */
  commit(xid: string, reply: Reply): void {
    this.#propose({ kind: 'commit', xid, now: this.#now() }, (error, result) =>
      this.#replyWhenSettled(xid, error, result, reply),
    )
  }

  /** Registers `carried` and commits, or does neither. Replies like {@link commit}. */
  commitCarrying(
    request: Pick<CarriedCommitCommand, 'xid' | 'clientId' | 'isTrusted'>,
    carried: readonly CarriedBranch[],
    reply: Reply,
  ): void {
    const now = this.#now()
    const branches = carried.map((branch) => ({ ...branch, branchId: this.#ids.next(now) }))
    const done: Reply = (error, result) => this.#replyWhenSettled(request.xid, error, result, reply)
    this.#propose({ kind: 'carriedCommit', ...request, branches, now }, done, newWork)
  }

  /**
   * Replies like {@link commit}.
   *
   * @param reason the transaction manager's reason; may be empty.
   */
  rollback(xid: string, reason: string, reply: Reply): void {
    this.#propose({ kind: 'rollback', xid, reason, now: this.#now() }, (error, result) =>
      this.#replyWhenSettled(xid, error, result, reply),
    )
  }

  /** Proposes an operator's repair. The result has a refusal if the branch is not repairable. */
  repairBranch(
    request: Omit<Extract<Command, { kind: 'repairBranch' }>, 'kind' | 'now'>,
    reply: Reply,
  ): void {
    this.#propose({ kind: 'repairBranch', ...request, now: this.#now() }, reply)
  }

  /**
   * A resource manager has connected: the branches that wait for the resource are retried
   * immediately.
   */
  resourceAvailable(resourceId: string): void {
    if (!this.#isRunning) return
    this.#phaseTwo.resourceAvailable(resourceId, this.#now())
    this.#runDueWork()
  }

  /** Sends the batched AT commits now, because a resource manager is about to disconnect. */
  releaseBatch(): void {
    this.#phaseTwo.releaseBatch?.()
    this.#runDueWork()
  }

  /** After a loss of records, in which a reserved xid may have committed. It must not get a second outcome. */
  dropReservations(done: (error: SetteeError | undefined) => void): void {
    if (this.state.reservations.blocks.length === 0) done(undefined)
    else this.#propose({ kind: 'dropReservations', now: this.#now() }, done)
  }

  /** See {@link IdSequence.hasSkipped}. */
  hasSkipped(instant: number): boolean {
    return this.#isLeading && this.#ids.hasSkipped(instant)
  }

  /** From the last recovered id until this process became the leader; undefined before that. */
  get idGap(): IdGap | undefined {
    return this.#idGap
  }

  /** Called when the state is recovered and this process becomes the leader. */
  #resume(): void {
    const after = instantOf(this.state.lastId)
    this.#ids = new IdSequence(this.state.lastId)
    this.#now = createCoordinatorTime(this.#clock, instantOf(this.state.lastId))
    this.#isRunning = true
    this.#isLeading = true
    this.begins.recoveredId = this.state.lastId
    const hasTimeouts = this.state.transactions.size + this.state.reservations.blocks.length > 0
    if (this.#options.journal.confirm !== undefined && hasTimeouts) {
      this.#now = this.#leaderTime.takeOver(instantOf(this.state.lastId), this.#skipTime)
    } else {
      this.#startedAt = this.#now()
    }
    this.#idGap = { after, before: this.#now() }
    if (this.#options.journal.followsLoss === true) this.dropReservations(ignoreReply)
    this.#phaseTwo.recover()
    this.snapshots.lead()
    for (const xid of pendingWork(this.state).ending) {
      const reason = txMessageCatalog.format('tx.restart')
      this.#propose({ kind: 'resume', xid, now: this.#now(), reason }, ignoreReply)
    }
    this.#runDueWork()
    this.#options.onLead?.()
  }

  /**
   * Returns whether the journal accepted the jump. A synchronous result is enough: a journal either
   * refuses a command synchronously, or fails it together with all later commands.
   */
  readonly #skipTime = (now: number, skippedMs: number): boolean => {
    let isAccepted = true
    this.#propose(
      { kind: 'skipTime', skippedMs, now },
      (error) => (isAccepted = error === undefined),
    )
    return isAccepted
  }

  #resign(): void {
    this.#isRunning = false
    this.#isLeading = false
    this.#timer?.cancel()
    this.dependentCommits.refuseAll(notLeading())
    this.snapshots.resign(notLeading())
  }

  /** The journal has failed: fails all waiting requests. */
  #fail(error: SetteeError): void {
    this.#isRunning = false
    this.#timer?.cancel()
    this.#settleWaiters.refuseAll(error)
    this.dependentCommits.refuseAll(error)
    this.snapshots.resign(error)
    this.#registrar.refuseAll(error)
    this.#options.onFailed(error)
  }

  #propose(command: Command, reply: Reply, options = runningWork): void {
    if (!this.#isLeading) return reply(notLeading(), undefined)
    this.#replica.propose(
      command,
      (error, result) => {
        if (result !== undefined) {
          const hasWaited = command.kind === 'registerBranch' && command.lockWaitedMs > 0
          if (hasWaited && result.refusal === null) this.#metrics?.waited(command.lockWaitedMs)
          const effect = result.effects[0]
          if (effect?.kind === 'reservationUsed')
            this.begins.onReservationUsed(effect.transaction, effect.callerHash, command.now)
          // Send the response before applying the effects, so that the client learns of the command
          // before its consequences.
          reply(undefined, result)
          this.#applyEffects(result.effects)
        } else {
          reply(error, undefined)
        }
      },
      options,
    )
  }

  #applyEffects(effects: readonly Effect[]): void {
    if (effects.length === 0) return
    const now = this.#now()
    this.#phaseTwo.handle(effects, now)
    this.#registrar.handle(effects)
    this.dependentCommits.reconsider()
    for (const effect of effects) {
      if (effect.kind === 'attempted' || effect.kind === 'settled')
        this.snapshots.update(effect.xid)
      if (effect.kind === 'settled') this.#settleWaiters.settle(effect.xid, effect.status)
      else if (effect.kind === 'drive' && this.#phaseTwo.isDelayedByOthers(effect.xid)) {
        // The commit is decided, so its manager need not wait for another transaction's failures.
        this.#settleWaiters.settle(effect.xid, statusOf(this.state, effect.xid))
      }
    }
    this.#runDueWork()
  }

  // ---- phase two and time -----------------------------------------------------------------

  /** Runs the due timeouts and calls, and sets the timer for the next due time. */
  #runDueWork(): void {
    if (!this.#isRunning) return
    const now = this.#now()
    const isHeld = this.#options.isHeld?.() === true
    if (!isHeld) this.#runPhaseTwo(now)
    if (this.#registrar.nextDueAt <= now) this.#registrar.expire(now)
    const dueAt = isHeld ? now + holdPollMs : this.#phaseTwo.nextDueAt
    this.#setTimer(Math.min(dueAt, this.#registrar.nextDueAt), now)
  }

  #runPhaseTwo(now: number): void {
    for (const xid of this.#phaseTwo.takeTimeouts(now)) this.#timeOut(xid, now)
    if (this.#phaseTwo.nextDueAt <= now) {
      for (const call of this.#phaseTwo.takeCalls(now)) this.#call(call)
    }
  }

  #setTimer(dueAt: number, now: number): void {
    if (this.#timer !== undefined && this.#timerDueAt <= dueAt) return
    this.#timer?.cancel()
    this.#timer = undefined
    if (dueAt === Infinity) return
    this.#timerDueAt = dueAt
    this.#timer = this.#clock.after(Math.max(dueAt - now, 1), () => {
      this.#timer = undefined
      this.#runDueWork()
    })
  }

  #timeOut(xid: string, now: number): void {
    this.#propose({ kind: 'timeOut', xid, now }, (error) => {
      // The journal is busy or full. Reschedule the timeout, because otherwise it would never
      // become due again.
      if (error?.retryable === true) this.#phaseTwo.postponeTimeout(xid, now + journalBusyPauseMs)
    })
  }

  #call(call: BranchCall): void {
    const outcomeWithoutCall = findOutcomeWithoutCall(call)
    if (outcomeWithoutCall !== undefined) return this.#onOutcome(outcomeWithoutCall)
    const startMs = this.#metrics?.start() ?? 0
    const onOutcome = this.#concurrentCommits.add(call)
    let isDone = false
    const done = (outcome: BranchOutcome): void => {
      if (isDone) return
      isDone = true
      this.#metrics?.attempted(startMs, call, outcome.status)
      onOutcome(outcome)
    }
    try {
      this.#options.callBranch(call, done)
    } catch (error) {
      done(failedOutcome(call, messageOf(error)))
    }
  }

  /** Outcomes that arrive together become one command. */
  #onOutcome(outcome: BranchOutcome): void {
    this.#outcomes.push({ ...outcome, error: this.state.clip(outcome.error) })
    if (this.#outcomes.length === 1) queueMicrotask(this.#proposeOutcomes)
  }

  readonly #proposeOutcomes = (): void => {
    const outcomes = this.#outcomes.splice(0, maxOutcomesPerCommand)
    if (this.#outcomes.length > 0) queueMicrotask(this.#proposeOutcomes)
    if (!this.#isRunning) return
    const command = { kind: 'branchesEnded', outcomes, now: this.#now() } as const
    const done: Reply = (error) => {
      // The journal is busy or full. The core still counts the calls as in flight, so propose the
      // outcomes again.
      if (error?.retryable !== true) return
      this.#clock.after(journalBusyPauseMs, () => {
        for (const outcome of outcomes) this.#onOutcome(outcome)
      })
    }
    const options = chooseEndOptions(this.state, outcomes)
    this.#propose(postponePresumedEnds(this.state, command, this.#startedAt), done, options)
  }

  #replyWhenSettled(
    xid: string,
    error: SetteeError | undefined,
    result: CommandResult | undefined,
    reply: Reply,
  ): void {
    const status = result?.status
    const isInProgress = status === GlobalStatus.Committing || status === GlobalStatus.Rollbacking
    if (isInProgress) this.#settleWaiters.add(xid, reply)
    else reply(error, result)
  }
}

const notLeading = (): SetteeError =>
  notExecuted('this coordinator is stopping, or is not the leader')

function ignoreReply(): void {}
