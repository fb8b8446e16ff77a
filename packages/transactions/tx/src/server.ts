/** The coordinator as a TCP server that speaks Seata's protocol. */
import {
  checkOptionNames,
  numberOptions,
  portRange,
  processLogger,
  systemClock,
  systemRandom,
  type Access,
  type Clock,
  type Logger,
  type Meter,
  type OptionNames,
  type Random,
  type Service,
  type SetteeError,
} from '@settee/kit/internal'
import type { Cluster } from '@settee/boot/internal'
import type { Journal, ReplicaStats } from '@settee/journal/internal'
import {
  Listener,
  parseAddress,
  TimerWheel,
  type Connection,
  type Admission,
} from '@settee/wire/internal'
import type { TransactionArchive } from './admin/archive.ts'
import type { OrphanedBranch } from './api.ts'
import type { IdGap } from './core/id-sequence.ts'
import type { CoordinatorOptions } from './core/limits.ts'
import type { LockQueueOptions } from './core/lock-queue.ts'
import { describeLockWaits, type LockWaitView } from './core/lock-wait-view.ts'
import type { BranchCall, PhaseTwo, PhaseTwoOptions } from './core/phase-two.ts'
import { refusalMessage } from './core/refusal.ts'
import type { BranchOutcome } from './core/commands.ts'
import type { CoordinatorState } from './core/state.ts'
import { badOption, txError } from './errors.ts'
import { SeataPeer } from './protocol/peer.ts'
import { BranchStatus, BranchType, frameLength } from './protocol/index.ts'
import { repairChoices } from './protocol/repair.ts'
import type { CarryPolicy } from './server/carried-requests.ts'
import { ChannelTable } from './server/channel-table.ts'
import { CoordinatorShell } from './server/coordinator.ts'
import { routeBranchCall } from './server/branch-routing.ts'
import { RelatedIds } from './server/related-ids.ts'
import type { Forwarder } from './server/forwarder.ts'
import type { LocalConfirms } from './server/local-confirms.ts'
import { OperatorLog } from './server/operator-log.ts'
import type { RepairRequest, ResolveRequest, RetryRequest } from './server/operator-actions.ts'
import { OrphanedBranches, type OrphanKey } from './server/orphaned-branches.ts'
import { Session } from './server/session.ts'

import { txMessageCatalog } from './message-catalog.ts'
export type { RepairRequest, ResolveRequest, RetryRequest } from './server/operator-actions.ts'
export type { LocalBranch } from './server/local-confirms.ts'
export type { LockWaitView } from './core/lock-wait-view.ts'
export type { CoordinatorOptions } from './core/limits.ts'
export type { CoordinatorState } from './core/state.ts'

