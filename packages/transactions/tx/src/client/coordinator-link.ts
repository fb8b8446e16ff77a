/**
 * The connection of one role, transaction manager or resource manager, to the coordinator.
 *
 *     connecting ─► registering ─► ready ─► (lost) connecting …
 *                        └─ refused: calls fail immediately; registers again after 5 s to 1 min
 *
 * The coordinator closes a connection that sends requests before it has registered, so calls wait
 * for the registration, each up to its own timeout. Based on Seata's TmNettyRemotingClient and
 * RmNettyRemotingClient, but here a refused registration has its own error code.
 */
import {
  backoffMs,
  currentContext,
  messageOf,
  silentTracer,
  traceWork,
  type Clock,
  type Random,
  type SetteeError,
  type Timer,
  type Tracer,
} from '@settee/kit/internal'
import {
  Dialer,
  wireError,
  type Connection,
  type DialTarget,
  type TimerWheel,
} from '@settee/wire/internal'
import { txError } from '../errors.ts'
import { unmarkXid } from '../protocol/carried.ts'
import { adaptConstraintLocks } from '../protocol/constraint-lock.ts'
import { readDenial } from '../protocol/denial.ts'
import { hasLargeContext } from '../protocol/large-context.ts'
import { SeataCall, SeataPeer, type SeataPeerOptions } from '../protocol/peer.ts'
import {
  frameLength,
  MessageType,
  nameOf,
  type RegisterRMRequest,
  type RegisterRMResponse,
  type RegisterTMRequest,
  type RegisterTMResponse,
  type RequestMessage,
  type ResponseMessage,
} from '../protocol/index.ts'
import { outdatedProofReason, readRefusal } from '../protocol/refusal.ts'
import { checkLargeContext } from './large-context.ts'

/** The Seata version that this client reports. It determines the format of the responses. */
export const clientVersion = '2.6.0'

/** The response type of each request. A response's type code is the request's plus one. */
interface ResponseTypes {
  readonly [MessageType.GlobalBegin]: typeof MessageType.GlobalBeginResult
  readonly [MessageType.GlobalCommit]: typeof MessageType.GlobalCommitResult
  readonly [MessageType.GlobalRollback]: typeof MessageType.GlobalRollbackResult
  readonly [MessageType.GlobalStatus]: typeof MessageType.GlobalStatusResult
  readonly [MessageType.BranchRegister]: typeof MessageType.BranchRegisterResult
  readonly [MessageType.BranchReport]: typeof MessageType.BranchReportResult
  readonly [MessageType.GlobalLockQuery]: typeof MessageType.GlobalLockQueryResult
}
export type CallType = keyof ResponseTypes
export type RequestOf<Type extends CallType> = Extract<RequestMessage, { type: Type }>
export type AnswerTo<Type extends CallType> = Extract<
  ResponseMessage,
  { type: ResponseTypes[Type] }
>

export interface CoordinatorLinkOptions extends DialTarget {
  readonly clock: Clock
  readonly random: Random
  /** Records a span for each call made within a trace. Default: none. */
  readonly tracer?: Tracer
  readonly wheel: TimerWheel
  /** Returns this client's registration request; called for each registration. */
  readonly registration: () => RegisterTMRequest | RegisterRMRequest
  readonly onRequest?: SeataPeerOptions['onRequest']
  /** Called for refused registrations and unreadable responses. */
  readonly onWarning: (error: SetteeError) => void
  /** Called once for each outage that is not brief. */
  readonly onOutage?: (error: SetteeError) => void
  /** Changes a request just before it is sent, when the coordinator's version is known. */
  readonly adapt?: <Request extends RequestMessage>(request: Request) => Request
  /** Called before each call. A call that it makes is sent first. */
  readonly beforeCall?: (request: RequestMessage, link: CoordinatorLink) => void
  /** Called when a reported outage ends. */
  readonly onRecovered?: (address: string) => void
  /** Calls that may wait for a connection at the same time. Default 10,000. */
  readonly maxWaitingCalls?: number
}

const heartbeatIdleMs = 5000
const registrationTimeoutMs = 10_000
/** Shorter outages, such as a restart of the coordinator, are not reported; in ms. */
const briefOutageMs = 2000
/**
 * So many refusals of an outdated proof are not reported. A starting process may connect before the
 * control plane has told it which proofs it accepts, and registers again as soon as it knows.
 */
const quietRefusalCount = 2
const refusedBackoff = { minMs: 5000, maxMs: 60_000 }

