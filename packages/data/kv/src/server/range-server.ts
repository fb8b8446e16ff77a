/** Serves one range on one node. On the leader, it also drives the range's clock. */
import { isDeepStrictEqual } from 'node:util'
import {
  isSetteeError,
  messageOf,
  runWithContext,
  systemRandom,
  type Clock,
  type Random,
  type Timer,
} from '@settee/kit/internal'
import type { Codec, RaftGroup, RaftNode } from '@settee/raft/internal'
import { refuse } from '../core/commands.ts'
import { afterAllKeys, decodeText, intervalOfRange } from '../protocol/keys.ts'
import { encodeServerCommand, KvMachine } from '../core/machine.ts'
import {
  consistencies,
  groupOf,
  pollMs,
  type RangeConfig,
  type Reply,
  type Request,
  type ServerCommand,
} from '../protocol/messages.ts'
import type { KvLimits, KvRangeStatus } from '../types.ts'
import { LockWaiters } from './lock-waiters.ts'
import { Watches, type RequestOrigin, type Respond } from './watches.ts'

export interface RangeOptions {
  /** What this node proposes when it leads. */
  readonly config: RangeConfig
  readonly clock: Clock
  readonly random?: Random | undefined
  readonly maxWaiters: number
  readonly maxWatches: number
  readonly snapshotAfterBytes: number | undefined
  /** Called after each batch of commands. */
  readonly onApplied: () => void
}

const minTickIntervalMs = 10
/** A restart of all nodes loses the time since the last tick, so leases last that much longer. */
const maxTickIntervalMs = 30_000
const retryDelayMs = 100

/** The server and the state machine never change a command's bytes, so they need no copy. */
const sameBytes: Codec<Uint8Array> = { encode: (bytes) => bytes, decode: (bytes) => bytes }

