/**
 * The scheduler without its sockets: connects the pure core to the clock and the journal.
 *
 *     enqueues, operators ────────┐
 *     clock ─► Planner ── fire ───┼─► JournalWriter ─► State ─► WorkerRegistry ─► workers
 *              Dispatcher ─ start ┘                      │            │
 *                  ▲─────────────────── ready runs ──────┴── ends ────┘
 */
import type { AppContext } from '@settee/boot/internal'
import type { Replica } from '@settee/journal/internal'
import type { RowStore } from '@settee/journal/internal/tables'
import {
  openAccess,
  type Access,
  isSetteeError,
  runRequest,
  type Clock,
  type Logger,
  type Random,
  type Timer,
} from '@settee/kit/internal'
import { idOfCall } from '../core/call-ids.ts'
import type { Content } from '../core/commands.ts'
import { Dispatcher } from '../core/dispatcher.ts'
import { Forecast } from '../core/forecast.ts'
import { withIds } from '../core/kept-ids.ts'
import { findIdShortage, totalShortageOf, shortageOf, type Limits } from '../core/limits.ts'
import { Planner } from '../core/planner.ts'
import { allRights, Roster } from '../core/roster.ts'
import { type Firing, type Job, type State, type StateListener } from '../core/state.ts'
import { jobError, movedError } from '../errors.ts'
import { measureScheduler, type Measures } from '../metrics.ts'
import { checkCall, findNewFeature } from '../protocol/call.ts'
import { isWorkflowJob, managerOf, parseJobName } from '../protocol/job-name.ts'
import type { Call, WorkerApi } from '../protocol/worker-api.ts'
import { startAlignedTimer } from './aligned-timer.ts'
import { Catalog } from './catalog.ts'
import { markFiring } from './run-keys.ts'
import { WorkerRegistry } from './worker-registry.ts'
import { Durables } from './durables.ts'
import { EagerStarts } from './eager-starts.ts'
import { Eviction } from './eviction/eviction.ts'
import type { EvictionTuning } from './eviction/ports.ts'
import { ImmediateStarts } from './immediate-starts.ts'
import { findScheduleDenial } from './job-access.ts'
import { WorkflowHistories } from '../histories/server/histories.ts'
import { JobChanges } from './job-changes.ts'
import { JobReads } from './job-reads.ts'
import { KeyedEnqueues } from './keyed-enqueues.ts'
import { Schedules } from './schedules.ts'
import { JobFirings } from './job-firings.ts'
import { KnownIds } from './known-ids.ts'
import { createMachine } from './machine.ts'
import { ManagedJobs } from './managed-jobs.ts'
import { MissedTimes } from './missed-times.ts'
import { OpenWork } from './open-work.ts'
import type { PartitionPeers } from './partition-peers.ts'
import { Permits } from './permits/permits.ts'
import { AttemptLogs } from './attempt-logs.ts'
import { Receipts } from './receipts.ts'
import type { Claim } from './scheduler-core.ts'
import { shareGauges } from './shared-gauges.ts'
import { JournalWriter } from './journal-writer.ts'
import { logFiring } from './log-firing.ts'
import { noHooks, singlePartition, type PartitionHooks, type Partitioning } from './partitioning.ts'

export type SchedulerContext = Pick<
  AppContext,
  'clock' | 'random' | 'log' | 'meter' | 'replicate'
> &
  Partial<Pick<AppContext, 'access'>> & {
    readonly partitioning?: Partitioning
    /** Whether the installation may store what needs this format version. Default: true. */
    readonly hasFormatVersion?: (version: number) => boolean
    /** While it returns true, work is accepted and changed, but nothing fires or starts. */
    readonly isHeld?: () => boolean
    /** Returns the table for waiting firings. Without one, they all stay in memory. */
    readonly openRows?: (replica: Replica<never, unknown>) => RowStore | undefined
  }

export interface SchedulerLimits extends Limits {
  /** A worker is declared dead after this long without a request. */
  readonly silenceMs: number
  /** How many enqueue ids are remembered. It must be the same every time a journal is opened. */
  readonly rememberedCalls?: number
  readonly evictionTuning?: Partial<EvictionTuning>
}

