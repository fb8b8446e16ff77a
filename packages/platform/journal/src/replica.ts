/**
 * A replica: a deterministic state machine whose commands are stored in a journal.
 *
 *   propose ─▶ encode ─▶ journal.append ─▶ … durable … ─▶ apply, in index order ─▶ done
 *   start   ─▶ restore the snapshot ─▶ decode and apply every record after it
 *
 * Unless a command is proposed as `early`, it is durable before it is applied, so whatever `done`
 * reports survives a crash. After a restart, the state includes all such commands and possibly a
 * few later ones. The original command object is applied without decoding; `verifyCodec` checks
 * that decoding would give the same command.
 */
import { isDeepStrictEqual } from 'node:util'
import {
  assert,
  backoffMs,
  countRange,
  isSetteeError,
  messageOf,
  numberOption,
  processLogger,
  Queue,
  systemClock,
  systemRandom,
  type Clock,
  type Random,
  type Service,
  type SetteeError,
} from '@settee/kit/internal'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { badOption, journalError } from './errors.ts'
import { refuseUnreadable } from './unreadable.ts'
import { isNoSpace } from './file-errors.ts'
import type {
  AppendOptions,
  ConvertLegacyLog,
  Journal,
  JournalOwner,
  JournalStats,
  Leader,
  MachineSource,
} from './journal.ts'

/** State that changes only through commands, with no clock, randomness or I/O. */
export interface StateMachine<Command, Result> {
  encode(command: Command, writer: ByteWriter): void
  /**
   * `reader` holds one record. Copy the result of `raw`, which is valid only until the command is
   * applied.
   */
  decode(reader: ByteReader): Command
  /**
   * Must not throw; express a refusal in the result. The same commands must give the same state
   * everywhere.
   */
  apply(command: Command, index: number): Result
  /** Serializes the whole state. The returned bytes must not be changed afterwards. */
  snapshot(): Uint8Array
  /** Replaces the state; `bytes` may be kept. */
  restore(bytes: Uint8Array): void
  /** How a worker thread creates such a machine, so that snapshots do not block the event loop. */
  readonly source?: MachineSource
  /**
   * Converts a journal of release 0157875, for a machine whose rules have changed since that
   * release. By default the migration keeps the snapshot and the records unchanged.
   */
  readonly convertLegacyLog?: ConvertLegacyLog
}

/** What Settee's own machines offer besides. Every {@link StateMachine} fits this type. */
export interface InternalStateMachine<Command, Result> extends StateMachine<Command, Result> {
  /** A large state can ask for more records between two snapshots than `snapshotEveryBytes`. */
  minSnapshotIntervalBytes?(): number
}

/** Stores data that is derived from the applied commands, such as an archive. No method rejects. */
export interface ReplicaObserver {
  /** Called before the replay. `appliedIndex` returns the index of the last applied record. */
  open(appliedIndex: () => number, log?: DurableLog): Promise<void>
  /**
   * Called when the records up to `index` have become durable, before the remaining ones among them
   * are applied. What was derived from an early command must not be stored before this call.
   */
  onDurable?(index: number): void
  /** Called when a snapshot has replaced the state. */
  onRestored(): void
  /** Called before a snapshot, after which the earlier commands are not replayed again. */
  flush(): Promise<void>
  /** Called after the last command has been applied. */
  close(): Promise<void>
}

/** How far a replica's log is durable. */
export interface DurableLog {
  /** The last durable record. While a durable record is applied, it is at least that record. */
  readonly durableIndex: number
  /** See {@link Replica.whenDurable}. */
  whenDurable(done: (error?: SetteeError) => void): void
}

export interface ProposeOptions extends AppendOptions {
  /**
   * Applies the command and calls `done` as soon as all earlier commands are applied, without
   * waiting for its flush. That is never within `propose`. Default false.
   *
   * The state is then ahead of the log, and a crash may undo the command. Snapshots, backups,
   * observers and followers see only durable commands. The caller must guard everything else: send
   * whatever depends on the state only after {@link Replica.whenDurable}. A later command that is
   * not early is applied only when both are durable, so its own result needs no such wait.
   *
   * If the flush fails or the process loses the lead, `done` is not called again. `whenDurable` then
   * reports the error for ever, and this replica never leads or follows again.
   *
   * While the journal does not allow early commands, this option and `linger` are both ignored.
   */
  readonly early?: boolean
}

