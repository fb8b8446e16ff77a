/** The options of {@link createTx}. */
import {
  checkOptionNames,
  currentBusinessKey,
  currentContext,
  currentWork,
  durationRange,
  isSetteeError,
  numberOption,
  PendingWork,
  processLogger,
  runWithContext,
  silentMeter,
  silentTracer,
  systemClock,
  systemRandom,
  traceWork,
  type Access,
  type Clock,
  type Logger,
  type Meter,
  type OptionNames,
  type Random,
  type RequestContext,
  type SetteeError,
  type Span,
  type Tracer,
} from '@settee/kit/internal'
import { readTarget, TimerWheel, type AddressSource } from '@settee/wire/internal'
import { badOption, txError } from '../errors.ts'
import { MessageType, type GlobalStatus } from '../protocol/index.ts'
import { asksToCarry } from '../protocol/carried.ts'
import { asksForConstraintLocks } from '../protocol/constraint-lock.ts'
import { searchArchive } from '../protocol/global-end.ts'
import { asksForOffers, withdrawalOffer } from '../protocol/offers.ts'
import { encodeProof, proofAudience } from '../protocol/proof.ts'
import { joinName, maxNameLength } from '../protocol/transaction-name.ts'
import { parseXid } from '../protocol/xid.ts'
import {
  commitByXid,
  commitOrExplain,
  readStatus,
  rollBackByXid,
  type TransactionStatus,
} from './by-xid.ts'
import { CommitHolds } from './commit-holds.ts'
import { clientVersion, CoordinatorLink } from './coordinator-link.ts'
import { rollbackStatusOf } from './global-outcome.ts'
import { currentTurn, HeldBranches } from './held-branches.ts'
import { holdLocks } from './hold-locks.ts'
import { stepPropagation, type Propagation } from './propagation.ts'
import type { InternalResourceHost, TransactionHost } from './resource.ts'
import { ResourceManager, type ResourceManagerOptions } from './resource-manager.ts'
import { noteRollback, rollbackOutcomeFromError, type RollbackOutcome } from './rollback-outcome.ts'
import { describeRollbackReason } from './rollback-reason.ts'
import { interceptTransaction, openClients } from './step-hook.ts'
import type { BeforeCommit, OpenClient, TransactionInterceptor } from './step-hook.ts'
import { TransactionManager, type TransactionManagerOptions } from './transaction-manager.ts'
import { txMessageCatalog } from '../message-catalog.ts'

/** The application's name, its connection to the coordinator, and its defaults. */
export interface TxOptions
  extends TransactionManagerOptions, Omit<ResourceManagerOptions, 'onWarning'> {
  /**
   * The application's name. The coordinator uses it to find another process of the same
   * application.
   */
  readonly applicationId: string
  /** Default `default_tx_group`. */
  readonly transactionServiceGroup?: string
  /** `host:port` of the coordinator, or a source that looks it up. Default 127.0.0.1:8091. */
  readonly address?: AddressSource
  /** Identifies the process by its own token, whose revocation then closes the connections. */
  readonly access?: Pick<Access, 'proofFor'>
  /** Receives background errors, such as a refused registration. Default: `log`. */
  readonly onWarning?: (error: unknown) => void
  /** Default: the process's logger. */
  readonly log?: Logger
  readonly clock?: Clock
  readonly random?: Random
  /** Records a span for each transaction and its calls to the coordinator. Default: none. */
  readonly tracer?: Tracer
  /** Records the metrics of the databases. Default: none. */
  readonly meter?: Meter
}

/** The options of one global transaction. */
export interface TxRunOptions {
  /** The purpose of the transaction, shown to operators; at most 128 characters. */
  readonly name: string
  /** The time after which the coordinator rolls the transaction back, in ms. Default 60,000. */
  readonly timeoutMs?: number
  /** Default REQUIRED: joins the surrounding transaction, or begins one. */
  readonly propagation?: Propagation
  /**
   * In a step of a saga or workflow, a transaction commits at most once: a later attempt gets its
   * result, and `work` does not run. `key` distinguishes the transactions of a step that have the
   * same name, such as those of a loop. Outside a step it has no effect.
   */
  readonly key?: string | number | bigint | undefined
  /**
   * States that every attempt of the step runs the transactions of this name for the same items in
   * the same order, so that they need no `key`. Otherwise a repeated loop waits with an incident.
   */
  readonly isOrderFixed?: boolean | undefined
  /** Called before `run` throws, if the transaction that it began was rolled back. */
  readonly onRollback?: ((outcome: RollbackOutcome) => void) | undefined
}

