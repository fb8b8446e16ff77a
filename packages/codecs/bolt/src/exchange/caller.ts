/**
 * The client of an exchange protocol. A call survives the loss of its connection: it waits for the
 * next connection and is retried until its timeout. It then fails as UNCONFIRMED if an attempt may
 * have taken effect, and otherwise as UNREACHABLE. All error codes are the protocol's own.
 *
 *     bulk    sent in order, as far as the window allows
 *     call    bypasses bulk calls, so that a flood of them cannot delay lease renewals
 *     poll    also bypasses them, may be held by the server, and is sent only once
 */
import {
  release,
  causesOf,
  isSetteeError,
  onNewToken,
  type Clock,
  type Logger,
  type Random,
  type Secret,
  type SetteeError,
  type Timer,
} from '@settee/kit/internal'
import {
  Dialer,
  readTarget,
  TimerWheel,
  type AddressSource,
  type Connection,
} from '@settee/wire/internal'
import { frameLength, type BoltFrame } from '../frame.ts'
import { BoltCall, BoltPeer } from '../peer.ts'
import { responseStatus } from '../status.ts'
import type { RequestTemplate } from '../template.ts'
import { accessDeniedCode } from './access.ts'
import { hello, refusal, type Exchange, type Protocol, type Refusal } from './protocol.ts'

export interface CallerOptions {
  readonly address: AddressSource
  /** An id that is unique to this process; see `clientIdOf`. */
  readonly client: string
  readonly token: Secret
  /** The timeout of one call including all attempts, in ms. The wait of a poll is added to it. */
  readonly timeoutMs: number
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  /** Called with the server's response to each hello, which is usually empty. */
  readonly onGreeting?: (greeting: string) => void
  /** Called when a connection that was open has closed. */
  readonly onLost?: () => void
}

/** The state of one call across all its attempts. */
class CallState {
  readonly kind: 'bulk' | 'call' | 'poll'
  readonly exchange: Exchange
  readonly content: unknown
  /** For a bulk call: the bytes that it counts against the protocol's `windowBytes`. */
  sizeBytes = 0
  /**
   * For a poll: `waitMs` is how long the server may hold it, and `fallback` is its result if there
   * is no connection.
   */
  waitMs = 0
  fallback: unknown
  deadlineMs = Infinity
  /** Whether an attempt may have taken effect. */
  isInDoubt = false
  resolve!: (response: never) => void
  reject!: (error: Error) => void

  constructor(kind: CallState['kind'], exchange: Exchange, content: unknown) {
    this.kind = kind
    this.exchange = exchange
    this.content = content
  }
}

/** @param problem set if the call must be retried. */
type OnEnd = (state: CallState, problem?: SetteeError) => void

/** The maximum number of calls in flight on the connection. Further calls are queued in order. */
const maxSentCalls = 4096
const maxQueuedCalls = 100_000
const sweepIntervalMs = 50
/**
 * The reconnect backoff. Its maximum is well below the grace period for which a server keeps the
 * leases of a lost connection.
 */
const backoff = { minMs: 50, maxMs: 1000 }
/** Refusals after which a retry may succeed. */
const transientRefusals = new Set(['BUSY', 'CLOSED', 'UNCONFIRMED'])
/** Encoding failures, which would recur on every retry. */
const encodingFailures = new Map<string, 'BAD_OPTION' | 'TOO_LARGE'>([
  ['SETTEE_WIRE_BAD_MESSAGE', 'BAD_OPTION'],
  ['SETTEE_BOLT_MESSAGE_TOO_LARGE', 'TOO_LARGE'],
])

