/**
 * Receives OTLP over HTTP from SDKs and collectors:
 *
 *     POST /v1/traces, /v1/logs, /v1/metrics    JSON or protobuf, optionally compressed
 *
 * The response uses the request's encoding. 503 with Retry-After means overload; 400 means that a
 * retry is useless.
 */
import { hash } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { gunzipSync, inflateSync, zstdDecompressSync } from 'node:zlib'
import { checkHost, readHost, readTokens, unauthorizedError } from '@settee/boot/internal/access'
import {
  isServiceToken,
  messageOf,
  refuseUnknownKind,
  SetteeError,
  type Secret,
} from '@settee/kit/internal'
import { encodeMessage } from '@settee/protobuf/internal'
import { formatAddress, HttpListener, readBody } from '@settee/wire/internal'
import { createLruCache } from '@settee/kit/internal/lru-cache'
import { observeError } from '../errors.ts'
import type { LatestMetrics } from './latest-metrics.ts'
import { LoadLimit } from './load-limit.ts'
import { decodeJsonLogs, decodeJsonSpans } from './otlp-json.ts'
import { decodeMetrics, parseProtobufMetrics } from './otlp-metrics.ts'
import { decodeProtobufLogs, decodeProtobufSpans } from './otlp-protobuf.ts'
import type { Sink } from './otlp-span.ts'
import type { RecentBodies } from './recent-bodies.ts'
import type { TraceStore } from './trace-store.ts'

export interface OtlpServerOptions {
  readonly host: string
  readonly port: number
  readonly allowRemote: boolean
  /** The token that senders must present. It may be empty only on loopback. */
  readonly token: Secret
  /**
   * Whether a sender without that token has a valid token or certificate of its own. Default: no.
   * @param sender the `host:port` of the connection's other end.
   */
  readonly isApplication?: (token: string, sender: string) => Promise<boolean>
  /**
   * Saves request bodies until their spans are in the database. Without it, a crash loses the spans
   * of the last few seconds.
   */
  readonly recent?: RecentBodies | undefined
  readonly metrics: LatestMetrics
  /** Default: a new limit for this server. */
  readonly load?: LoadLimit
  /** Called when the port is in use, or when spans are refused. */
  readonly onWarning: (error: Error) => void
}

/** The size limit of a body, both before and after decompression. */
const maxBodyBytes = 16 * 2 ** 20
/** The size limit of all bodies that are being received, over all connections. */
const maxReceivingBytes = 64 * 2 ** 20
/** The number of recent bodies that are remembered to detect retransmissions. */
const maxRecentDigests = 10_000
const maxConnections = 1000
/**
 * Limits the lifetime of connections. The main thread relays the connections that it accepted
 * before this thread started, and this limit ensures that the relaying eventually ends.
 */
const maxRequestsPerConnection = 100
/** The time limit for receiving a request. */
const requestTimeoutMs = 10_000

/** The signals by path. The numbers are indexes into {@link decoders}. */
const signals = {
  '/v1/traces': {
    json: 0,
    protobuf: 1,
    count: 'rejectedSpans',
    why: 'spans were rejected because they lack valid ids or a start time',
  },
  '/v1/logs': {
    json: 2,
    protobuf: 3,
    count: 'rejectedLogRecords',
    why: 'log lines were rejected because they lack valid ids or a time',
  },
  '/v1/metrics': {
    count: 'rejectedDataPoints',
    why: 'data points were rejected: there are too many series, they collide with another metric, or they are not gauges, cumulative sums or cumulative histograms with explicit bounds',
  },
} as const
type Path = keyof typeof signals

/** The files of `RecentBodies` store the index of a decoder, so the order must not change. */
const decoders: readonly ((bytes: Buffer, sink: Sink) => number)[] = [
  (bytes, sink) => decodeJsonSpans(parseJson(bytes), sink),
  decodeProtobufSpans,
  (bytes, sink) => decodeJsonLogs(parseJson(bytes), sink),
  decodeProtobufLogs,
]