export class CoordinatorLink {
  readonly clock: Clock
  readonly random: Random
  readonly tracer: Tracer
  /** How many connections have been opened. */
  connectionCount = 0
  readonly #options: CoordinatorLinkOptions
  readonly #dialer: Dialer
  readonly #waitingCalls = new Set<LinkCall>()
  #peer: SeataPeer | undefined
  #isReady = false
  #serverVersion = ''
  #lastFailure: unknown
  #refusal: SetteeError | undefined
  #refusalCount = 0
  #registrationCount = 0
  #refusalBackoffTimer: Timer | undefined
  /** The start of the current outage, in monotonic ms. */
  #outageSinceMs: number | undefined
  #hasReportedOutage = false
  #isClosed = false

  constructor(options: CoordinatorLinkOptions) {
    const { host, port, find, clock, random } = options
    this.#options = options
    this.clock = clock
    this.random = random
    this.tracer = options.tracer ?? silentTracer
    this.#dialer = new Dialer({
      host,
      port,
      ...(find !== undefined && { find }),
      clock,
      random,
      frameLength,
      open: (connection) => this.#open(connection),
      // Keep only the cause: the dialer's error adds just the address, which this class's messages
      // already contain.
      onFailure: (error) => {
        this.#lastFailure = error.cause ?? error
        if (this.#isSuspended) this.#failWaiting(this.#suspendedError())
        else this.#reportOutage()
      },
      backoff: { minMs: 50, maxMs: 1000 },
    })
  }

  /** Whether calls are sent immediately. */
  get isReady(): boolean {
    return this.#isReady && this.#peer?.connection.isOpen === true
  }

  get isUnreachable(): boolean {
    return !this.isReady && this.#lastFailure !== undefined
  }

  /** Whether calls fail at once, because another instance has the embedded coordinator. */
  get #isSuspended(): boolean {
    return this.#options.find?.findRefusal?.() !== undefined
  }

  /** The coordinator's version; '' before the first registration. */
  get serverVersion(): string {
    return this.#serverVersion
  }

  /** The registrations that were refused since the last accepted one. */
  get refusalCount(): number {
    return this.#refusalCount
  }

  /** Connects, or registers again because the result of `registration` has changed. */
  register(): void {
    if (this.#isClosed) return
    this.#dialer.start()
    if (this.#peer !== undefined) this.#register(this.#peer)
  }

  /** Registers again if it is connected, also during the pause after a refusal. */
  repeatRegistration(): void {
    this.#refusalBackoffTimer?.cancel()
    this.#refusalBackoffTimer = undefined
    if (this.#peer !== undefined) this.#register(this.#peer)
  }

  /**
   * Sends a request to the coordinator as soon as it is connected.
   *
   * @param timeoutMs longest wait for the connection and the response together.
   * @throws SETTEE_TX_COORDINATOR_UNAVAILABLE, SETTEE_TX_REGISTRATION_REFUSED, SETTEE_TX_CLOSED and
   *   SETTEE_WIRE_OVERLOADED if nothing was sent; SETTEE_WIRE_TIMEOUT and SETTEE_WIRE_CLOSED if the
   *   request may have been sent; SETTEE_TX_BAD_MESSAGE; SETTEE_ACCESS_DENIED.
   */
  call<Type extends CallType>(
    message: RequestOf<Type>,
    timeoutMs: number,
  ): Promise<AnswerTo<Type>> {
    this.#options.beforeCall?.(message, this)
    const deadlineMs = this.clock.monotonic() + timeoutMs
    const call = new LinkCall(this, message, timeoutMs, deadlineMs)
    if (this.#isClosed) call.reject(closedError())
    else if (this.#refusal !== undefined) call.reject(this.#refusal)
    else if (timeoutMs <= 0) call.reject(deadlinePassedError())
    else if (this.isReady) call.sendTo(this.#peer!)
    else this.#enqueue(call)
    const { span: parentSpan } = currentContext()
    const { type }: RequestMessage = message
    // Background requests belong to no trace.
    const span =
      parentSpan === undefined
        ? undefined
        : this.tracer.open('client', `tx ${nameOf(MessageType, type)}`, parentSpan)
    if (span !== undefined && 'xid' in message)
      span.set('xid', unmarkXid(message.xid) ?? message.xid)
    return traceWork(span, call.answer as Promise<AnswerTo<Type>>)
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#refusalBackoffTimer?.cancel()
    this.#failWaiting(closedError())
    this.#dialer.close()
  }

  /**
   * Returns a request in the form for the coordinator that is connected now.
   * @throws SETTEE_TX_BRANCH_REFUSED if that coordinator cannot store it.
   */
  adapt(request: RequestOf<CallType>): RequestOf<CallType> {
    if (request.type === MessageType.BranchRegister && hasLargeContext(request))
      checkLargeContext(request, this.#serverVersion)
    return adaptConstraintLocks(this.#options.adapt?.(request) ?? request, this.#serverVersion)
  }

  /** Called when a call times out before there is a connection. */
  giveUpWaiting(call: LinkCall): void {
    this.#waitingCalls.delete(call)
    // With `find`, the error of the address lookup already contains a remedy.
    const remedy = this.#options.find === undefined ? 'start it or correct `address`' : 'try again'
    call.reject(this.#unavailableError('could not be reached', remedy, call))
  }

  /** Called when a call fails before it was sent. The next connection may send it. */
  onUnsent(call: LinkCall, error: SetteeError): void {
    if (error.code === 'SETTEE_WIRE_TIMEOUT') {
      this.#lastFailure = error
      call.reject(
        this.#unavailableError(
          'did not read the request',
          'check whether it is blocked or overloaded',
          call,
        ),
      )
    } else if (error.code !== 'SETTEE_WIRE_CLOSED' || this.#isClosed) {
      call.reject(error)
    } else {
      call.owner = undefined
      this.#enqueue(call)
    }
  }

  #reportOutage(): void {
    const nowMs = this.clock.monotonic()
    this.#outageSinceMs ??= nowMs
    if (this.#hasReportedOutage || nowMs - this.#outageSinceMs < briefOutageMs) return
    this.#hasReportedOutage = true
    const message =
      `transactions cannot begin while ${this.#dialer.describePeer('the coordinator')} cannot be reached: ` +
      `${messageOf(this.#lastFailure)}. The client keeps retrying`
    this.#options.onOutage?.(txError('SETTEE_TX_COORDINATOR_UNAVAILABLE', message))
  }

  #unavailableError(problem: string, remedy: string, { originalTimeoutMs }: LinkCall): SetteeError {
    const cause = this.#lastFailure
    const causeText = cause === undefined ? '' : `: ${messageOf(cause)}`
    return txError(
      'SETTEE_TX_COORDINATOR_UNAVAILABLE',
      `${this.#dialer.describePeer('the coordinator')} ${problem} within ` +
        `${Math.max(Math.round(originalTimeoutMs), 0)} ms${causeText}; nothing was sent, ${remedy}`,
      { cause },
    )
  }

  #suspendedError(): SetteeError {
    const cause = this.#options.find?.findRefusal?.()
    return txError('SETTEE_TX_COORDINATOR_UNAVAILABLE', messageOf(cause), { cause })
  }

  #enqueue(call: LinkCall): void {
    if (this.#isSuspended) return call.reject(this.#suspendedError())
    const { wheel, maxWaitingCalls = 10_000 } = this.#options
    if (this.#waitingCalls.size >= maxWaitingCalls) {
      call.reject(
        wireError(
          'SETTEE_WIRE_OVERLOADED',
          `${maxWaitingCalls} calls are already waiting for ${this.#dialer.describePeer('the coordinator')}`,
        ),
      )
      return
    }
    this.#waitingCalls.add(call)
    wheel.arm(call, call.deadlineMs - this.clock.monotonic())
  }

  #failWaiting(error: SetteeError): void {
    for (const call of this.#waitingCalls) {
      this.#options.wheel.disarm(call)
      call.reject(error)
    }
    this.#waitingCalls.clear()
  }

  #sendWaiting(peer: SeataPeer): void {
    const nowMs = this.clock.monotonic()
    const calls = [...this.#waitingCalls]
    this.#waitingCalls.clear()
    for (const call of calls) {
      this.#options.wheel.disarm(call)
      call.timeoutMs = Math.max(call.deadlineMs - nowMs, 1)
      call.sendTo(peer)
    }
  }

  #open(connection: Connection): SeataPeer {
    const { clock, wheel, onRequest, onWarning } = this.#options
    const peer = new SeataPeer({
      connection,
      clock,
      wheel,
      heartbeatIdleMs,
      ...(onRequest !== undefined && { onRequest }),
      onBadMessage: (error) => onWarning(error),
      onClose: () => {
        this.#peer = undefined
        this.#isReady = false
      },
    })
    this.#peer = peer
    this.connectionCount++
    this.#register(peer)
    return peer
  }

  #register(peer: SeataPeer): void {
    // After a refused registration, wait until the backoff ends, even on a new connection.
    if (this.#refusalBackoffTimer !== undefined) return
    const number = ++this.#registrationCount
    peer.call(
      new RegisterCall(
        this.#options.registration(),
        (response) => {
          if (response.identified) this.#onRegistered(peer, response.version)
          // If a later registration is on its way, its response decides.
          else if (number === this.#registrationCount) this.#onRefused(readRefusal(response))
        },
        // A connection that could not register is useless; close it and try a new one.
        (error) => peer.connection.destroy(error),
      ),
    )
  }

  #onRegistered(peer: SeataPeer, version: string): void {
    this.#serverVersion = version
    this.#refusal = undefined
    this.#refusalCount = 0
    this.#lastFailure = undefined
    this.#isReady = true
    if (this.#hasReportedOutage) this.#options.onRecovered?.(this.#dialer.address)
    this.#outageSinceMs = undefined
    this.#hasReportedOutage = false
    this.#sendWaiting(peer)
  }

  #onRefused(reason: string): void {
    const { applicationId, transactionServiceGroup } = this.#options.registration()
    this.#isReady = false
    this.#refusalCount++
    const refusal = txError(
      'SETTEE_TX_REGISTRATION_REFUSED',
      `${this.#dialer.describePeer('the coordinator')} refused the application "${applicationId}" of ` +
        `the group "${transactionServiceGroup}"` +
        (reason === '' ? ' without a reason; check both names and its log' : `: ${reason}`),
    )
    const pauseMs = backoffMs(this.#refusalCount, refusedBackoff, this.random)
    this.#refusalBackoffTimer = this.clock.after(pauseMs, () => {
      this.#refusalBackoffTimer = undefined
      if (this.#peer !== undefined) this.#register(this.#peer)
    })
    this.#lastFailure = refusal
    if (reason === outdatedProofReason && this.#refusalCount <= quietRefusalCount) return
    this.#refusal = refusal
    this.#failWaiting(refusal)
    this.#options.onWarning(refusal)
  }
}

/** A call that may be created before there is a connection. */
class LinkCall extends SeataCall {
  /** The request in the form in which it was last sent. */
  message: RequestOf<CallType>
  /** The remaining timeout: the time spent waiting for the connection is subtracted. */
  timeoutMs: number
  /** The caller's original timeout. */
  readonly originalTimeoutMs: number
  readonly deadlineMs: number
  readonly #request: RequestOf<CallType>
  readonly #link: CoordinatorLink
  readonly #settled = Promise.withResolvers<ResponseMessage>()

  constructor(
    link: CoordinatorLink,
    message: RequestOf<CallType>,
    timeoutMs: number,
    deadlineMs: number,
  ) {
    super()
    this.#link = link
    this.#request = message
    this.message = message
    this.timeoutMs = timeoutMs
    this.originalTimeoutMs = timeoutMs
    this.deadlineMs = deadlineMs
  }

  get answer(): Promise<ResponseMessage> {
    return this.#settled.promise
  }
  sendTo(peer: SeataPeer): void {
    try {
      this.message = this.#link.adapt(this.#request)
    } catch (error) {
      return this.#settled.reject(error)
    }
    peer.call(this)
  }
  onAnswer(message: ResponseMessage): void {
    const denial = readDenial(message)
    if (denial === undefined) this.#settled.resolve(message)
    else this.reject(denial)
  }
  onFailure(error: SetteeError): void {
    if (this.wasSent) this.reject(error)
    else this.#link.onUnsent(this, error)
  }
  reject(error: SetteeError): void {
    this.#settled.reject(error)
  }
  override expire(): void {
    if (this.owner === undefined) this.#link.giveUpWaiting(this)
    else super.expire()
  }
}

class RegisterCall extends SeataCall {
  readonly message: RegisterTMRequest | RegisterRMRequest
  readonly timeoutMs = registrationTimeoutMs
  readonly #onResponse: (response: RegisterTMResponse | RegisterRMResponse) => void
  readonly #onFailure: (error: SetteeError) => void

  constructor(
    message: RegisterTMRequest | RegisterRMRequest,
    onAnswer: (response: RegisterTMResponse | RegisterRMResponse) => void,
    onFailure: (error: SetteeError) => void,
  ) {
    super()
    this.message = message
    this.#onResponse = onAnswer
    this.#onFailure = onFailure
  }

  onAnswer(response: ResponseMessage): void {
    this.#onResponse(response as RegisterTMResponse | RegisterRMResponse)
  }
  onFailure(error: SetteeError): void {
    this.#onFailure(error)
  }
}

function deadlinePassedError(): SetteeError {
  return txError(
    'SETTEE_TX_TIMEOUT',
    'the timeout of the global transaction, or the deadline of the request, has passed, so nothing ' +
      'was sent; make the work faster or raise its timeoutMs',
  )
}

function closedError(): SetteeError {
  return txError('SETTEE_TX_CLOSED', 'the transaction client was closed; create a new one')
}