/** The sweep interval, which is also the longest that a clock jump goes unnoticed. */
const sweepIntervalMs = 500
/**
 * How long to wait for workers to reconnect after a restart. Without this wait, the first worker to
 * reconnect would get every shard of a job with `shards: 'all'`, and its declarations would
 * override those of newer workers.
 */
const warmUpMs = 2000
/** How many due times are processed before yielding to the event loop. */
const planBudget = 1000
/**
 * The steady time is written to the journal at this interval, so a restart extends pauses and
 * timeouts by at most this long.
 */
const steadyTimeWriteIntervalMs = 10_000

export class Scheduler {
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  readonly limits: SchedulerLimits
  readonly state: State
  readonly replica: Pick<Replica<unknown, unknown>, 'observe'>
  readonly writer: JournalWriter
  readonly forecast: Forecast
  readonly immediateStarts: ImmediateStarts = new ImmediateStarts(this)
  readonly eagerStarts: EagerStarts = new EagerStarts(this)
  /** The handlers that other partitions can call, by a name such as `saga.list`. */
  readonly services = new Map<string, (request: never) => unknown>()
  readonly roster = new Roster()
  readonly attemptLogs = new AttemptLogs()
  readonly catalog = new Catalog(this)
  readonly hasFormatVersion: (version: number) => boolean
  readonly isHeld: () => boolean
  readonly knownIds: KnownIds = new KnownIds(this)
  readonly durables: Durables = new Durables(this)
  readonly histories: WorkflowHistories = new WorkflowHistories(this)
  readonly receipts = new Receipts(this)
  readonly openWork: OpenWork = new OpenWork(this)
  readonly jobFirings: JobFirings = new JobFirings(this)
  readonly jobReads: JobReads = new JobReads(this)
  readonly jobChanges: JobChanges = new JobChanges(this)
  readonly keyedEnqueues: KeyedEnqueues = new KeyedEnqueues(this)
  readonly schedules: Schedules = new Schedules(this)
  readonly eviction: Eviction
  readonly permits: Permits
  /** Each returns ended firings whose rows must stay, because an archive has yet to read them. */
  readonly rowHolders = new Set<() => Iterable<Firing>>()
  readonly missedTimes = new MissedTimes(this)
  readonly managedJobs = new ManagedJobs(this)
  /** Whether this is a partition other than 0, which gets its job definitions from that one. */
  readonly isSecondary: boolean
  readonly partitioning: PartitionHooks
  /** Closes the connections that were accepted while there was only one partition. */
  disconnectClients?: () => void
  dispatcher!: Dispatcher
  #planner!: Planner
  readonly #findPeers: Partitioning['findPeers']
  readonly #workers = new WorkerRegistry(this)
  readonly #measures: Measures
  readonly #access: Access
  /** Why each schedule has not fired at its last attempt, if its owner lacked the right. */
  readonly #stoppedSchedules = new WeakMap<Job, string>()
  #steadyBaseMs = 0
  #warmUpEndMs = 0
  #isRunning = false
  #isStepScheduled = false
  /** True until the planner's decisions are applied. */
  #isPlanning = false
  #sweepTimer: Timer | undefined
  #alarm: { readonly atMs: number; readonly timer: Timer } | undefined

  constructor(
    {
      clock,
      random,
      log,
      meter,
      replicate,
      access = openAccess,
      openRows,
      hasFormatVersion = () => true,
      isHeld = () => false,
      partitioning = singlePartition,
    }: SchedulerContext,
    limits: SchedulerLimits,
  ) {
    this.#access = access
    this.hasFormatVersion = hasFormatVersion
    this.isHeld = isHeld
    this.partitioning = { ...noHooks, ...partitioning }
    this.disconnectClients = () => partitioning.disconnectClients?.()
    this.#findPeers = () => partitioning.findPeers()
    this.isSecondary = partitioning.index > 0
    const machine = createMachine(limits.rememberedCalls)
    this.clock = clock
    this.random = random
    this.log = log
    this.limits = limits
    this.state = machine.state
    const sharedMeter = shareGauges(this, meter)
    this.#measures = measureScheduler(sharedMeter, this.state, this.roster)
    const stamp = () => ({ at: this.now, steadyMs: this.steadyMs })
    const replica = replicate(machine)
    this.replica = replica
    const forecast = (this.forecast = new Forecast(this.state, () => this.now))
    this.writer = new JournalWriter({ replica, stamp, wake: this.wake, forecast })
    this.permits = new Permits(this, meter)
    this.eviction = new Eviction(this, {
      store: openRows?.(replica),
      tuning: limits.evictionTuning,
      meter: sharedMeter,
      rowHolders: this.rowHolders,
      onLoaded: this.#onLoaded,
    })
  }

