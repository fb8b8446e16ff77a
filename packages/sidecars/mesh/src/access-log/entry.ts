/** What an access log learns about one request, tunnel or refused connection. */
import type { Clock } from '@settee/kit/internal'
import type { Failure } from '../core/failure.ts'
import type { MeshRequest } from '../core/request.ts'
import { describeInGrpc } from '../http2/status.ts'

/** `refused`: the sidecar has not forwarded it. `answered`: a route or filter has responded. */
export type Outcome = 'ok' | 'failed' | 'refused' | 'answered' | 'cancelled'

/** What the log needs of an `Exchange`. */
export interface LoggedRequest extends MeshRequest {
  readonly route: { readonly config: { readonly name: string } } | undefined
  readTarget?(): string
}

export interface LoggedConnection {
  readonly listener: string
  readonly client: string
  readonly clientPort?: number | undefined
  /** `host:port` on which the connection has arrived. */
  readonly localAddress?: string | undefined
}

export interface EntryOwner {
  readonly clock: Clock
  /** In lower case. */
  readonly responseHeaderNames: readonly string[]
  write(entry: LogEntry): void
}

type HeaderSource = { get(name: string): string | undefined }
type HeaderRecord = Readonly<Record<string, unknown>>

export interface ByteCount {
  bytes: number
}

export class LogEntry {
  readonly connection: LoggedConnection
  /** Undefined for a refused connection. */
  readonly request: LoggedRequest | undefined
  readonly readTraceId: (() => string | undefined) | undefined
  /** In ms since the epoch. */
  readonly startedAt: number
  /** From the client, and to it. */
  readonly received: ByteCount = { bytes: 0 }
  readonly sent: ByteCount = { bytes: 0 }
  outcome: Outcome = 'ok'
  failure: Pick<Failure, 'code' | 'message'> | undefined
  status: number | undefined
  grpcStatus: number | undefined
  responseHeaders: ReadonlyMap<string, string | undefined> | undefined
  upstream: string | undefined
  endpoint: string | undefined
  attemptCount = 0
  /** The times from the start to the first attempt, to the response's head, and to the end. */
  forwardMs: number | undefined
  responseMs: number | undefined
  durationMs = 0
  readonly #owner: EntryOwner
  readonly #startMs: number
  #isTunnel = false

  constructor(
    owner: EntryOwner,
    connection: LoggedConnection,
    request?: LoggedRequest,
    readTraceId?: () => string | undefined,
  ) {
    this.#owner = owner
    this.connection = connection
    this.request = request
    this.readTraceId = readTraceId
    this.startedAt = owner.clock.now()
    this.#startMs = owner.clock.monotonic()
  }

  onAttempt(upstream: string, endpoint: string): void {
    this.upstream = upstream
    this.endpoint = endpoint
    this.attemptCount++
    this.forwardMs ??= this.#elapsedMs
  }

  /** The head of the response goes to the client. */
  onResponse(status: number, headers?: HeaderSource): void {
    const names = this.#owner.responseHeaderNames
    this.status = status
    this.responseMs = this.#elapsedMs
    if (names.length > 0)
      this.responseHeaders = new Map(names.map((name) => [name, headers?.get(name)]))
  }

  /** The head or the trailers of an HTTP/2 response go to the client. */
  onHttp2Headers(headers: HeaderRecord): void {
    const get = (name: string) =>
      Object.hasOwn(headers, name) ? [headers[name]].flat().join(', ') : undefined
    if (':status' in headers) this.onResponse(Number(headers[':status']), { get })
    if (/^\d{1,9}$/.test(get('grpc-status') ?? '')) this.grpcStatus = Number(get('grpc-status'))
  }

  /** The sidecar responds itself, or breaks off a response that has begun. */
  onFailure(failure: Failure): void {
    const { protocol, service, method } = this.request!
    const { response, httpStatus, mayHaveRun } = failure
    const isGrpc = protocol === 'http2' && service !== ''
    const isAnswer = failure.isAnswer === true || httpStatus < 400
    this.outcome = mayHaveRun ? 'failed' : isAnswer ? 'answered' : 'refused'
    if (!isAnswer) this.failure = failure
    if (isGrpc) this.grpcStatus = Number(describeInGrpc(failure)['grpc-status'])
    if (this.status !== undefined || !protocol.startsWith('http')) return
    this.onResponse(isGrpc ? 200 : httpStatus, new Map(response?.headers))
    if (!isGrpc && method !== 'HEAD') this.sent.bytes = response?.body.length ?? 0
  }

  /** Postpones the line from `end` to `write`, so that it has the tunnel's duration and bytes. */
  startTunnel(): void {
    this.#isTunnel = true
  }

  end(hasFailed: boolean, isCancelled: boolean): void {
    if (isCancelled) this.outcome = 'cancelled'
    else if (hasFailed && this.outcome === 'ok') this.outcome = 'failed'
    if (!this.#isTunnel) this.write()
  }

  write(): void {
    this.durationMs = this.#elapsedMs
    this.#owner.write(this)
  }

  get #elapsedMs(): number {
    return this.#owner.clock.monotonic() - this.#startMs
  }
}
