/** Checks one call, reads its request and runs its handler. A unary call needs no promise of its own. */
import { messageOf } from '@settee/kit/internal'
import { ok, type GrpcCall, type ServerCall } from './call.ts'
import { grpcError, statusOf } from './errors.ts'
import { encodeFrame, isGrpcType, readMessages, receiveSingleMessage, send } from './messages.ts'
import type { GrpcLimits, GrpcStream, MessageReceiver } from './messages.ts'

/** A response. A server-streaming method returns a list, whose messages are sent in one write. */
export type GrpcAnswer = Uint8Array | readonly Uint8Array[]

/** A call ends when its handler does: with OK, or with the status of a thrown `grpcError`. */
export type GrpcMethod =
  | {
      /**
       * Called before the request is read. If it returns a value, that value is sent as the
       * response and the request is not buffered, so an unauthenticated caller costs no memory.
       */
      refuse?(call: GrpcCall): Uint8Array | undefined
      unary(request: Buffer, call: GrpcCall): GrpcAnswer | Promise<GrpcAnswer>
    }
  | { stream(stream: GrpcStream, call: GrpcCall): Promise<void> }
  | { serverStream(request: Buffer, stream: GrpcStream, call: GrpcCall): Promise<void> }

/** The options of the server that a call needs. */
interface RunnerOptions extends Required<GrpcLimits> {
  readonly methods: Readonly<Record<string, GrpcMethod>>
  readonly findMethod?: (path: string, call: GrpcCall) => GrpcMethod
  readonly onError: (error: unknown) => void
  readonly maxConcurrentCalls: number
  readonly priorityPaths?: ReadonlySet<string>
}

/** One for each connection. A handler keeps running, and counts, when the peer resets its stream. */
export interface RunningCalls {
  count: number
}

const supportedEncodings: ReadonlySet<unknown> = new Set([undefined, 'identity', 'gzip', 'deflate'])

export class CallRunner implements MessageReceiver {
  readonly #call: ServerCall
  readonly #options: RunnerOptions
  readonly #running: RunningCalls
  /** The method whose only request is being received. */
  #method: Exclude<GrpcMethod, { stream: unknown }> | undefined

  constructor(call: ServerCall, options: RunnerOptions, running: RunningCalls) {
    this.#call = call
    this.#options = options
    this.#running = running
  }

  start(): void {
    const { maxConcurrentCalls, priorityPaths } = this.#options
    try {
      const isFull = this.#running.count++ >= maxConcurrentCalls
      if (isFull && priorityPaths?.has(this.#call.metadata[':path'] ?? '') !== true) {
        const message = `this connection already has ${maxConcurrentCalls} calls in progress`
        throw grpcError('RESOURCE_EXHAUSTED', message)
      }
      if (!this.#dispatch()) this.#running.count--
    } catch (error) {
      this.onError(error)
    }
  }

  onMessage(request: Buffer | undefined): void {
    const [call, method] = [this.#call, this.#method!]
    call.endReceiving()
    call.hold(0)
    if (call.isFinished) {
      this.#running.count--
      return
    }
    try {
      if (request === undefined) throw grpcError('INTERNAL', 'the request has no complete message')
      if (!('unary' in method))
        return this.#finishAfter(method.serverStream(request, this.#openStream(), call))
      const response = method.unary(request, call)
      if (!('then' in response)) return this.#finish(response)
      response.then(
        (value) => this.#finish(value),
        (error: unknown) => this.onError(error),
      )
    } catch (error) {
      this.onError(error)
    }
  }

  onError(error: unknown): void {
    this.#running.count--
    this.#call.endReceiving()
    const status = statusOf(error)
    if (status === undefined) this.#options.onError(error)
    const message = status === undefined ? 'the handler has failed' : messageOf(error)
    this.#call.fail(status ?? 'INTERNAL', message)
  }

  /** Returns false if the call is already answered. */
  #dispatch(): boolean {
    const call = this.#call
    const { methods, findMethod, maxMessageBytes } = this.#options
    const { stream, encoding } = call
    const { ':path': path = '', ':method': verb, 'content-type': type } = call.metadata
    if (!isGrpcType(type) || verb !== 'POST') {
      const headers = isGrpcType(type) ? { ':status': 405, allow: 'POST' } : { ':status': 415 }
      stream.respond(headers, { endStream: true })
      return false
    }
    if (!supportedEncodings.has(encoding))
      throw grpcError('UNIMPLEMENTED', `grpc-encoding ${JSON.stringify(encoding)} is not supported`)
    const method = Object.hasOwn(methods, path) ? methods[path] : findMethod?.(path, call)
    if (method === undefined) throw grpcError('UNIMPLEMENTED', `there is no method ${path}`)
    call.startDeadline()
    if ('unary' in method) {
      const refusal = method.refuse?.(call)
      if (refusal !== undefined) {
        call.finish(ok, encodeFrame(refusal))
        return false
      }
      call.isUnary = true
    } else if ('stream' in method) {
      this.#finishAfter(method.stream(this.#openStream(), call))
      return true
    }
    this.#method = method
    call.isReceiving = true
    receiveSingleMessage(call, maxMessageBytes, this)
    return true
  }

  #openStream(): GrpcStream {
    const [call, { maxMessageBytes, maxQueuedBytes }] = [this.#call, this.#options]
    return {
      send(message) {
        call.begin()
        return send(call.stream, call.encode(message), maxQueuedBytes)
      },
      [Symbol.asyncIterator]: () => readMessages(call, maxMessageBytes),
    }
  }

  #finishAfter(handling: Promise<void>): void {
    Promise.resolve(handling).then(
      () => this.#finish(undefined),
      (error: unknown) => this.onError(error),
    )
  }

  /** @param response undefined for a stream, whose messages are already sent. */
  #finish(response: GrpcAnswer | undefined): void {
    const call = this.#call
    try {
      const frames =
        response instanceof Uint8Array
          ? call.encode(response)
          : response && Buffer.concat(response.map((message) => call.encode(message)))
      call.finish(ok, frames)
    } catch (error) {
      return this.onError(error)
    }
    this.#running.count--
  }
}
