/** The options of {@link createTx}. */
import { watchOutgoingRequests } from '@settee/boot/internal/outgoing-requests'
import { guardWrites } from '@settee/drivers/internal/guard'
import {
  checkOptionNames,
  currentBusinessKey,
  currentContext,
  currentPart,
  currentWork,
  durationRange,
  findRepeatableAttempt,
  handlerInfo,
  numberOption,
  processLogger,
  runWithContext,
  scopeCoordinators,
  silentMeter,
  silentTracer,
  systemClock,
  systemRandom,
  traceWork,
  withoutXid,
  type Access,
  type Clock,
  type Logger,
  type Meter,
  type OptionNames,
  type Random,
  type RequestContext,
  type Tracer,
} from '@settee/kit/internal'
import { readTarget, TimerWheel, type AddressSource } from '@settee/wire/internal'
import { badOption, txError } from '../errors.ts'
import { MessageType, type GlobalStatus, type RequestMessage } from '../protocol/index.ts'
import { releaseLine } from '../protocol/client-release.ts'
import { asksToCarry } from '../protocol/carried.ts'
import { asksForConstraintLocks } from '../protocol/constraint-lock.ts'
import { asksForLargeContexts } from '../protocol/large-context.ts'
import { searchArchive } from '../protocol/global-end.ts'
import { announcesManualCommits, asksForOffers } from '../protocol/offers.ts'
import { encodeProof, proofAudience } from '../protocol/proof.ts'
import { joinName, maxNameLength } from '../protocol/transaction-name.ts'
import { parseXid } from '../protocol/xid.ts'
import { AfterCommit } from './after-commit.ts'
import {
  beginByHand,
  commitByXid,
  readStatus,
  rollBackByXid,
  type TransactionStatus,
} from './by-xid.ts'
import { CommitVeto } from './commit-veto.ts'
import { retryOnConflict, runSeparately } from './conflict-retry.ts'
import { clientVersion, CoordinatorLink } from './coordinator-link.ts'
import { currentTurn } from './held-branches.ts'
import { holdLocks } from './hold-locks.ts'
import { checkSameKey, forgetOnFailure, runKeyed } from './keyed-transactions.ts'
import { runJoined, stepPropagation } from './propagation.ts'
import { withIsolation } from './read-checks.ts'
import { ReservedXids } from './reserved-xids.ts'
import type { InternalResourceHost } from './resource.ts'
import { ResourceManager, type ResourceManagerOptions } from './resource-manager.ts'
import type { RollbackOutcome } from './rollback-outcome.ts'
import { interceptTransaction, openClients } from './step-hook.ts'
import type { OpenClient, RunTransaction, TransactionInterceptor } from './step-hook.ts'
import { createSnapshotPort } from './snapshots.ts'
import { TransactionManager, type TransactionManagerOptions } from './transaction-manager.ts'
import { TransactionRunner, type NewTransaction, type RunnerPorts } from './transaction-runner.ts'
import type { Tx, TxRunOptions } from './tx-types.ts'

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

export type { Tx, TxRunOptions }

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
  retryOnConflict: true,
  isolation: true,
}

const defaultTimeoutMs = 60_000
/** Seata's protocol carries whole milliseconds. */
const timeoutRange = { ...durationRange, allowsFractions: false }