export interface TxServerOptions {
  /**
   * Stores the coordinator's state: `createFileJournal` is durable, `createMemoryJournal` is not.
   */
  readonly journal: Journal
  /** Default 127.0.0.1. */
  readonly host?: string
  /** Default 8091, as in Seata; 0 takes any free port. */
  readonly port?: number
  readonly allowRemote?: boolean
  /** The process's admission control for incoming connections. Default: none. */
  readonly admission?: Admission
  /** Returns the access rules, and the tokens by which clients identify themselves. Default: none. */
  readonly access?: () => Access
  /**
   * With a shared journal: opens the tunnels through which a follower forwards to the leader.
   * Default: none.
   */
  readonly cluster?: Pick<Cluster, 'tunnel'> | undefined
  /**
   * `ip:port` at which clients reach this server; part of every xid. Default: the bound address or,
   * when bound to all addresses, the address that the client connected to.
   */
  readonly advertisedAddress?: string
  /** Called once when the journal has failed. The process must exit; a restart recovers. */
  readonly onFailed: (error: SetteeError) => void
  /**
   * Called for dropped messages, and for connections closed because of invalid input. Default:
   * `log.debug`.
   */
  readonly onBadPeer?: (error: SetteeError) => void
  /** Default: the process's logger. */
  readonly log?: Logger
  /** Records the durations of begins, registrations, lock waits and phase two. Default: none. */
  readonly meter?: Meter
  /** Receives the finished transactions. The `tx` module passes one. Default: none. */
  readonly archive?: TransactionArchive | undefined
  /** Lets commits carry branches. The `tx` module passes one. Default: none. */
  readonly carryPolicy?: CarryPolicy
  /** Confirms carried branches in this process. The `tx` module passes one. Default: none. */
  readonly localConfirms?: Pick<LocalConfirms, 'call'>
  /** Whether the installation has format version 6. The `tx` module passes it. Default: yes. */
  readonly hasFormat6?: () => boolean
  /** @internal Whether the installation is on hold. Default: no. */
  readonly isHeld?: () => boolean
  /** Limits of transactions, branches, locks and history. */
  readonly limits?: CoordinatorOptions
  /** Retries, breakers and calls in flight of phase two. */
  readonly phaseTwo?: PhaseTwoOptions
  /** Limits of the queue of lock waiters. */
  readonly lockQueue?: LockQueueOptions
  /** Transactions that may begin within a second; more are refused. Default 100,000. */
  readonly maxBeginsPerSecond?: number
  /** The same limit for each application. Default 100,000. */
  readonly maxBeginsPerApplication?: number | undefined
  /**
   * The maximum number of outcomes that are remembered only because they are younger than ten
   * minutes. At the limit, begins are refused. Default 26,000,000.
   */
  readonly maxRemembered?: number | undefined
  /**
   * The total size of the contexts beyond 64,000 characters that wait for their confirm or cancel.
   * One application may use three quarters. Default 256 MiB, at most 384 MiB.
   */
  readonly maxContextMemoryBytes?: number | undefined
  /** Bytes of journal growth after which a snapshot is written. Default 64 MiB. */
  readonly snapshotEveryBytes?: number
  /** The age in days at which rollback markers are deleted from undo_log. Default 7. */
  readonly undoLogSaveDays?: number
  readonly clock?: Clock
  readonly random?: Random
}

export interface TxServer extends Service {
  /** `host:port` as bound. */
  readonly address: string
  readonly connectionCount: number
  /** The committed state; read-only for callers. */
  readonly state: CoordinatorState
  /** The retry schedule of phase two. */
  readonly schedule: PhaseTwo
  readonly lockWaiterCount: number
  /** Increases with every change of {@link state}. */
  readonly version: number
  stats(): ReplicaStats
  /** Whether an id of this time, in ms since the Unix epoch, belongs to a state that a restore has lost. */
  hasSkipped?(instant: number): boolean
  /** From the last recovered id until this process became the leader. The next leader does not know it. */
  readonly idGap?: IdGap | undefined
  /** The registrations that wait for locks, with the holders, in order of arrival. */
  lockWaits(limit?: number): readonly LockWaitView[]
  /**
   * Records an operator's choice for a branch with dirty rows, and resolves when it is durable. The
   * rollback then resumes with that choice.
   *
   * @throws SETTEE_TX_REPAIR_REFUSED if the branch is not repairable, SETTEE_TX_BAD_OPTION, and the
   *   journal's errors.
   */
  repairBranch(request: RepairRequest): Promise<void>
  /**
   * Retries the failing branch of a transaction immediately, even if the transaction has stopped.
   *
   * @throws SETTEE_TX_REPAIR_REFUSED if no branch has failed, and the journal's errors.
   */
  retryTransaction(request: RetryRequest): Promise<void>
  /** Erases the reasons, errors and statements of a finished transaction; false if it is open. */
  eraseTransaction(xid: string, endedAt: number): Promise<boolean>
  /**
   * Ends a failing branch without a call; an operator does its work manually. Its locks are
   * released, and the transaction continues to the outcome that was decided.
   *
   * @throws SETTEE_TX_REPAIR_REFUSED if the transaction is not waiting for that branch,
   *   SETTEE_TX_BAD_OPTION without a note, and the journal's errors.
   */
  resolveBranch(request: ResolveRequest): Promise<void>
  /** @internal Makes the reserved xids unusable, because records may be lost. */
  dropReservations?(): Promise<void>
  /** The current time on the clock that {@link state} uses, in ms. */
  now(): number
  /** Branches whose transaction the coordinator does not know. */
  readonly orphans: readonly OrphanedBranch[]
  /**
   * Undoes or keeps the change of an orphaned branch.
   *
   * @throws SETTEE_TX_REPAIR_REFUSED if no resource manager can do it now, or the rows have
   *   changed.
   */
  settleOrphan(orphan: OrphanKey, choice: 'undo' | 'keep'): Promise<void>
}

