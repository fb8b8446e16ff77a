/**
 * On a follower: forwards one client's requests to the leader, and phase-two calls back.
 *
 *     client ◄─► session (registrations, heartbeats) ◄─► forwarder ◄─► tunnel ◄─► leader
 *
 * Each tunnel starts with the client's registration, so that the leader sees the client itself. The
 * client's connection survives a leader change: its requests wait for the next leader, which may be
 * this node. Requests in flight are sent again, except begins and branch registrations, which would
 * then exist twice.
 */
import type { Socket } from 'node:net'
import { messageOf, type Clock, type SetteeError, type Timer } from '@settee/kit/internal'
import { Connection, type TimerWheel } from '@settee/wire/internal'
import { txError } from '../errors.ts'
import { SeataCall, SeataPeer, type AnsweredRequest } from '../protocol/peer.ts'
import {
  ExceptionCode,
  frameLength,
  MessageType,
  ResultCode,
  type RequestMessage,
  type ResponseMessage,
} from '../protocol/index.ts'
import { branchCallTimeoutMs } from './branch-end-call.ts'
import { wasNotExecuted, notExecuted } from './failures.ts'
import type { Respond, Session, Upstream } from './session.ts'

export interface ForwarderOptions {
  readonly session: Session
  readonly client: SeataPeer
  readonly clock: Clock
  readonly wheel: TimerWheel
  /** Opens a connection to the leader on behalf of the client. */
  readonly tunnel: () => Promise<Socket>
}

interface Request {
  readonly message: AnsweredRequest
  readonly answer: Respond
  /** Whether a leader may already have executed the request. */
  isInDoubt: boolean
}

/**
 * After this long without a leader, requests fail and the connection closes, so that the client
 * tries another node.
 */
const leaderTimeoutMs = 10_000
/** The maximum number of unanswered requests of one connection. */
const maxOpenRequests = 10_000
/**
 * This timeout only frees memory: it exceeds any wait for a lock, and heartbeats detect a dead
 * tunnel.
 */
const responseTimeoutMs = 10 * 60_000
/** How long a stopping node waits for outstanding responses. */
const drainMs = 1000
const reconnectMs = 25
const heartbeatIdleMs = 5000

/** The forwarded request types, and whether each is safe to repeat. */
const isRepeatableByType: Readonly<Record<number, boolean>> = {
  [MessageType.GlobalBegin]: false,
  [MessageType.BranchRegister]: false,
  [MessageType.BranchReport]: true,
  [MessageType.GlobalCommit]: true,
  [MessageType.GlobalRollback]: true,
  [MessageType.GlobalStatus]: true,
  [MessageType.GlobalReport]: true,
  [MessageType.GlobalLockQuery]: true,
}

export class Forwarder implements Upstream {
  readonly #options: ForwarderOptions
  readonly #waitingRequests: Request[] = []
  readonly #sentRequests = new Set<Request>()
  #leader: SeataPeer | undefined
  #state: 'unregistered' | 'forwarding' | 'over' = 'unregistered'
  #lastError = 'the leader has changed'
  #leaderTimer: Timer | undefined
  #reconnectTimer: Timer | undefined
  #onDrained: (() => void) | undefined

  constructor(options: ForwarderOptions) {
    this.#options = options
  }