/**
 * Creates a client for global transactions.
 *
 * ```ts
 * const tx = createTx({ applicationId: 'order' })
 * const pool = at(tx, new pg.Pool({ database: 'order' })) // at: from settee/at/postgres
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
  guardWrites()
  return new SeataTx(options)
}

export class SeataTx implements Tx {
  readonly #clock: Clock
  readonly #tracer: Tracer
  readonly #stopFollowingToken: (() => void) | undefined
  readonly #managerLink: CoordinatorLink
  readonly #resourceLink: CoordinatorLink
  readonly #manager: TransactionManager
  readonly #xids: ReservedXids
  readonly #resources: ResourceManager
  readonly resources: InternalResourceHost
  readonly #runningWork = new Set<Promise<unknown>>()
  readonly #ports: RunnerPorts
  readonly #runner: TransactionRunner
  readonly #afterCommit: AfterCommit
  readonly #veto: CommitVeto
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
    this.#tracer = options.tracer ?? silentTracer
    const identify = (otherLines = '') => ({
      version: clientVersion,
      applicationId,
      transactionServiceGroup,
      extraData: encodeProof(options.access?.proofFor(proofAudience)) + releaseLine + otherLines,
    })
    const wheel = new TimerWheel({ clock })
    const linkOptions = {
      ...readTarget(address, '8091', badOption),
      clock,
      random,
      tracer: this.#tracer,
      wheel,
      onWarning,
      beforeCall: (request: RequestMessage, link: CoordinatorLink) =>
        this.#xids.beforeCall(request, link),
    }
    this.#managerLink = new CoordinatorLink({
      ...linkOptions,
      // Both connections go to the same coordinator, so only this connection reports outages.
      onOutage: onWarning,
      onRecovered: (address) => log.info(`the coordinator at ${address} is reachable again`),
      registration: () => ({
        type: MessageType.RegisterTM,
        ...identify(asksToCarry + asksForOffers + announcesManualCommits),
      }),
    })
    this.#resourceLink = new CoordinatorLink({
      ...linkOptions,
      registration: () => ({
        type: MessageType.RegisterRM,
        ...identify(asksForConstraintLocks + asksForLargeContexts),
        resourceIds: this.#resources.resourceIds,
      }),
      adapt: (request) => this.#resources.adaptRequest(request),
      onRequest: (message, requestId, frameType, peer) =>
        this.#resources.onRequest(message, requestId, frameType, peer),
    })
    this.#manager = new TransactionManager(this.#managerLink, options)
    this.#xids = new ReservedXids(this.#manager, this.#managerLink)
    this.#resources = new ResourceManager(this.#resourceLink, { ...options, onWarning })
    this.#manager.reads = this.#resources.reads
    const [manager, resources, link] = [this.#manager, this.#resources, this.#resourceLink]
    const afterCommit = (this.#afterCommit = new AfterCommit({ manager, link, log }))
    this.#veto = resources.writes.coordinator = new CommitVeto({ manager, resources, link, log })
    scopeCoordinators.add(this.#veto)
    const [xids, veto] = [this.#xids, this.#veto]
    this.#ports = { manager, resources, link, currentTurn, onWarning, afterCommit, xids, veto }
    this.#runner = new TransactionRunner(this.#ports)
    this.resources = this.#createHost(options.meter ?? silentMeter, log)
    this.#managerLink.register()
    watchOutgoingRequests()
    openClients.add(this.#forSteps)
    this.#stopFollowingToken = (options.access as OwnAccess | undefined)?.onNewToken?.(() => {
      for (const link of [this.#managerLink, this.#resourceLink]) link.repeatRegistration()
    })
  }

  #createHost(meter: Meter, log: Logger): InternalResourceHost {
    const { clock, random, tracer } = this.#resourceLink
    const { running } = this.#runner
    return {
      port: this.#resources,
      clock,
      random,
      tracer,
      meter,
      log,
      add: (resource) => this.#resources.add(resource),
      holdLocks: (request) =>
        holdLocks(this.#manager, this.#resources, request, (commit) => void this.#track(commit)),
      connect: () => this.#resourceLink.register(),
      readSetOf: this.#resources.reads.readSetOf,
      snapshots: createSnapshotPort(this.#managerLink),
      reportBlocked: this.#resources.reads.reportBlocked,
      holdBranch: (branch) => running.get(branch.xid)?.held?.hold(branch),
      canWithdraw: (xid) => running.get(xid)?.holds.canWithdraw === true,
      withdrawBranch: (xid, branch) => this.#resources.withdrawBranch(xid, branch),
      holdCommit: (xid, work, settled) => running.get(xid)?.holds.add(work, settled),
    }
  }

  async run<Result>(
    options: TxRunOptions,
    givenWork: () => Result | PromiseLike<Result>,
  ): Promise<Result> {
    checkOptionNames('tx.run()', options, runOptionNames, badOption)
    const work = withIsolation(options.isolation, givenWork)
    const { name, onRollback, propagation = 'REQUIRED' } = options
    const timeoutMs = checkNameAndTimeout(options)
    const context = currentContext()
    switch (stepPropagation(propagation, context.xid, name)) {
      case 'stay':
        return runJoined(`the transaction "${name}"`, context, work)
      case 'leave':
        return this.outside(work)
      default: {
        const runTraced = (one: NewTransaction) => this.#runTraced(one, currentContext(), work)
        const runOnce = (one: NewTransaction) => runSeparately(one, runTraced)
        const run: RunTransaction = (hooks) => {
          const transaction = { name, timeoutMs, onRollback, hooks }
          if (options.retryOnConflict !== true) return runOnce(transaction)
          const ports = { ...this.#ports, beforeRepeat: hooks?.beforeRepeat }
          return retryOnConflict(ports, transaction, runOnce)
        }
        return this.#track(this.#runOncePerKey(options, context, run) as Promise<Result>)
      }
    }
  }

  #runOncePerKey(
    options: TxRunOptions,
    context: RequestContext,
    run: RunTransaction,
  ): Promise<unknown> {
    if (context[currentWork] === undefined) return run()
    checkKey(options)
    const attempt = findRepeatableAttempt(context)
    if (attempt === undefined) return run()
    const forget = checkSameKey(attempt, options)
    const ports = { manager: this.#manager, clock: this.#clock }
    const running =
      findInterceptor(context)?.(options, run) ?? runKeyed(ports, attempt, options, run)
    return forget === undefined ? running : forgetOnFailure(running, forget)
  }

  async outside<Result>(work: () => Result | PromiseLike<Result>): Promise<Result> {
    checkWork('tx.outside()', work)
    return runWithContext(withoutXid(currentContext()), work)
  }

  afterCommit(work: () => unknown): void {
    checkWork('tx.afterCommit()', work)
    this.#afterCommit.add(work)
  }

  async begin(options: Pick<TxRunOptions, 'name' | 'timeoutMs'>): Promise<string> {
    checkOptionNames('tx.begin()', options, { name: true, timeoutMs: true }, badOption)
    const timeoutMs = checkNameAndTimeout(options)
    this.#checkOpen(`"${options.name}"`, {})
    const kind = findRepeatableAttempt(currentContext())?.[handlerInfo]?.kind
    if (kind !== undefined) {
      const message = `tx.begin cannot begin "${options.name}" in a ${kind}, because a repeated ${kind} would commit it twice; use tx.run, which commits once`
      throw txError('SETTEE_TX_PROPAGATION', message)
    }
    return this.#track(
      beginByHand(this.#manager, joinName(options.name, currentBusinessKey()), timeoutMs),
    )
  }

  async commit(xid: string): Promise<void> {
    parseXid(xid)
    if (!this.#runner.running.has(xid)) return this.#track(commitByXid(this.#manager, xid))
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
    const scope = currentPart()?.scope
    if (scope !== undefined) scope.isXidTaken = true
    return currentContext().xid
  }

  getStatus(xid: string): Promise<GlobalStatus> {
    return this.#manager.getStatus(xid)
  }

  /**
   * Refuses new transactions until `resume`, and waits for the running ones. Those whose work
   * outlasts `limitMs` are rolled back, or they would keep their locks until their timeout.
   */
  async pause(limitMs: number): Promise<void> {
    this.#isPaused = true
    const limit = Promise.withResolvers<void>()
    const timer = this.#clock.after(limitMs, () => limit.resolve())
    await Promise.race([Promise.allSettled(this.#runningWork), limit.promise])
    timer.cancel()
    if (!this.#isPaused) return
    await this.#runner.displaceAll()
  }

  /** Only for this package. */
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
    await this.#afterCommit.close()
    scopeCoordinators.delete(this.#veto)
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

  #runNew<Result>(
    options: NewTransaction,
    context: RequestContext,
    work: () => Result | PromiseLike<Result>,
  ): Promise<Result> {
    try {
      this.#checkOpen(`"${options.name}"`, context)
    } catch (error) {
      return Promise.reject(error as Error)
    }
    return this.#runner.run(options, context, work)
  }
}

/** Defined in a step of a saga or workflow. */
function findInterceptor(context: RequestContext): TransactionInterceptor | undefined {
  const attempt = context[currentWork] as
    | { [interceptTransaction]?: TransactionInterceptor }
    | undefined
  return attempt?.[interceptTransaction]
}

function checkKey({ name, key }: TxRunOptions): void {
  const isValid =
    typeof key === 'string' ? key !== '' : typeof key === 'bigint' || Number.isFinite(key)
  if (key !== undefined && !isValid)
    throw badOption(`the key of transaction "${name}" must be a non-empty string or a number`)
}

function checkWork(call: string, work: unknown): void {
  if (typeof work === 'function') return
  throw badOption(`${call} takes a function, such as () => send(mail), and not its result`)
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