/** Runs global transactions, and connects their branches to the coordinator. */
export interface Tx extends TransactionHost {
  /**
   * Runs `work` in a global transaction. Commits when `work` resolves; rolls back and rethrows when
   * it throws. `rollbackOf(error)` shows whether the rollback has finished. If the rollback failed
   * or could not be delivered, the error's property `rollbackFailure` has the reason.
   *
   * @throws SETTEE_TX_BEGIN_FAILED; SETTEE_TX_NOT_AWAITED if a call or statement that `work`
   *   started
   *   is still running; SETTEE_TX_ROLLED_BACK if the commit became a rollback;
   *   SETTEE_TX_OUTCOME_UNKNOWN; SETTEE_TX_COMMIT_FAILED; SETTEE_TX_PROPAGATION; SETTEE_TX_CLOSED;
   *   and the errors of `work`.
   */
  run<Result>(options: TxRunOptions, work: () => Result | PromiseLike<Result>): Promise<Result>
  /**
   * Begins a transaction that a later request ends, and returns its xid. Do its work with
   * `runWithXid`. Prefer `run` if one function can do all the work.
   *
   * @throws SETTEE_TX_BEGIN_FAILED, SETTEE_TX_CLOSED.
   */
  begin(options: Pick<TxRunOptions, 'name' | 'timeoutMs'>): Promise<string>
  /**
   * Commits a transaction that any process of this application has begun with `begin`. Idempotent.
   *
   * @throws SETTEE_TX_ROLLED_BACK; SETTEE_TX_OUTCOME_UNKNOWN; SETTEE_TX_COMMIT_FAILED;
   *   SETTEE_TX_PROPAGATION if another application began it, or `run` in this process.
   */
  commit(xid: string): Promise<void>
  /**
   * Rolls back a transaction of any application. Idempotent.
   *
   * @param reason shown to operators.
   * @throws SETTEE_TX_ROLLBACK_FAILED if it was committed; SETTEE_TX_OUTCOME_UNKNOWN.
   */
  rollback(xid: string, reason?: string): Promise<RollbackOutcome>
  /** Returns the outcome of a transaction. Rejects if the coordinator does not respond. */
  status(xid: string): Promise<TransactionStatus>
  /**
   * Runs `work` outside any global transaction, but respects global locks: its writes, and its
   * reads with FOR UPDATE, wait until no global transaction holds the rows. Nothing is undone
   * later. Inside a global transaction it only runs `work`. Based on Seata's @GlobalLock.
   *
   * @throws SETTEE_TX_LOCK_CONFLICT when a row is held longer than `lockWaitMs` of its resource;
   *   SETTEE_TX_CLOSED.
   */
  globalLock<Result>(work: () => Result | PromiseLike<Result>): Promise<Result>
  /** The xid of the transaction that surrounds the caller. */
  currentXid(): string | undefined
  /** Returns the status of a transaction; Finished once the coordinator has forgotten it. */
  getStatus(xid: string): Promise<GlobalStatus>
  /** Waits for the running transactions, then closes the client. Pools stay open. Idempotent. */
  close(): Promise<void>
}

/** The option `access` of the client that the modules of an application share. */
export interface OwnAccess extends Pick<Access, 'proofFor'> {
  /** Calls `listener` when the process has a new token. Returns a function that ends this. */
  readonly onNewToken?: (listener: () => void) => () => void
}

