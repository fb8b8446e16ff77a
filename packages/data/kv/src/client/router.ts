/** Sends each call to its range's leader, and repeats it after a lost connection or leader. */
import {
  backoffMs,
  durationRange,
  isSetteeError,
  messageOf,
  numberOption,
  runWithContext,
  type SetteeError,
  type Timer,
} from '@settee/kit/internal'
import { errorOf, Session, type Answer, type Call, type CallSettings } from './call.ts'
import { badRequest, kvError } from '../errors.ts'
import { encode, uint, type Input } from '../protocol/fields.ts'
import {
  commandField,
  replyField,
  requestField,
  type AdminRequest,
  type Command,
  type Reply,
  type Request,
} from '../protocol/messages.ts'
import type { NodeDescription } from '../protocol/node-description.ts'
import { KnownStore } from './known-store.ts'
import { Link, type LinkOptions, type LinkOwner } from './link.ts'
import { WatchProgress } from './watch-progress.ts'

export interface RouterOptions extends LinkOptions {
  readonly timeoutMs: number
  readonly maxPendingCalls: number
  readonly maxWatches: number
}

const sweepIntervalMs = 50
const backoff = { minMs: 5, maxMs: 200 }
const maxAttemptMs = 60_000
const noSettings: CallSettings = {}