/** The delay of the first request to delete old undo logs, and the interval after it, in ms. */
const firstUndoLogDeleteMs = 3 * 60_000
const undoLogDeletePeriodMs = 24 * 3_600_000

const numberOptionTable = {
  // Seata's default port.
  port: [8091, portRange],
  undoLogSaveDays: [7, { min: 1, max: 32_767, unit: 'days' }],
} as const

const optionNames: OptionNames<TxServerOptions> = {
  ...numberOptionTable,
  journal: true,
  host: true,
  allowRemote: true,
  admission: true,
  access: true,
  cluster: true,
  advertisedAddress: true,
  onFailed: true,
  onBadPeer: true,
  log: true,
  meter: true,
  archive: true,
  carryPolicy: true,
  localConfirms: true,
  hasFormat6: true,
  isHeld: true,
  limits: true,
  phaseTwo: true,
  lockQueue: true,
  maxBeginsPerSecond: true,
  maxBeginsPerApplication: true,
  maxRemembered: true,
  maxContextMemoryBytes: true,
  snapshotEveryBytes: true,
  clock: true,
  random: true,
}

/**
 * Creates the transaction coordinator as a server that speaks Seata's protocol and keeps its state
 * in a journal.
 *
 * @throws SETTEE_TX_BAD_OPTION.
 */
export function createTxServer(options: TxServerOptions): TxServer {
  checkOptionNames('createTxServer()', options, optionNames, badOption)
  return new SeataTxServer(options)
}

class SeataTxServer implements TxServer {
  readonly name = 'tx'
  readonly #undoLogSaveDays: number
  readonly #clock: Clock
  readonly #wheel: TimerWheel
  readonly #listener: Listener
  readonly #shell: CoordinatorShell
  readonly #channels = new ChannelTable<Session>()
  readonly #orphans = new OrphanedBranches()
  readonly #relatedIds: RelatedIds
  readonly #operatorLog: OperatorLog
  readonly #onBadPeer: (error: SetteeError) => void
  readonly #options: TxServerOptions
  readonly #forwarders = new Map<Session, Forwarder>()
  /**
   * The Forwarder class. It is loaded only in a cluster, and reset when this node becomes the
   * leader.
   */
  #Forwarder: typeof Forwarder | undefined
  #stopUndoLogDeletion: () => void = () => {}