export class OtlpServer {
  readonly #options: OtlpServerOptions
  readonly #store: TraceStore
  readonly #listener: HttpListener
  #recentBodies: RecentBodies | undefined
  readonly #loadLimit: LoadLimit
  #receivingBytes = 0
  /** The digests of recent bodies. */
  readonly #recentDigests = createLruCache<string, true>(maxRecentDigests)
  #refusedCount = 0
  #port: number

  constructor(options: OtlpServerOptions, store: TraceStore) {
    this.#options = options
    this.#store = store
    this.#loadLimit = options.load ?? new LoadLimit(performance.now())
    this.#recentBodies = options.recent
    this.#port = options.port
    this.#listener = new HttpListener({
      name: 'observe',
      host: options.host,
      maxConnections,
      serverOptions: { requestTimeout: requestTimeoutMs },
      onRequest: (request, response) => {
        this.#handleRequest(request, response).catch((error: unknown) =>
          sendError(request, response, error),
        )
      },
    })
    this.#listener.server.maxRequestsPerSocket = maxRequestsPerConnection
  }

  get address(): string {
    const { host } = this.#options
    return `http://${host.includes(':') ? `[${host}]` : host}:${this.#port}`
  }

  get connectionCount(): number {
    return this.#listener.connectionCount
  }

  /** The number of 503 responses. Senders retry, and count what they drop themselves. */
  get refusedCount(): number {
    return this.#refusedCount
  }

  /**
   * Starts listening. If the port is in use, for example by another collector, it uses a free port.
   */
  async start(): Promise<void> {
    const { port, onWarning } = this.#options
    let problem = ''
    try {
      await this.#listener.start(port)
    } catch (error) {
      if (port === 0) throw error
      problem = messageOf(error).replace('`port`', '--observe.port')
      await this.#listener.start(0)
    }
    this.#port = this.#listener.port
    if (problem !== '') {
      const message = `${problem}. Until then, traces are received at ${this.address}`
      onWarning(observeError('SETTEE_OBSERVE_BUSY', message))
    }
  }

  /**
   * Replays the requests that the previous process had accepted but not written before it crashed.
   */
  restore(): void {
    try {
      // Read all bodies first, because replaying them rewrites the files.
      const bodies = [...(this.#recentBodies?.read() ?? [])]
      this.#store.restore((sink) => {
        for (const { kind, bytes } of bodies) {
          this.#ingestOnce(kind, bytes, sink)
        }
      })
      for (const { kind } of bodies) refuseUnknownKind('a body in recent.otlp', kind, decoders)
    } catch (error) {
      const message = `cannot recover the traces that arrived just before the last shutdown: ${messageOf(error)}`
      this.#options.onWarning(observeError('SETTEE_OBSERVE_BUSY', message))
    }
  }

  stop(): Promise<void> {
    return this.#listener.stop()
  }

  async #handleRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { token } = this.#options
    checkHost(readHost(request), token)
    const url = new URL(`http://localhost${request.url}`)
    await this.#checkSender(request, response, readTokens(request, url))
    const path = url.pathname as Path
    if (request.method !== 'POST' || !Object.hasOwn(signals, path)) {
      const message = `${request.method} ${path} is not supported; POST spans to /v1/traces, log lines to /v1/logs and metrics to /v1/metrics`
      const status = Object.hasOwn(signals, path) ? 405 : 404
      throw observeError('SETTEE_OBSERVE_BAD_OTLP', message, { details: { status } })
    }
    const isJson = isJsonType(request)
    const body = await this.#readBody(request)
    const startMs = performance.now()
    // Metrics have priority: they are small, and alerts need them most during a flood of spans.
    if (!this.#loadLimit.hasBudget(startMs, path === '/v1/metrics')) throw this.#reportOverload()
    try {
      const rejectedCount = this.#ingest(path, isJson, request, body)
      sendSuccess(response, isJson, rejectedCount, path)
    } finally {
      this.#loadLimit.spend(performance.now() - startMs)
    }
  }

  async #checkSender(
    { socket }: IncomingMessage,
    response: ServerResponse,
    candidates: readonly string[],
  ): Promise<void> {
    const { token, isApplication } = this.#options
    const [ownToken = ''] = candidates
    if (token.isEmpty ? !isServiceToken(ownToken) : candidates.some((one) => token.matches(one)))
      return
    const sender = formatAddress(socket.remoteAddress ?? '', socket.remotePort ?? 0)
    if (await isApplication?.(ownToken, sender)) return
    response.setHeader('connection', 'close')
    throw unauthorizedError()
  }

  /** Returns the number of rejected records. */
  #ingest(path: Path, isJson: boolean, { headers }: IncomingMessage, body: Buffer): number {
    const store = this.#store
    const bytes = decompress(body, headers['content-encoding']?.trim().toLowerCase() || 'identity')
    if (path === '/v1/metrics')
      return this.#ingestMetrics(isJson ? parseJson(bytes) : parseProtobufMetrics(bytes))
    const kind = signals[path][isJson ? 'json' : 'protobuf']
    store.advance()
    const rejectedCount = this.#ingestOnce(kind, bytes, store.sink)
    store.droppedSpanCount += rejectedCount
    return rejectedCount
  }

  /** Ignores duplicates, because a sender that timed out sends the same bytes again. */
  #ingestOnce(kind: number, bytes: Buffer, sink: Sink): number {
    const digests = this.#recentDigests
    const digest = kind + hash('sha256', bytes, 'base64')
    if (digests.has(digest)) return 0
    const rejectedCount = decoders[kind]?.(bytes, sink) ?? 0
    digests.set(digest, true)
    this.#saveBody(kind, bytes)
    return rejectedCount
  }

  #ingestMetrics(body: unknown): number {
    const { metrics } = this.#options
    const rejectedCount = decodeMetrics(body, metrics.take)
    metrics.refusedCount += rejectedCount
    return rejectedCount
  }

  #saveBody(kind: number, bytes: Buffer): void {
    try {
      this.#recentBodies?.add(kind, bytes, performance.now())
    } catch (error) {
      this.#recentBodies = undefined
      const message = `cannot save incoming requests, so a crash would lose the last seconds of traces: ${messageOf(error)}`
      this.#options.onWarning(observeError('SETTEE_OBSERVE_BUSY', message))
    }
  }

  #reportOverload(): Error {
    this.#refusedCount++
    const error = overloadedError()
    this.#options.onWarning(error)
    return error
  }

  async #readBody(request: IncomingMessage): Promise<Buffer> {
    let sizeBytes = 0
    const reserve = (chunkBytes: number): void => {
      sizeBytes += chunkBytes
      this.#receivingBytes += chunkBytes
      // A body that is too large gets that error instead, because a retry cannot succeed.
      if (sizeBytes <= maxBodyBytes && this.#receivingBytes > maxReceivingBytes)
        throw this.#reportOverload()
    }
    try {
      // Keep the socket open, so that a sender of an oversized body still receives the error.
      const chunks = request.iterator({ destroyOnReturn: false })
      return await readBody(chunks, maxBodyBytes, tooLargeError, reserve)
    } finally {
      this.#receivingBytes -= sizeBytes
    }
  }
}