const optionNames: OptionNames<TxOptions> = {
  applicationId: true,
  transactionServiceGroup: true,
  address: true,
  access: true,
  requestTimeoutMs: true,
  beginTimeoutMs: true,
  endTimeoutMs: true,
  maxRunningBranches: true,
  maxWaitingBranches: true,
  onWarning: true,
  log: true,
  clock: true,
  random: true,
  tracer: true,
  meter: true,
}
const runOptionNames = {
  name: true,
  key: true,
  isOrderFixed: true,
  timeoutMs: true,
  propagation: true,
  onRollback: true,
}

type NewTransaction = TxRunOptions & {
  readonly timeoutMs: number
  readonly beforeCommit: BeforeCommit | undefined
}

const defaultTimeoutMs = 60_000
/** Seata's protocol carries whole milliseconds. */
const timeoutRange = { ...durationRange, allowsFractions: false }

/**
 * Creates a client for global transactions.
 *
 * ```ts
 * const tx = createTx({ applicationId: 'order' })
 * const pool = at(tx, new pg.Pool({ database: 'order' })) // at: from @settee/at/postgres
 * pool.on('error', (error) => console.warn(error.message))
 *
 * await tx.run({ name: 'purchase' }, async () => {
 *   await pool.query('INSERT INTO purchase (id, sku) VALUES ($1, $2)', [id, sku])
 *   await stock.deduct({ sku })
 * })
 * ```
 *
 * Everything that `run` awaits belongs to its transaction, including work in other services,
 * because calls carry the xid. When the function throws, everything is undone. Based on
 * GlobalTransactionScanner and TransactionalTemplate in org.apache.seata.
 *
 * The client connects to the coordinator and reconnects automatically. A transaction times out
 * after 60,000 ms by default. In a Settee application, use `transactions(ctx)` instead.
 *
 * @throws SETTEE_TX_BAD_OPTION, naming the option and its value.
 */
export function createTx(options: TxOptions): Tx {
  checkOptionNames('createTx()', options, optionNames, badOption)
  return new SeataTx(options)
}

export class SeataTx implements Tx {
  readonly #clock: Clock
  readonly #tracer: Tracer
  readonly #onWarning: (error: unknown) => void
  readonly #stopFollowingToken: (() => void) | undefined
  readonly #managerLink: CoordinatorLink
  readonly #resourceLink: CoordinatorLink
  readonly #manager: TransactionManager
  readonly #resources: ResourceManager
  readonly resources: InternalResourceHost
  readonly #runningWork = new Set<Promise<unknown>>()
  /** For each transaction begun here, the work that must succeed before it may commit. */
  readonly #commitHolds = new Map<string | undefined, CommitHolds>()
  /** For each transaction that runs here, the branches that its commit will carry. */
  readonly #heldBranches = new Map<string, HeldBranches>()
  /** The transactions that `pause` has rolled back, while their work still runs. */
  readonly #earlyRollbacks = new Map<string, Promise<RollbackOutcome>>()
  readonly #forSteps: OpenClient = {
    status: (xid) => readStatus(this.#manager, xid, searchArchive),
    rollback: (xid, reason) => this.rollback(xid, reason),
  }
  #closed: Promise<void> | undefined
  #isPaused = false

