/** One call on the server, in any protocol: the information for its handler, and how it ends. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { callReport, type PendingWork } from '@settee/kit/internal'
import type { Caller, Clock, RequestContext, SetteeError, Timer } from '@settee/kit/internal'
import type { ConnectionCallers } from '@settee/wire/internal'
import type { Attachments } from '../attachments.ts'
import { rpcError } from '../errors.ts'
import type { RpcSystem } from '../metrics.ts'
import { RingEntry, type CallRing } from './call-ring.ts'
import type { Failure } from './failure.ts'

/** The second argument of a handler. */
export interface CallInfo {
  /**
   * Aborts when the caller no longer waits: with SETTEE_RPC_CANCELLED if it cancels,
   * SETTEE_RPC_TIMEOUT at the deadline, and SETTEE_RPC_CONNECTION_LOST if it disconnects.
   */
  readonly signal: AbortSignal
  /** `ip:port` of the caller; `127.0.0.1:0` for a call from the same application and process. */
  readonly remoteAddress: string
  /** The caller's attachments. They include those that its framework has added. */
  readonly attachments: Attachments
  /** The verified service that makes the call; undefined if it has no token or certificate. */
  readonly caller?: Caller | undefined
}

/** The connection on which a call arrived. */
export interface CallConnection {
  /** The calls whose handlers are running. */
  readonly running: CallRing<ServerCall>
  readonly clock: Clock
  readonly callers: ConnectionCallers
}

/** Why a call is refused with a status of the protocol, before its handler runs. */
export type Refusal = 'busy' | 'unreadable'

/**
 * The context is mutable until the handler receives it, because copying it for each added field
 * would cost as much as the whole call.
 */
export type ArrivingContext = { -readonly [Key in keyof RequestContext]: RequestContext[Key] }

/** @param branchType Seata's TX_BRANCH_TYPE, which is `TCC` for a call that is part of a try. */
export function joinTransaction(
  context: ArrivingContext,
  xid: string,
  branchType: string | undefined,
): void {
  context.xid = xid
  if (branchType === 'TCC') context.tccTryXid = xid
}

/** A protocol's subclass writes the responses. If such a method throws, it must have sent nothing. */
export abstract class ServerCall extends RingEntry implements CallInfo {
  readonly context: ArrivingContext
  /** In ms of {@link Clock.monotonic}. */
  arrivalMs = 0
  readonly expectsAnswer: boolean
  /** The size of the request's content. */
  readonly sizeBytes: number
  /** Set while the call waits for the provider to learn of the caller's token. */
  pendingProof: Promise<void> | undefined
  /**
   * Set when the handler of a call with an xid starts.
   * @internal
   */
  pendingWork?: PendingWork | undefined
  readonly #connection: CallConnection
  #cancellation: AbortController | undefined
  /** Runs a function in the async context in which the handler read its signal. */
  #runInHandlerContext: ReturnType<typeof AsyncLocalStorage.snapshot> | undefined
  #deadline: Timer | undefined
  #hasResponded = false
  /** The reason why the caller no longer waits for the response. */
  #abortReason: SetteeError | undefined

  constructor(
    context: RequestContext,
    expectsAnswer: boolean,
    sizeBytes: number,
    connection: CallConnection,
  ) {
    super()
    this.context = context
    this.expectsAnswer = expectsAnswer
    this.sizeBytes = sizeBytes
    this.#connection = connection
  }

  abstract get system(): RpcSystem
  abstract get remoteAddress(): string
  abstract get attachments(): Attachments
  /** Reads one of `callerHeaders`, which `attachments` omits. */
  abstract header(name: string): string | undefined
  /** Closes the connection, so that the caller learns that a response is lost. */
  abstract closeConnection(reason: SetteeError): void
  protected abstract sendResult(result: unknown): void
  protected abstract sendFailure(failure: Failure): void
  protected abstract sendRefusal(refusal: Refusal, message: string): void

  /** Runs the handler of a method with streams, and settles when the streams have ended. */
  runStream(_runHandler: () => unknown): Promise<unknown> {
    const message =
      'the method has a stream, but was called without one; check that caller and provider have the same contract'
    return Promise.reject(rpcError('SETTEE_RPC_UNKNOWN_METHOD', message))
  }

