/** Runs the handlers for all protocols: the limit of concurrent calls, context, span and failure. */
import {
  callWithContext,
  findSetteeError,
  messageOf,
  PendingWork,
  runRequest,
  type Access,
  type Clock,
  type Logger,
  type SetteeError,
  type Span,
  type Tracer,
} from '@settee/kit/internal'
import { describeUnsendable, rpcError } from '../errors.ts'
import { findJavaTypes } from '../java/method-types.ts'
import { describeCall } from '../metrics.ts'
import { Authorizer } from './authorizer.ts'
import { encodeFailure, encodeRefusal, explainFailure, type Failure } from './failure.ts'
import type { ServedMethod } from './served-methods.ts'
import type { Refusal, ServerCall } from './server-call.ts'

export interface CallRunnerOptions {
  readonly application: string
  readonly maxConcurrentCalls: number
  readonly clock: Clock
  readonly tracer: Tracer
  readonly access: Access
  readonly log: Logger
  /** Receives the errors that callers do not see in full. */
  readonly report: (error: SetteeError) => void
}

export class CallRunner {
  readonly #options: CallRunnerOptions
  readonly #maxConcurrentCalls: number
  readonly #clock: Clock
  readonly #tracer: Tracer
  readonly #report: CallRunnerOptions['report']
  readonly #authorizer: Authorizer
  #runningCount = 0
  #onIdle: (() => void) | undefined
  #arrivalMs: number | undefined

  constructor(options: CallRunnerOptions) {
    this.#options = options
    this.#maxConcurrentCalls = options.maxConcurrentCalls
    this.#clock = options.clock
    this.#tracer = options.tracer
    this.#report = options.report
    this.#authorizer = new Authorizer(options.access, options.clock)
  }

  get report(): CallRunnerOptions['report'] {
    return this.#report
  }

  get isIdle(): boolean {
    return this.#runningCount === 0
  }

