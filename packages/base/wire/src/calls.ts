/**
 * Tracks the outgoing calls of one connection until they end.
 *
 *     start ──► peer reads? ──yes──► sent ──► answer, timeout, or connection lost
 *                  │ no                ▲
 *                  └──► waits, in order┘──► timeout or connection lost: it was never sent
 *
 * A waiting call is not encoded yet, so it uses no buffer memory, and it is dropped when it times
 * out or is cancelled. The call object is also its own entry in the ring of pending calls and in
 * the timer wheel, so nothing else is allocated. No method throws: failures go to the call's
 * `onFailure`, because calls are also made from timers, where nothing would catch an exception.
 */
import { isSetteeError, messageOf, type SetteeError } from '@settee/kit/internal'
import type { Connection, Encoder } from './connection.ts'
import { wireError } from './errors.ts'
import { callLimit, PendingCalls } from './pending-calls.ts'
import { WheelEntry, type TimerWheel } from './timer-wheel.ts'
import { wireCatalog } from './message-catalog.ts'

/** The base class of a call. It ends exactly once, with its response or with `onFailure`. */
export abstract class Call extends WheelEntry {
  /** Only for this package. */
  requestId = 0
  /** Only for this package. */
  owner: { expire(call: Call): void } | undefined
  /** The part of `timeoutMs` that was left when the call was sent; 0 until it is sent. */
  sentTimeoutMs = 0
  /** How long the caller waits, in ms. */
  abstract readonly timeoutMs: number
  abstract onFailure(error: SetteeError): void
  /**
   * Called before the call is queued. Implementations must copy the call's content here, because
   * the caller may change it afterwards.
   */
  onWait(): void {}
  /** Called when a one-way call has been sent. */
  onSent(): void {}

  /** Whether the peer may have seen the call. */
  get wasSent(): boolean {
    return this.sentTimeoutMs > 0
  }

  expire(): void {
    this.owner?.expire(this)
  }
}

export interface CallsOptions<CallType extends Call> {
  readonly connection: Connection
  readonly wheel: TimerWheel
  readonly encode: Encoder<CallType>
  /** The limit of calls that wait to be sent or for their response. Default 65,536. */
  readonly maxPendingCalls?: number | undefined
  /** The protocol's object for this connection. */
  readonly peer?: object
}

/** The request id of a one-way call. */
const onewayRequestId = -1
/**
 * An empty set that connections share until they need their own, because on most connections no
 * call ever waits.
 */
const noWaitingCalls = new Set<Call>()

export class Calls<CallType extends Call> {
  /** Only for this package. */
  readonly peer: object | undefined
  readonly #connection: Connection
  readonly #wheel: TimerWheel
  readonly #encode: Encoder<CallType>
  readonly #limit: number
  readonly #sentCalls: PendingCalls<CallType>
  #waitingCalls = noWaitingCalls as Set<CallType>

  constructor(options: CallsOptions<CallType>) {
    const { connection, wheel, encode, maxPendingCalls } = options
    this.peer = options.peer
    this.#connection = connection
    this.#wheel = wheel
    this.#encode = encode
    this.#limit = callLimit(maxPendingCalls)
    this.#sentCalls = new PendingCalls(this.#limit)
  }

  /** The number of calls that wait to be sent or for their response. */
  get size(): number {
    return this.#sentCalls.size + this.#waitingCalls.size
  }

  /**
   * Makes a call.
   * @param nowMs the clock's monotonic time from which the timeout counts, if it is known already.
   */
  start(call: CallType, nowMs?: number): void {
    call.owner = this
    if (this.#connection.isCongested || this.#waitingCalls.size > 0) {
      this.#enqueue(call, nowMs)
    } else if (this.#send(call, call.timeoutMs)) {
      this.#wheel.arm(call, call.timeoutMs, nowMs)
    }
  }

  /** Makes a one-way call. {@link Call.onSent} is called when it has been sent. */
  startOneway(call: CallType): void {
    call.requestId = onewayRequestId
    if (this.#connection.isCongested || this.#waitingCalls.size > 0) this.#enqueue(call)
    else this.#send(call, call.timeoutMs)
  }

  /** Removes and returns the call with `requestId`; undefined if it timed out or was cancelled. */
  take(requestId: number): CallType | undefined {
    const call = this.#sentCalls.take(requestId)
    if (call !== undefined) this.#wheel.disarm(call)
    return call
  }

  /** Forgets a call without failing it. Returns whether it was still pending. */
  cancel(call: CallType): boolean {
    this.#wheel.disarm(call)
    return this.#waitingCalls.delete(call) || this.#sentCalls.take(call.requestId) === call
  }

  /** Sends the waiting calls in order, until the connection is congested again. */
  sendWaiting(): void {
    for (const call of this.#waitingCalls) {
      if (this.#connection.isCongested) return
      this.#waitingCalls.delete(call)
      const remainingMs = this.#wheel.remainingMs(call)
      if (call.requestId === onewayRequestId) this.#wheel.disarm(call)
      if (!this.#send(call, remainingMs)) this.#wheel.disarm(call)
    }
  }

  /** Fails all pending calls with `reason`. */
  failAll(reason: SetteeError): void {
    const calls = [...this.#sentCalls.takeAll(), ...this.#waitingCalls]
    this.#waitingCalls.clear()
    for (const call of calls) {
      this.#wheel.disarm(call)
      call.onFailure(reason)
    }
  }

  /** Only for this package. */
  expire(call: Call): void {
    const { remoteAddress, backlogBytes } = this.#connection
    const timeoutMs = Math.round(call.timeoutMs)
    const wasWaiting = this.#waitingCalls.delete(call as CallType)
    if (!wasWaiting && this.#sentCalls.take(call.requestId) !== call) return
    const text = wasWaiting
      ? `${remoteAddress} did not read within ${timeoutMs} ms, so the call was not sent; ` +
        `${backlogBytes} bytes are queued before it`
      : wireCatalog.format('wire.timedOut', { address: remoteAddress, timeoutMs })
    call.onFailure(wireError('SETTEE_WIRE_TIMEOUT', text))
  }

  #enqueue(call: CallType, nowMs?: number): void {
    if (this.size >= this.#limit) {
      const text = `${this.size} calls wait for ${this.#connection.remoteAddress}`
      const message = `${text}, which is the limit; make fewer concurrent calls`
      call.onFailure(wireError('SETTEE_WIRE_OVERLOADED', message))
      return
    }
    try {
      call.onWait()
    } catch (error) {
      call.onFailure(toSetteeError(error))
      return
    }
    if (this.#waitingCalls === noWaitingCalls) this.#waitingCalls = new Set()
    this.#waitingCalls.add(call)
    this.#wheel.arm(call, call.timeoutMs, nowMs)
  }

  /** Returns whether the call was sent. */
  #send(call: CallType, remainingMs: number): boolean {
    const expectsResponse = call.requestId !== onewayRequestId
    try {
      if (expectsResponse) call.requestId = this.#sentCalls.add(call)
      call.sentTimeoutMs = remainingMs
      this.#connection.send(this.#encode, call, true)
    } catch (error) {
      if (expectsResponse) this.#sentCalls.take(call.requestId)
      call.sentTimeoutMs = 0
      call.onFailure(toSetteeError(error))
      return false
    }
    if (!expectsResponse) call.onSent()
    return true
  }
}

function toSetteeError(error: unknown): SetteeError {
  if (isSetteeError(error)) return error
  const message = `the call cannot be written: ${messageOf(error)}`
  return wireError('SETTEE_WIRE_BAD_MESSAGE', message, { cause: error })
}