  forward(message: RequestMessage, answer: Respond): boolean {
    const isRepeatable = isRepeatableByType[message.type]
    if (isRepeatable === undefined || this.#state === 'over') return false
    const request = { message: message as AnsweredRequest, answer, isInDoubt: false }
    if (this.#waitingRequests.length + this.#sentRequests.size >= maxOpenRequests) {
      this.#fail(request, `${maxOpenRequests} requests of this connection wait for the leader`)
    } else if (this.#onDrained && !isRepeatable) this.#fail(request, 'this node is stopping')
    else if (this.#leader === undefined) this.#waitForLeader(request)
    else this.#send(request, this.#leader)
    return true
  }

  repeat(registration: AnsweredRequest): void {
    if (this.#state === 'unregistered') {
      this.#state = 'forwarding'
      this.#connect()
    }
    const onAnswer = ({ resultCode }: ResponseMessage): void => {
      if (resultCode === ResultCode.Failed) this.#failAllAndClose('the leader refuses this client')
    }
    this.#leader?.call(new ForwardedCall(registration, responseTimeoutMs, onAnswer))
  }

  /** This node has become the leader: the session serves the open requests and all later ones. */
  handOver(): void {
    for (const request of this.end()) {
      if (mayBeSent(request)) this.#options.session.handle(request.message, request.answer)
      else this.#fail(request, 'the leader has changed')
    }
  }

  /**
   * This node is stopping: refuses new work, and resolves when the client's connection is closing.
   */
  async drain(): Promise<void> {
    if (this.#sentRequests.size > 0) {
      const { promise, resolve } = Promise.withResolvers<void>()
      const timer = this.#options.clock.after(drainMs, resolve)
      this.#onDrained = resolve
      await promise
      timer.cancel()
    }
    this.#failAllAndClose('this node is stopping')
  }

  /** Closes the tunnel permanently, and returns the unanswered requests. */
  end(): readonly Request[] {
    const openRequests = [...this.#sentRequests, ...this.#waitingRequests.splice(0)]
    for (const request of this.#sentRequests) request.isInDoubt = true
    this.#sentRequests.clear()
    this.#state = 'over'
    this.#leaderTimer?.cancel()
    this.#reconnectTimer?.cancel()
    this.#leader?.connection.close()
    this.#leader = undefined
    this.#onDrained?.()
    return openRequests
  }

  readonly #connect = (): void => {
    this.#options.tunnel().then(this.#onTunnel, this.#onTunnelLost)
  }

  readonly #onTunnel = (socket: Socket): void => {
    if (this.#state === 'over') return void socket.destroy()
    if (socket.destroyed) return this.#onTunnelLost(this.#lastError)
    const { clock, wheel, session } = this.#options
    const options = { clock, wheel, heartbeatIdleMs, onRequest: this.#onLeaderRequest }
    new Connection(socket, frameLength, (connection) => {
      return (this.#leader = new SeataPeer({ ...options, connection, onClose: this.#onTunnelLost }))
    })
    this.repeat(session.registration)
    this.#leaderTimer?.cancel()
    this.#leaderTimer = undefined
    for (const request of this.#waitingRequests.splice(0)) this.#send(request, this.#leader!)
  }

  readonly #onTunnelLost = (reason: unknown): void => {
    this.#leader = undefined
    this.#lastError = messageOf(reason)
    if (this.#state !== 'over')
      this.#reconnectTimer = this.#options.clock.after(reconnectMs, this.#connect)
  }

  /**
   * Passes a request of the leader on to the client. If the client does not respond, the leader
   * detects that through its own timeout or the closed tunnel.
   */
  readonly #onLeaderRequest = (
    request: RequestMessage,
    id: number,
    _: number,
    leader: SeataPeer,
  ): void => {
    const { client } = this.#options
    if (request.type === MessageType.UndoLogDelete) return client.sendOneway(request)
    client.call(
      new ForwardedCall(request, branchCallTimeoutMs, (answer) => leader.answer(id, answer)),
    )
  }

  #send(request: Request, leader: SeataPeer): void {
    const onAnswer = (answer: ResponseMessage): void => {
      if (!this.#removeSent(request)) return
      if (answer.resultCode === ResultCode.Success) return request.answer(answer)
      const isInDoubt = 'exceptionCode' in answer && answer.exceptionCode === ExceptionCode.IO
      request.isInDoubt ||= isInDoubt
      // A leader that sends either of these errors is about to close the tunnel, so wait for the
      // next leader.
      if ((isInDoubt || wasNotExecuted(answer)) && mayBeSent(request)) this.#waitForLeader(request)
      else request.answer(answer)
    }
    const call: ForwardedCall = new ForwardedCall(
      request.message,
      responseTimeoutMs,
      onAnswer,
      (error) => {
        if (!this.#removeSent(request)) return
        request.isInDoubt ||= call.wasSent
        if (!leader.connection.isOpen && mayBeSent(request)) this.#waitForLeader(request)
        else this.#fail(request, `the leader was lost: ${error.message}`)
      },
    )
    this.#sentRequests.add(request)
    leader.call(call)
  }

  #removeSent(request: Request): boolean {
    const wasOpen = this.#sentRequests.delete(request)
    if (this.#sentRequests.size === 0) this.#onDrained?.()
    return wasOpen
  }

  #waitForLeader(request: Request): void {
    this.#waitingRequests.push(request)
    this.#leaderTimer ??= this.#options.clock.after(leaderTimeoutMs, () =>
      this.#failAllAndClose(
        `no leader was reached within ${leaderTimeoutMs} ms: ${this.#lastError}`,
      ),
    )
  }

  #failAllAndClose(problem: string): void {
    for (const request of this.end()) this.#fail(request, problem)
    this.#options.client.connection.close()
  }

  #fail({ message, answer, isInDoubt }: Request, problem: string): void {
    const error = isInDoubt
      ? txError('SETTEE_TX_OUTCOME_UNKNOWN', `${problem}; the request may have been carried out`)
      : notExecuted(problem)
    this.#options.session.fail(message.type, error, answer)
  }
}

function mayBeSent({ message, isInDoubt }: Request): boolean {
  return !isInDoubt || isRepeatableByType[message.type] === true
}

class ForwardedCall extends SeataCall {
  readonly message: AnsweredRequest
  readonly timeoutMs: number
  readonly onAnswer: Respond
  readonly onFailure: (error: SetteeError) => void

  constructor(
    message: AnsweredRequest,
    timeoutMs: number,
    onAnswer: Respond,
    onFailure: (error: SetteeError) => void = () => {},
  ) {
    super()
    this.message = message
    this.timeoutMs = timeoutMs
    this.onAnswer = onAnswer
    this.onFailure = onFailure
  }
}