  constructor(options: TxOptions) {
    const { applicationId, transactionServiceGroup = 'default_tx_group' } = options
    const { clock = systemClock, random = systemRandom, address = '127.0.0.1:8091' } = options
    const { log = processLogger.component('tx') } = options
    const { onWarning = log.warn } = options
    checkName('applicationId', applicationId)
    checkName('transactionServiceGroup', transactionServiceGroup)
    this.#clock = clock
    this.#onWarning = onWarning
    this.#tracer = options.tracer ?? silentTracer
    const identify = (otherLines = '') => ({
      version: clientVersion,
      applicationId,
      transactionServiceGroup,
      extraData: encodeProof(options.access?.proofFor(proofAudience)) + otherLines,
    })
    const wheel = new TimerWheel({ clock })
    const linkOptions = {
      ...readTarget(address, '8091', badOption),
      clock,
      random,
      tracer: this.#tracer,
      wheel,
      onWarning,
    }
    this.#managerLink = new CoordinatorLink({
      ...linkOptions,
      // Both connections go to the same coordinator, so only this connection reports outages.
      onOutage: onWarning,
      onRecovered: (address) => log.info(`the coordinator at ${address} is reachable again`),
      registration: () => ({
        type: MessageType.RegisterTM,
        ...identify(asksToCarry + asksForOffers),
      }),
    })
    this.#resourceLink = new CoordinatorLink({
      ...linkOptions,
      registration: () => ({
        type: MessageType.RegisterRM,
        ...identify(asksForConstraintLocks),
        resourceIds: this.#resources.resourceIds,
      }),
      adapt: (request) => this.#resources.adaptRequest(request),
      onRequest: (message, requestId, frameType, peer) =>
        this.#resources.onRequest(message, requestId, frameType, peer),
    })
    this.#manager = new TransactionManager(this.#managerLink, options)
    this.#resources = new ResourceManager(this.#resourceLink, { ...options, onWarning })
    this.resources = {
      port: this.#resources,
      clock,
      random,
      tracer: this.#tracer,
      meter: options.meter ?? silentMeter,
      log,
      add: (resource) => this.#resources.add(resource),
      holdLocks: (request) =>
        holdLocks(this.#manager, this.#resources, request, (commit) => void this.#track(commit)),
      connect: () => this.#resourceLink.register(),
      holdBranch: (branch) => this.#heldBranches.get(branch.xid)?.hold(branch),
      canWithdraw: (xid) => this.#commitHolds.get(xid)?.canWithdraw === true,
      withdrawBranch: (xid, branch) => this.#resources.withdrawBranch(xid, branch),
      holdCommit: (xid, work, settled) => this.#commitHolds.get(xid)?.add(work, settled),
    }
    this.#managerLink.register()
    openClients.add(this.#forSteps)
    this.#stopFollowingToken = (options.access as OwnAccess | undefined)?.onNewToken?.(() => {
      for (const link of [this.#managerLink, this.#resourceLink]) link.repeatRegistration()
    })
  }

  async run<Result>(
    options: TxRunOptions,
    work: () => Result | PromiseLike<Result>,
  ): Promise<Result> {
    checkOptionNames('tx.run()', options, runOptionNames, badOption)
    const { name, onRollback, propagation = 'REQUIRED' } = options
    const timeoutMs = checkNameAndTimeout(options)
    const context = currentContext()
    switch (stepPropagation(propagation, context.xid, name)) {
      case 'stay':
        return work()
      case 'leave':
        return runWithContext(withoutXid(context), work)
      default: {
        const run = (beforeCommit?: BeforeCommit) =>
          this.#runTraced({ name, timeoutMs, onRollback, beforeCommit }, currentContext(), work)
        const attempt = context[currentWork] as
          | { [interceptTransaction]?: TransactionInterceptor }
          | undefined
        return this.#track(
          (attempt?.[interceptTransaction]?.(options, run) ?? run()) as Promise<Result>,
        )
      }
    }
  }

  async begin(options: Pick<TxRunOptions, 'name' | 'timeoutMs'>): Promise<string> {
    checkOptionNames('tx.begin()', options, { name: true, timeoutMs: true }, badOption)
    const timeoutMs = checkNameAndTimeout(options)
    this.#checkOpen(`"${options.name}"`, {})
    return this.#track(this.#manager.begin(joinName(options.name, currentBusinessKey()), timeoutMs))
  }

  async commit(xid: string): Promise<void> {
    parseXid(xid)
    if (!this.#commitHolds.has(xid)) return this.#track(commitByXid(this.#manager, xid))
    throw txError('SETTEE_TX_PROPAGATION', `tx.run began ${xid}, and commits it when its work ends`)
  }

  async rollback(xid: string, reason = ''): Promise<RollbackOutcome> {
    parseXid(xid)
    return this.#track(rollBackByXid(this.#manager, xid, reason))
  }

  async status(xid: string): Promise<TransactionStatus> {
    parseXid(xid)
    return readStatus(this.#manager, xid)
  }

  async globalLock<Result>(work: () => Result | PromiseLike<Result>): Promise<Result> {
    const context = currentContext()
    if (context.xid !== undefined) return work()
    this.#checkOpen('globalLock', context)
    return this.#track(
      (async () => runWithContext({ ...context, checksGlobalLocks: true }, work))(),
    )
  }

  currentXid(): string | undefined {
    return currentContext().xid
  }

  getStatus(xid: string): Promise<GlobalStatus> {
    return this.#manager.getStatus(xid)
  }

  /**
   * @internal Refuses new transactions until `resume`, and waits for the running ones. Those whose work
   * outlasts `limitMs` are rolled back, or they would keep their locks until their timeout.
   */
  async pause(limitMs: number): Promise<void> {
    this.#isPaused = true
    const limit = Promise.withResolvers<void>()
    const timer = this.#clock.after(limitMs, () => limit.resolve())
    await Promise.race([Promise.allSettled(this.#runningWork), limit.promise])
    timer.cancel()
    if (!this.#isPaused) return
    for (const xid of this.#commitHolds.keys()) {
      if (!this.#earlyRollbacks.has(xid!))
        this.#earlyRollbacks.set(xid!, this.#rollBack(xid!, displacedError(xid!), undefined))
    }
    await Promise.all(this.#earlyRollbacks.values())
  }

  /** @internal */
  resume(): void {
    this.#isPaused = false
  }

  close(): Promise<void> {
    this.#closed ??= this.#close()
    return this.#closed
  }

  async #close(): Promise<void> {
    openClients.delete(this.#forSteps)
    while (this.#runningWork.size > 0) await Promise.allSettled(this.#runningWork)
    this.#stopFollowingToken?.()
    this.#managerLink.close()
    await this.#resources.finishCleanUp()
    this.#resourceLink.close()
    await this.#resources.close()
  }

  /** While the client is closing, a running transaction may still begin nested transactions. */
  #checkOpen(caller: string, { xid }: RequestContext): void {
    if (xid !== undefined) return
    if (this.#isPaused)
      throw txError('SETTEE_TX_BEGIN_FAILED', `${caller} cannot begin: another instance takes over`)
    if (this.#closed === undefined) return
    throw txError('SETTEE_TX_CLOSED', `${caller} was called after the client was closed`)
  }

  async #track<Result>(run: Promise<Result>): Promise<Result> {
    this.#runningWork.add(run)
    try {
      return await run
    } finally {
      this.#runningWork.delete(run)
    }
  }

  #runTraced<Result>(
    options: NewTransaction,
    outerContext: RequestContext,
    work: () => Result | PromiseLike<Result>,
  ): Promise<Result> {
    const span = this.#tracer.open('internal', `transaction ${options.name}`, outerContext.span)
    if (span === undefined) return this.#runNew(options, outerContext, work)
    const context = { ...outerContext, span }
    // The span also covers the begin and the commit or rollback.
    return traceWork(
      span,
      runWithContext(context, () => this.#runNew(options, context, work)),
    )
  }

  async #runNew<Result>(
    { name, timeoutMs, onRollback, beforeCommit }: NewTransaction,
    outerContext: RequestContext,
    work: () => Result | PromiseLike<Result>,
  ): Promise<Result> {
    this.#checkOpen(`"${name}"`, outerContext)
    const { span } = outerContext
    const businessKey = currentBusinessKey()
    if (businessKey !== undefined) span?.set('business.key', businessKey)
    const begun = await this.#manager.open(joinName(name, businessKey), timeoutMs)
    const { xid } = begun
    span?.set('xid', xid)
    const timesOutAtMs = this.#clock.monotonic() + timeoutMs
    const deadlineMs = Math.min(outerContext.deadlineMs ?? Infinity, timesOutAtMs)
    const context = { ...outerContext, xid, deadlineMs }
    const pendingWork = new PendingWork(context)
    const holds = new CommitHolds(begun.extraData.includes(withdrawalOffer))
    this.#commitHolds.set(xid, holds)
    const ports = { manager: this.#manager, resources: this.#resources, link: this.#resourceLink }
    const held = HeldBranches.ifOffered({ ...ports, currentTurn }, begun)
    if (held !== undefined) this.#heldBranches.set(xid, held)
    let result: Result
    try {
      const workResult = await runWithContext(context, work)
      held?.close()
      result = await pendingWork.finish(workResult, (text) => notAwaitedError(name, text))
      holds.canWithdraw = false
      if (holds.unfinishedWork !== undefined) await holds.settle(this.#clock, timesOutAtMs)
      if (this.#clock.monotonic() > timesOutAtMs) throw timedOutError(xid, timeoutMs)
      if (holds.unfinishedWork !== undefined) throw unfinishedWorkError(xid, holds.unfinishedWork)
      if (beforeCommit !== undefined) await beforeCommit(xid, result)
      if (this.#earlyRollbacks.has(xid)) throw displacedError(xid)
    } catch (error) {
      held?.close()
      const rollback = this.#earlyRollbacks.get(xid) ?? this.#rollBack(xid, error, span)
      this.#reportRollback(error, await rollback, onRollback)
      throw error
    } finally {
      this.#commitHolds.delete(xid)
      this.#heldBranches.delete(xid)
      this.#earlyRollbacks.delete(xid)
    }
    try {
      await (held?.commit((error, outcome) => this.#reportRollback(error, outcome, onRollback)) ??
        commitOrExplain(this.#manager, xid, false))
    } catch (error) {
      if (isSetteeError(error, 'SETTEE_TX_ROLLED_BACK')) {
        this.#reportRollback(error, rollbackOutcomeFromError(xid, error), onRollback)
      }
      throw error
    }
    span?.set('tx.outcome', 'committed')
    return result
  }

  /** Never rejects, so that a failed rollback does not hide the work's error. */
  async #rollBack(xid: string, error: unknown, span: Span | undefined): Promise<RollbackOutcome> {
    try {
      const status = await this.#manager.rollback(xid, describeRollbackReason(error))
      span?.set('tx.outcome', 'rolledBack')
      return { xid, status: rollbackStatusOf(status) }
    } catch (rollbackFailure) {
      this.#onWarning(rollbackFailure)
      try {
        Object.assign(error as object, { rollbackFailure })
      } catch {
        // The thrown value may be a primitive or frozen, so that it accepts no property.
      }
      return rollbackOutcomeFromError(xid, rollbackFailure)
    }
  }

  #reportRollback(
    error: unknown,
    outcome: RollbackOutcome,
    onRollback: TxRunOptions['onRollback'],
  ): void {
    noteRollback(error, outcome)
    try {
      onRollback?.(outcome)
    } catch (failure) {
      this.#onWarning(failure)
    }
  }
}

function withoutXid({ xid: _xid, ...context }: RequestContext): RequestContext {
  return context
}

function notAwaitedError(name: string, text: string): SetteeError {
  const message = `the global transaction "${name}" was rolled back: ${text}`
  return txError('SETTEE_TX_NOT_AWAITED', message)
}

function unfinishedWorkError(xid: string, work: string): SetteeError {
  const message = `${xid} was rolled back: ${work} has not succeeded; do not swallow its error`
  return txError('SETTEE_TX_ROLLED_BACK', message, { details: { xid } })
}

function displacedError(xid: string): SetteeError {
  const message = `${xid} was rolled back: another instance has taken over`
  return txError('SETTEE_TX_ROLLED_BACK', message, { details: { xid } })
}

function timedOutError(xid: string, timeoutMs: number): SetteeError {
  return txError(
    'SETTEE_TX_ROLLED_BACK',
    txMessageCatalog.format('tx.clientTimedOut', { xid, timeoutMs }),
    { details: { xid, timeoutMs } },
  )
}

/** Returns the timeout in ms. */
function checkNameAndTimeout({ name, timeoutMs }: TxRunOptions): number {
  checkName('name', name)
  return numberOption('timeoutMs', timeoutMs, defaultTimeoutMs, timeoutRange, badOption)
}

function checkName(option: string, value: string): void {
  if (typeof value === 'string' && value !== '' && value.length <= maxNameLength) return
  throw txError(
    'SETTEE_TX_BAD_OPTION',
    `${option} must be a string of 1 to ${maxNameLength} characters`,
  )
}