/** Called once, with either `error` or `result`. */
export type Done<Result> = (error: SetteeError | undefined, result: Result | undefined) => void

export interface ReplicaOptions<Command, Result> {
  readonly journal: Journal
  readonly machine: StateMachine<Command, Result>
  readonly clock?: Clock
  readonly random?: Random
  /** Takes a snapshot when the records since the previous one exceed this size. Default 64 MiB. */
  readonly snapshotEveryBytes?: number
  /** Limit of commands that are proposed and not applied. Default 65,536. */
  readonly maxPending?: number
  /**
   * For tests: decodes each encoded command and asserts that it equals the original. Default false.
   */
  readonly verifyCodec?: boolean
  /**
   * Called when the replica has failed. Every pending command got the error. The process should
   * exit.
   */
  readonly onFailed?: (error: SetteeError) => void
  /** Called once when snapshots fail repeatedly. Default: a process warning. */
  readonly onWarning?: (error: SetteeError) => void
  /**
   * Called when this process becomes the leader: the state is complete and commands can be
   * proposed. If this happens during `start`, `start` resolves right afterwards.
   */
  readonly onLead?: (epoch: number) => void
  /**
   * Called when another process becomes the leader. Commands are then refused, and the replica
   * applies the leader's records.
   */
  readonly onFollow?: (leader: Leader | undefined) => void
}

/**
 * `stopped` before the start and after the stop, `starting` during recovery, and otherwise the
 * state of the journal.
 */
export type ReplicaState = 'stopped' | 'starting' | 'following' | 'open' | 'full' | 'failed'

export interface ReplicaStats {
  readonly state: ReplicaState
  /** The index of the last record that was applied to the state. */
  readonly appliedIndex: number
  /** Commands that are proposed and not applied. */
  readonly pendingCount: number
  readonly snapshotCount: number
  /** Why the last attempt to save a snapshot failed; undefined after a successful attempt. */
  readonly snapshotError: SetteeError | undefined
  readonly journal: JournalStats
}

export interface Replica<Command, Result> extends Service {
  readonly state: ReplicaState
  /** Restores the snapshot and replays the records after it. Rejects with the journal's error. */
  start(): Promise<void>
  /**
   * Proposes a command. `done` runs right after the command is applied, or with an error.
   * SETTEE_JOURNAL_FULL, _BUSY, _RECORD_TOO_LARGE and _CLOSED are reported immediately. _FAILED and
   * _NOT_LEADER may come later, and then the command may or may not have been stored.
   */
  propose(command: Command, done: Done<Result>, options?: ProposeOptions): void
  /** {@link Replica.propose} as a promise. */
  proposeAsync(command: Command, options?: ProposeOptions): Promise<Result>
  /**
   * Calls `done` when all commands that are applied now are durable: immediately if they already
   * are, and otherwise in the order of the calls. Read the state first, then wait, then respond,
   * because further early commands may be applied during the wait. An error means that the commands
   * may or may not have been stored. Every replica of {@link createReplica} has this method.
   *
   * @param options with `linger`, the wait does not start a flush of the commands that linger.
   */
  whenDurable?(done: (error?: SetteeError) => void, options?: Pick<AppendOptions, 'linger'>): void
  /** Whether the state contains early commands that are not durable. */
  readonly isAhead?: boolean
  stats(): ReplicaStats
  /** Begins a snapshot now, unless one is being saved or has just failed. */
  requestSnapshot?(): void
  /** Adds an observer of this replica. Call it before `start`. */
  observe(observer: ReplicaObserver): void
  /** Refuses new commands, waits for those that are pending, closes the journal. */
  stop(): Promise<void>
}

