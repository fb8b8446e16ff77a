/** One request in one proxy-wasm filter: what the filter sees, and the effects of its host calls. */
import { messageOf } from '@settee/kit/internal'
import { bufferTypes, HeaderList, HostContext, mapTypes } from '@settee/wasm/internal/host'
import type { LocalResponse, ProxyWasmInstance } from '@settee/wasm/internal/host'
import { createFailure } from '../core/failure.ts'
import type { Exchange } from '../proxy/exchange.ts'
import { readConnectionProperties } from './connection-properties.ts'
import type { FilterHost } from './filter-host.ts'
import { withoutFraming } from './header-lists.ts'
import { readNodeProperty, readRequestProperty } from './properties.ts'
import { RequestHeaders } from './request-headers.ts'
import { recordOf, type RequestRecord } from './request-record.ts'

export type Direction = 'request' | 'response'

const directions = ['request', 'response'] as const

export class FilterStream extends HostContext {
  readonly filter: FilterHost
  readonly instance: ProxyWasmInstance
  /** Since when the filter has paused a message of which no more will be shown to it. */
  pausedAtMs: number | undefined
  /** Whether a callback has trapped that the request needed. */
  hasTrapped = false
  readonly request: Exchange
  readonly requestHeaders: RequestHeaders
  readonly record: RequestRecord
  /** What follows when the filter lets the message continue. */
  readonly #next: Partial<Record<Direction, (() => void) | undefined>> = {}
  readonly #isResumed = { request: false, response: false }
  #isClosed = false

  constructor(filter: FilterHost, instance: ProxyWasmInstance, request: Exchange) {
    super()
    this.filter = filter
    this.instance = instance
    this.request = request
    this.requestHeaders = new RequestHeaders(request, filter.config.pathAsSent)
    this.headers[mapTypes.requestHeaders] = this.requestHeaders
    if (filter.seesAll) this.headers[mapTypes.requestTrailers] = new HeaderList()
    this.record = recordOf(request)
    readConnectionProperties(request.source)
  }

  /** False for a request that has ended, or has passed the only callback that it gets. */
  get needsModule(): boolean {
    if (this.request.isDone) return false
    return this.filter.seesAll || this.id === 0 || this.#next.request !== undefined
  }

  begin(next: () => void): void {
    const headers = this.requestHeaders
    this.#next.request = next
    this.filter.run(this.instance, this, () => this.instance.open(this))
    this.show('request', 'headers', [headers.pairs().length, !headers.hasBody], next)
  }

  /** Calls the module, and `next` as soon as the filter lets the message continue. */
  show(
    direction: Direction,
    part: 'headers' | 'body' | 'trailers',
    [size, isLast]: readonly [size: number, isLast: boolean],
    next: () => void,
  ): void {
    if (this.request.isDone) return
    const { filter, instance } = this
    this.#next[direction] = next
    if (isLast || part === 'headers') this.pausedAtMs = filter.runtime.clock.monotonic()
    filter.run(instance, this, () => {
      filter.touched.add(this)
      const action = instance.call(this, `proxy_on_${direction}_${part}`, this.id, size, +isLast)
      if (!action) this.#isResumed[direction] = true
    })
  }

  showResponse(headers: HeaderList, isLast: boolean, next: () => void): void {
    this.headers[mapTypes.responseHeaders] = headers
    this.headers[mapTypes.responseTrailers] = new HeaderList()
    this.show('response', 'headers', [headers.pairs().length, isLast], next)
  }

  /** Shows a filter's answer to the response callbacks, which must not pause. Returns the body. */
  showAnswer(headers: HeaderList, body: Uint8Array): Uint8Array {
    const { buffers } = this
    let hasPassed = false
    const pass = (): void => void (hasPassed = true)
    const showBody = (): void => {
      buffers[bufferTypes.responseBody] = body
      this.show('response', 'body', [body.length, true], pass)
    }
    // A filter that has answered and then returned "continue" must not forward the request.
    this.#next.request = undefined
    const isEmpty = body.length === 0
    this.showResponse(headers, isEmpty, isEmpty ? pass : showBody)
    if (!hasPassed) this.fail("has paused a filter's own answer, which cannot wait")
    return buffers[bufferTypes.responseBody] ?? body
  }

  /** Runs after a callback has returned, because its effects may call the module again. */
  settle(): void {
    const request = this.request
    const response = this.localResponse
    this.localResponse = undefined
    if (request.isDone) return
    if (this.hasTrapped) return this.fail(`has trapped; see the sidecar's log`)
    if (response !== undefined) return this.#answer(response)
    if (this.#isClosed) return this.fail('has closed the stream')
    if (this.requestHeaders.isChanged && request.route !== undefined)
      return this.fail('has changed the headers of a request that was already forwarded')
    try {
      this.requestHeaders.apply()
    } catch (error) {
      return this.fail(`has made a change that is not possible: ${messageOf(error)}`)
    }
    for (const direction of directions) {
      if (!this.#isResumed[direction] || request.isDone) continue
      const next = this.#next[direction]
      this.#isResumed[direction] = false
      if (next !== undefined) this.#next[direction] = this.pausedAtMs = undefined
      next?.()
    }
  }

  /** @param problem continues a sentence that begins with the filter. */
  fail(problem: string): void {
    const cause = this.request.route === undefined ? 'FILTER_FAILED' : 'FILTER_ABORTED'
    this.request.fail(createFailure(cause, `${this.filter.subject} ${problem}`))
  }

  /** Returns what takes back the effects of all further host calls on this request. */
  save(): () => void {
    const lists = this.headers.flatMap((list) => (list as HeaderList | undefined)?.save() ?? [])
    const [buffers, isResumed] = [[...this.buffers], { ...this.#isResumed }]
    const [localResponse, isClosed] = [this.localResponse, this.#isClosed]
    return () => {
      for (const restore of lists) restore()
      this.buffers.splice(0, Infinity, ...buffers)
      Object.assign(this.#isResumed, isResumed)
      this.localResponse = localResponse
      this.#isClosed = isClosed
    }
  }

  override getProperty(path: string): Uint8Array | undefined {
    return readRequestProperty(this, path) ?? readNodeProperty(this.filter.runtime, path)
  }

  override setProperty(path: string, value: Uint8Array): void {
    this.record.shared.setProperty(path, value)
  }

  override sendLocalResponse(response: LocalResponse): void {
    super.sendLocalResponse(response)
    this.filter.touched.add(this)
  }

  override continueStream(direction: Direction): void {
    this.#isResumed[direction] = true
    this.filter.touched.add(this)
  }

  override closeStream(): void {
    this.#isClosed = true
    this.filter.touched.add(this)
  }

  #answer({ status, headers, body, grpcStatus, details }: LocalResponse): void {
    const request = this.request
    const { isRpc } = this.requestHeaders
    const cause = request.route === undefined ? 'FILTER_REFUSED' : 'FILTER_ABORTED'
    // The caller of an RPC gets no body, only the message of an error.
    const text = isRpc && body.length > 0 ? `: ${body.toString('utf8', 0, 1000)}` : ''
    const message = `${this.filter.subject} has answered with status ${status}${text}`
    this.record.answerDetails = details
    request.fail({
      ...createFailure(cause, message, isRpc && status < 400 ? 403 : status),
      response: { headers: withoutFraming(headers), body, grpcStatus },
    })
  }
}