  get caller(): Caller | undefined {
    return this.context.caller
  }

  get callers(): ConnectionCallers {
    return this.#connection.callers
  }

  /** Ends a stream whose caller has lost the right to it. */
  withdraw(refusal: SetteeError): void {
    this.abort(refusal)
  }

  get deadlineMs(): number | undefined {
    return this.context.deadlineMs
  }

  /**
   * The signal is created at first use, because most handlers never read it, and creating it costs
   * as much as the whole call.
   */
  get signal(): AbortSignal {
    if (this.#cancellation !== undefined) return this.#cancellation.signal
    this.#cancellation = new AbortController()
    this.#runInHandlerContext = AsyncLocalStorage.snapshot()
    const reason = this.findReason()
    if (reason !== undefined) this.#cancellation.abort(reason)
    else this.#watchDeadline()
    return this.#cancellation.signal
  }

  /**
   * Returns the reason why the caller has stopped waiting for the response. Returns undefined if
   * the caller is still waiting, or if the response was sent in time.
   */
  findReason(): SetteeError | undefined {
    const { deadlineMs } = this.context
    const isLate = deadlineMs !== undefined && deadlineMs <= this.#connection.clock.monotonic()
    if (isLate && !this.#hasResponded) this.#abortReason ??= deadlineError()
    return this.#abortReason
  }

  /**
   * Registers the call as running, so that it can be cancelled. Called when the handler returns a
   * promise.
   */
  keep(): void {
    // A oneway call has no waiting caller, so it cannot be cancelled.
    if (this.expectsAnswer) this.#connection.running.add(this)
  }

  /** Undoes `keep`. */
  release(): void {
    this.#connection.running.remove(this)
  }

  /** Records that the caller no longer waits, and aborts the handler's signal. */
  abort(reason: SetteeError): void {
    this.#abortReason ??= reason
    this.#deadline?.cancel()
    // The signal's listeners must run in the request's context, whichever context aborts it.
    this.#runInHandlerContext?.(() => this.#cancellation?.abort(this.#abortReason))
  }

  #watchDeadline(): void {
    const { deadlineMs } = this.context
    if (this.#hasResponded || deadlineMs === undefined) return
    const { clock } = this.#connection
    this.#deadline = clock.after(deadlineMs - clock.monotonic(), () => this.abort(deadlineError()))
  }

  /** Responds with the result. If this throws, nothing was sent, and `fail` may follow. */
  succeed(result: unknown): void {
    if (this.#finish()) this.sendResult(result)
  }

  /** Responds with a typed error. */
  fail(failure: Failure): void {
    if (this.#finish()) this.sendFailure(failure)
  }

  /** Responds with an error status of the protocol; the handler did not run. */
  refuse(refusal: Refusal, message: string): void {
    if (this.#finish()) this.sendRefusal(refusal, message)
  }

  /** Returns whether the caller expects a response. */
  #finish(): boolean {
    this.#hasResponded = true
    this.#deadline?.cancel()
    this.release()
    return this.expectsAnswer
  }
}

/** What the response tells the caller about its transaction; see {@link callReport}. */
export function reportOf({ context, pendingWork }: ServerCall): string | undefined {
  if (context.xid === undefined) return undefined
  const scope = pendingWork?.scope
  if (scope === undefined) return callReport.clean
  // After a success, no report means the same, and costs nothing.
  const isOrdinary = scope.whole.hasWritten && scope.separateCount === 0
  return scope.state === 'returned' && isOrdinary ? undefined : scope.report
}

/** Aborts the running calls of a connection that has closed. */
export function abortCalls({ running }: CallConnection, cause: unknown): void {
  let reason: SetteeError | undefined
  for (const call of running) {
    reason ??= rpcError('SETTEE_RPC_CONNECTION_LOST', 'the caller has disconnected', { cause })
    call.abort(reason)
  }
}

function deadlineError(): SetteeError {
  return rpcError('SETTEE_RPC_TIMEOUT', "the caller's deadline has passed")
}