  /** Resolves with true when no call is running, or with false after `limitMs`. */
  drain(limitMs: number): Promise<boolean> {
    if (this.#runningCount === 0) return Promise.resolve(true)
    const callCountText = this.#runningCount === 1 ? 'a call' : `${this.#runningCount} calls`
    this.#options.log.info(`waiting at most ${limitMs} ms for ${callCountText} to end`)
    return new Promise((resolve) => {
      const end = (): void => {
        this.#onIdle = undefined
        timer.cancel()
        resolve(this.isIdle)
      }
      const timer = this.#clock.after(limitMs, end)
      this.#onIdle = end
    })
  }

  /**
   * Returns the arrival time of the current requests. Many requests arrive in one chunk, and
   * reading the clock takes as long as decoding a frame, so the clock is read once per chunk.
   */
  readArrivalTime(): number {
    if (this.#arrivalMs === undefined) {
      this.#arrivalMs = this.#clock.monotonic()
      queueMicrotask(() => (this.#arrivalMs = undefined))
    }
    return this.#arrivalMs
  }

  /** Returns whether another call may run. If not, it refuses the call as busy. */
  admit(call: ServerCall): boolean {
    if (this.#runningCount < this.#maxConcurrentCalls) return true
    this.#refuse(call, 'busy', `${this.#runningCount} calls are running, which is the limit`)
    return false
  }

  /**
   * Returns whether the request may be decoded and passed to `run`. If not, it refuses the call.
   * Every protocol must call it as soon as it knows the method.
   */
  authorize(method: ServedMethod, call: ServerCall): boolean {
    const refusal = this.#authorizer.check(method, call)
    if (refusal === undefined) return true
    call.pendingProof = this.#authorizer.wait(method, call, refusal)
    if (call.pendingProof === undefined) this.#deny(method, call, refusal)
    return call.pendingProof !== undefined
  }

  #deny(method: ServedMethod, call: ServerCall, refusal: SetteeError): void {
    method.metrics.end(this.#openSpan(method, call), this.readArrivalTime(), refusal)
    if (!refusal.retryable || !call.expectsAnswer) return this.refuseWith(call, refusal)
    // This provider cannot decide now. "Busy" is the refusal that is retryable on every protocol.
    call.refuse('busy', refusal.message)
  }

  async #runAfterProof(method: ServedMethod, request: unknown, call: ServerCall): Promise<void> {
    this.#runningCount++
    call.keep()
    await call.pendingProof
    call.pendingProof = undefined
    call.release()
    this.#runningCount--
    try {
      const refusal = this.#authorizer.check(method, call) ?? call.findReason()
      if (refusal === undefined) this.run(method, request, call)
      else this.#deny(method, call, refusal)
    } catch (error) {
      this.#closeConnection(call, error)
    }
    if (this.#runningCount === 0) this.#onIdle?.()
  }

  refuseUnreadable(call: ServerCall, text: string): void {
    this.#refuse(call, 'unreadable', text)
  }

  refuseLarge(call: ServerCall, cause: SetteeError): void {
    const message = `"${this.#options.application}" refused the request: ${cause.message}`
    this.refuseWith(call, rpcError('SETTEE_RPC_BAD_ARGUMENT', message))
  }

  refuseUnknown(
    call: ServerCall,
    serviceName = '(no service)',
    methodName = '(no method)',
    advice = '',
  ): void {
    const message = `${serviceName}.${methodName} is not served here; check that caller and provider have the same contract${advice}`
    this.refuseWith(call, rpcError('SETTEE_RPC_UNKNOWN_METHOD', message))
  }

  /** Responds with a typed error, without running a handler. */
  refuseWith(call: ServerCall, error: SetteeError): void {
    if (call.expectsAnswer) call.fail(encodeRefusal(error, this.#report))
    else this.#reportOneway(call, error)
  }

  #refuse(call: ServerCall, refusal: Refusal, text: string): void {
    if (call.expectsAnswer) call.refuse(refusal, text)
    else this.#reportOneway(call, rpcError('SETTEE_RPC_REFUSED', text))
  }

  /** Reports the refusal of a oneway call locally, because its caller gets no response. */
  #reportOneway({ remoteAddress }: ServerCall, cause: SetteeError): void {
    const message = `a oneway call from ${remoteAddress} was not executed: ${cause.message}`
    this.#report(rpcError('SETTEE_RPC_REFUSED', message, { cause }))
  }

  #openSpan(method: ServedMethod, call: ServerCall): Span | undefined {
    const { context, sizeBytes } = call
    const span = this.#tracer.open('server', method.where, context.span)
    if (span !== undefined && span !== context.span) {
      context.span = span
      describeCall(span, context, call.system)
      span.set('client.address', call.remoteAddress)
      span.set('rpc.request.size', sizeBytes)
      if (context.caller !== undefined) span.set('caller', context.caller.name)
    }
    return context.span
  }

  /** Runs the handler of a call that `admit` and `authorize` have accepted, and responds. */
  run(method: ServedMethod, request: unknown, call: ServerCall): void {
    if (call.pendingProof !== undefined) return void this.#runAfterProof(method, request, call)
    this.#runningCount++
    const { context, sizeBytes } = call
    this.#openSpan(method, call)
    call.arrivalMs = this.readArrivalTime()
    method.metrics.receivedBytes.record(sizeBytes)
    const pendingWork = context.xid === undefined ? undefined : new PendingWork(context)
    call.pendingWork = pendingWork
    let result: unknown
    try {
      result = runRequest(context, method.handle, request, call)
    } catch (error) {
      if (pendingWork === undefined) return this.#settle(method, call, error, true)
      result = Promise.reject(error)
    }
    // Check the work that the handler started before responding. Otherwise the caller could commit
    // the transaction while that work is still running.
    result =
      pendingWork?.finish(result, (problem) =>
        rpcError('SETTEE_RPC_HANDLER_FAILED', `${method.where} failed: ${problem}`),
      ) ?? result
    if (!(result instanceof Promise)) return this.#settle(method, call, result, false)
    call.keep()
    if (method.method.streams !== undefined) {
      const stopWatching = this.#authorizer.watch(method, call)
      result.then(stopWatching, stopWatching)
    }
    result.then(
      (value: unknown) => this.#settle(method, call, value, false),
      (error: unknown) => this.#settle(method, call, error, true),
    )
  }

  #settle(method: ServedMethod, call: ServerCall, outcome: unknown, hasFailed: boolean): void {
    this.#runningCount--
    // Use null if the handler threw `undefined`, so that the call still counts as failed.
    let failure: unknown = hasFailed ? (outcome ?? null) : undefined
    try {
      if (hasFailed) this.#fail(method, call, outcome)
      else failure = this.#succeed(method, call, outcome)
    } catch (error) {
      this.#closeConnection(call, error)
    }
    method.metrics.end(call.context.span, call.arrivalMs, failure)
    if (this.#runningCount === 0) this.#onIdle?.()
  }

  /**
   * The response could not be sent, because the caller is not reading from the connection. Closing
   * it tells the caller that a response is lost.
   */
  #closeConnection(call: ServerCall, cause: unknown): void {
    const message = `a response could not be sent: ${messageOf(cause)}`
    call.closeConnection(rpcError('SETTEE_RPC_CONNECTION_LOST', message, { cause }))
  }

  #fail(method: ServedMethod, call: ServerCall, thrown: unknown): void {
    // Report in the request's context, so that the log has its trace.
    const explain = (): Failure =>
      explainFailure(this.#checkException(method, thrown), method, call, this.#report)
    call.fail(callWithContext(call.context, explain))
  }

  /** Returns `thrown`, or an error in place of a declared exception that Java could not read. */
  #checkException(method: ServedMethod, thrown: unknown): unknown {
    try {
      findJavaTypes(method.method)?.checkException(findSetteeError(thrown))
      return thrown
    } catch (cause) {
      const message = `${method.where} threw an exception that does not fit its type: ${messageOf(cause)}`
      const error = rpcError('SETTEE_RPC_BAD_RESULT', message, { cause })
      this.#report(error)
      return error
    }
  }

  /** Sends the result. Returns the error if it could not be encoded. */
  #succeed(method: ServedMethod, call: ServerCall, result: unknown): SetteeError | undefined {
    try {
      call.succeed(result)
      return undefined
    } catch (error) {
      void call.pendingWork?.abandon(error)
      // Nothing was sent yet, so the caller gets an error instead of a timeout.
      const message = `${method.where}: ${describeUnsendable(error, 'result')}`
      const failure = rpcError('SETTEE_RPC_BAD_RESULT', message, { cause: error })
      callWithContext(call.context, () => this.#report(failure))
      call.fail(encodeFailure(failure, this.#report))
      return failure
    }
  }
}