export class Caller {
  readonly #protocol: Protocol
  readonly #options: CallerOptions
  readonly #dialer: Dialer
  readonly #findRefusal: (() => Error | undefined) | undefined
  readonly #wheel: TimerWheel
  readonly #stopFollowingToken: () => void
  #queuedCalls = new Set<CallState>()
  /** Calls to be retried. They were sent before, so the next sweep sends them first. */
  #callsToRetry: CallState[] = []
  /** Set when the server has accepted the hello. */
  #peer: BoltPeer | undefined
  #connection: Connection | undefined
  #sweepTimer: Timer | undefined
  #failureReason = 'it is not connected yet'
  /** Set if Settee itself, and not the network, has prevented the connection. */
  #refusal: SetteeError | undefined
  #sentBytes = 0
  #isUnreachable = false
  #isChangingToken = false
  #isClosed = false

  /** Starts connecting. Throws BAD_OPTION for an invalid address. */
  constructor(protocol: Protocol, options: CallerOptions) {
    const { address, clock, random } = options
    this.#protocol = protocol
    this.#options = options
    this.#findRefusal = typeof address === 'function' ? address.findRefusal : undefined
    this.#wheel = new TimerWheel({ clock })
    this.#dialer = new Dialer({
      ...readTarget(address, '7095', (message) => protocol.error('BAD_OPTION', message)),
      clock,
      random,
      backoff,
      frameLength,
      maxFrameBytes: protocol.maxFrameBytes,
      open: (connection) => this.#open(connection),
      onFailure: (error) => this.#onUnreachable(error),
    })
    // The calls in flight are repeated on the next connection, whose hello has the new token.
    this.#stopFollowingToken = onNewToken(options.token, () => {
      this.#isChangingToken = this.isOpen
      this.#connection?.socket.destroy()
    })
    this.#dialer.start()
  }

  /** Whether there is a connection on which the server has accepted the hello. */
  get isOpen(): boolean {
    return this.#peer?.connection.isOpen === true
  }

  /** Makes a call as soon as there is a connection. */
  call<Request, Response>(
    exchange: Exchange<Request, Response>,
    content: Request,
  ): Promise<Response> {
    return this.#start(new CallState('call', exchange, content))
  }

  /**
   * Queues a call behind earlier bulk calls. `sizeBytes` counts against the protocol's
   * `windowBytes` while the call is in flight.
   */
  bulk<Request, Response>(
    exchange: Exchange<Request, Response>,
    content: Request,
    sizeBytes: number,
  ): Promise<Response> {
    const state = new CallState('bulk', exchange, content)
    state.sizeBytes = sizeBytes
    return this.#start(state)
  }

  /**
   * Makes a call that the server may hold for `waitMs`.
   *
   * @param fallback the result if there is no connection or it is lost. Without it, the call
   *   rejects.
   */
  poll<Request, Response>(
    exchange: Exchange<Request, Response>,
    content: Request,
    waitMs: number,
    fallback?: NoInfer<Response>,
  ): Promise<Response> {
    const state = new CallState('poll', exchange, content)
    state.waitMs = waitMs
    state.fallback = fallback
    return this.#start(state)
  }

  /**
   * Sends the calls that were made in this turn of the event loop immediately, instead of at the
   * end of the turn.
   */
  flush(): void {
    this.#peer?.connection.flushNow()
  }

  /** Ends the polls that wait for a connection, as if they had timed out. */
  endUnsentPolls(): void {
    for (const state of this.#queuedCalls) {
      if (state.kind !== 'poll') continue
      this.#queuedCalls.delete(state)
      this.#expire(state)
    }
  }

  /** Ends all calls as if they had timed out. Later calls are refused as CLOSED. */
  close(): void {
    this.#isClosed = true
    this.#stopFollowingToken()
    this.#failureReason = 'the application is stopping'
    this.#peer?.close(this.#protocol.error('CLOSED', this.#failureReason))
    this.#dialer.close()
    this.#sweep()
  }

  #start<Response>(state: CallState): Promise<Response> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw this.#protocol.error('CLOSED', 'the application has stopped')
      const { clock, timeoutMs } = this.#options
      const nowMs = clock.monotonic()
      state.deadlineMs = nowMs + timeoutMs + state.waitMs
      state.resolve = resolve
      state.reject = reject
      if (this.#findRefusal?.()) throw this.#createFailure(state)
      if (state.kind === 'bulk' ? this.#canSendMore && this.#queuedCalls.size === 0 : this.isOpen) {
        return this.#attempt(state, nowMs)
      }
      if (this.#queuedCalls.size >= maxQueuedCalls) {
        throw this.#protocol.error(
          'BUSY',
          `${maxQueuedCalls} calls wait to be sent; await some first`,
        )
      }
      this.#queuedCalls.add(state)
      this.#sweepTimer ??= clock.after(sweepIntervalMs, this.#sweep)
    })
  }

  get #canSendMore(): boolean {
    return this.#isBelowLimits(1) && this.#callsToRetry.length === 0
  }

  /** Whether the calls and the bytes in flight are both below `fraction` of their limits. */
  #isBelowLimits(fraction: number): boolean {
    return (
      this.isOpen &&
      this.#peer!.pendingCount < fraction * maxSentCalls &&
      this.#sentBytes < fraction * this.#protocol.windowBytes
    )
  }

  #attempt(state: CallState, nowMs: number): void {
    this.#sentBytes += state.sizeBytes
    this.#peer!.call(
      new Attempt(this.#protocol, state, Math.max(state.deadlineMs - nowMs, 1), this.#onEnd),
      nowMs,
    )
  }

  readonly #onEnd: OnEnd = (state, problem) => {
    this.#sentBytes -= state.sizeBytes
    if (problem === undefined) {
      // Wait until half of the limits is free and then send a burst, because finding the first
      // entry of a Set is slow after many deletions from its front.
      if (this.#queuedCalls.size > 0 && this.#isBelowLimits(0.5)) this.#sendQueued()
      return
    }
    this.#failureReason = problem.message
    const isPoll = state.kind === 'poll'
    if (isPoll && problem.code === 'SETTEE_WIRE_CLOSED') return this.#expire(state)
    if (isPoll || this.#isClosed) return state.reject(this.#createFailure(state))
    this.#callsToRetry.push(state)
    this.#sweepTimer ??= this.#options.clock.after(sweepIntervalMs, this.#sweep)
  }

  #sendQueued(): void {
    const nowMs = this.#options.clock.monotonic()
    for (const state of this.#queuedCalls) {
      if (!this.#canSendMore) return
      this.#queuedCalls.delete(state)
      this.#attempt(state, nowMs)
    }
  }

  readonly #sweep = (): void => {
    const { clock } = this.#options
    const nowMs = clock.monotonic()
    this.#sweepTimer?.cancel()
    this.#sweepTimer = undefined
    if (this.#callsToRetry.length > 0) {
      const retries = this.#callsToRetry.toSorted((one, other) => one.deadlineMs - other.deadlineMs)
      this.#queuedCalls = new Set([...retries, ...this.#queuedCalls])
      this.#callsToRetry = []
    }
    for (const state of this.#queuedCalls) {
      // Send a poll only if its whole wait still fits before the deadline. A poll that timed out
      // while the server held it could lease work that no caller receives.
      const hasTime =
        state.deadlineMs - state.waitMs > nowMs && !this.#isClosed && !this.#findRefusal?.()
      if (hasTime && (state.kind === 'bulk' || !this.isOpen)) continue
      this.#queuedCalls.delete(state)
      if (hasTime) this.#attempt(state, nowMs)
      else this.#expire(state)
    }
    this.#sendQueued()
    if (this.#queuedCalls.size > 0) this.#sweepTimer ??= clock.after(sweepIntervalMs, this.#sweep)
  }

  #expire(state: CallState): void {
    if (state.fallback === undefined) state.reject(this.#createFailure(state))
    else state.resolve(state.fallback as never)
  }

  #createFailure({ isInDoubt }: CallState): Error {
    const { server } = this.#protocol
    const cause = this.#findRefusal?.()
    const reason = cause?.message ?? this.#failureReason
    return isInDoubt
      ? this.#protocol.error('UNCONFIRMED', `${server} has not confirmed the request: ${reason}`)
      : this.#protocol.error(
          'UNREACHABLE',
          `${server} has not accepted the request: ${reason}`,
          {},
          cause ?? this.#refusal,
        )
  }

  #open(connection: Connection): BoltPeer {
    const { clock, log, token, client, timeoutMs } = this.#options
    const onClose = (): void => {
      if (this.#peer !== undefined) this.#options.onLost?.()
      this.#peer = undefined
    }
    this.#connection = connection
    const peer = new BoltPeer({
      connection,
      clock,
      wheel: this.#wheel,
      heartbeatIdleMs: 5000,
      onClose,
    })
    const helloCall = new CallState('call', hello, { token: token.reveal(), client, release })
    helloCall.resolve = ({ greeting = '' }: { readonly greeting?: string }) => {
      this.#options.onGreeting?.(greeting)
      if (this.#isUnreachable)
        log.info(`${this.#protocol.server} at ${this.#dialer.address} is back`)
      this.#isUnreachable = false
      this.#refusal = undefined
      this.#failureReason = 'requests are sent faster than it accepts them'
      this.#peer = peer
      this.#sweep()
    }
    // If the hello is refused, keep the connection. The server closes it after a while, and that
    // delay serves as the pause before the next attempt.
    helloCall.reject = (error) => this.#onUnreachable(error)
    const onEnd: OnEnd = (_, problem) => problem && connection.destroy(problem)
    peer.call(new Attempt(this.#protocol, helloCall, timeoutMs, onEnd))
    return peer
  }

  #onUnreachable(error: Error): void {
    const { message } = error
    const rootCause = causesOf(error).at(-1)
    this.#refusal = isSetteeError(rootCause) ? rootCause : undefined
    this.#failureReason = message
    if (this.#isChangingToken) return void (this.#isChangingToken = false)
    if (this.#findRefusal?.()) return
    if (!this.#isUnreachable)
      this.#options.log.warn(
        `${this.#protocol.server} cannot be reached: ${message}. The client keeps retrying`,
      )
    this.#isUnreachable = true
  }
}

class Attempt extends BoltCall {
  readonly timeoutMs: number
  readonly template: RequestTemplate
  readonly content: unknown
  readonly #protocol: Protocol
  readonly #state: CallState
  readonly #onEnd: OnEnd

  constructor(protocol: Protocol, state: CallState, timeoutMs: number, onEnd: OnEnd) {
    super()
    this.timeoutMs = timeoutMs
    this.template = state.exchange.request
    this.content = state.content
    this.#protocol = protocol
    this.#state = state
    this.#onEnd = onEnd
  }

  onAnswer({ status, bytes, contentStart, contentEnd }: BoltFrame): void {
    const state = this.#state
    if (status === responseStatus.SUCCESS) {
      state.resolve(state.exchange.response.codec.decode(bytes, contentStart, contentEnd) as never)
      return this.#onEnd(state)
    }
    const error = this.#protocol.errorOf(
      refusal.codec.decode(bytes, contentStart, contentEnd) as Refusal,
    )
    if (state.isInDoubt && error.code === accessDeniedCode) {
      const message = `an earlier attempt may have taken effect, and its retry was refused: ${error.message}`
      return this.#reject(this.#protocol.error('UNCONFIRMED', message))
    }
    const kind = error.code.slice(this.#protocol.codePrefix.length)
    state.isInDoubt ||= kind === 'UNCONFIRMED'
    if (transientRefusals.has(kind)) this.#onEnd(state, error)
    else this.#reject(error)
  }

  onFailure(error: SetteeError): void {
    const kind = this.wasSent ? undefined : encodingFailures.get(error.code)
    if (kind !== undefined) return this.#reject(this.#protocol.error(kind, error.message))
    this.#state.isInDoubt ||= this.wasSent
    this.#onEnd(this.#state, error)
  }

  #reject(error: SetteeError): void {
    this.#state.reject(error)
    this.#onEnd(this.#state)
  }
}
