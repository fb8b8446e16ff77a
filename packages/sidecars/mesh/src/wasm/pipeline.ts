/**
 * Passes one HTTP exchange through the proxy-wasm filters, after the request's headers. It is
 * the same in HTTP/1.1 and HTTP/2. A head waits for the first part of its body, so that a body which
 * a filter refuses is never forwarded, and one that it has buffered gets its exact length.
 */
import { HeaderList, mapTypes, type HeaderPair } from '@settee/wasm/internal/host'
import { createFailure, type Failure } from '../core/failure.ts'
import type { Exchange } from '../proxy/exchange.ts'
import { BodyFlow, type Trailers } from './body-flow.ts'
import { WasmFilter } from './filter.ts'
import { isSameList, withLength, withoutFraming } from './header-lists.ts'
import { recordOf, type RequestRecord } from './request-record.ts'
import type { Direction, FilterStream } from './stream.ts'

/** Gets each part as the filters have left it. The first part follows its head. */
export type PipelineOutput = Record<Direction, (bytes: Buffer, trailers: Trailers) => void>

/** What decides the `content-length` of a response. */
export interface ResponseFraming {
  /** Of the client's request. */
  readonly method: string
  /** What the upstream has declared. Undefined if the body is to be sent without a length. */
  readonly declaredLength: number | undefined
  /** The size of the body, if it is complete. */
  readonly exactLength: number | undefined
}

const statusPattern = /^[2-9]\d\d$/
/** A peer may wait for an answer to the head before it sends the body. */
const maxHeadWaitMs = 50

export class Pipeline {
  readonly record: RequestRecord
  readonly request: BodyFlow
  readonly response: BodyFlow
  readonly #exchange: Exchange
  readonly #filters: readonly WasmFilter[]
  /** What remains of the length that the forwarded head has declared. */
  readonly #remainingBytes: Partial<Record<Direction, number | undefined>> = {}
  readonly #heldBytes = new Map<FilterStream, number>()

