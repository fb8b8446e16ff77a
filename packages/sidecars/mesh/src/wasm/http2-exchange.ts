/**
 * An HTTP/2 stream on a listener with proxy-wasm filters. The base class gets each message as the
 * filters have left it. Node reports a body's last part and its end separately, so the filters get
 * what has arrived once in each turn of the event loop.
 */
import type { ClientHttp2Stream, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import { parseTimeout } from '@settee/grpc/internal/timeout'
import { messageOf } from '@settee/kit/internal'
import { HeaderList, type HeaderPair } from '@settee/wasm/internal/host'
import { createFailure, quote, type Failure } from '../core/failure.ts'
import type { RequestHead } from '../core/request.ts'
import { Http2Exchange } from '../http2/exchange.ts'
import { groupHeaders, type RawHeaders } from '../http2/streams.ts'
import type { Endpoint } from '../upstream/endpoint.ts'
import type { Trailers } from './body-flow.ts'
import { isSameList, joinValues, withoutFraming } from './header-lists.ts'
import { Pipeline } from './pipeline.ts'
import { checkMethod } from './request-headers.ts'
import type { Direction } from './stream.ts'

interface Response {
  readonly head: IncomingHttpHeaders
  readonly raw: RawHeaders
  readonly isLast: boolean
  readonly upstream: ClientHttp2Stream
}

const noBytes = Buffer.alloc(0)
const keptTimeoutShare = 0.99

export class FilteredHttp2Exchange extends Http2Exchange {
  readonly #client: ServerHttp2Stream
  readonly #clientMethod: string
  readonly #pipeline: Pipeline
  readonly #trailers: Partial<Record<Direction, IncomingHttpHeaders>> = {}
  #isLengthKept = true
  #isFlushPlanned = false
  #findRoute: (() => void) | undefined
  #response: Response | undefined
  #hasSentHead = false
  /** Set if the response is complete, but the rest of the request must still pass the filters. */
  #finishLater: (() => void) | undefined

  constructor(...values: ConstructorParameters<typeof Http2Exchange>) {
    super(...values)
    this.#client = values[1]
    this.#clientMethod = this.headers[':method']!
    this.#pipeline = new Pipeline(this, 'HTTP/2', {
      request: (bytes, trailers) => this.#writeRequest(bytes, trailers),
      response: (bytes, trailers) => this.#writeResponse(bytes, trailers),
    })
  }

  /** The bytes of a tunnel are not a body, and pass unseen. */
  get #isTunnel(): boolean {
    return this.#clientMethod === 'CONNECT'
  }

  /** The short time in the filters is no reason to change `grpc-timeout`. The sidecar still counts it. */
  override get remainingMs(): number {
    const leftMs = super.remainingMs
    const timeout = this.isGrpc ? this.header('grpc-timeout') : undefined
    const callerMs = timeout === undefined ? Infinity : parseTimeout(timeout)!
    return leftMs >= keptTimeoutShare * callerMs ? callerMs : leftMs
  }

  /** Node keeps only the first value of some repeated headers, but the server gets all. */
  override describeHead(): RequestHead {
    const head = super.describeHead()
    const values = joinValues(toPairs(this.rawHeaders))
    return { ...head, values, hasBody: head.hasBody && !this.#isTunnel }
  }

  /** A filter that will change the size of the body removes or changes content-length. */
  override setHeader(name: string, value: string | null): void {
    if (name === 'content-length') this.#isLengthKept = false
    else if (name === ':method' && !this.#isTunnel) this.replace(name, checkMethod(value))
    else super.setHeader(name, value)
  }

  override setTarget(target: string): void {
    if (!/^\/[!-~\x80-\xff]*$/.test(target)) throw new TypeError(`${quote(target)} is not a path`)
    this.replace(':path', target)
    this.path = this.sentPath
    const problem = this.checkTarget()
    if (problem !== undefined) throw new TypeError(problem)
  }

  /** The request's headers have passed all filters. */
  override afterFilters(findRoute: () => void): void {
    const pipeline = this.#pipeline
    if (this.#client.endAfterHeaders) {
      pipeline.request.hasEnded = true
      pipeline.openRequest(false)
      return findRoute()
    }
    this.#findRoute = findRoute
    this.#client.resume()
    pipeline.openRequest(!this.#isTunnel)
    if (this.#isTunnel || 'expect' in this.headers) pipeline.request.probe()
    // A filter keeps the head back, so the upstream cannot ask for the body.
    if (this.#findRoute !== undefined && !this.isDone && 'expect' in this.headers) {
      if (!this.#client.closed) this.#client.additionalHeaders({ ':status': 100 })
      this.replace('expect', null)
    }
    pipeline.awaitBody(pipeline.request)
  }

  override expire(): void {
    if (this.#pipeline.checkPause(Infinity, 0)) return
    if (this.#findRoute === undefined) return super.expire()
    const message = 'the body of the request has not arrived within limits.defaultTimeoutMs'
    this.fail(createFailure('BAD_REQUEST', message, 408))
  }

  override sweep(nowMs: number): void {
    this.#pipeline.checkPause(nowMs, this.runtime.limits.defaultTimeoutMs)
    super.sweep(nowMs)
  }

  override fail(failure: Failure): void {
    if (!this.isDone) super.fail(this.#pipeline.filterFailure(failure))
  }

  override failAttempt(...loss: Parameters<Http2Exchange['failAttempt']>): void {
    const { response } = this.#pipeline
    // A filter still holds a complete response, which does not need the stream.
    if (response.hasEnded && loss[0] === 'CONNECTION_LOST') return
    if (response.isOpen) {
      this.#flushResponse()
      response.probe()
    }
    super.failAttempt(...loss)
  }

  /** A server may answer first and then read the rest of the request. */
  override finish(hasFailed: boolean): void {
    const isReading = this.#response?.upstream.closed === false
    if (this.#pipeline.request.hasPassed || !isReading) return super.finish(hasFailed)
    this.#finishLater = () => super.finish(hasFailed)
    this.#response!.upstream.prependOnceListener('close', this.#finishLater)
  }

  override cancel(): void {
    if (this.#finishLater === undefined) return super.cancel()
    this.abortAttempt()
    this.#finishLater()
  }

  protected override send(endpoint: Endpoint): void {
    this.#pipeline.record.addAttempt(endpoint)
    super.send(endpoint)
  }

  protected override passRequestData(chunk: Buffer): void {
    if (this.isDone) return
    const { request, record } = this.#pipeline
    record.bodyBytes.request += chunk.length
    request.add(chunk)
    if (request.isFull && !request.isOpen) this.#client.pause()
    else if (request.isFull) request.flush(false)
    else this.#planFlush()
  }

  protected override passRequestEnd(trailers: IncomingHttpHeaders): void {
    if (this.isDone) super.passRequestEnd(trailers)
    else this.#end('request', trailers)
  }

  protected override passResponseHead(
    head: IncomingHttpHeaders,
    raw: RawHeaders,
    isLast: boolean,
    upstream: ClientHttp2Stream,
  ): void {
    const pipeline = this.#pipeline
    const hasBody = !isLast && !(this.#isTunnel && Number(head[':status']) < 300)
    this.#response = { head, raw, isLast, upstream }
    pipeline.response.hasEnded = isLast
    pipeline.openResponse(new HeaderList(toPairs(raw)), hasBody, () => {
      if (!this.#client.writableNeedDrain) upstream.resume()
      this.#planFlush()
    })
  }

  protected override passResponseData(chunk: Buffer, upstream: ClientHttp2Stream): void {
    if (this.isDone) return
    const { response } = this.#pipeline
    response.add(chunk)
    if (response.isFull && !response.isOpen) upstream.pause()
    else if (response.isFull) response.flush(false)
    else this.#planFlush()
  }

  protected override passResponseEnd(trailers: IncomingHttpHeaders): void {
    this.#end('response', trailers)
  }

  #end(direction: Direction, trailers: IncomingHttpHeaders): void {
    this.#trailers[direction] = trailers
    this.#pipeline[direction].trailers = Object.entries(trailers).flatMap(([name, values = []]) =>
      [values].flat().map((value): HeaderPair => [name, value]),
    )
    this.#pipeline[direction].flush(true)
  }

  #planFlush(): void {
    if (this.#isFlushPlanned) return
    this.#isFlushPlanned = true
    setImmediate(() => {
      const pipeline = this.#pipeline
      this.#isFlushPlanned = false
      pipeline.guard(() => {
        pipeline.request.flush(pipeline.request.hasEnded)
        this.#flushResponse()
      })
    })
  }

  #flushResponse(): void {
    const { response } = this.#pipeline
    response.flush(response.hasEnded)
    if (this.isDone || !response.isOpen || response.hasBegun || this.#hasSentHead) return
    // The body of a stream may begin much later than its head.
    if ('content-length' in this.#response!.head) this.#pipeline.awaitBody(response)
    else this.#writeResponse(noBytes, undefined)
  }

  #restoreTrailers(direction: Direction, pairs: readonly HeaderPair[]): IncomingHttpHeaders {
    if (isSameList(pairs, this.#pipeline[direction].trailers)) return this.#trailers[direction]!
    return groupHeaders(withoutFraming(pairs).flat())
  }

  #writeRequest(bytes: Buffer, trailers: Trailers): void {
    if (this.#client.endAfterHeaders) return
    const pipeline = this.#pipeline
    const findRoute = this.#findRoute
    this.#findRoute = undefined
    if (findRoute !== undefined && 'content-length' in this.headers) {
      const declared = Number(this.headers['content-length'])
      const kept = this.#isLengthKept ? declared : undefined
      const length = pipeline.declareLength('request', kept, trailers && bytes.length)
      if (length !== declared) this.replace('content-length', length?.toString() ?? null)
    }
    if (!pipeline.checkLength('request', bytes, trailers && true)) return
    if (bytes.length > 0) super.passRequestData(bytes)
    if (trailers !== undefined) super.passRequestEnd(this.#restoreTrailers('request', trailers))
    if (!this.isDone) findRoute?.()
    if (trailers !== undefined) this.#finishLater?.()
  }

  #writeResponse(bytes: Buffer, trailers: Trailers): void {
    const { isLast, upstream } = this.#response!
    try {
      if (!this.#hasSentHead) this.#writeHead(trailers && bytes.length)
    } catch (error) {
      return this.#pipeline.fail(`left an invalid response: ${messageOf(error)}`)
    }
    if (isLast || this.isDone) return
    if (!this.#pipeline.checkLength('response', bytes, trailers && true)) return
    if (bytes.length > 0) super.passResponseData(bytes, upstream)
    if (trailers !== undefined)
      super.passResponseEnd(this.#restoreTrailers('response', trailers), upstream)
  }

  /** @param exactLength the size of the body, if it is complete. */
  #writeHead(exactLength: number | undefined): void {
    const { head, raw, isLast, upstream } = this.#response!
    const changed = this.#pipeline.completeResponseHead(toPairs(raw), {
      method: this.#clientMethod,
      declaredLength: 'content-length' in head ? Number(head['content-length']) : undefined,
      exactLength,
    })
    this.#hasSentHead = true
    if (changed === undefined) return super.passResponseHead(head, raw, isLast, upstream)
    const { status, fields } = changed
    const sent = [':status', status, ...fields.flat()]
    super.passResponseHead({ ...head, ':status': status }, sent, isLast, upstream)
  }
}

function toPairs(raw: RawHeaders): HeaderPair[] {
  return Array.from({ length: raw.length / 2 }, (_, at) => [raw[2 * at]!, raw[2 * at + 1]!])
}
