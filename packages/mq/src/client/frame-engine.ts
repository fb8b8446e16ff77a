/**
 * The embedded queue over our frames. A call outlives its connection: it waits for the next, and is
 * made again until its time is over.
 */
import { BoltCall, BoltPeer, frameLength, responseStatus } from '@settee/bolt'
import type { BoltFrame, RequestTemplate } from '@settee/bolt'
import type { Clock, Logger, Random, Secret, SetteeError, Timer } from '@settee/kit'
import { Dialer, readTarget, TimerWheel, type AddressSource, type Connection } from '@settee/wire'
import { badOption, mqError, mqErrors, type MqErrorCode } from '../errors.ts'
import { maxReasonLength } from '../protocol/engine.ts'
import type { Delivery, Engine, Outcome, ReceiveRequest, Stored } from '../protocol/engine.ts'
import {
  exchanges,
  maxFrameBytes,
  refusal,
  sendWindowBytes,
  type Exchange,
  type Refusal,
} from '../protocol/frames.ts'
import type { Envelope } from '../protocol/message.ts'

export interface FrameEngineOptions {
  readonly address: AddressSource
  /** Of this process, and of no other. */
  readonly client: string
  readonly token: Secret
  /** Of one call with all its attempts, in ms; the wait of a receive is extra. */
  readonly timeoutMs: number
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
}

/** A call with all its attempts. */
interface Errand {
  readonly exchange: Exchange<never, unknown>
  readonly content: unknown
  readonly deadlineMs: number
  readonly resolve: (response: never) => void
  readonly reject: (error: Error) => void
  /** Whether an attempt may have had its effect. */
  isInDoubt: boolean
}

/** @param problem why it has to be made again. */
type OnEnd = (errand: Errand, problem?: SetteeError) => void

/** Calls on the connection; the others wait here, in order. */
const maxSentCalls = 4096
const maxWaitingCalls = 100_000
const sweepMs = 50
/** Well within the grace that the queue gives the leases of a lost connection. */
const backoff = { minMs: 50, maxMs: 1000 }
/** Refusals after which the same call may work in a moment. */
const passing = new Set(['SETTEE_MQ_BUSY', 'SETTEE_MQ_CLOSED', 'SETTEE_MQ_UNCONFIRMED'])

export class FrameEngine implements Engine {
  readonly renewEveryMs = 1000
  readonly #options: FrameEngineOptions
  readonly #dialer: Dialer
  readonly #wheel: TimerWheel
  #waiting = new Set<Errand>()
  /** Those that were sent before, and so go first at the next sweep. */
  #returned: Errand[] = []
  /** Once it has been welcomed. */
  #peer: BoltPeer | undefined
  #sweepTimer: Timer | undefined
  #problem = 'it is not connected yet'
  #sentBytes = 0
  #isAway = false
  #isClosed = false

