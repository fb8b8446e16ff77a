/** Decodes each request of a connection, runs its handler, and sends the response. */
import {
  BoltPeer,
  codecId,
  HeaderReader,
  jsonCodec,
  requestBaggagePrefix,
  responseStatus,
  sofaHeader,
  type BoltFrame,
} from '@settee/bolt'
import {
  callWithContext,
  messageOf,
  PendingWork,
  runRequest,
  type Clock,
  type Logger,
  type SetteeError,
  type Tracer,
} from '@settee/kit'
import { TimerWheel, type Connection, type IdleOptions } from '@settee/wire'
import { describeUnsendable, rpcError } from '../errors.ts'
import { describeCall } from '../metrics.ts'
import { cancelClass, findCodec } from '../protocol.ts'
import { CallRing } from './call-ring.ts'
import { encodeFailure, explainFailure, type Failure } from './failure.ts'
import type { ServedMethod } from './served-methods.ts'
import { readContext, requestHeaders, ServerCall, type Caller } from './server-call.ts'

export interface DispatcherOptions {
  readonly application: string
  /** The methods by service name and method name; the server may add services later. */
  readonly services: ReadonlyMap<string, ReadonlyMap<string, ServedMethod>>
  readonly maxConcurrentCalls: number
  readonly clock: Clock
  readonly tracer: Tracer
  readonly log: Logger
  /** Receives the errors that callers do not see in full. */
  readonly report: (error: SetteeError) => void
}

export class Dispatcher {
  readonly #options: DispatcherOptions
  readonly #services: DispatcherOptions['services']
  readonly #maxConcurrentCalls: number
  readonly #clock: Clock
  readonly #tracer: Tracer
  readonly #report: DispatcherOptions['report']
  readonly #wheel: TimerWheel
  // Frames are handled one at a time, so one reader serves all connections.
  readonly #headers = new HeaderReader(requestHeaders, requestBaggagePrefix)
  #runningCount = 0
  #onIdle: (() => void) | undefined
  #arrivalMs: number | undefined

  constructor(options: DispatcherOptions) {
    this.#options = options
    this.#services = options.services
    this.#maxConcurrentCalls = options.maxConcurrentCalls
    this.#clock = options.clock
    this.#tracer = options.tracer
    this.#report = options.report
    this.#wheel = new TimerWheel({ clock: options.clock })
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

  /** @param idle overrides when an idle connection is closed. */
  accept(connection: Connection, idle: IdleOptions = {}): BoltPeer {
    const runningCalls = new CallRing<ServerCall>()
    const peer = new BoltPeer({
      connection,
      clock: this.#clock,
      wheel: this.#wheel,
      // Only the client sends heartbeats.
      heartbeatIdleMs: 0,
      ...idle,
      onRequest: (frame) => this.#onRequest(frame, caller),
      onLargeRequest: (frame, error) => this.#refuseLarge(new ServerCall(frame, {}, caller), error),
      onClose: (cause) => {
        let reason: SetteeError | undefined
        for (const call of runningCalls) {
          reason ??= rpcError('SETTEE_RPC_CONNECTION_LOST', 'the caller has disconnected', {
            cause,
          })
          call.abort(reason)
        }
      },
    })
    const caller: Caller = { peer, running: runningCalls, clock: this.#clock }
    return peer
  }

  #onRequest(frame: BoltFrame, caller: Caller): void {
    // Check the oneway bit first, which is cheaper than comparing the class name of every call.
    if (!frame.expectsAnswer && frame.className === cancelClass) return cancel(frame, caller)
    let call: ServerCall
    try {
      this.#headers.load(frame)
      call = new ServerCall(
        frame,
        readContext(frame, this.#headers, this.#readArrivalTime()),
        caller,
      )
    } catch (error) {
      call = new ServerCall(frame, {}, caller)
      return this.#refuse(call, messageOf(error))
    }
    const codec = findCodec(frame.codec)
    if (codec === undefined) {
      const text = `serializer ${frame.codec} is not supported here; use json (${codecId.json})`
      return this.#refuse(call, text)
    }
    if (this.#runningCount >= this.#maxConcurrentCalls) {
      const text = `${this.#runningCount} calls are running, which is the limit`
      return this.#refuse(call, text, responseStatus.SERVER_THREADPOOL_BUSY)
    }
    const method = this.#findMethod()
    if (method === undefined) return this.#refuseUnknown(call)
    let request: unknown
    try {
      request = codec.decode(frame.bytes, frame.contentStart, frame.contentEnd)
    } catch (error) {
      return this.#refuse(call, messageOf(error))
    }
    this.#run(method, request, call)
  }

  /**
   * Returns the arrival time of the current requests. Many requests arrive in one chunk, and
   * reading the clock takes as long as decoding a frame, so the clock is read once per chunk.
   */
  #readArrivalTime(): number {
    if (this.#arrivalMs === undefined) {
      this.#arrivalMs = this.#clock.monotonic()
      queueMicrotask(() => (this.#arrivalMs = undefined))
    }
    return this.#arrivalMs
  }

  /**
   * Finds the method by the headers. `service` takes precedence, because a mesh routes by rewriting
   * it.
   */
  #findMethod(): ServedMethod | undefined {
    const headers = this.#headers
    const serviceName = headers.name(sofaHeader.service) ?? headers.name(sofaHeader.targetService)
    const methodName = headers.name(sofaHeader.methodName)
    if (serviceName === undefined || methodName === undefined) return undefined
    return this.#services.get(serviceName)?.get(methodName)
  }

  /** Responds with an error status of the protocol. */
  #refuse(
    call: ServerCall,
    text: string,
    status: number = responseStatus.SERVER_DESERIAL_EXCEPTION,
  ): void {
    if (call.expectsAnswer) call.refuse(status, text)
    else this.#reportOneway(call, rpcError('SETTEE_RPC_REFUSED', text))
  }

  #refuseWith(call: ServerCall, error: SetteeError): void {
    if (call.expectsAnswer) call.fail(encodeFailure(error, this.#report))
    else this.#reportOneway(call, error)
  }

  /** Reports the refusal of a oneway call locally, because its caller gets no response. */
  #reportOneway({ remoteAddress }: ServerCall, cause: SetteeError): void {
    const message = `a oneway call from ${remoteAddress} was not executed: ${cause.message}`
    this.#report(rpcError('SETTEE_RPC_REFUSED', message, { cause }))
  }

  #refuseLarge(call: ServerCall, cause: SetteeError): void {
    const message = `"${this.#options.application}" refused the request: ${cause.message}`
    this.#refuseWith(call, rpcError('SETTEE_RPC_BAD_ARGUMENT', message))
  }