  constructor(options: TxServerOptions) {
    const { port, undoLogSaveDays } = numberOptions('', options, numberOptionTable, badOption)
    const { advertisedAddress } = options
    if (advertisedAddress !== undefined && parseAddress(advertisedAddress) === undefined) {
      const quotedAddress = JSON.stringify(advertisedAddress)
      throw badOption(`advertisedAddress must have the form host:port, not ${quotedAddress}`)
    }
    const { log = processLogger.component('tx') } = options
    this.#options = options
    this.#operatorLog = new OperatorLog(log)
    this.#onBadPeer = options.onBadPeer ?? log.debug
    this.#undoLogSaveDays = undoLogSaveDays
    this.#clock = options.clock ?? systemClock
    this.#wheel = new TimerWheel({ clock: this.#clock })
    this.#listener = new Listener({
      name: 'tx',
      host: options.host ?? '127.0.0.1',
      port,
      allowRemote: options.allowRemote ?? false,
      admission: options.admission,
      frameLength,
      accept: (connection) => this.#accept(connection),
    })
    this.#shell = new CoordinatorShell({
      journal: options.journal,
      clock: this.#clock,
      random: options.random ?? systemRandom,
      address: () => advertisedAddress ?? this.#listener.address,
      callBranch: (call, done) => this.#callBranch(call, done),
      onFailed: options.onFailed,
      hasFormat6: options.hasFormat6,
      isHeld: options.isHeld,
      meter: options.meter,
      archive: options.archive,
      onLead: () => this.#onLead(),
      ...(options.limits !== undefined && { core: options.limits }),
      ...(options.phaseTwo !== undefined && { phaseTwo: options.phaseTwo }),
      ...(options.lockQueue !== undefined && { lockQueue: options.lockQueue }),
      maxBeginsPerApplication: options.maxBeginsPerApplication,
      maxRemembered: options.maxRemembered,
      maxContextMemoryBytes: options.maxContextMemoryBytes,
      ...(options.maxBeginsPerSecond !== undefined && {
        maxBeginsPerSecond: options.maxBeginsPerSecond,
      }),
      ...(options.snapshotEveryBytes !== undefined && {
        snapshotEveryBytes: options.snapshotEveryBytes,
      }),
    })
    this.#relatedIds = new RelatedIds(this.#shell)
  }

  get address(): string {
    return this.#listener.address
  }
  get connectionCount(): number {
    return this.#listener.connectionCount
  }
  get state(): CoordinatorState {
    return this.#shell.state
  }
  hasSkipped(instant: number): boolean {
    return this.#shell.hasSkipped(instant)
  }
  get idGap(): IdGap | undefined {
    return this.#shell.idGap
  }
  get schedule(): PhaseTwo {
    return this.#shell.schedule
  }
  get lockWaiterCount(): number {
    return this.#shell.lockWaiterCount
  }
  get version(): number {
    return this.#shell.version
  }
  stats(): ReplicaStats {
    return this.#shell.stats()
  }

  lockWaits(limit: number = 100): readonly LockWaitView[] {
    return describeLockWaits(this.state, this.#shell.lockQueue, limit)
  }

  repairBranch({ xid, branchId, choice, by, note }: RepairRequest): Promise<void> {
    const id = Number(branchId)
    if (!Number.isSafeInteger(id) || !repairChoices.includes(choice)) {
      const problem = `the branch id "${branchId}" or the choice "${choice}" is not valid`
      return Promise.reject(txError('SETTEE_TX_BAD_OPTION', problem))
    }
    return new Promise((resolve, reject) => {
      this.#shell.repairBranch({ xid, branchId: id, choice, by, note }, (error, result) => {
        const refusal = result?.refusal ?? null
        if (error !== undefined) reject(error)
        else if (refusal === null) resolve()
        else reject(txError('SETTEE_TX_REPAIR_REFUSED', refusalMessage(refusal)))
      })
    })
  }

  retryTransaction(request: RetryRequest): Promise<void> {
    return this.#shell.operatorActions.retry(request)
  }

  eraseTransaction(xid: string, endedAt: number): Promise<boolean> {
    return this.#shell.operatorActions.erase(xid, endedAt)
  }

  resolveBranch(request: ResolveRequest): Promise<void> {
    return this.#shell.operatorActions.resolve(request)
  }

  dropReservations(): Promise<void> {
    return new Promise((resolve, reject) =>
      this.#shell.dropReservations((error) => (error ? reject(error) : resolve())),
    )
  }

  now(): number {
    return this.#shell.now()
  }

  get orphans(): readonly OrphanedBranch[] {
    return this.#orphans.list(this.#clock.monotonic())
  }

  settleOrphan(orphan: OrphanKey, choice: 'undo' | 'keep'): Promise<void> {
    const { resourceId, xid } = orphan
    const { type = 'AT', application = '' } = this.#orphans.find(orphan) ?? {}
    const call: BranchCall = {
      xid,
      branchId: Number(orphan.branchId),
      resourceId,
      marks: {},
      direction: choice === 'undo' ? 'rollback' : 'commit',
      branchType: BranchType[type],
      // Selects any process of the application that found the orphan.
      clientId: `${application}:0.0.0.0:0`,
      applicationData: '',
    }
    return new Promise((resolve, reject) => {
      this.#callBranch(call, ({ status, error }) => {
        if (error !== '') {
          const isDirty =
            type === 'AT' && status === BranchStatus.PhaseTwo_RollbackFailed_Unretryable
          const reason = isDirty ? txMessageCatalog.format('tx.orphanDirty') : error
          const problem = txMessageCatalog.format('tx.orphanUnchanged', {
            xid,
            resourceId,
            error: reason,
          })
          return reject(txError('SETTEE_TX_REPAIR_REFUSED', problem))
        }
        this.#orphans.remove(orphan)
        resolve()
      })
    })
  }

  /**
   * Recovers the state before it listens, so that even the first request sees the complete state.
   */
  async start(): Promise<void> {
    if (this.#options.cluster !== undefined) {
      this.#Forwarder = (await import('./server/forwarder.ts')).Forwarder
    }
    await this.#shell.start()
    try {
      await this.#listener.start()
    } catch (error) {
      await this.#shell.stop()
      throw error
    }
    this.#scheduleUndoLogDeletion(firstUndoLogDeleteMs)
  }

  async stop(): Promise<void> {
    this.#stopUndoLogDeletion()
    // Close the connections last, so that requests in flight get their responses.
    await this.#shell.stop()
    await Promise.all(this.#forwarders.values().map((forwarder) => forwarder.drain()))
    await this.#listener.stop()
  }

  #onLead(): void {
    this.#relatedIds.recover()
    this.#Forwarder = undefined
    for (const forwarder of this.#forwarders.values()) forwarder.handOver()
    this.#forwarders.clear()
  }

  /**
   * Returns the address to put into this client's xids. Seata's clients send the requests of a
   * transaction to the address in its xid.
   */
  #findEntryAddress({ localAddress, origin }: Connection): string {
    const { ip, port, address } = this.#listener
    const isFromFollower = !localAddress.endsWith(`:${port}`)
    if (isFromFollower) return origin.entry
    return this.#options.advertisedAddress ?? (/^[0:.]+$/.test(ip) ? localAddress : address)
  }

  #accept(connection: Connection): SeataPeer {
    const session = new Session(connection, this.#shell, this.#channels, (orphan) =>
      this.#orphans.add(orphan, this.#clock.monotonic()),
    )
    session.access = this.#options.access?.() ?? session.access
    session.carryPolicy = this.#options.carryPolicy
    session.relatedIds = this.#relatedIds
    session.entry = this.#findEntryAddress(connection)
    const client = new SeataPeer({
      connection,
      clock: this.#clock,
      wheel: this.#wheel,
      onRequest: (message, requestId, frameType, from) => {
        const wasRegistered = session.applicationId !== ''
        session.onRequest(message, requestId, frameType, from)
        const { applicationId } = session
        if (!wasRegistered && applicationId !== '') {
          this.#operatorLog.connected(applicationId, connection.remoteAddress)
        }
      },
      onClose: (reason) => {
        session.onClose()
        this.#forwarders.get(session)?.end()
        this.#forwarders.delete(session)
        const { applicationId } = session
        if (applicationId !== '') {
          this.#operatorLog.disconnected(applicationId, connection.remoteAddress)
        }
        // A normal close is not an error.
        if (reason.code !== 'SETTEE_WIRE_CLOSED') this.#onBadPeer(reason)
      },
      onBadMessage: this.#onBadPeer,
      awaitsRegistration: true,
    })
    if (this.#Forwarder === undefined) return client
    const origin = { ...connection.origin, entry: session.entry }
    const tunnel = () => this.#options.cluster!.tunnel(this.name, origin)
    const [clock, wheel] = [this.#clock, this.#wheel]
    const forwarder = new this.#Forwarder({ session, client, clock, wheel, tunnel })
    session.upstream = forwarder
    this.#forwarders.set(session, forwarder)
    return client
  }

  #callBranch(call: BranchCall, onOutcome: (outcome: BranchOutcome) => void): void {
    const done = (outcome: BranchOutcome): void => {
      this.#operatorLog.branchEnded(call, outcome)
      onOutcome(outcome)
    }
    const { localConfirms } = this.#options
    if (localConfirms === undefined) this.#callApplication(call, done)
    else localConfirms.call(call, done, () => this.#callApplication(call, done))
  }

  #callApplication(call: BranchCall, done: (outcome: BranchOutcome) => void): void {
    routeBranchCall(this.#channels, this.state, call, done)
  }

  /** Periodically asks resource managers to delete undo logs that are no longer needed. */
  #scheduleUndoLogDeletion(delayMs: number): void {
    const timer = this.#clock.after(delayMs, () => {
      for (const resourceId of this.#Forwarder ? [] : this.#channels.resources) {
        const branch = { resourceId, clientId: '', branchType: BranchType.AT }
        const session = this.#channels.find(branch, (one) => !one.rights.checkResource(resourceId))
        session?.remindOfUndoLogs(resourceId, this.#undoLogSaveDays)
      }
      this.#scheduleUndoLogDeletion(undoLogDeletePeriodMs)
    })
    this.#stopUndoLogDeletion = () => timer.cancel()
  }
}