  constructor(options: FrameEngineOptions) {
    const { address, clock, random } = options
    this.#options = options
    this.#wheel = new TimerWheel({ clock })
    this.#dialer = new Dialer({
      ...readTarget(address, '7095', badOption),
      clock,
      random,
      backoff,
      frameLength,
      maxFrameBytes,
      open: (connection) => this.#open(connection),
      onFailure: (error) => this.#onAway(error),
    })
    this.#dialer.start()
  }

  send(message: Envelope): Promise<Stored> {
    return this.#call(exchanges.send, message)
  }

  recall(topic: string, recallHandle: string): Promise<boolean> {
    return this.#call(exchanges.recall, { topic, recallHandle })
  }

  async receive(request: ReceiveRequest, signal: AbortSignal): Promise<readonly Delivery[]> {
    if (signal.aborted) return []
    signal.addEventListener('abort', this.#interrupt)
    try {
      return await this.#call(exchanges.receive, request, request.waitMs)
    } finally {
      signal.removeEventListener('abort', this.#interrupt)
    }
  }

  async settle(group: string, { message, receipt }: Delivery, outcome: Outcome): Promise<string> {
    const { kind, afterMs } = outcome
    const reason = outcome.reason.slice(0, maxReasonLength)
    await this.#call(exchanges.settle, {
      topic: message.topic,
      group,
      receipt,
      kind,
      afterMs,
      reason,
    })
    return receipt
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#problem = 'the application is stopping'
    this.#peer?.close(mqError('SETTEE_MQ_CLOSED', this.#problem))
    this.#dialer.close()
    this.#sweep()
  }

  #call<Request, Response>(
    exchange: Exchange<Request, Response>,
    content: Request,
    waitMs = 0,
  ): Promise<Response> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw mqError('SETTEE_MQ_CLOSED', 'the application has stopped')
      const { clock, timeoutMs } = this.#options
      const nowMs = clock.monotonic()
      const deadlineMs = nowMs + timeoutMs + waitMs
      const errand: Errand = { exchange, content, deadlineMs, resolve, reject, isInDoubt: false }
      // A flood of sends must not keep leases from being renewed.
      const mayPass = errand.exchange !== exchanges.send
      if (mayPass ? this.#isOpen : this.#hasRoom && this.#waiting.size === 0) {
        return this.#attempt(errand, nowMs)
      }
      if (this.#waiting.size >= maxWaitingCalls) {
        throw mqError(
          'SETTEE_MQ_BUSY',
          `${maxWaitingCalls} messages wait to be sent; await some first`,
        )
      }
      this.#waiting.add(errand)
      this.#sweepTimer ??= clock.after(sweepMs, this.#sweep)
    })
  }

  get #isOpen(): boolean {
    return this.#peer?.connection.isOpen === true
  }

  get #hasRoom(): boolean {
    return this.#isBelow(1) && this.#returned.length === 0
  }

  /** Whether less than `share` of what may be on the connection is. */
  #isBelow(share: number): boolean {
    return (
      this.#isOpen &&
      this.#peer!.pendingCount < share * maxSentCalls &&
      this.#sentBytes < share * sendWindowBytes
    )
  }

  #attempt(errand: Errand, nowMs: number): void {
    this.#sentBytes += bodyBytesOf(errand)
    this.#peer!.call(
      new Attempt(errand, Math.max(errand.deadlineMs - nowMs, 1), this.#onEnd),
      nowMs,
    )
  }

  readonly #onEnd: OnEnd = (errand, problem) => {
    this.#sentBytes -= bodyBytesOf(errand)
    if (problem === undefined) {
      // In bursts, for a set that is emptied from the front is slow to find its first.
      if (this.#waiting.size > 0 && this.#isBelow(0.5)) this.#sendWaiting()
      return
    }
    this.#problem = problem.message
    // Its consumer asks again, unless it is stopping.
    const isReceive = errand.exchange === exchanges.receive
    if (isReceive && problem.code === 'SETTEE_WIRE_CLOSED') return errand.resolve([] as never)
    if (isReceive || this.#isClosed) return errand.reject(this.#failureOf(errand))
    this.#returned.push(errand)
    this.#sweepTimer ??= this.#options.clock.after(sweepMs, this.#sweep)
  }

  #sendWaiting(): void {
    const nowMs = this.#options.clock.monotonic()
    for (const errand of this.#waiting) {
      if (!this.#hasRoom) return
      this.#waiting.delete(errand)
      this.#attempt(errand, nowMs)
    }
  }

  readonly #sweep = (): void => {
    const { clock } = this.#options
    const nowMs = clock.monotonic()
    this.#sweepTimer?.cancel()
    this.#sweepTimer = undefined
    if (this.#returned.length > 0) {
      const returned = this.#returned.toSorted((one, other) => one.deadlineMs - other.deadlineMs)
      this.#waiting = new Set([...returned, ...this.#waiting])
      this.#returned = []
    }
    for (const errand of this.#waiting) {
      // A receive whose time ends before its wait would lease messages to nobody.
      const isReceive = errand.exchange === exchanges.receive
      const waitMs = isReceive ? (errand.content as ReceiveRequest).waitMs : 0
      const hasTime = errand.deadlineMs - waitMs > nowMs && !this.#isClosed
      if (hasTime && (errand.exchange === exchanges.send || !this.#isOpen)) continue
      this.#waiting.delete(errand)
      if (hasTime) this.#attempt(errand, nowMs)
      else if (isReceive) errand.resolve([] as never)
      else errand.reject(this.#failureOf(errand))
    }
    this.#sendWaiting()
    if (this.#waiting.size > 0) this.#sweepTimer ??= clock.after(sweepMs, this.#sweep)
  }

  /** All receives end without messages; those that are still wanted are made again. */
  readonly #interrupt = (): void => {
    for (const errand of this.#waiting) {
      if (errand.exchange !== exchanges.receive) continue
      this.#waiting.delete(errand)
      errand.resolve([] as never)
    }
    // If it fails, so do they.
    if (this.#isOpen) this.#call(exchanges.interrupt, {}).catch(() => {})
  }

  #failureOf({ isInDoubt }: Errand): Error {
    return isInDoubt
      ? mqError('SETTEE_MQ_UNCONFIRMED', `the queue has not confirmed it: ${this.#problem}`)
      : mqError('SETTEE_MQ_UNREACHABLE', `the queue has not taken it: ${this.#problem}`)
  }

  #open(connection: Connection): BoltPeer {
    const { clock, log, token, client, timeoutMs } = this.#options
    const onClose = (): void => (this.#peer = undefined)
    const peer = new BoltPeer({
      connection,
      clock,
      wheel: this.#wheel,
      heartbeatIdleMs: 5000,
      onClose,
    })
    const hello: Errand = {
      exchange: exchanges.hello,
      content: { token: token.reveal(), client },
      deadlineMs: Infinity,
      isInDoubt: false,
      resolve: () => {
        if (this.#isAway) log.info(`the queue at ${this.#dialer.address} is back`)
        this.#isAway = false
        this.#problem = 'more is sent than it takes'
        this.#peer = peer
        this.#sweep()
      },
      // The queue closes the connection after a while, and that is the pause until the next try.
      reject: (error) => this.#onAway(error),
    }
    peer.call(new Attempt(hello, timeoutMs, (_, problem) => problem && connection.destroy(problem)))
    return peer
  }

  #onAway({ message }: Error): void {
    this.#problem = message
    if (!this.#isAway)
      this.#options.log.warn(`the queue is not reached, and is tried again: ${message}`)
    this.#isAway = true
  }
}

function bodyBytesOf({ exchange, content }: Errand): number {
  return exchange === exchanges.send ? (content as Envelope).body.length : 0
}

class Attempt extends BoltCall {
  readonly timeoutMs: number
  readonly template: RequestTemplate
  readonly content: unknown
  readonly #errand: Errand
  readonly #onEnd: OnEnd

  constructor(errand: Errand, timeoutMs: number, onEnd: OnEnd) {
    super()
    this.timeoutMs = timeoutMs
    this.template = errand.exchange.request
    this.content = errand.content
    this.#errand = errand
    this.#onEnd = onEnd
  }

  onAnswer({ status, bytes, contentStart, contentEnd }: BoltFrame): void {
    const errand = this.#errand
    if (status === responseStatus.SUCCESS) {
      errand.resolve(
        errand.exchange.response.codec.decode(bytes, contentStart, contentEnd) as never,
      )
      return this.#onEnd(errand)
    }
    const { code, message } = refusal.codec.decode(bytes, contentStart, contentEnd) as Refusal
    const error = mqError(
      Object.hasOwn(mqErrors, code) ? (code as MqErrorCode) : 'SETTEE_MQ_REFUSED',
      message,
    )
    errand.isInDoubt ||= code === 'SETTEE_MQ_UNCONFIRMED'
    if (passing.has(code)) return this.#onEnd(errand, error)
    errand.reject(error)
    this.#onEnd(errand)
  }

  onFailure(error: SetteeError): void {
    this.#errand.isInDoubt ||= this.wasSent
    this.#onEnd(this.#errand, error)
  }
}
