/**
 * An HTTP/1.1 request on a listener with proxy-wasm filters. The base class gets each message as the
 * filters have left it.
 */
import { chunked, type BodySink, type Head } from '@settee/http1/internal'
import { messageOf } from '@settee/kit/internal'
import { HeaderList, type HeaderPair } from '@settee/wasm/internal/host'
import type { Failure } from '../core/failure.ts'
import type { RequestHead } from '../core/request.ts'
import { Http1Exchange, type Client } from '../http1/exchange.ts'
import { readResponseFields } from '../http1/output.ts'
import { discardingSink } from '../http1/pool.ts'
import type { Endpoint } from '../upstream/endpoint.ts'
import type { Trailers } from './body-flow.ts'
import { withoutFraming } from './header-lists.ts'
import { rebuildHead, rebuildTrailers } from './http1-heads.ts'
import { Pipeline } from './pipeline.ts'
import { checkMethod } from './request-headers.ts'
import type { Direction } from './stream.ts'

const noBytes = Buffer.alloc(0)
const upgradeNames = ['connection', 'upgrade']
const lengthAdvice = 'its head has been sent with content-length. Remove that header in the filter'

export class FilteredHttp1Exchange extends Http1Exchange {
  /** The one that is forwarded. */
  declare method: string
  readonly #clientMethod: string
  readonly #pipeline: Pipeline
  readonly #trailers: Partial<Record<Direction, Head>> = {}
  #isLengthKept = true
  #hasBegun = false
  #findRoute: (() => void) | undefined
  #response: Head | undefined
  #isResponseOpen = false
  /** Undefined until the head of the response has been forwarded. */
  #writer: BodySink | undefined
  /** Why the forwarded response cannot have trailers. */
  #trailersProblem: string | undefined
  readonly #responseReader: BodySink = {
    onContent: (bytes, start, end) =>
      this.#pipeline.response.add(Buffer.from(bytes.subarray(start, end))),
    onTrailers: (trailers) => this.#keepTrailers('response', trailers),
  }

  constructor(client: Client, head: Head) {
    super(client, head)
    this.#clientMethod = head.method
    this.#pipeline = new Pipeline(this, `HTTP/1.${head.minorVersion}`, {
      request: (bytes, trailers) => this.#writeRequest(bytes, trailers),
      response: (bytes, trailers) => this.#writeResponse(bytes, trailers),
    })
  }

  protected override get canResend(): boolean {
    return this.#response === undefined && super.canResend
  }

  /** A filter must be able to refuse an upgrade, because it does not see what follows. */
  override describeHead(): RequestHead {
    const head = super.describeHead()
    const upgrade = this.request.upgrade === undefined ? [] : upgradeNames
    return { ...head, names: [...head.names, ...upgrade, 'proxy-authorization'] }
  }

  /** A filter that will change the size of the body removes or changes Content-Length. */
  override setHeader(name: string, value: string | null): void {
    if (name === 'content-length') this.#isLengthKept = false
    else if (name === ':method' && this.method !== 'CONNECT')
      this.method = this.request.head.method = checkMethod(value)
    else super.setHeader(name, value)
  }

  override onContent(bytes: Buffer, start: number, end: number): void {
    if (this.isDone) return
    this.#pipeline.record.bodyBytes.request += end - start
    this.#pipeline.request.add(Buffer.from(bytes.subarray(start, end)))
  }

  override onTrailers(trailers: Head): void {
    this.#keepTrailers('request', trailers)
  }

  override onRequestProgress(hasEnded: boolean): void {
    const body = this.#pipeline.request
    body.flush(hasEnded)
    if (!this.#hasBegun) {
      this.#hasBegun = true
      super.onRequestProgress(false)
    } else this.restartDeadline()
    if (!hasEnded && !this.isDone && body.isFull) this.client.link.pause()
  }

  /** The request's headers have passed all filters. */
  override afterFilters(findRoute: () => void): void {
    const { head } = this.request
    const body = this.#pipeline.request
    this.#findRoute = findRoute
    this.#pipeline.openRequest(head.bodyLength !== 0)
    if (head.minorVersion === 1 && !body.hasEnded && this.header('expect')) {
      body.probe()
      // A filter keeps the head back, so the upstream cannot ask for the body.
      if (this.#findRoute !== undefined && !this.isDone) {
        this.client.link.writeLatin1('HTTP/1.1 100 Continue\r\n\r\n')
        this.request.removeExpectation()
      }
    }
    this.#pipeline.awaitBody(body)
    if (!this.isDone) this.onWritable()
  }

  override onHead(head: Head): void {
    const { status } = head
    const isSwitch = status === 101 || (this.method === 'CONNECT' && status >= 200 && status < 300)
    if (isSwitch && this.request.asksForTunnel) this.#filterUpgrade(head.detach())
    else super.onHead(head)
  }

  override onClientEnd(isRequestComplete: boolean): void {
    if (!this.isDone) this.#pipeline.request.probe()
    super.onClientEnd(isRequestComplete)
  }

  override onPartialResponse(): void {
    const body = this.#pipeline.response
    this.#isResponseOpen = true
    body.flush(false)
    if (this.isDone) return
    if (body.isFull) this.upstream!.link.pause()
    else if (this.#writer !== undefined) super.onPartialResponse()
    else if (this.#response!.bodyLength >= 0) this.#pipeline.awaitBody(body)
    // The body of an event stream may begin much later than its head.
    else if (body.isOpen && !body.hasBegun) this.#writeResponse(noBytes, undefined)
  }

  override onResponseEnd(): void {
    this.#pipeline.response.flush(true)
  }

  override onLost(...loss: Parameters<Http1Exchange['onLost']>): void {
    const body = this.#pipeline.response
    // A filter still holds a complete response, which does not need the connection.
    if (body.hasEnded && !body.hasPassed) return
    body.probe()
    if (!this.isDone) super.onLost(...loss)
  }

  override expire(): void {
    const isFiltering = this.route === undefined || this.#response !== undefined
    const isWaiting = isFiltering || this.upstream !== undefined
    if (isWaiting && this.#pipeline.checkPause(Infinity, 0)) return
    if (this.#findRoute === undefined) return super.expire()
    this.refuseBody('the body of the request has not arrived within limits.defaultTimeoutMs', 408)
  }

  override sweep(nowMs: number): void {
    if (!this.#pipeline.checkPause(nowMs, this.runtime.limits.defaultTimeoutMs)) super.sweep(nowMs)
  }

  override fail(failure: Failure): void {
    if (!this.isDone) super.fail(this.#pipeline.filterFailure(failure))
  }

  protected override send(endpoint: Endpoint): void {
    this.#pipeline.record.addAttempt(endpoint)
    super.send(endpoint)
  }

  protected override respond(failure: Failure): void {
    // The connection can carry another request if this one has been read completely.
    if (this.route === undefined) this.hasRequestEnded = this.#pipeline.request.hasEnded
    this.method = this.#clientMethod
    super.respond(failure)
  }

  protected override forwardHead(head: Head): void {
    const body = this.#pipeline.response
    this.#response = head.detach()
    this.responseSink = this.#responseReader
    this.#pipeline.openResponse(new HeaderList(listHeaders(head)), head.bodyLength !== 0, () => {
      if (!this.#isResponseOpen || body.hasEnded) return
      this.onPartialResponse()
      if (!this.client.link.isCongested) this.onClientDrain()
    })
  }

  /** The filters see the head of the switch. What follows it is not HTTP, and passes unseen. */
  #filterUpgrade(head: Head): void {
    const upstream = this.upstream!
    const status = String(head.status)
    const upgrade = listUpgrade(head)
    const headers = new HeaderList([...listHeaders(head), ...upgrade])
    /** What has followed the head while a filter was pausing it. */
    const early: Buffer[] = []
    let hasPassed = false
    let wasPaused = false
    this.#response = head
    this.#pipeline.openResponse(headers, false, () => {
      hasPassed = true
      if (headers.get(':status') !== status)
        return this.#pipeline.fail(`changed the status ${status}`)
      const fields = [...withoutFraming(headers.pairs()), ...upgrade]
      try {
        super.onHead(headers.isChanged ? rebuildHead(head, status, fields, this.method) : head)
      } catch (error) {
        return this.#pipeline.fail(`left an invalid response: ${messageOf(error)}`)
      }
      if (!wasPaused || upstream.link.isClosed) return
      for (const bytes of early) upstream.onData(bytes, bytes.length)
      upstream.link.resume()
      if (upstream.link.hasEnded) upstream.onEnd()
    })
    if (hasPassed || this.isDone) return
    wasPaused = true
    upstream.link.pause()
    upstream.tunnel({
      onData: (bytes, end) => (early.push(Buffer.from(bytes.subarray(0, end))), end),
      onEnd() {},
      onDrain() {},
      onClose: () => this.onLost('CONNECTION_LOST', 'closed the connection', false),
    })
  }

  #keepTrailers(direction: Direction, trailers: Head): void {
    this.#trailers[direction] = trailers.detach()
    this.#pipeline[direction].trailers = readResponseFields(trailers)
  }

  /** Returns false if the request has failed. */
  #writeTrailers(direction: Direction, pairs: readonly HeaderPair[], sink: BodySink): boolean {
    try {
      const trailers = rebuildTrailers(this.#trailers[direction], pairs)
      if (trailers !== undefined) sink.onTrailers(trailers)
    } catch (error) {
      this.#pipeline.fail(`left invalid trailers: ${messageOf(error)}`)
    }
    return !this.isDone
  }

  #writeRequest(bytes: Buffer, trailers: Trailers): void {
    const pipeline = this.#pipeline
    const { head } = this.request
    const findRoute = this.#findRoute
    const isLast = trailers !== undefined
    const hasTrailers = isLast && trailers.length > 0
    this.#findRoute = undefined
    if (findRoute !== undefined && head.bodyLength !== chunked) {
      const kept = this.#isLengthKept ? head.bodyLength : undefined
      const exact = isLast ? bytes.length : undefined
      const length = hasTrailers ? undefined : pipeline.declareLength('request', kept, exact)
      this.request.setBodyLength(length ?? chunked)
    }
    if (!pipeline.checkLength('request', bytes, isLast)) return
    if (hasTrailers) {
      if (head.bodyLength !== chunked) pipeline.reportDroppedTrailers('request', lengthAdvice)
      const sink = { ...discardingSink, onTrailers: (one: Head) => super.onTrailers(one) }
      if (!this.#writeTrailers('request', trailers, sink)) return
    }
    if (bytes.length > 0) super.onContent(bytes, 0, bytes.length)
    super.onRequestProgress(isLast)
    if (!this.isDone) findRoute?.()
  }

  #writeResponse(bytes: Buffer, trailers: Trailers): void {
    const pipeline = this.#pipeline
    const isLast = trailers !== undefined
    const hasTrailers = isLast && trailers.length > 0
    try {
      if (this.#writer === undefined)
        this.#writeHead(isLast ? bytes.length : undefined, hasTrailers)
    } catch (error) {
      return pipeline.fail(`left an invalid response: ${messageOf(error)}`)
    }
    if (!pipeline.checkLength('response', bytes, isLast)) return
    if (bytes.length > 0) this.#writer!.onContent(bytes, 0, bytes.length)
    if (!isLast) return super.onPartialResponse()
    if (hasTrailers && this.#trailersProblem !== undefined)
      pipeline.reportDroppedTrailers('response', this.#trailersProblem)
    if (!this.#writeTrailers('response', trailers, this.#writer!)) return
    this.responseSink = this.#writer!
    super.onResponseEnd()
  }

  /** @param exactLength the size of the body, if it is complete. */
  #writeHead(exactLength: number | undefined, hasTrailers: boolean): void {
    const original = this.#response!
    const method = this.#clientMethod
    // Only a chunked body can have trailers.
    const declaredLength =
      hasTrailers || original.bodyLength < 0 ? undefined : original.declaredLength
    const changed = this.#pipeline.completeResponseHead(listHeaders(original), {
      method,
      declaredLength,
      exactLength,
    })
    const isKept = changed === undefined && method === this.method
    const status = changed?.status ?? String(original.status)
    const head = isKept
      ? original
      : rebuildHead(
          original,
          status,
          [...(changed?.fields ?? readResponseFields(original)), ...listUpgrade(original)],
          method,
        )
    if (head.bodyLength >= 0)
      this.#trailersProblem = head.bodyLength === 0 ? 'it has no body' : lengthAdvice
    super.forwardHead(head)
    this.#writer = head.bodyLength === 0 ? discardingSink : this.responseSink
    this.responseSink = this.#responseReader
  }
}

/** The base class reads these from a head, and decides whether to forward them. */
function listUpgrade(head: Head): HeaderPair[] {
  const protocols = head.get('upgrade')
  return protocols === undefined
    ? []
    : [
        ['connection', 'upgrade'],
        ['upgrade', protocols],
      ]
}

function listHeaders(head: Head): HeaderPair[] {
  return [[':status', String(head.status)], ...readResponseFields(head)]
}