const decompressors = new Map<string, (body: Buffer, limit: { maxOutputLength: number }) => Buffer>(
  [
    ['gzip', gunzipSync],
    ['deflate', inflateSync],
    ['zstd', zstdDecompressSync],
  ],
)

function decompress(body: Buffer, encoding: string): Buffer {
  if (encoding === 'identity') return body
  const decode = decompressors.get(encoding)
  if (decode === undefined) {
    const message = `the content encoding ${JSON.stringify(encoding)} is not supported; use gzip, deflate or zstd`
    throw observeError('SETTEE_OBSERVE_BAD_OTLP', message, { details: { status: 415 } })
  }
  try {
    return decode(body, { maxOutputLength: maxBodyBytes })
  } catch (error) {
    if (error instanceof RangeError) throw tooLargeError()
    throw observeError(
      'SETTEE_OBSERVE_BAD_OTLP',
      `the body is not valid ${encoding}: ${messageOf(error)}`,
    )
  }
}

function parseJson(body: Buffer): unknown {
  try {
    return JSON.parse(body.toString())
  } catch (error) {
    throw observeError('SETTEE_OBSERVE_BAD_OTLP', `the body is not valid JSON: ${messageOf(error)}`)
  }
}

function mediaTypeOf({ headers }: IncomingMessage): string {
  return headers['content-type']?.split(';')[0]?.trim().toLowerCase() ?? ''
}