export class RangeServer {
  readonly machine: KvMachine = new KvMachine((author) => {
    if (author !== this.#author) this.#adoptClock()
  })
  group!: RaftGroup<Uint8Array, Reply>
  readonly #options: RangeOptions
  readonly #author: number
  readonly #watches = new Watches()
  readonly #lockWaiters = new LockWaiters()
  #state: 'opening' | 'open' | 'closed' = 'opening'
  /** The range's clock minus this process's monotonic clock. */
  #offsetMs = 0
  #isUpdateScheduled = false
  #isProposing = false
  /** The range has stopped on this node or does not have it as a member, so its state is frozen. */
  #isDetached = false
  #checkedConfig: RangeConfig | undefined
  #updateTimer: (Timer & { readonly dueMs: number }) | undefined
  #pollTimer: Timer | undefined

  constructor(options: RangeOptions) {
    const { random = systemRandom } = options
    this.#author = random.u32() * 2 ** 15 + random.below(2 ** 15)
    this.#options = options
    this.#adoptClock()
  }

  async open(node: RaftNode): Promise<void> {
    const { machine } = this
    const { config, snapshotAfterBytes } = this.#options
    const stateMachine = {
      apply: (command: Uint8Array, index: number) => {
        this.#scheduleUpdate()
        return machine.apply(command, index)
      },
      snapshot: () => machine.snapshot(),
      restore: (snapshot: Uint8Array) => {
        machine.restore(snapshot)
        this.#adoptClock()
        this.#scheduleUpdate()
      },
    }
    this.group = await node.openGroup(groupOf(config.range), stateMachine, {
      codec: sameBytes,
      ...(snapshotAfterBytes === undefined ? {} : { snapshotAfterBytes }),
    })
    if (this.#state === 'opening') this.#state = 'open'
    const onChange = (): void => {
      const { role } = this.group.status()
      this.#isDetached = role === 'outside' || role === 'stopped'
      this.#scheduleUpdate()
    }
    this.group.onChange(onChange)
    onChange()
  }

  get clockMs(): number {
    return Math.floor(this.#options.clock.monotonic() + this.#offsetMs)
  }

  /** The limits in force; before the range has recorded any, those that this node would propose. */
  get limits(): KvLimits {
    return (this.machine.commands?.config ?? this.#options.config).limits
  }

  get watchCount(): number {
    return this.#watches.count
  }

  get isServing(): boolean {
    return this.#state === 'open' && this.group.isLeader && this.machine.commands !== undefined
  }

  /** Directs the client to the leader. */
  redirect(): Reply {
    const { leader, isLeader, name } = this.group
    const message = leader === undefined ? `${name} has no leader` : `${name} changes its leader`
    return {
      type: 'retry',
      leader: (!isLeader && leader?.address) || '',
      mayTakeEffect: false,
      message,
    }
  }

  /** Tells the client whether to repeat the request. */
  describeError(error: unknown): Reply {
    const code = isSetteeError(error) ? error.code : 'SETTEE_KV_BAD_REQUEST'
    const message = messageOf(error)
    if (code === 'SETTEE_RAFT_TOO_LARGE') {
      return { type: 'failed', code: 'SETTEE_KV_TOO_LARGE', message }
    }
    const mayTakeEffect = /_(OUTCOME_UNKNOWN|APPLY_FAILED)$/.test(code)
    if (!mayTakeEffect && !/_(NOT_LEADER|NO_LEADER|BUSY|CLOSED|UNREACHABLE)$/.test(code)) {
      return { type: 'failed', code, message }
    }
    const leader = this.group.isLeader ? '' : (this.group.leader?.address ?? '')
    return { type: 'retry', leader, mayTakeEffect, message }
  }

  read({ consistency, query }: Extract<Request, { type: 'read' }>, respond: Respond): void {
    const mode = consistencies[consistency] ?? 'quorum'
    const run = (): Reply => this.machine.commands!.query(query)
    const hasState = this.machine.commands !== undefined && !this.#isDetached
    if (mode === 'stale' && hasState) return respond(run())
    if (mode === 'stale' || !this.isServing) return respond(this.redirect())
    this.group.read(run, { mode }).then(respond, (error) => respond(this.describeError(error)))
  }

  wait(
    request: Extract<Request, { type: 'watch' | 'awaitLock' }>,
    respond: Respond,
    origin: RequestOrigin,
  ): void {
    if (!this.isServing) return respond(this.redirect())
    const { store, commands } = this.machine
    const [count, limit, noun] =
      request.type === 'watch'
        ? ([this.#watches.count, 'maxWatches', 'watches'] as const)
        : ([this.#lockWaiters.count, 'maxWaiters', 'waiting lock requests'] as const)
    if (count >= this.#options[limit]) {
      return respond(refuse('SETTEE_KV_BUSY', `${this.group.name} has ${count} ${noun} (${limit})`))
    }
    this.#schedulePoll()
    if (request.type === 'awaitLock') return this.#lockWaiters.add(store, request, respond)
    const refusal = commands!.checkInterval(request)
    if (refusal !== undefined) return respond(refusal)
    const end = this.#watches.add(store, request, respond, origin)
    if (request.after > store.revision) this.#checkFutureRevision(request.after, end)
    this.#scheduleUpdate()
  }

  awaitWatchProgress(connection: object, ended: readonly number[], respond: Respond): void {
    if (!this.isServing) return respond(this.redirect())
    this.#watches.awaitProgress(this.machine.store, connection, ended, respond)
    this.#schedulePoll()
  }

  dropWatches(connection: object): void {
    this.#watches.dropConnection(connection)
  }

  status(): KvRangeStatus {
    const { store, sessions, commands } = this.machine
    const { range, splitKeys } = commands?.config ?? this.#options.config
    const { start, end } = intervalOfRange(splitKeys, range)
    return {
      range,
      start: decodeText(start),
      end: end === afterAllKeys ? undefined : decodeText(end),
      revision: store.revision,
      oldestRevision: store.history.oldestRevision,
      keys: store.items.size,
      leases: store.leases.size,
      locks: store.locks.size,
      sessions: sessions.all.size,
      sizeBytes: store.sizeBytes,
      limits: commands?.config.limits,
      group: this.group.status(),
    }
  }

  close(): void {
    this.#state = 'closed'
    this.#updateTimer?.cancel()
    this.#pollTimer?.cancel()
  }

  /** This node may be a former leader that lags behind, so it asks the majority first. */
  #checkFutureRevision(after: number, respond: Respond): void {
    const decide = (): void => {
      const { revision } = this.machine.store
      if (after <= revision) return
      const message = `revision ${after} is ahead of the range's revision ${revision}, so it comes from another range or store`
      respond(refuse('SETTEE_KV_REVISION_GONE', message))
    }
    this.group.read(decide).catch((error) => respond(this.describeError(error)))
  }

  #schedulePoll(): void {
    this.#pollTimer ??= this.#options.clock.after(pollMs, () => {
      this.#pollTimer = undefined
      this.#wakeWaiters(true)
    })
  }

  #wakeWaiters(isTimeout: boolean): void {
    const { store } = this.machine
    this.#watches.wake(store, isTimeout)
    this.#lockWaiters.wake(store, isTimeout)
  }

  /**
   * Continues from another process's tick. That tick was read earlier than now, so the range's
   * clock can only fall behind real time, and no lease ends early under a new leader.
   */
  #adoptClock(): void {
    this.#offsetMs = this.machine.store.clockMs - this.#options.clock.monotonic()
  }

  #scheduleUpdate(): void {
    if (this.#isUpdateScheduled) return
    this.#isUpdateScheduled = true
    queueMicrotask(this.#update)
  }

  readonly #update = (): void => {
    this.#isUpdateScheduled = false
    if (this.#state !== 'open') return
    this.#options.onApplied()
    if (this.#state !== 'open') return
    const { store, commands } = this.machine
    if (!this.group.isLeader) {
      const redirect = (): Reply => this.redirect()
      this.#watches.answerAll(redirect)
      this.#lockWaiters.answerAll(redirect)
      return
    }
    this.#wakeWaiters(false)
    if (this.#isProposing) return
    if (commands === undefined || commands.config !== this.#checkedConfig) {
      const { config } = this.#options
      const isSame = isDeepStrictEqual(commands?.config.limits, config.limits)
      if (!isSame) return this.#propose({ type: 'configure', config })
      this.#checkedConfig = commands?.config
    }
    const { nextDeadlineMs, clockMs: lastTickMs } = store
    if (nextDeadlineMs === undefined) return
    const intervalMs = Math.min(nextDeadlineMs - lastTickMs, maxTickIntervalMs)
    const { clockMs } = this
    const delayMs = lastTickMs + Math.max(intervalMs, minTickIntervalMs) - clockMs
    if (delayMs > 0) this.#updateAfter(delayMs)
    else this.#propose({ type: 'tick', clockMs, author: this.#author })
  }

  #updateAfter(delayMs: number): void {
    const { clock } = this.#options
    const dueMs = clock.monotonic() + delayMs
    if (this.#state !== 'open' || (this.#updateTimer?.dueMs ?? Infinity) <= dueMs + 1) return
    this.#updateTimer?.cancel()
    const timer = runWithContext({}, () =>
      clock.after(delayMs, () => {
        this.#updateTimer = undefined
        this.#scheduleUpdate()
      }),
    )
    this.#updateTimer = { dueMs, cancel: () => timer.cancel() }
  }

  #propose(command: ServerCommand): void {
    this.#isProposing = true
    this.group.propose(encodeServerCommand(command), (error) => {
      this.#isProposing = false
      if (error === undefined) this.#scheduleUpdate()
      else this.#updateAfter(retryDelayMs)
    })
  }
}