  get now(): number {
    return Math.max(Math.floor(this.clock.now()), 0)
  }

  /** The scheduler's total running time, across restarts. */
  get steadyMs(): number {
    return Math.floor(this.#steadyBaseMs + this.clock.monotonic())
  }

  /** Undefined while there is only one partition. */
  get peers(): PartitionPeers | undefined {
    return this.state.partition && this.#findPeers()
  }

  get isRunning(): boolean {
    return this.#isRunning
  }

  get isWarming(): boolean {
    return this.steadyMs < this.#warmUpEndMs
  }

  get mayStartWork(): boolean {
    return !this.isWarming && !this.isHeld()
  }

  /** Call this after the journal has been replayed. */
  start(): void {
    const { state, roster, limits, writer, catalog } = this
    const ports = { state, roster, limits, decide: writer.decide, timetableOf: catalog.timetableOf }
    const { isRewinding } = catalog
    this.#planner = new Planner({ ...ports, mayFire: this.#mayFire, isRewinding })
    this.dispatcher = new Dispatcher({
      ...ports,
      permits: this.permits.runs,
      isLoaded: (one) => this.eviction.mayStart(one),
    })
    this.#steadyBaseMs = state.steadyMs - Math.floor(this.clock.monotonic())
    this.#warmUpEndMs = state.jobs.size === 0 || this.isSecondary ? 0 : state.steadyMs + warmUpMs
    this.missedTimes.start()
    this.#workers.start()
    for (const job of state.jobs.values()) this.managedJobs.review(job)
    state.listeners.add(this.#listener)
    this.#isRunning = true
    this.eviction.start()
    this.permits.start()
    this.#sweepTimer = this.clock.after(sweepIntervalMs, this.#sweep)
  }

  /**
   * Stops deciding, and flushes earlier decisions. Runs continue, and are reported after the
   * restart.
   */
  async stop(): Promise<void> {
    const durable = this.writer.pendingCount > 0 ? this.writer.durable() : undefined
    this.#isRunning = false
    this.#sweepTimer?.cancel()
    this.#alarm?.timer.cancel()
    this.eviction.stop()
    this.permits.stop()
    this.writer.flush(true)
    this.writer.refusal = jobError('SETTEE_JOB_CLOSED', 'the scheduler is stopping')
    this.#workers.close()
    this.durables.sweep(Infinity)
    this.jobReads.sweep(Infinity)
    this.histories.sweep(Infinity)
    await durable?.catch(() => {})
  }

  /** @param worker a unique id that stays the same while the worker's process runs. */
  workerApiOf(worker: string, silenceMs = this.limits.silenceMs, rights = allRights): WorkerApi {
    return {
      join: (profile) => this.#workers.join(worker, silenceMs, profile, rights),
      poll: (heldRuns) => this.#workers.poll(worker, heldRuns),
      report: (report) => this.#workers.report(worker, report, rights),
    }
  }

  /** Call this when the rights of a worker may have changed. Running attempts continue. */
  reviewRights(): void {
    this.roster.version++
    this.wake()
  }

  readonly #mayFire = (job: Job): boolean => {
    const denial = findScheduleDenial(this.#access, job)
    if (denial === undefined) this.#stoppedSchedules.delete(job)
    else this.#stoppedSchedules.set(job, denial)
    return denial === undefined
  }

  /** Returns why a due time of the job waits for a right of the schedule's owner. */
  findStopReason(job: Job): string | undefined {
    return job.plan === 'due' ? this.#stoppedSchedules.get(job) : undefined
  }

  leave(worker: string): void {
    this.#workers.leave(worker)
  }

  /** Throws SETTEE_JOB_REFUSED while release 0.4.0 may still have to read what is stored. */
  readonly requireFormat = (feature: string): void => {
    if (this.hasFormatVersion(6)) return
    throw jobError(
      'SETTEE_JOB_REFUSED',
      `${feature} needs format version 6; upgrade all nodes, and then run settee format raise`,
    )
  }

  /**
   * Resolves with the id of the firing once the firing is durable. The id is negative if the call has
   * joined the firing that holds its key.
   */
  async enqueue(call: Call, cause: 'call' | 'person' = 'call', claim?: Claim): Promise<number> {
    const { state, limits } = this
    const { job: name, id: key, payload, delayMs, priority } = call
    if (isWorkflowJob(name)) {
      await this.histories.launch(call, undefined, cause)
      return idOfCall(state, name, key)!
    }
    checkCall(call)
    const feature = managerOf(name) === undefined ? findNewFeature(call) : undefined
    if (feature !== undefined) this.requireFormat(feature)
    // The command recognises only the most recent ids, so that all nodes decide alike.
    const existingId = idOfCall(state, name, key)
    if (existingId !== undefined) return existingId
    try {
      const job = state.jobs.get(name)
      if (job === undefined) this.catalog.checkJobLimit(name)
      const shortage =
        job === undefined ? totalShortageOf(state, limits) : shortageOf(state, limits, job)
      if (!this.keyedEnqueues.wouldJoin(call)) this.eviction.blocks.admit(name, cause, shortage)
      const idShortage = findIdShortage(state, limits, this.steadyMs)
      if (idShortage !== '') throw jobError('SETTEE_JOB_FULL', idShortage)
      const at = Math.max(call.at, delayMs === 0 ? 0 : this.now + delayMs)
      const content = {
        job: name,
        cause,
        key,
        payload,
        trace: markFiring(call),
        at,
        priority,
      }
      const { isSibling } = parseJobName(name)
      const kind = isSibling ? 'callSibling' : 'call'
      const command = withIds(content, this.knownIds.listForStart(call))
      const id = await (call.keying === undefined
        ? this.immediateStarts.submit(kind, command, claim)
        : this.keyedEnqueues.submit({ ...command, keying: call.keying }))
      if (id === 0) throw movedError(key)
      return id
    } catch (error) {
      if (!isSetteeError(error, 'SETTEE_JOB_FULL')) throw error
      return await this.#refuseUnlessStored(call, error)
    }
  }

  /**
   * Throws the refusal only if it is certain that nothing was stored, because an earlier attempt of
   * a retried enqueue may have stored the firing.
   */
  async #refuseUnlessStored({ job, id }: Call, refusal: Error): Promise<number> {
    const { state, writer } = this
    const isSettled =
      writer.pendingCount === 0 ||
      (await writer.durable().then(
        () => true,
        () => false,
      ))
    const existingId = idOfCall(state, job, id)
    if (existingId !== undefined) return existingId
    const isSame = (one: Content<'call'>): boolean => one.key === id && one.job === job
    const isOutcomeUnknown =
      !isSettled &&
      (['call', 'callSibling', 'callKeyed'] as const).some((kind) =>
        writer.isProposed(kind, isSame),
      )
    throw isOutcomeUnknown ? jobError('SETTEE_JOB_UNCONFIRMED', refusal.message) : refusal
  }

  /**
   * Schedules a single step for all changes in this turn of the event loop. The step runs outside
   * any request context.
   */
  readonly wake = (): void => {
    if (this.#isStepScheduled) return
    this.#isStepScheduled = true
    queueMicrotask(() => runRequest({}, this.#step, undefined, undefined))
  }

  readonly #step = (): void => {
    if (this.#isRunning) {
      if (this.writer.refusal === undefined) {
        if (this.mayStartWork) this.#planAndDispatch()
        this.writer.flush()
      }
      this.#workers.deliver()
    }
    this.#isStepScheduled = false
  }

  #planAndDispatch(): void {
    const { now, steadyMs, writer } = this
    const { leases } = this.state
    if (!this.#isPlanning) {
      const pendingCountBefore = writer.pendingCount
      this.#planner.step(now, planBudget)
      this.#isPlanning = writer.pendingCount > pendingCountBefore
      if (this.#isPlanning) writer.durable().then(this.#resumePlanning, this.#resumePlanning)
    }
    for (
      let run = leases.takeExpired(steadyMs);
      run !== undefined;
      run = leases.takeExpired(steadyMs)
    ) {
      if (run.stop === '') writer.decide('timeout', { run: run.offset, token: run.token })
      else this.#workers.abandon(run)
    }
    this.dispatcher.step(now, steadyMs)
    const waitMs = Math.min(
      this.#isPlanning ? Infinity : this.#planner.nextAt - now,
      leases.nextDueMs - steadyMs,
    )
    const atMs = steadyMs + waitMs
    if (waitMs > sweepIntervalMs || atMs >= (this.#alarm?.atMs ?? Infinity)) return
    this.#alarm?.timer.cancel()
    this.#alarm = { atMs, timer: this.clock.after(waitMs, this.#onAlarm) }
  }

  /**
   * Yields to the event loop before planning continues. An in-memory journal completes writes
   * within the same turn, and times may become due as fast as they are processed, so planning could
   * otherwise block the event loop.
   */
  readonly #resumePlanning = (): void => {
    setImmediate(() => {
      this.#isPlanning = false
      this.wake()
    })
  }

  readonly #onAlarm = (): void => {
    this.#alarm = undefined
    this.wake()
  }

  readonly #sweep = (): void => {
    const { state, writer } = this
    this.#sweepTimer = state.partition
      ? startAlignedTimer(this.clock, sweepIntervalMs, this.#sweep)
      : this.clock.after(sweepIntervalMs, this.#sweep)
    if (writer.refusal !== undefined) writer.flush()
    this.#workers.sweep(sweepIntervalMs)
    this.#planner.sweep()
    if (this.mayStartWork) this.dispatcher.stuckFirings.sweep()
    this.durables.sweep(this.steadyMs)
    this.jobReads.sweep(this.steadyMs)
    this.histories.sweep(this.steadyMs)
    this.eviction.sweep()
    this.permits.sweep(sweepIntervalMs)
    this.managedJobs.removeEnded()
    void this.catalog.reconcile()
    if (state.leases.open.size > 0 && this.steadyMs >= state.steadyMs + steadyTimeWriteIntervalMs)
      writer.durable().catch(() => {})
    this.wake()
  }

  readonly #listener: StateListener = {
    onJob: (job) => {
      this.catalog.unplanned.delete(job)
      this.#planner.plan(job)
      this.dispatcher.review(job)
      this.managedJobs.review(job)
      this.eviction.blocks.noteJob(job)
    },
    onCursor: (job) => this.#planner.plan(job),
    onFiring: (firing) => {
      this.#planner.defer(firing)
      this.eviction.note(firing)
      this.missedTimes.add(firing)
      this.managedJobs.review(firing.job)
      if (firing.history !== undefined) this.durables.notify(firing)
      this.histories.notify(firing)
      this.jobReads.notify(firing)
      this.#measures.countFiring(firing)
      logFiring(this.log, firing)
    },
    onRun: (run) => {
      if (run.phase !== 'leased') this.dispatcher.forget(run)
      else if (this.immediateStarts.confirm(run)) this.#workers.markGranted(run)
      else this.#workers.notify(run.consumer)
      if (run.firing.history !== undefined) this.histories.attempts.notify(run.firing)
      this.eviction.blocks.noteRun(run)
      this.#measures.countRun(run)
    },
    onSignal: (firing) => this.histories.attempts.notify(firing),
    onEntries: (firing, entries) => this.histories.requests.onEntries(firing, entries),
    onStub: (job, id) => this.eviction.noteStub(job, id),
    onBlocks: (job, cancelledCount) => {
      this.eviction.blocks.noteJob(job)
      this.managedJobs.review(job)
      this.#measures.countCancelled(cancelledCount)
    },
    onBlockRemoved: (block) => this.eviction.blocks.noteRemoved(block),
  }

  readonly #onLoaded = ({ runs }: Firing): void => {
    if (!this.#isRunning || runs.length === 0) return
    for (const run of runs) {
      if (run.phase === 'leased') this.#workers.notify(run.consumer)
      else this.dispatcher.resume(run)
    }
    this.wake()
  }
}