/**
 * Creates a deterministic state machine on top of a journal. Commands are applied in order once
 * they are durable, and only then answered.
 *
 * ```ts
 * const replica = createReplica({ journal, machine: counter, onFailed: () => process.exit(1) })
 * await replica.start() // restores the snapshot, applies the records after it
 * const sum = await replica.proposeAsync(5) // survives a crash from here on
 * ```
 *
 * It saves a snapshot every 64 MiB of records, and accepts up to 65,536 pending commands. Further
 * commands are refused with SETTEE_JOURNAL_BUSY.
 *
 * @throws SETTEE_JOURNAL_BAD_OPTION, naming the option and its value.
 */
export function createReplica<Command, Result>(
  options: ReplicaOptions<Command, Result>,
): Replica<Command, Result> {
  return new JournaledReplica(options)
}

interface PendingCommand<Command, Result> {
  readonly index: number
  readonly command: Command
  readonly done: Done<Result>
  readonly isEarly: boolean
}

interface DurableWaiter {
  readonly index: number
  readonly done: (error?: SetteeError) => void
}

/** The delay after a failed snapshot, typically on a full disk. */
const snapshotBackoff = { minMs: 1000, maxMs: 60_000 } as const

/** After this many failures in a worker thread, the snapshot is taken in the main thread. */
const maxWorkerFailures = 3

/**
 * The snapshot thread needs about as long as a start, because it replays the same records. If
 * restarts keep interrupting it, the journal grows and each start takes longer. After a start that
 * has replayed this many times `snapshotEveryBytes`, the main thread takes the first snapshot.
 */
const overdueFactor = 4

class JournaledReplica<Command, Result> implements Replica<Command, Result>, JournalOwner {
  readonly name = 'journal'
  readonly #options: ReplicaOptions<Command, Result>
  readonly #journal: Journal
  readonly #machine: InternalStateMachine<Command, Result>
  readonly #clock: Clock
  readonly #maxPending: number
  readonly #snapshotEveryBytes: number
  readonly #writer = new ByteWriter()
  readonly #reader = new ByteReader()
  readonly #pending = new Queue<PendingCommand<Command, Result>>()
  #phase: 'stopped' | 'starting' | 'running' = 'stopped'
  readonly #observers: ReplicaObserver[] = []
  #failure: SetteeError | undefined
  #appliedIndex = 0
  #durableIndex = 0
  readonly #durableWaiters = new Queue<DurableWaiter>()
  /** Why the early commands in the state will never be reported durable. */
  #abandonment: SetteeError | undefined
  #isApplyScheduled = false
  /** Early commands wait for their flush, because a snapshot needs a durable state. */
  #isEarlyPaused = false
  #isSavingSnapshot = false
  #snapshotCount = 0
  #snapshotError: SetteeError | undefined
  #snapshotFailures = 0
  #workerFailures = 0
  #isSnapshotOverdue = false
  #nextSnapshotMs = 0

