/** Relays one HTTP/2 stream in both directions, with backpressure, half-close and cancellation. */
// oxlint-disable typescript/unbound-method -- Node calls each static listener with its stream as `this`.
import { constants } from 'node:http2'
import type { ClientHttp2Stream, Http2Session, IncomingHttpHeaders } from 'node:http2'
import type { ServerHttp2Stream } from 'node:http2'
import { Readable } from 'node:stream'
import { formatTimeout, parseTimeout } from '@settee/grpc/internal/timeout'
import { messageOf } from '@settee/kit/internal'
import type { PendingCalls } from '@settee/wire/internal'
import { createFailure, type Failure } from '../core/failure.ts'
import { isWorthRepeating, notExecutedHeader } from '../core/failure.ts'
import type { RequestHead } from '../core/request.ts'
import { changeRawHeaders } from '../core/response-headers.ts'
import { refuseConnect } from '../proxy/connect.ts'
import type { Source } from '../proxy/listener-state.ts'
import type { Endpoint } from '../upstream/endpoint.ts'
import { BindableRequest } from './bindings.ts'
import { appendTrailers, cancelStream, resetAfterResponse, resetStream } from './endings.ts'
import { sendTrailers } from './endings.ts'
import { sendToMirror } from './mirror.ts'
import type { Http2Pool, StreamUser, UpstreamConnection } from './pool.ts'
import { describeInGrpc, grpcStatus, headersOf, judge } from './status.ts'
import { groupHeaders, ignore, replaceHeader } from './streams.ts'
import { toResponseHead, toSendable, toTrailers } from './streams.ts'
import type { RawHeaders } from './streams.ts'

const { NGHTTP2_CANCEL, NGHTTP2_HTTP_1_1_REQUIRED, NGHTTP2_INTERNAL_ERROR } = constants
const { NGHTTP2_NO_ERROR, NGHTTP2_REFUSED_STREAM } = constants
/** A request is kept up to this size, so that it can be repeated or mirrored. */
const maxKeptBytes = 128 * 1024
/** A caller that cancels this close to its deadline has timed out. */
const deadlineSlackMs = 20
const noTrailers: IncomingHttpHeaders = {}
const endStream = { endStream: true, sendDate: false }
const withTrailers = { endStream: false, waitForTrailers: true, sendDate: false }
const withoutTrailers = { endStream: false }

/** The listeners are shared by all streams, and find the exchange in this property. */
const owner = Symbol('exchange')
type Owned = { [owner]?: Http2Exchange | undefined }
type ClientStream = ServerHttp2Stream & Owned
type UpstreamStream = ClientHttp2Stream & Owned & { connection: UpstreamConnection }

export class Http2Exchange extends BindableRequest implements StreamUser {
  protected readonly clientSession: Http2Session
  readonly #client: ClientStream
  /** The exchanges of the client's connection. This one leaves when the client's stream closes. */
  readonly #siblings: PendingCalls<Http2Exchange>
  readonly #siblingId: number
  #pool: Http2Pool | undefined
  #upstream: UpstreamStream | undefined
  #mirror: Endpoint | undefined
  /** The body so far; undefined once it is too large or the response has begun. */
  #kept: Buffer[] | undefined = []
  #keptBytes = 0
  #mustDropKept = false
  #callerTimeoutMs = Infinity
  #callerDeadlineMs = Infinity
  #requestTrailers = noTrailers
  #responseTrailers = noTrailers
  /** How the request has ended on the wire. Its last bytes may still be buffered. */
  #requestEnding: 'complete' | 'reset' | undefined
  #hasRequestEnded: boolean
  #hasResponseEnded = false
  #needsStatus = false
  #hasFailed = false
  #hasBeenResent = false
  /** Of the upstream's RST_STREAM. */
  #resetCode = NGHTTP2_NO_ERROR
  /** When a sweep first saw bytes that the client, or the upstream, has not yet taken. */
  #responseBlockedMs = Infinity
  #requestBlockedMs = Infinity

  constructor(
    source: Source,
    client: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    rawHeaders: RawHeaders,
    siblings: PendingCalls<Http2Exchange>,
  ) {
    super(source, headers, rawHeaders)
    this.#client = client
    this.clientSession = client.session!
    this.#siblings = siblings
    this.#siblingId = siblings.add(this)
    this.#hasRequestEnded = client.endAfterHeaders
  }

  protected get canResend(): boolean {
    return this.#kept !== undefined
  }