  constructor(exchange: Exchange, httpVersion: string, output: PipelineOutput) {
    this.#exchange = exchange
    this.record = recordOf(exchange)
    this.record.httpVersion = httpVersion
    this.#filters = exchange.filters.filter(
      (filter): filter is WasmFilter => filter instanceof WasmFilter && filter.seesAll,
    )
    this.request = this.#createFlow('request', output.request)
    this.response = this.#createFlow('response', output.response)
  }

  get #streams(): FilterStream[] {
    return this.#filters.flatMap(({ streams }) => streams.get(this.#exchange) ?? [])
  }

  /** The request's headers have passed all filters. */
  openRequest(hasBody: boolean): void {
    if (!hasBody) this.#checkNoTrailers('request')
    this.request.open(hasBody ? this.#streams : [])
  }

  /** Shows the head to the filters, and calls `next` when it has passed them. */
  openResponse(headers: HeaderList, hasBody: boolean, next: () => void): void {
    const streams = this.#streams.toReversed()
    this.record.responseHeaders = headers
    const show = (index: number): void => {
      const stream = streams[index]
      if (stream !== undefined) return stream.showResponse(headers, !hasBody, () => show(index + 1))
      if (!hasBody) this.#checkNoTrailers('response')
      this.response.open(hasBody ? streams : [])
      if (!this.#exchange.isDone) next()
    }
    show(0)
  }

  /** Limits the time for which a head waits for a body that has not begun. */
  awaitBody(flow: BodyFlow): void {
    if (flow.hasBegun || !flow.isOpen || this.#exchange.isDone) return
    if (this.#filters.length === 0) return flow.probe()
    const { clock } = this.#exchange.runtime
    this.record.headTimer?.cancel()
    this.record.headTimer = clock.after(maxHeadWaitMs, () => this.guard(() => flow.probe()))
  }

  /** Runs work that no connection has started. A bug in it must not end the process. */
  guard(work: () => void): void {
    try {
      work()
    } catch (error) {
      this.#exchange.runtime.reportBug(error)
      this.fail('not been run, because of an internal error')
    }
  }

  /**
   * Returns the head of the response to send, or undefined if that is `original`.
   * @throws if a filter has left an invalid status.
   */
  completeResponseHead(
    original: readonly HeaderPair[],
    { method, declaredLength, exactLength }: ResponseFraming,
  ): { status: string; fields: HeaderPair[] } | undefined {
    const headers = this.record.responseHeaders!
    const status = headers.get(':status') ?? ''
    if (!statusPattern.test(status)) throw new Error('its status is not from 200 to 999')
    const stated = headers.get('content-length')
    const isKept = stated === original.find(([name]) => name === 'content-length')?.[1]
    let text = stated
    if (method !== 'HEAD' && status !== '304' && status !== '204') {
      const kept = isKept ? declaredLength : undefined
      const length =
        declaredLength === undefined ? undefined : this.declareLength('response', kept, exactLength)
      if (length === undefined || length !== kept) text = length?.toString()
    }
    if (text === stated && isSameList(headers.pairs(), original)) return undefined
    return { status, fields: withLength(headers.pairs(), text) }
  }

  /**
   * Returns the length for a head that is about to be sent, or undefined if it can have none.
   * @param kept the length that the message has declared, unless a filter has changed that header.
   * @param exact the size of the body, if it is complete and had a declared length.
   */
  declareLength(direction: Direction, kept?: number, exact?: number): number | undefined {
    return (this.#remainingBytes[direction] = exact ?? kept)
  }

  /**
   * The receiver must never take a cut body as complete, or its rest as another message.
   * @param isLast undefined if the part may be the last.
   */
  checkLength(direction: Direction, { length }: Buffer, isLast: boolean | undefined): boolean {
    const remainingBytes = this.#remainingBytes[direction]
    if (remainingBytes === undefined) return true
    this.#remainingBytes[direction] = remainingBytes - length
    if (length === remainingBytes ? isLast !== false : length < remainingBytes && !isLast)
      return true
    this.fail(`changed the size of the ${direction}, and has not removed content-length`)
    return false
  }

  /** HTTP lets a proxy drop trailers, so the message is forwarded without them. */
  reportDroppedTrailers(direction: Direction, reason: string): void {
    const subject = this.#subject
    const message = `the trailers that ${subject} has added to a ${direction} are dropped: ${reason}`
    this.#exchange.runtime.warnRarely(`trailers ${subject}`, message)
  }

  /** Fails the request if a filter has paused it for at least `limitMs`. Returns whether one has paused it. */
  checkPause(nowMs: number, limitMs: number): boolean {
    const paused = this.#streams.find(({ pausedAtMs }) => pausedAtMs !== undefined)
    if (paused !== undefined && nowMs - paused.pausedAtMs! >= limitMs)
      paused.fail('has paused the message, and has not resumed it in time')
    return paused !== undefined
  }

  /**
   * Returns the failure to send. As in Envoy, a filter's own answer passes the response callbacks of
   * the filters so far.
   */
  filterFailure(failure: Failure): Failure {
    const { record } = this
    const { response, httpStatus } = failure
    if (this.response.hasBegun) return failure
    const isFirst = record.responseHeaders === undefined
    const headers = new HeaderList([[':status', String(httpStatus)], ...(response?.headers ?? [])])
    record.responseHeaders = headers
    if (response === undefined || !isFirst) return failure
    let { body } = response
    for (const stream of this.#streams.toReversed())
      body = stream.showAnswer(headers, body) as Buffer
    const status = headers.get(':status') ?? ''
    if (!statusPattern.test(status)) return this.#createFailure('left an invalid status')
    record.bodyBytes.response = body.length
    const filtered = { ...response, headers: withoutFraming(headers.pairs()), body }
    return { ...failure, httpStatus: Number(status), response: filtered }
  }

  /** @param problem continues "the filter has". */
  fail(problem: string): void {
    this.#exchange.fail(this.#createFailure(problem))
  }

  get #subject(): string {
    return this.#filters.map((filter) => filter.subject).join(' or ') || 'a filter'
  }

  #createFailure(problem: string): Failure {
    const cause = this.#exchange.route === undefined ? 'FILTER_FAILED' : 'FILTER_ABORTED'
    return createFailure(cause, `${this.#subject} has ${problem}`)
  }

  #checkNoTrailers(direction: Direction): void {
    const type = mapTypes[`${direction}Trailers`]
    if (this.#streams.some(({ headers }) => headers[type]!.pairs().length > 0))
      this.reportDroppedTrailers(direction, 'it has no body')
  }

  #createFlow(direction: Direction, write: PipelineOutput[Direction]): BodyFlow {
    const { record } = this
    return new BodyFlow(direction, {
      write: (bytes, trailers) => {
        if (this.#exchange.isDone) return
        if (direction === 'response') {
          record.bodyBytes.response += bytes.length
          record.responseTrailers = trailers ?? []
        }
        write(bytes, trailers)
      },
      onHeld: (stream, sizeBytes) => this.#limitHeld(stream, sizeBytes, direction),
    })
  }

  #limitHeld(stream: FilterStream, sizeBytes: number, direction: Direction): void {
    const exchange = this.#exchange
    if (exchange.isDone) return
    const { subject, config } = stream.filter
    const problem = `buffers more than ${config.maxBodyBytes} bytes of the ${direction} (maxBodyBytes)`
    const counted = this.#heldBytes.get(stream) ?? 0
    if (sizeBytes > config.maxBodyBytes) {
      if (direction === 'response') stream.fail(problem)
      else exchange.fail(createFailure('BAD_REQUEST', `${subject} ${problem}`, 413))
    } else if (exchange.hold(Math.max(sizeBytes - counted, 0)))
      this.#heldBytes.set(stream, Math.max(sizeBytes, counted))
    else if (exchange.route !== undefined)
      stream.fail('buffers more than limits.maxHeldBytes allows')
    else
      exchange.fail(createFailure('OVERLOADED', 'the pending requests exceed limits.maxHeldBytes'))
  }
}
