/** The runtime's connection to its application, over HTTP or gRPC. */
import { Agent } from 'node:http'
import type { IncomingHttpHeaders, IncomingMessage, OutgoingHttpHeaders } from 'node:http'
import { GrpcClient, type GrpcClientStream } from '@settee/grpc/internal'
import { isSetteeError, messageOf, type Clock, type SetteeError } from '@settee/kit/internal'
import { formatAddress, sendHttpRequest } from '@settee/wire/internal'
import { writeContext } from '../api/context.ts'
import { tokenHeader } from '../api/token.ts'
import type { AppAddress, Limits } from '../config/model.ts'
import { runtimeError } from '../errors.ts'
import { ConcurrencyLimit } from './concurrency-limit.ts'

export interface AppRequest {
  readonly method: string
  /** With the query, percent-encoded. */
  readonly path: string
  readonly headers?: OutgoingHttpHeaders
  readonly body?: Uint8Array | string
  /** Default: `limits.appTimeoutMs`. */
  readonly timeoutMs?: number | undefined
  /** With it, server-sent events are returned as a `stream`, which this signal ends. */
  readonly streamSignal?: AbortSignal | undefined
}

export interface AppResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer
  readonly stream?: AsyncIterable<Uint8Array>
}

/** Shorter than the idle time of common servers (gunicorn: 2 s), so that the runtime closes first. */
const idleConnectionMs = 1000

/** How long a message or job is held while the application is down, before it is given back. */
export const downPauseMs = 1000

/** Every request gets the application's token, and the xid and trace of the current context. */
export class AppChannel {
  readonly address: AppAddress
  /** `request` and `call` observe it. Whoever uses `stream` for a single request must do so too. */
  readonly concurrency: ConcurrencyLimit
  readonly #limits: Limits
  readonly #clock: Clock
  readonly #agent = new Agent({ keepAlive: true, timeout: idleConnectionMs })
  readonly #unsentCalls = new WeakSet<Error>()
  readonly #clientsOfStreams = new WeakMap<GrpcClientStream, GrpcClient>()
  #client: GrpcClient | undefined

  constructor(address: AppAddress, limits: Limits, clock: Clock) {
    this.address = address
    this.#limits = limits
    this.#clock = clock
    this.concurrency = new ConcurrencyLimit(limits.maxAppConcurrency ?? 0, clock)
  }

  /**
   * Resolves for any status.
   * @throws SETTEE_RUNTIME_APP_UNREACHABLE, SETTEE_RUNTIME_APP_NO_RESPONSE, SETTEE_RUNTIME_TOO_LARGE.
   */
  request(request: AppRequest): Promise<AppResponse> {
    const { timeoutMs = this.#limits.appTimeoutMs } = request
    return this.concurrency.run(timeoutMs, () => this.#request(request))
  }

  async #request({ method, path, headers, body, ...rest }: AppRequest): Promise<AppResponse> {
    const { host, port } = this.address
    const { appTimeoutMs, maxBodyBytes } = this.#limits
    const { timeoutMs = appTimeoutMs, streamSignal: signal } = rest
    const complete = this.#complete(headers, 'http')
    // Node would send the body of a GET or DELETE without a length, as if it were another request.
    if (body?.length) complete['content-length'] = Buffer.byteLength(body)
    const what = `${method} ${path.split('?', 1)[0]!.slice(0, 200)}`
    const createTooLongError = (): SetteeError =>
      runtimeError(
        'SETTEE_RUNTIME_TOO_LARGE',
        `the application has handled ${what}, but its response has more than ${maxBodyBytes} bytes; raise --max-body-size`,
        { status: 502 },
      )
    const createError = (): SetteeError => noResponse(what, `${timeoutMs} ms have passed`, 504)
    const response = sendHttpRequest(
      { host, port, path },
      {
        method,
        headers: complete,
        body,
        agent: this.#agent,
        ...(signal && { signal, isStreamed: hasEvents }),
        responseLimit: { maxBytes: maxBodyBytes, createTooLongError },
        timeout: { ms: timeoutMs, clock: this.#clock, createError },
      },
    )
    try {
      return await response
    } catch (error) {
      if (isSetteeError(error)) throw error
      const isRefused = (error as NodeJS.ErrnoException).syscall === 'connect'
      throw isRefused ? this.#unreachable(error) : noResponse(what, messageOf(error))
    }
  }

  /** Calls a unary gRPC method. @throws the errors of `GrpcClient`; see `statusOf`. */
  async call(
    path: string,
    request: Uint8Array,
    options: { readonly metadata?: OutgoingHttpHeaders; readonly timeoutMs?: number } = {},
  ): Promise<Buffer> {
    const { metadata, timeoutMs = this.#limits.appTimeoutMs } = options
    const complete = this.#complete(metadata, 'grpc')
    return this.concurrency.run(timeoutMs, async () => {
      const client = this.#connect()
      try {
        return await client.unary(path, request, { metadata: complete, timeoutMs })
      } catch (error) {
        if (!client.hasConnected) this.#unsentCalls.add(error as Error)
        throw error
      }
    })
  }

  /** Whether an error of `request` or `call` means that the application has received nothing. */
  isUnreachable(error: unknown): boolean {
    return (
      isSetteeError(error, 'SETTEE_RUNTIME_APP_UNREACHABLE') ||
      this.#unsentCalls.has(error as Error)
    )
  }

  /** Opens a gRPC call of any kind. Its messages must be read, or it must be aborted. */
  stream(path: string, metadata?: OutgoingHttpHeaders, timeoutMs = Infinity): GrpcClientStream {
    const client = this.#connect()
    const call = client.stream(path, this.#complete(metadata, 'grpc'), timeoutMs)
    this.#clientsOfStreams.set(call, client)
    return call
  }

  /** @throws SETTEE_RUNTIME_APP_UNREACHABLE if the application has not received the failed `call`. */
  assertSent(call: GrpcClientStream, failure: unknown): void {
    if (this.#clientsOfStreams.get(call)?.hasConnected === false) throw this.#unreachable(failure)
  }

  close(): void {
    this.#agent.destroy()
    this.#client?.close()
  }

  #complete(headers: OutgoingHttpHeaders = {}, carrier: 'http' | 'grpc'): OutgoingHttpHeaders {
    const { token } = this.address
    const own = writeContext(carrier)
    if (!token.isEmpty) own[tokenHeader] = token.reveal()
    return { ...headers, ...own }
  }

  #connect(): GrpcClient {
    const { host, port } = this.address
    return (this.#client ??= new GrpcClient(`http://${formatAddress(host, port)}`, {
      clock: this.#clock,
      maxMessageBytes: this.#limits.maxBodyBytes,
      onEnd: () => (this.#client = undefined),
    }))
  }

  #unreachable(cause: unknown): SetteeError {
    const address = formatAddress(this.address.host, this.address.port)
    const message = `the application does not accept connections at ${address}: ${messageOf(cause)}`
    return runtimeError('SETTEE_RUNTIME_APP_UNREACHABLE', message, { cause })
  }
}

function hasEvents({ statusCode, headers }: IncomingMessage): boolean {
  return statusCode === 200 && /^text\/event-stream\b/i.test(headers['content-type'] ?? '')
}

function noResponse(what: string, reason: string, status = 502): SetteeError {
  const message = `the application has not responded to ${what}, and may have handled it: ${reason}`
  return runtimeError('SETTEE_RUNTIME_APP_NO_RESPONSE', message, { status })
}