  begin(): void {
    const client = this.#client
    client[owner] = this
    client.push = Http2Exchange.#pushRequest
    client.on('error', ignore).on('close', Http2Exchange.#onClientClose)
    client.on('data', Http2Exchange.#onRequestData).on('end', Http2Exchange.#onRequestEnd)
    const problem = this.checkTarget()
    if (problem !== undefined) return this.reject(createFailure('BAD_REQUEST', problem))
    const refusal = this.runtime.interceptor?.onRequest(this)
    if (refusal !== undefined) return this.reject(refusal)
    // An interceptor does not see trailers, so it could not refuse them.
    if (this.runtime.interceptor === undefined || !this.isGrpc) {
      client.on('trailers', Http2Exchange.#onRequestTrailers)
    }
    if (!this.isGrpc) {
      this.addForwarding()
      return this.start(0)
    }
    const timeout = this.headers['grpc-timeout'] as string | undefined
    const timeoutMs = timeout === undefined ? Infinity : parseTimeout(timeout)
    if (timeoutMs === 0) return this.reject(createFailure('TIMEOUT', 'grpc-timeout is zero'))
    if (timeoutMs === undefined) {
      return this.reject(createFailure('BAD_REQUEST', 'grpc-timeout is malformed'))
    }
    this.#callerTimeoutMs = timeoutMs
    if (timeoutMs !== Infinity) this.#callerDeadlineMs = this.runtime.clock.monotonic() + timeoutMs
    this.start(timeoutMs)
  }

  /** Enforces `limits.stallTimeoutMs`. A stream without bytes to send may be silent for any time. */
  sweep(nowMs: number): void {
    const client = this.#client
    const { stallTimeoutMs } = this.runtime.limits
    this.checkAccessAgain()
    // A paused stream that was reset without an error code does not close by itself.
    if (client.aborted || this.#requestEnding === 'reset') return void client.destroy()
    const isOver = this.isDone && this.#upstream === undefined
    if (isOver && client.state.localClose === 1) client.close(this.#resetCode)
    // The duration of a stream says nothing about the speed of its endpoint.
    if (!this.isDone && client.headersSent && this.remainingMs === Infinity) this.clearDeadline()
    const isResponseBlocked = client.writableLength > 0 || isOver
    const isRequestBlocked = (this.#upstream?.writableLength ?? 0) > 0
    this.#responseBlockedMs = isResponseBlocked
      ? Math.min(this.#responseBlockedMs, nowMs)
      : Infinity
    this.#requestBlockedMs = isRequestBlocked ? Math.min(this.#requestBlockedMs, nowMs) : Infinity
    if (nowMs - Math.min(this.#responseBlockedMs, this.#requestBlockedMs) <= stallTimeoutMs) return
    const problem = `read nothing of a stream for ${stallTimeoutMs} ms (limits.stallTimeoutMs)`
    if (!isResponseBlocked && !this.isDone) {
      this.abortAttempt()
      return this.failAttempt('TIMEOUT', problem)
    }
    this.runtime.warnRarely('stalled stream', `${this.remoteAddress} has ${problem}`)
    this.abortAttempt()
    cancelStream(client)
  }

  /** A client that is slow to send its body must not count against the endpoint. */
  override expire(): void {
    const waitsForHead = this.isGrpc || 'expect' in this.headers || this.method === 'CONNECT'
    const isAwaited = !waitsForHead && !this.#hasRequestEnded
    if (!isAwaited || this.#upstream?.writableLength !== 0) return super.expire()
    this.fail(createFailure('BAD_REQUEST', 'the body of the request has stalled', 408))
  }

  protected send(endpoint: Endpoint): void {
    // Only CONNECT has no path. Extended CONNECT has one.
    const refusal = ':path' in this.headers ? undefined : refuseConnect(this.route!, endpoint)
    if (refusal !== undefined) return this.fail(refusal)
    this.#resetCode = NGHTTP2_NO_ERROR
    this.#hasResponseEnded = false
    this.#pool = this.choosePool(endpoint)
    this.#pool.acquire(this)
  }

  onConnection(connection: UpstreamConnection): void {
    if (':protocol' in this.headers && !connection.session!.remoteSettings.enableConnectProtocol) {
      return this.#requireHttp1('does not support WebSocket or other protocols over HTTP/2')
    }
    const kept = this.#kept!
    const isEmpty = this.#client.endAfterHeaders
    const options = isEmpty ? endStream : this.isGrpc ? withoutTrailers : withTrailers
    let upstream: UpstreamStream
    try {
      upstream = connection.request(this.#headFor(this.#pool!.endpoint), options) as UpstreamStream
    } catch (error) {
      return this.fail(
        createFailure('BAD_REQUEST', `the request cannot be sent: ${messageOf(error)}`),
      )
    }
    this.#upstream = upstream
    upstream[owner] = this
    upstream.connection = connection
    upstream.push = Http2Exchange.#pushResponse
    upstream.on('response', Http2Exchange.#onResponseHead)
    upstream.on('trailers', Http2Exchange.#onResponseTrailers)
    upstream.on('close', Http2Exchange.#onUpstreamClose)
    upstream.on('headers', Http2Exchange.#onInformation)
    if (!this.isGrpc) upstream.on('wantTrailers', Http2Exchange.#sendRequestTrailers)
    for (const chunk of kept) upstream.write(chunk)
    if (this.#mustDropKept) this.#dropKept()
    if (this.#hasRequestEnded && !isEmpty) this.#endRequest(upstream)
    if (this.#client.isPaused()) this.#client.resume()
  }

  onConnectFailure(problem: string): void {
    this.failAttempt('CONNECT_FAILED', problem)
  }

  /** The copy is sent when the request is complete, so the outcome is counted later. */
  protected sendCopy(endpoint: Endpoint): undefined {
    this.#mirror = endpoint
    if (this.#hasRequestEnded) this.#endMirroring(true)
  }

  protected abortAttempt(): void {
    const upstream = this.#upstream
    this.#pool?.waiting.delete(this)
    if (upstream === undefined) return
    this.#upstream = upstream[owner] = undefined
    // Node takes a reset without an error code for the end of the body.
    const code = this.clientSession.destroyed ? NGHTTP2_CANCEL : this.#client.rstCode
    upstream.connection.cancel(upstream, code || NGHTTP2_CANCEL)
  }

  protected respond(failure: Failure): void {
    const client = this.#client
    this.#dropKept()
    if (client.closed || client.destroyed) return
    client.resume()
    const code = this.#resetCode
    this.#resetCode = NGHTTP2_NO_ERROR
    const head: Record<string, string | number> = this.isGrpc
      ? describeInGrpc(failure)
      : { 'settee-error': failure.code }
    if (this.isGrpc && code === NGHTTP2_CANCEL) head['grpc-status'] = grpcStatus.cancelled
    if (client.headersSent) {
      // These codes would say that the response is complete, or that the request has not run.
      const misleads = code === NGHTTP2_NO_ERROR || code === NGHTTP2_REFUSED_STREAM
      if (!this.isGrpc) return resetStream(client, misleads ? NGHTTP2_INTERNAL_ERROR : code)
      this.#responseTrailers = head as IncomingHttpHeaders
      return void client.end()
    }
    if (isWorthRepeating(failure)) head[notExecutedHeader] = 'true'
    head[':status'] = this.isGrpc ? 200 : failure.httpStatus
    head['content-type'] = this.isGrpc ? 'application/grpc' : 'text/plain; charset=utf-8'
    if (!this.isGrpc) head['x-content-type-options'] = 'nosniff'
    const answer = this.isGrpc ? undefined : failure.response
    const own = answer === undefined ? head : { ':status': failure.httpStatus }
    client.respond({ ...headersOf(failure), ...own }, { endStream: this.isGrpc })
    if (!client.writableEnded) client.end(answer?.body ?? `${failure.code}: ${failure.message}\n`)
  }

  override describeHead(): RequestHead {
    const query = /\?.*/s.exec(this.headers[':path']!)?.[0] ?? ''
    return { names: Object.keys(this.headers), query, hasBody: !this.#client.endAfterHeaders }
  }

  #headFor({ upstream }: Endpoint): never {
    const { remainingMs } = this
    const isShortened = this.isGrpc && remainingMs < this.#callerTimeoutMs
    return this.headFor(
      upstream.tls !== undefined,
      isShortened ? formatTimeout(remainingMs) : undefined,
    )
  }

  /** Browsers and other clients repeat the request in HTTP/1.1 after this reset. */
  #requireHttp1(problem: string): void {
    const { address, upstream } = this.#pool!.endpoint
    const subject = `the endpoint ${address} of the upstream "${upstream.config.name}"`
    this.runtime.warnRarely('HTTP/1.1 required', `${subject} ${problem}`)
    this.#dropKept()
    this.cancel()
    resetStream(this.#client, NGHTTP2_HTTP_1_1_REQUIRED)
  }

  #endRequest(upstream: UpstreamStream): void {
    const trailers = this.#requestTrailers
    if (this.isGrpc && Object.keys(trailers).length > 0) appendTrailers(upstream, trailers)
    else upstream.end()
  }

  #keep(kept: Buffer[], chunk: Buffer): void {
    // A chunk is part of a larger read buffer, which a long stream must not keep alive.
    kept.push(kept.length < 2 ? chunk : Buffer.from(chunk))
    const fits = this.#keptBytes + chunk.length <= maxKeptBytes && kept.length < 1000
    if (fits && this.hold(chunk.length)) this.#keptBytes += chunk.length
    else if (this.#upstream !== undefined) this.#dropKept()
    else {
      this.#mustDropKept = true
      this.#client.pause()
    }
  }

  #dropKept(): void {
    if (this.#mirror !== undefined) this.#endMirroring(false)
    if (!this.isDone) this.hold(-this.#keptBytes)
    this.#kept = undefined
    this.#keptBytes = 0
  }

  #endMirroring(isComplete: boolean): void {
    const mirror = this.#mirror!
    let isSent = isComplete && !this.#mustDropKept && this.#requestTrailers === noTrailers
    isSent &&= !this.signsIn()
    this.#mirror = undefined
    try {
      const timeoutMs = Math.min(this.remainingMs, this.runtime.limits.defaultTimeoutMs)
      const raw: RawHeaders = this.#headFor(mirror)
      const head = toSendable([...raw], this.headers)
      if (isSent) sendToMirror(mirror, head, Buffer.concat(this.#kept!), timeoutMs)
    } catch {
      // The original request fails for the same reason, and reports it.
      isSent = false
    }
    this.route!.statistics.countMirrored(isSent ? 'sent' : 'skipped')
  }

  #forwardHead(
    upstream: UpstreamStream,
    head: IncomingHttpHeaders,
    raw: RawHeaders,
    isLast: boolean,
  ) {
    const client = this.#client
    const isMarked = notExecutedHeader in head
    const isRefused = isMarked && upstream.connection.isSidecar
    const verdict = isRefused ? 'refused' : judge(head)
    const httpStatus = this.isGrpc ? undefined : Number(head[':status'])
    if (!this.onResponse(verdict, httpStatus) || client.closed || client.destroyed) return
    if (isMarked && !isRefused) replaceHeader(raw, notExecutedHeader, null)
    this.#hasFailed = verdict !== 'ok'
    this.#dropKept()
    // A response that is not gRPC's, such as the error page of another proxy, has no trailers.
    if (this.isGrpc && raw[1] === '200' && !('grpc-status' in head)) this.#needsStatus = true
    if (isLast) upstream.resume()
    else {
      client.on('wantTrailers', Http2Exchange.#sendResponseTrailers)
      upstream.on('data', Http2Exchange.#onResponseData).on('end', Http2Exchange.#onResponseEnd)
    }
    this.passResponseHead(head, raw, isLast, upstream)
  }

  /** Proxy-wasm filters override the five `pass` methods, and may call them later. */
  protected passResponseHead(
    head: IncomingHttpHeaders,
    raw: RawHeaders,
    isLast: boolean,
    upstream: ClientHttp2Stream,
  ): void {
    try {
      const sent = this.runtime.interceptor?.changeHeaders(this, raw) ?? raw
      const changed = changeRawHeaders(sent, this.route!.config.responseHeaders)
      this.#client.respond(toResponseHead(changed, head), isLast ? endStream : withTrailers)
      this.logEntry?.onHttp2Headers(head)
    } catch (error) {
      this.abortAttempt()
      return this.failAttempt('BAD_RESPONSE', `sent invalid headers: ${messageOf(error)}`)
    }
    if (!this.isGrpc) this.clearDeadline()
    if (isLast) this.#endResponse(upstream)
  }

  protected passResponseData(chunk: Buffer, upstream: ClientHttp2Stream): void {
    if (this.#client.writableEnded) return
    this.#responseBlockedMs = Infinity
    if (this.logEntry !== undefined) this.logEntry.sent.bytes += chunk.length
    if (this.#client.write(chunk) || this.#hasResponseEnded) return
    upstream.pause()
    this.#client.once('drain', Http2Exchange.#resumeResponse)
  }

  protected passResponseEnd(trailers: IncomingHttpHeaders, upstream: ClientHttp2Stream): void {
    this.#responseTrailers = trailers
    this.logEntry?.onHttp2Headers(trailers)
    const delay = this.runtime.interceptor?.delayResponse(this)
    if (delay === undefined) return this.#endResponse(upstream)
    this.abortAttempt()
    void delay.then((failure) => {
      if (failure !== undefined) this.fail(failure)
      else if (!this.isDone) this.#endResponse(upstream)
    })
  }

  #endResponse(upstream: ClientHttp2Stream): void {
    this.#client.end()
    this.finish(this.#hasFailed)
    // A server may answer first and then read the rest, but an interceptor has closed its record.
    if (!this.isGrpc || this.runtime.interceptor === undefined) return
    if (upstream.closed || upstream.writableFinished) return
    this.abortAttempt()
    this.#client.resume()
  }

  #failUpstream(upstream: UpstreamStream): void {
    const { connection, rstCode } = upstream
    const { problem } = connection
    const isRefused = !this.#client.headersSent && connection.wasRefused(upstream)
    const needsHttp1 = rstCode === NGHTTP2_HTTP_1_1_REQUIRED && (isRefused || !problem)
    if (needsHttp1 && !this.isGrpc && !this.#client.headersSent) {
      return this.#requireHttp1('requires HTTP/1.1 for a request')
    }
    if (isRefused) {
      // A server may replace its connections at any time, which is no failure of the endpoint.
      const isReplaced = connection.isRetired && problem === undefined
      if (!isReplaced || !this.canResend || this.#hasBeenResent) {
        return this.failAttempt(
          'CONNECT_FAILED',
          `refused the stream${problem ? `: ${problem}` : ''}`,
        )
      }
      this.#hasBeenResent = true
      return this.#pool!.acquire(this)
    }
    if (problem === undefined) this.#resetCode = rstCode
    const reset = `reset the stream with code ${rstCode}`
    this.failAttempt('CONNECTION_LOST', problem ? `lost the connection: ${problem}` : reset)
  }

  /** `end` is also emitted after a reset without an error code. Only here can they be told apart. */
  static #pushRequest(this: ClientStream, chunk: Buffer | null): boolean {
    if (chunk === null) {
      const exchange = this[owner]!
      exchange.#requestEnding ??= this.closed && !this.endAfterHeaders ? 'reset' : 'complete'
      // Node discards the buffered rest, at most one window, if the connection closes first.
      if (!this.closed && this.isPaused() && exchange.#upstream !== undefined) this.resume()
    }
    return Readable.prototype.push.call(this, chunk)
  }

  static #onRequestData(this: ClientStream, chunk: Buffer): void {
    const exchange = this[owner]!
    const refusal = exchange.runtime.interceptor?.onRequestData(exchange, chunk)
    if (refusal !== undefined) return exchange.fail(refusal)
    exchange.passRequestData(chunk)
  }

  protected passRequestData(chunk: Buffer): void {
    if (this.logEntry !== undefined) this.logEntry.received.bytes += chunk.length
    const upstream = this.#upstream
    if (this.#kept !== undefined) this.#keep(this.#kept, chunk)
    if (upstream === undefined || upstream.writableEnded) return
    this.#requestBlockedMs = Infinity
    if (!this.isGrpc) this.restartDeadline()
    if (upstream.write(chunk) || this.#requestEnding === 'complete') return
    this.#client.pause()
    upstream.once('drain', Http2Exchange.#resumeRequest)
  }

  static #resumeRequest(this: UpstreamStream): void {
    if (this[owner] !== undefined) this[owner].#client.resume()
  }

  static #onRequestTrailers(
    this: ClientStream,
    all: IncomingHttpHeaders,
    _: number,
    raw: RawHeaders,
  ) {
    this[owner]!.#requestTrailers = toTrailers(raw, all)
  }

  static #onRequestEnd(this: ClientStream): void {
    const exchange = this[owner]!
    // Node also ends a stream that was reset, but the upstream must not take it as complete.
    const wasReset = this.aborted || this.rstCode !== 0 || exchange.#requestEnding === 'reset'
    if (wasReset || exchange.#hasRequestEnded) return
    exchange.#requestEnding = 'complete'
    exchange.passRequestEnd(exchange.#requestTrailers)
  }

  protected passRequestEnd(trailers: IncomingHttpHeaders): void {
    this.#requestTrailers = trailers
    this.#hasRequestEnded = true
    if (this.#upstream !== undefined) this.#endRequest(this.#upstream)
    if (this.#mirror !== undefined) this.#endMirroring(true)
  }

  static #sendRequestTrailers(this: UpstreamStream): void {
    if (this[owner] !== undefined) sendTrailers(this, this[owner].#requestTrailers)
  }

  static #onClientClose(this: ClientStream): void {
    const exchange = this[owner]!
    exchange.#siblings.take(exchange.#siblingId)
    if (exchange.isDone) {
      if (!exchange.#hasRequestEnded) return exchange.abortAttempt()
      // The server has answered early. No sweep sees the rest of the request any more.
      const { stallTimeoutMs } = exchange.runtime.limits
      return exchange.#upstream?.setTimeout(stallTimeoutMs, () => exchange.abortAttempt())
    }
    exchange.#dropKept()
    // The caller's timer starts earlier, so an endpoint that hangs would never be seen to time out.
    const leftMs = exchange.#callerDeadlineMs - exchange.runtime.clock.monotonic()
    if (leftMs < deadlineSlackMs && exchange.#upstream !== undefined) exchange.expire()
    exchange.cancel()
  }

  static #onInformation(
    this: UpstreamStream,
    head: IncomingHttpHeaders,
    _: number,
    raw: RawHeaders,
  ) {
    const exchange = this[owner]
    // An interceptor sees only the final head and the trailers.
    if (exchange === undefined || (exchange.isGrpc && exchange.runtime.interceptor)) return
    try {
      exchange.#client.additionalHeaders(toTrailers(raw, head))
    } catch {
      // The client has gone or the head is invalid; the final response is not affected.
    }
  }

  static #onResponseHead(
    this: UpstreamStream,
    head: IncomingHttpHeaders,
    flags: number,
    raw: RawHeaders,
  ) {
    const exchange = this[owner]
    if (exchange === undefined) return
    // Node ends the response to HEAD with its head.
    const isLast =
      (flags & constants.NGHTTP2_FLAG_END_STREAM) !== 0 || exchange.headers[':method'] === 'HEAD'
    exchange.#forwardHead(this, head, raw, isLast)
  }

  /** Like `pushRequest`. */
  static #pushResponse(this: UpstreamStream, chunk: Buffer | null): boolean {
    const exchange = this[owner]
    if (chunk === null && exchange !== undefined && !this.closed) {
      exchange.#hasResponseEnded = true
      // Node discards the buffered rest, at most one window, if the connection closes first.
      if (this.isPaused()) this.resume()
    }
    return Readable.prototype.push.call(this, chunk)
  }

  static #onResponseData(this: UpstreamStream, chunk: Buffer): void {
    const exchange = this[owner]
    exchange?.runtime.interceptor?.onResponseData?.(exchange, chunk)
    exchange?.passResponseData(chunk, this)
  }

  static #resumeResponse(this: ClientStream): void {
    this[owner]!.#upstream?.resume()
  }

  static #onResponseTrailers(
    this: UpstreamStream,
    all: IncomingHttpHeaders,
    _: number,
    raw: RawHeaders,
  ) {
    const exchange = this[owner]
    if (exchange === undefined) return
    const changed = exchange.runtime.interceptor?.changeHeaders(exchange, raw)
    exchange.#responseTrailers = changed ? groupHeaders(changed) : toTrailers(raw, all)
    exchange.#hasFailed ||= judge(all) !== 'ok'
    if ('grpc-status' in all) exchange.#needsStatus = false
  }

  static #onResponseEnd(this: UpstreamStream): void {
    const exchange = this[owner]
    if (exchange === undefined || !exchange.#hasResponseEnded) return
    if (!exchange.#needsStatus) return exchange.passResponseEnd(exchange.#responseTrailers, this)
    exchange.abortAttempt()
    exchange.failAttempt('BAD_RESPONSE', 'ended the response without grpc-status')
  }

  static #sendResponseTrailers(this: ClientStream): void {
    sendTrailers(this, this[owner]!.#responseTrailers)
  }

  static #onUpstreamClose(this: UpstreamStream): void {
    const exchange = this[owner]
    this.connection.release()
    if (exchange === undefined) return
    exchange.#upstream = this[owner] = undefined
    if (!exchange.isDone) return exchange.#failUpstream(this)
    if (exchange.#hasRequestEnded) return
    // The server has answered early, and does not want the rest of the request.
    if (this.connection.problem === undefined) exchange.#resetCode = this.rstCode
    resetAfterResponse(exchange.#client.resume(), exchange.#resetCode)
  }
}