export class Router {
  readonly options: RouterOptions
  readonly store: KnownStore
  splitKeys: readonly string[] = []
  /** The open watches, which `maxWatches` limits. */
  watchCount = 0
  readonly #calls = new Map<number, Call>()
  /** The calls of watches. They have no time limit, so the sweep does not visit them. */
  readonly #watchCalls = new Map<number, Call>()
  readonly #links = new Map<string, Link>()
  /** By range, the node that is tried first. */
  readonly #leaders: string[] = []
  readonly #sessions = new Map<number, Session | Promise<void>>()
  /** The nodes whose last handshake has refused this client. */
  readonly #refusing = new Set<string>()
  readonly #linkOwner: LinkOwner = {
    checkNode: (link, node) => this.#checkNode(link, node),
    onDescribed: (link, isFirst) => this.#onDescribed(link, isFirst),
    onReply: (link, id, input) => this.#onReply(link, id, input),
    onLost: (link, reason) => this.#onLost(link, reason),
  }
  /** The nodes that `#stayInformed` has not tried since a node last described itself. */
  #untried: string[] = []
  #nextId = 0
  #sweepTimer: Timer | undefined
  #isClosed = false

  constructor(addresses: readonly string[], options: RouterOptions) {
    this.store = new KnownStore(addresses)
    this.options = options
  }

  /** Starts a timer that does not keep the caller's request context. */
  after(delayMs: number, callback: () => void): Timer {
    return runWithContext({}, () => this.options.clock.after(delayMs, callback))
  }

  write<Type extends Reply['type']>(
    range: number,
    command: Command,
    settings: CallSettings = noSettings,
  ): Promise<Answer<Type>> {
    return this.#start(range, encode(commandField, command), true, settings)
  }

  async request<Type extends Reply['type']>(
    range: number,
    request: Request,
    settings: CallSettings = noSettings,
  ): Promise<Answer<Type>> {
    return this.#start(range, encode(requestField, request), false, settings)
  }

  async admin<Result>(range: number, call: AdminRequest, settings: CallSettings): Promise<Result> {
    const request = { type: 'admin', json: JSON.stringify(call) } as const
    return JSON.parse((await this.request<'json'>(range, request, settings)).json) as Result
  }

  /** Frees the sessions on the server, if it answers soon. Pending calls fail. */
  async close(): Promise<void> {
    const closed = kvError('SETTEE_KV_CLOSED', 'the client was closed')
    for (const call of this.#listCalls()) this.#fail(call, closed)
    const closing = [...this.#sessions]
      .filter(([, session]) => session instanceof Session)
      .map(([range]) => {
        const settings = { timeoutMs: 500, address: this.#leaders[range], isEssential: true }
        return this.write(range, { type: 'closeSession' }, settings)
      })
    this.#isClosed = true
    await Promise.allSettled(closing)
    this.#sweepTimer?.cancel()
    for (const link of this.#links.values()) link.close(closed)
  }

  #start<Result>(range: number, body: Uint8Array, isWrite: boolean, settings: CallSettings) {
    const { clock, timeoutMs: defaultMs, attemptTimeoutMs, maxPendingCalls } = this.options
    const { signal, address, isEssential = false, attemptMs = attemptTimeoutMs } = settings
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    const timeoutMs =
      settings.timeoutMs === Infinity
        ? Infinity
        : numberOption('timeoutMs', settings.timeoutMs, defaultMs, durationRange, badRequest)
    signal?.throwIfAborted()
    if (this.#isClosed) throw kvError('SETTEE_KV_CLOSED', 'the client is closed')
    // The calls of leases have a signal. An overload must not end them, nor those of watches.
    const { watch } = settings
    if (this.#calls.size >= maxPendingCalls && !signal && !watch && !isEssential) {
      throw kvError('SETTEE_KV_BUSY', `${maxPendingCalls} calls are pending (maxPendingCalls)`)
    }
    const fields: Call = {
      id: this.#nextId++,
      range,
      body,
      isWrite,
      address,
      watch,
      deadlineMs: clock.monotonic() + timeoutMs,
      resolve,
      reject,
      session: undefined,
      serial: 0,
      target: undefined,
      dialMs: 0,
      sentMs: Infinity,
      attemptMs,
      mayTakeEffect: false,
      failures: 0,
      problem: 'no node has answered',
    }
    // If the objects of a literal live long, V8 allocates all of them in the old generation.
    const call = watch === undefined ? fields : { ...fields }
    this.#tableOf(call).set(call.id, call)
    this.#sweepTimer ??= this.after(sweepIntervalMs, this.#sweep)
    this.#attempt(call)
    if (signal === undefined) return promise
    const abort = (): void => this.#fail(call, signal.reason)
    signal.addEventListener('abort', abort)
    return promise.finally(() => signal.removeEventListener('abort', abort))
  }

  #tableOf({ watch }: Call): Map<number, Call> {
    return watch === undefined ? this.#calls : this.#watchCalls
  }

  *#listCalls(): Generator<Call> {
    yield* this.#calls.values()
    yield* this.#watchCalls.values()
  }

  #attempt(call: Call): void {
    if (!this.#tableOf(call).has(call.id)) return
    if (call.isWrite && call.session === undefined) {
      const session = this.#sessions.get(call.range) ?? this.#openSession(call.range)
      if (!(session instanceof Session)) {
        return void session.then(
          () => this.#attempt(call),
          (error: SetteeError) =>
            error.retryable ? this.#retry(call, error.message) : this.#fail(call, error),
        )
      }
      call.session = session
      call.serial = session.begin()
    }
    call.target = call.address ?? (this.#leaders[call.range] ??= this.store.addresses[0]!)
    const link = this.#links.get(call.target) ?? this.#connect(call.target)
    if (link.node !== undefined) this.#send(link, call)
    else call.dialMs = this.options.clock.monotonic()
  }

  #openSession(range: number): Promise<void> {
    const nonce = this.options.ports.random.below(2 ** 28)
    const request = { type: 'openSession', nonce } as const
    const opening = this.request<'number'>(range, request, { isEssential: true }).then(
      ({ value }) => void this.#sessions.set(range, new Session(value, nonce)),
      (error: unknown) => {
        this.#sessions.delete(range)
        throw error
      },
    )
    this.#sessions.set(range, opening)
    return opening
  }

  #send(link: Link, call: Call): void {
    try {
      link.send(call)
      call.sentMs = this.options.clock.monotonic()
      if (call.watch === undefined || call.address !== undefined) return
      link.progress[call.range] ??= new WatchProgress(this, call.range, link.address)
      link.progress[call.range]!.add(call.watch)
    } catch (error) {
      if (isSetteeError(error, 'SETTEE_KV_TOO_LARGE')) this.#fail(call, error)
      else this.#retry(call, messageOf(error))
    }
  }

  #connect(address: string): Link {
    const link = new Link(address, this.options, this.#linkOwner)
    this.#links.set(address, link)
    return link
  }

  #checkNode(link: Link, node: NodeDescription): SetteeError | undefined {
    const { identity } = this.store
    const refusal = this.store.accept(link.address, node)
    if (this.store.identity === identity || this.store.identity!.history === 0) return refusal
    const ended = kvError('SETTEE_KV_UNAVAILABLE', 'the store has started a new history')
    const outdated = [...this.#links.values()].filter((one) => one !== link && one.node)
    for (const other of outdated) other.close(ended)
    return undefined
  }

  #onDescribed(link: Link, isFirst: boolean): void {
    this.#refusing.delete(link.address)
    if (isFirst) {
      for (const call of this.#listCalls()) if (call.target === link.address) this.#send(link, call)
    }
    this.#untried = [...this.store.addresses]
    this.#stayInformed()
  }

  /** Keeps a link to a member even without calls, because only members report changes of members. */
  #stayInformed(): void {
    if (this.#isClosed || this.#links.values().some(({ node }) => node?.isMember !== false)) return
    const address = this.#untried.find((one) => !this.#links.has(one))
    if (address === undefined) return
    this.#untried = this.#untried.filter((one) => one !== address)
    this.#connect(address)
  }

  #onLost(link: Link, reason: SetteeError): void {
    const { address } = link
    this.#links.delete(address)
    if (link.node === undefined && !reason.retryable) this.#refusing.add(address)
    const isRefused = this.store.addresses.every((known) => this.#refusing.has(known))
    for (const call of this.#listCalls()) {
      if (call.target !== address) continue
      call.mayTakeEffect ||= call.sentMs !== Infinity
      if (isRefused) this.#fail(call, reason)
      else this.#retry(call, reason.message)
    }
    this.#untried = this.#untried.filter((one) => one !== address)
    this.#stayInformed()
  }

  #onReply(link: Link, id: number, input: Input): void {
    const call = this.#calls.get(id) ?? this.#watchCalls.get(id)
    if (call?.target !== link.address) return
    const clockMs = uint.read(input)
    const reply = replyField.read(input)
    call.sentMs = Infinity
    if (reply.type === 'retry') {
      call.mayTakeEffect ||= reply.mayTakeEffect
      return this.#retry(call, `${link.address}: ${reply.message}`, reply.leader)
    }
    if (reply.type === 'failed') return this.#fail(call, errorOf(reply))
    if (reply.type === 'unknownSession') return this.#onSessionLost(call)
    this.#end(call)
    if (reply.type === 'refused') call.reject(errorOf(reply))
    else call.resolve(Object.assign(reply, { clockMs }) as never)
  }

  #onSessionLost(call: Call): void {
    if (this.#sessions.get(call.range) === call.session) this.#sessions.delete(call.range)
    if (call.mayTakeEffect || this.#isClosed) {
      const message = "the server has dropped this client's session, which had the result"
      return this.#fail(call, kvError('SETTEE_KV_UNAVAILABLE', message))
    }
    call.session = undefined
    call.target = undefined
    this.#attempt(call)
  }

  #retry(call: Call, problem: string, leader = ''): void {
    const { range, target } = call
    if (call.address !== undefined) {
      return this.#fail(call, kvError('SETTEE_KV_UNAVAILABLE', problem))
    }
    if (leader !== '') {
      this.store.learn(leader)
      this.#leaders[range] = leader
    } else if (target !== undefined && this.#leaders[range] === target) {
      const { addresses } = this.store
      this.#leaders[range] = addresses[(addresses.indexOf(target) + 1) % addresses.length]!
    }
    call.target = undefined
    call.sentMs = Infinity
    call.problem = problem
    if (call.watch?.progress !== undefined) {
      // The revision in a quiet watch's request may have left the history, so it makes a new one.
      const answer = call.watch.progress.read(call.watch)
      call.watch.progress.remove(call.watch, undefined)
      if (answer !== undefined && this.#end(call)) return call.resolve(answer as never)
    }
    this.after(backoffMs(++call.failures, backoff, this.options.ports.random), () =>
      this.#attempt(call),
    )
  }

  readonly #sweep = (): void => {
    const nowMs = this.options.clock.monotonic()
    for (const call of this.#calls.values()) {
      if (nowMs >= call.deadlineMs) {
        const message = `range ${call.range} has not answered in time (${call.problem})`
        this.#fail(call, kvError('SETTEE_KV_UNAVAILABLE', message))
      } else if (nowMs - call.sentMs >= call.attemptMs) this.#abandonAttempt(call)
      else if (call.sentMs === Infinity) this.#checkDial(call, nowMs)
    }
    this.#sweepTimer = this.#calls.size === 0 ? undefined : this.after(sweepIntervalMs, this.#sweep)
  }

  /** A renewal's attempt is shorter than a handshake's time limit, which a paused node uses up. */
  #checkDial(call: Call, nowMs: number): void {
    const { target, attemptMs } = call
    if (target === undefined || attemptMs >= this.options.attemptTimeoutMs) return
    if (nowMs - call.dialMs < attemptMs) return
    this.#retry(call, `${target} has not accepted a connection within ${attemptMs} ms`)
  }

  #abandonAttempt(call: Call): void {
    const link = this.#links.get(call.target!)!
    const message = `${link.address} has not answered within ${call.attemptMs} ms`
    call.mayTakeEffect = true
    call.attemptMs = Math.max(call.attemptMs, Math.min(call.attemptMs * 2, maxAttemptMs))
    if (link.lastReplyMs > call.sentMs) return this.#retry(call, message)
    // The node has answered nothing since, so the other calls need not wait for it either.
    link.close(kvError('SETTEE_KV_UNAVAILABLE', message))
  }

  /** Ends a call without the state machine's decision. */
  #fail(call: Call, cause: unknown): void {
    if (!this.#end(call)) return
    if (!call.isWrite || (!call.mayTakeEffect && call.sentMs === Infinity))
      return call.reject(cause)
    const message = `the write may or may not take effect: ${messageOf(cause)}`
    call.reject(kvError('SETTEE_KV_OUTCOME_UNKNOWN', message, { cause }))
  }

  #end(call: Call): boolean {
    if (!this.#tableOf(call).delete(call.id)) return false
    call.watch?.progress?.remove(call.watch, call.sentMs === Infinity ? undefined : call.id)
    call.session?.end(call.serial)
    return true
  }
}