  #refuseUnknown(call: ServerCall): void {
    const headers = this.#headers
    const serviceName = headers.name(sofaHeader.service) ?? headers.name(sofaHeader.targetService)
    const methodName = headers.name(sofaHeader.methodName) ?? '(no method)'
    const error = rpcError(
      'SETTEE_RPC_UNKNOWN_METHOD',
      `${serviceName ?? '(no service)'}.${methodName} is not served here; check that caller and ` +
        'provider have the same contract',
    )
    this.#refuseWith(call, error)
  }

  #run(method: ServedMethod, request: unknown, call: ServerCall): void {
    this.#runningCount++
    const { context, sizeBytes } = call
    const span = this.#tracer.open('server', method.where, context.span)
    if (span !== undefined && span !== context.span) {
      context.span = span
      describeCall(span, context)
      span.set('client.address', call.remoteAddress)
      span.set('rpc.request.size', sizeBytes)
    }
    call.arrivalMs = this.#readArrivalTime()
    method.metrics.receivedBytes.record(sizeBytes)
    const pendingWork = context.xid === undefined ? undefined : new PendingWork(context)
    let result: unknown
    try {
      result = runRequest(context, method.handle, request, call)
    } catch (error) {
      return this.#settle(method, call, error, true)
    }
    // Check the work that the handler started before responding. Otherwise the caller could commit
    // the transaction while that work is still running.
    result =
      pendingWork?.finish(result, (problem) =>
        rpcError('SETTEE_RPC_HANDLER_FAILED', `${method.where} failed: ${problem}`),
      ) ?? result
    if (!(result instanceof Promise)) return this.#settle(method, call, result, false)
    call.keep()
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
      // The response could not be sent, because the caller is not reading from the connection.
      // Close the connection, so that the caller learns that a response is lost.
      call.closeConnection(error)
    }
    method.metrics.end(call.context.span, call.arrivalMs, failure)
    if (this.#runningCount === 0) this.#onIdle?.()
  }

  #fail(method: ServedMethod, call: ServerCall, thrown: unknown): void {
    // Report in the request's context, so that the log has its trace.
    const explain = (): Failure => explainFailure(thrown, method, call, this.#report)
    call.fail(callWithContext(call.context, explain))
  }

  /** Sends the result. Returns the error if it could not be encoded. */
  #succeed(method: ServedMethod, call: ServerCall, result: unknown): SetteeError | undefined {
    try {
      call.succeed(result)
      return undefined
    } catch (error) {
      // Nothing was sent yet, so the caller gets an error instead of a timeout.
      const message = `${method.where}: ${describeUnsendable(error, 'result')}`
      const failure = rpcError('SETTEE_RPC_BAD_RESULT', message, { cause: error })
      callWithContext(call.context, () => this.#report(failure))
      call.fail(encodeFailure(failure, this.#report))
      return failure
    }
  }
}

function cancel(frame: BoltFrame, { running: runningCalls }: Caller): void {
  const requestId = readRequestId(frame)
  // Request ids are unsigned at the caller but signed in a frame, so compare them as signed.
  for (const call of runningCalls) {
    if (call.requestId !== (requestId | 0)) continue
    call.abort(rpcError('SETTEE_RPC_CANCELLED', 'the caller has cancelled the call'))
    return
  }
}

/** Reads the request id of a cancellation; 0, which matches no call, if it is unreadable. */
function readRequestId(frame: BoltFrame): number {
  try {
    return Number(jsonCodec.decode(frame.bytes, frame.contentStart, frame.contentEnd))
  } catch {
    return 0
  }
}