  constructor(options: ReplicaOptions<Command, Result>) {
    this.#options = options
    this.#journal = options.journal
    this.#machine = options.machine
    this.#clock = options.clock ?? systemClock
    const { maxPending, snapshotEveryBytes } = options
    this.#maxPending = numberOption('maxPending', maxPending, 65_536, countRange, badOption)
    this.#snapshotEveryBytes = numberOption(
      'snapshotEveryBytes',
      snapshotEveryBytes,
      64 * 2 ** 20,
      { ...countRange, unit: 'bytes' },
      badOption,
    )
  }

  /**
   * The state machine, from which the journal takes snapshots. Throws after a failure, because a
   * snapshot would spread a broken state to all nodes.
   */
  get machine(): StateMachine<Command, Result> {
    if (this.#failure !== undefined) throw this.#failure
    return this.#machine
  }

  get state(): ReplicaState {
    if (this.#failure !== undefined) return 'failed'
    if (this.#phase !== 'running') return this.#phase
    const { state } = this.#journal.stats()
    return state === 'closed' ? 'stopped' : state
  }

  get durableIndex(): number {
    return this.#durableIndex
  }

  get isAhead(): boolean {
    return this.#appliedIndex > this.#durableIndex
  }

  observe(observer: ReplicaObserver): void {
    this.#observers.push(observer)
  }

  async start(): Promise<void> {
    assert(this.#phase === 'stopped', 'a replica can be started only once')
    this.#phase = 'starting'
    try {
      for (const observer of this.#observers) await observer.open(() => this.#appliedIndex, this)
      await this.#journal.open(this)
    } catch (error) {
      this.#phase = 'stopped'
      await this.#callObservers('close')
      throw error
    }
    this.#phase = 'running'
    const { bytesSinceSnapshot } = this.#journal.stats()
    this.#isSnapshotOverdue = bytesSinceSnapshot >= overdueFactor * this.#snapshotIntervalBytes
  }

  propose(command: Command, done: Done<Result>, options?: ProposeOptions): void {
    if (this.#phase !== 'running' || this.#failure !== undefined) {
      done(
        this.#failure ?? journalError('SETTEE_JOURNAL_CLOSED', 'the replica is not running'),
        undefined,
      )
      return
    }
    if (this.#pending.length >= this.#maxPending) {
      this.#journal.expedite?.()
      done(this.#busyError(), undefined)
      return
    }
    const isEarly = options?.early === true
    let index: number
    try {
      index = this.#journal.append(this.#encode(command), options)
    } catch (error) {
      // Any error other than a SetteeError is a bug in the encoder, which the caller should see.
      if (!isSetteeError(error)) throw error
      done(error, undefined)
      return
    }
    this.#pending.push({ index, command, done, isEarly })
    if (!isEarly) return
    if (!this.#mayApplyEarly) this.#journal.expedite?.()
    else if (this.#pending.length === 1 && !this.#isApplyScheduled) {
      this.#isApplyScheduled = true
      queueMicrotask(this.#applyScheduled)
    }
  }

  whenDurable(done: (error?: SetteeError) => void, options?: Pick<AppendOptions, 'linger'>): void {
    if (!this.isAhead) return done()
    if (this.#abandonment !== undefined) return done(this.#abandonment)
    this.#durableWaiters.push({ index: this.#appliedIndex, done })
    if (options?.linger !== true) this.#journal.expedite?.()
  }

  proposeAsync(command: Command, options?: ProposeOptions): Promise<Result> {
    return new Promise((resolve, reject) => {
      const done: Done<Result> = (error, result) => {
        if (error === undefined) resolve(result as Result)
        else reject(error)
      }
      this.propose(command, done, options)
    })
  }

  stats(): ReplicaStats {
    return {
      state: this.state,
      appliedIndex: this.#appliedIndex,
      pendingCount: this.#pending.length,
      snapshotCount: this.#snapshotCount,
      snapshotError: this.#snapshotError,
      journal: this.#journal.stats(),
    }
  }

  async stop(): Promise<void> {
    this.#phase = 'stopped'
    await this.#journal.close()
    this.#refuseAllPending(
      journalError('SETTEE_JOURNAL_CLOSED', 'the replica stopped before the command was durable'),
    )
    if (this.#observers.length > 0) await this.#callObservers('close')
  }

  #callObservers(method: 'flush' | 'close'): Promise<unknown> {
    return Promise.all(this.#observers.map((observer) => observer[method]()))
  }

  /** Called by the journal. */
  onSnapshot(index: number, bytes: Uint8Array): void {
    if (this.isAhead) throw this.#failAsAhead()
    try {
      this.#machine.restore(bytes)
    } catch (cause) {
      refuseUnreadable(`the snapshot at ${index}`, bytes, cause)
    }
    this.#appliedIndex = index
    this.#durableIndex = index
    for (const observer of this.#observers) observer.onRestored()
  }

  /** Called by the journal. */
  onRecord(index: number, bytes: Uint8Array): void {
    if (this.isAhead) throw this.#failAsAhead()
    this.#durableIndex = index
    this.#reader.load(bytes)
    let command: Command
    try {
      command = this.#machine.decode(this.#reader)
    } catch (cause) {
      refuseUnreadable(`record ${index}`, bytes, cause)
    }
    try {
      this.#machine.apply(command, index)
    } catch (cause) {
      if (isSetteeError(cause, 'SETTEE_FORMAT_NEWER'))
        refuseUnreadable(`record ${index}`, bytes, cause)
      throw journalError(
        'SETTEE_JOURNAL_APPLY_FAILED',
        `record ${index} cannot be applied again: ${messageOf(cause)}; ` +
          'start the release that wrote the journal, and report this defect',
        { cause },
      )
    }
    this.#appliedIndex = index
  }

  /** Called by the journal. */
  onDurable(index: number): void {
    if (this.#abandonment !== undefined) return
    this.#durableIndex = index
    for (const observer of this.#observers) observer.onDurable?.(index)
    while ((this.#durableWaiters.peek()?.index ?? Infinity) <= index) {
      invokeDone(this.#durableWaiters.shift()!.done, undefined, undefined)
    }
    this.#applyPending()
    this.#snapshotIfDue()
  }

  /** Called by the journal. */
  beforeSnapshot(): Promise<unknown> {
    return this.#callObservers('flush')
  }

  /** Called by the journal. */
  onFailed(error: SetteeError): void {
    if (this.#failure !== undefined) return
    this.#failure = error
    this.#refuseAllPending(error)
    this.#options.onFailed?.(error)
  }

  /** Called by the journal. */
  onLead(epoch: number): void {
    if (this.isAhead) return void this.#failAsAhead()
    this.#phase = 'running'
    this.#options.onLead?.(epoch)
  }

  /** Called by the journal. */
  onFollow(leader: Leader | undefined): void {
    const leaderName = leader?.address === undefined ? 'another process' : leader.address
    this.#refuseAllPending(
      journalError(
        'SETTEE_JOURNAL_NOT_LEADER',
        `${leaderName} is the leader now; the command may or may not have been stored, so check there`,
      ),
    )
    this.#options.onFollow?.(leader)
  }

  #encode(command: Command): Uint8Array {
    this.#writer.reset()
    this.#machine.encode(command, this.#writer)
    const bytes = this.#writer.bytes()
    if (this.#options.verifyCodec === true) {
      this.#reader.load(bytes)
      const decoded = this.#machine.decode(this.#reader)
      assert(
        isDeepStrictEqual(decoded, command),
        'decode(encode(command)) differs from the command',
      )
      assert(this.#reader.remaining === 0, 'decode must read all bytes that encode wrote')
    }
    return bytes
  }

  get #mayApplyEarly(): boolean {
    return this.#journal.allowsEarly === true && !this.#isEarlyPaused
  }

  readonly #applyScheduled = (): void => {
    this.#isApplyScheduled = false
    this.#applyPending()
  }

  /** Applies the commands that are durable, and the early ones that directly follow them. */
  #applyPending(): void {
    for (;;) {
      const next = this.#pending.peek()
      if (next === undefined || this.#failure !== undefined) return
      if (next.index > this.#durableIndex && !(next.isEarly && this.#mayApplyEarly)) return
      this.#pending.shift()
      this.#applyAndNotify(next)
    }
  }

  /** The state cannot be taken back to the log, so only a new replica can continue. */
  #failAsAhead(): SetteeError {
    const error = journalError(
      'SETTEE_JOURNAL_FAILED',
      `the lead was lost after record ${this.#appliedIndex} had been applied, but only records up ` +
        `to ${this.#durableIndex} were durable; restart the process to recover`,
    )
    this.onFailed(error)
    return error
  }

  #applyAndNotify({ index, command, done }: PendingCommand<Command, Result>): void {
    let result: Result
    try {
      result = this.#machine.apply(command, index)
    } catch (cause) {
      const error = journalError(
        'SETTEE_JOURNAL_APPLY_FAILED',
        `the state machine threw while it applied record ${index}: ${messageOf(cause)}; ` +
          'its state is unknown, so the process must exit; please report this bug',
        { cause },
      )
      invokeDone(done, error, undefined)
      this.onFailed(error)
      return
    }
    this.#appliedIndex = index
    invokeDone(done, undefined, result)
  }

  #refuseAllPending(error: SetteeError): void {
    if (this.isAhead) this.#abandonment ??= error
    while (this.#durableWaiters.length > 0) {
      invokeDone(this.#durableWaiters.shift()!.done, error, undefined)
    }
    for (let next = this.#pending.shift(); next !== undefined; next = this.#pending.shift()) {
      invokeDone(next.done, error, undefined)
    }
  }

  get #snapshotIntervalBytes(): number {
    return Math.max(this.#snapshotEveryBytes, this.#machine.minSnapshotIntervalBytes?.() ?? 0)
  }

  #snapshotIfDue(): void {
    const { bytesSinceSnapshot } = this.#journal.stats()
    if (bytesSinceSnapshot >= this.#snapshotIntervalBytes) this.requestSnapshot()
  }

  requestSnapshot(): void {
    if (this.#isSavingSnapshot || this.#phase !== 'running' || this.#failure !== undefined) return
    if (this.#clock.monotonic() < this.#nextSnapshotMs) return
    this.#isSavingSnapshot = true
    void this.#saveSnapshot()
  }

  /** Never rejects. A failed snapshot only costs disk space, and is retried after a delay. */
  async #saveSnapshot(): Promise<void> {
    try {
      if (this.#observers.length > 0) await this.#callObservers('flush')
      if (this.isAhead) {
        this.#isEarlyPaused = true
        await new Promise((resolve) => this.whenDurable(resolve))
        this.#isEarlyPaused = false
      }
      if (this.#phase !== 'running' || this.#failure !== undefined || this.isAhead) return
      // The snapshot also covers the commands that were applied during these waits.
      if (this.#observers.length > 0) void this.#callObservers('flush')
      await this.#takeSnapshot()
      this.#snapshotCount++
      this.#workerFailures = 0
      this.#snapshotFailures = 0
      this.#snapshotError = undefined
    } catch (error) {
      this.#snapshotFailures++
      // A snapshot that is too large or lacks disk space would fail in the main thread too, so
      // these errors do not count as worker failures.
      const isWorkerFailure = isSetteeError(error, 'SETTEE_JOURNAL_SNAPSHOT_FAILED')
      if (isWorkerFailure && !isNoSpace(error.cause)) this.#workerFailures++
      const random = this.#options.random ?? systemRandom
      const pauseMs = backoffMs(this.#snapshotFailures, snapshotBackoff, random)
      this.#nextSnapshotMs = this.#clock.monotonic() + pauseMs
      this.#snapshotError = isSetteeError(error)
        ? error
        : journalError('SETTEE_JOURNAL_SNAPSHOT_FAILED', messageOf(error), { cause: error })
      // Warn only when the failures persist, which includes one attempt in the main thread if the
      // worker thread keeps failing.
      if (this.#snapshotFailures === maxWorkerFailures + 1) this.#reportSnapshotError(error)
    } finally {
      this.#isSavingSnapshot = false
    }
  }

  #reportSnapshotError(cause: unknown): void {
    const { onWarning = processLogger.warn } = this.#options
    const message = `${messageOf(cause)}; the journal grows until a snapshot can be saved`
    onWarning(journalError('SETTEE_JOURNAL_SNAPSHOT_FAILED', message, { cause }))
  }

  /** Uses a worker thread, or the main thread after repeated failures or a long replay. */
  #takeSnapshot(): Promise<void> {
    const { source } = this.#machine
    const usesWorker =
      source !== undefined && this.#workerFailures < maxWorkerFailures && !this.#isSnapshotOverdue
    this.#isSnapshotOverdue = false
    const workerSnapshot = usesWorker
      ? this.#journal.buildSnapshot?.(this.#appliedIndex, source)
      : undefined
    return (
      workerSnapshot ?? this.#journal.saveSnapshot(this.#appliedIndex, this.#machine.snapshot())
    )
  }

  #busyError(): SetteeError {
    return journalError(
      'SETTEE_JOURNAL_BUSY',
      `${this.#pending.length} commands wait to become durable, which is the limit (maxPending); ` +
        'try again in a moment',
    )
  }
}

/**
 * Calls `done`. An exception from `done` is a bug in the code that proposed the command. It is
 * rethrown in a microtask, so that the other callbacks still run.
 */
function invokeDone<Result>(
  done: Done<Result>,
  error: SetteeError | undefined,
  result: Result | undefined,
): void {
  try {
    done(error, result)
  } catch (callbackError) {
    queueMicrotask(() => {
      throw callbackError
    })
  }
}