/**
 * Returns true for JSON and false for protobuf, and throws for any other content type. Browsers
 * send these two types across sites only after a CORS preflight, so this check prevents CSRF.
 */
function isJsonType(request: IncomingMessage): boolean {
  const type = mediaTypeOf(request)
  if (type === 'application/json') return true
  if (type === 'application/x-protobuf') return false
  const message = `the content type "${type}" is not supported; use application/x-protobuf or application/json`
  throw observeError('SETTEE_OBSERVE_BAD_OTLP', message, { details: { status: 415 } })
}

function sendSuccess(
  response: ServerResponse,
  isJson: boolean,
  rejectedCount: number,
  path: Path,
): void {
  const errorMessage = `${rejectedCount} ${signals[path].why}`
  response.setHeader('content-type', isJson ? 'application/json' : 'application/x-protobuf')
  if (!isJson) {
    const partialSuccessBytes = encodeMessage((writer) => {
      const start = writer.open(1)
      writer.varint(1, rejectedCount)
      writer.text(2, errorMessage)
      writer.close(start)
    })
    response.end(rejectedCount === 0 ? '' : partialSuccessBytes)
    return
  }
  const partialSuccess = { [signals[path].count]: String(rejectedCount), errorMessage }
  response.end(JSON.stringify(rejectedCount === 0 ? {} : { partialSuccess }))
}

/** Sends the error as a google.rpc.Status in the encoding of the request. */
function sendError(request: IncomingMessage, response: ServerResponse, error: unknown): void {
  if (response.headersSent || response.destroyed) return
  request.resume()
  const message = messageOf(error)
  response.statusCode = statusOf(error)
  if (response.statusCode === 503) response.setHeader('retry-after', '5')
  if (response.statusCode === 405) response.setHeader('allow', 'POST')
  const isProtobuf = mediaTypeOf(request) === 'application/x-protobuf'
  response.setHeader('content-type', isProtobuf ? 'application/x-protobuf' : 'application/json')
  response.end(
    isProtobuf ? encodeMessage((writer) => writer.text(2, message)) : JSON.stringify({ message }),
  )
}

function statusOf(error: unknown): number {
  if (!(error instanceof SetteeError)) return 503
  if (error.code === 'SETTEE_HTTP_UNAUTHORIZED') return 401
  if (error.code === 'SETTEE_HTTP_FORBIDDEN') return 403
  return Number(error.details['status'] ?? 400)
}

function tooLargeError(): Error {
  const message = `the request exceeds ${maxBodyBytes} bytes; send smaller batches`
  return observeError('SETTEE_OBSERVE_BAD_OTLP', message, { details: { status: 413 } })
}

function overloadedError(): Error {
  const message =
    'the trace store is overloaded and refuses some requests; sample fewer traces in the applications'
  return observeError('SETTEE_OBSERVE_BUSY', message, { details: { status: 503 } })
}
