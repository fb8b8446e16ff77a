/** The HTTP/1.1 connections to one endpoint. Each carries one request at a time. */
import { BodyDecoder, isBadMessage, ResponseParser, untilClose } from '@settee/http1/internal'
import type { BodySink, Head } from '@settee/http1/internal'
import type { Cause } from '../core/failure.ts'
import type { Link, LinkHandler } from '../net/link.ts'
import type { ConnectionPool, Endpoint } from '../upstream/endpoint.ts'

/** Gets the response to one request. */
export interface Receiver {
  readonly method: string
  /** Also gets interim responses. After status 101 it must call `tunnel` or `destroy`. */
  onHead(head: Head): void
  readonly responseSink: BodySink
  /** The bytes that have arrived were passed on, and the response is not complete. */
  onPartialResponse(): void
  /** The receiver must then call `release` or `destroy`, at once or when its request is sent. */
  onResponseEnd(): void
  /** @param isStale whether a reused connection was closed before the first byte of a response. */
  onLost(cause: Cause, problem: string, isStale: boolean): void
  /** The connection has opened, or is no longer congested. */
  onWritable(): void
}

/**
 * Why an upstream connection must serve only one client. A previous sidecar sees an `evident` reason
 * in the messages. It must be told of an `announced` one: a setting, or credentials added here.
 */
export type Exclusivity = 'evident' | 'announced'

/**
 * An option of Connection in a response. It tells the previous sidecar that the connection must serve
 * only one client, and other clients ignore it. @format
 */
export const boundOption = 'settee-bound'

const alpn = ['http/1.1']
/** So that a mirror that does not answer cannot use up the descriptors. */
const maxCopyCount = 256
const ignore = (): void => {}
export const discardingSink: BodySink = { onContent: ignore, onTrailers: ignore }

export function poolOf(endpoint: Endpoint): Pool {
  return (endpoint.pools.http1 ??= new Pool(endpoint)) as Pool
}

class Pool implements ConnectionPool {
  readonly endpoint: Endpoint
  readonly connections: Set<UpstreamConnection> = new Set()
  /** The most recently used is last. */
  idle: UpstreamConnection[] = []
  /** The connections that carry a mirrored request, with its deadline. */
  readonly #copies = new Map<UpstreamConnection, number>()

  constructor(endpoint: Endpoint) {
    this.endpoint = endpoint
  }

  get connectionCount(): number {
    return this.connections.size
  }

  take(receiver: Receiver): UpstreamConnection {
    const nowMs = this.endpoint.upstream.runtime.clock.monotonic()
    let connection = this.idle.pop()
    while (connection !== undefined && !connection.isUsable(nowMs)) {
      connection.destroy()
      connection = this.idle.pop()
    }
    return (connection ?? new UpstreamConnection(this)).begin(receiver)
  }

  /** Returns the link for a request whose response is discarded, or undefined beyond the limit. */
  takeForCopy(method: string): Link | undefined {
    if (this.#copies.size >= maxCopyCount) return undefined
    const { clock, limits } = this.endpoint.upstream.runtime
    const connection: UpstreamConnection = this.take({
      method,
      responseSink: discardingSink,
      onHead: ({ status }) => {
        if (status === 101) connection.destroy()
      },
      onPartialResponse: ignore,
      onWritable: ignore,
      onLost: () => this.#copies.delete(connection),
      onResponseEnd: () => {
        this.#copies.delete(connection)
        connection.release()
      },
    })
    this.#copies.set(connection, clock.monotonic() + limits.defaultTimeoutMs)
    return connection.link
  }

  closeIdle(): void {
    for (const connection of this.idle.splice(0)) connection.destroy()
  }

  sweep(nowMs: number): void {
    if (this.endpoint.isRetired) this.closeIdle()
    for (const connection of this.idle) if (!connection.isUsable(nowMs)) connection.destroy()
    this.idle = this.idle.filter(({ link }) => !link.isClosed)
    for (const connection of this.connections) connection.sweep(nowMs)
    for (const [connection, deadlineMs] of this.#copies) {
      if (nowMs >= deadlineMs) connection.destroy()
      if (connection.link.isClosed) this.#copies.delete(connection)
    }
  }

  destroy(): void {
    for (const connection of this.connections) connection.destroy()
  }
}

export class UpstreamConnection implements LinkHandler {
  readonly link: Link
  /** Set if it must never serve another client. */
  exclusivity: Exclusivity | undefined
  /** Whether its sending side is closed, because the client has closed its own. */
  isHalfClosed = false
  readonly #pool: Pool
  readonly #parser = new ResponseParser()
  readonly #body = new BodyDecoder(this.#parser, true)
  #receiver: Receiver | undefined
  #tunnel: LinkHandler | undefined
  /** Set once it is bound to a client connection. */
  #onBoundClose: (() => void) | undefined
  #state: 'silent' | 'head' | 'body' | 'bodyUntilClose' | 'done' = 'done'
  #isPersistent = false
  #requestCount = 0
  #earlierWriteCount = 0
  #idleTimeoutMs: number
  #idleUntilMs = 0

  constructor(pool: Pool) {
    const { endpoint } = pool
    this.#pool = pool
    this.#idleTimeoutMs = endpoint.upstream.config.idleTimeoutMs
    this.exclusivity = endpoint.upstream.config.bindsConnections ? 'announced' : undefined
    this.link = endpoint.connect(alpn)
    this.link.handler = this
    this.link.socket.once(endpoint.openEvent, () => this.onDrain())
    pool.connections.add(this)
  }

  /** Whether the server goes on reading after its response. */
  get isPersistent(): boolean {
    return this.#isPersistent && !this.isHalfClosed
  }

  get endpoint(): Endpoint {
    return this.#pool.endpoint
  }

  isUsable(nowMs: number): boolean {
    return nowMs < this.#idleUntilMs && !this.link.isClosed
  }

  begin(receiver: Receiver): this {
    this.#receiver = receiver
    this.#state = 'silent'
    this.#requestCount++
    this.#earlierWriteCount = this.link.writeCount
    this.#parser.maxBytes = this.#pool.endpoint.upstream.runtime.limits.maxHeadBytes
    return this
  }

  /** Ends a request that was written completely and has its whole response. */
  release(): void {
    const { endpoint, idle } = this.#pool
    if (!this.isPersistent) return this.#close()
    this.#receiver = undefined
    if (this.#onBoundClose !== undefined) return this.link.resume()
    if (this.exclusivity !== undefined || endpoint.isRetired) return this.#close()
    this.#idleUntilMs = endpoint.upstream.runtime.clock.monotonic() + this.#idleTimeoutMs
    this.link.resume()
    // A server that has answered early may never read the rest of the request.
    if (this.link.backlogBytes > 0) this.#close()
    else idle.push(this)
  }

  /** Keeps the connection open and out of the pool after each request. */
  bind(onClose: () => void): void {
    this.#onBoundClose = onClose
  }

  closeIfIdle(): void {
    const isIdle = this.#receiver === undefined && this.#tunnel === undefined
    if (isIdle && !this.link.isClosed) this.#close()
  }

  halfClose(): void {
    this.isHalfClosed = true
    this.link.end()
  }

  /** Passes all further bytes and events to `handler`. */
  tunnel(handler: LinkHandler): void {
    this.#receiver = undefined
    this.#tunnel = handler
  }

  /** The receiver gets no further call. */
  destroy(): void {
    this.#receiver = undefined
    this.link.destroy()
  }

  /** Like `destroy`, but the server gets the output and then a reset. */
  reset(): void {
    this.#receiver = undefined
    this.link.reset()
  }

  /** An exchange enforces the limits for as long as it has the connection. */
  sweep(nowMs: number): void {
    const { link } = this
    link.sweep(nowMs)
    if (this.#receiver !== undefined || link.backlogBytes === 0) return
    const { stallTimeoutMs } = this.#pool.endpoint.upstream.runtime.limits
    if (nowMs - link.lastWriteMs > stallTimeoutMs) link.destroy()
  }

  onData(bytes: Buffer, end: number): number {
    if (this.#tunnel !== undefined) return this.#tunnel.onData(bytes, end)
    const receiver = this.#receiver
    // Bytes that no request has asked for must not become the response to the next one.
    if (receiver === undefined || this.#state === 'done') {
      this.#lose('BAD_RESPONSE', 'sent more than one response')
      return end
    }
    try {
      return this.#readResponse(receiver, bytes, end)
    } catch (error) {
      if (!isBadMessage(error)) throw error
      this.#lose('BAD_RESPONSE', `sent an invalid response: ${error.message}`)
      return end
    }
  }

  onEnd(): void {
    if (this.#tunnel !== undefined) return this.#tunnel.onEnd()
    this.#isPersistent = false
    this.link.resume()
    if (this.#state !== 'bodyUntilClose') return this.#loseConnection('')
    this.#state = 'done'
    this.#receiver?.onResponseEnd()
  }

  onDrain(): void {
    this.#tunnel?.onDrain()
    this.#receiver?.onWritable()
  }

  onClose(error: Error | undefined): void {
    this.#pool.connections.delete(this)
    if (this.#tunnel !== undefined) this.#tunnel.onClose(error)
    else this.#loseConnection(error === undefined ? '' : `: ${error.message}`)
    this.#onBoundClose?.()
  }

  #readResponse(receiver: Receiver, bytes: Buffer, end: number): number {
    let position = 0
    if (this.#state === 'silent') this.#state = 'head'
    while (this.#state === 'head') {
      const head = this.#parser.parseResponse(bytes, position, end, receiver.method)
      if (head === undefined) return position
      position = head.repairedEnd ?? head.end
      if (head.status >= 200) this.#startBody(head)
      receiver.onHead(head)
      if (this.#receiver === receiver) continue
      if (position < end) this.#tunnel?.onData(bytes.subarray(position), end - position)
      return end
    }
    position = this.#body.decode(bytes, position, end, receiver.responseSink)
    if (!this.#body.isDone) {
      receiver.onPartialResponse()
      return position
    }
    if (position < end) this.#isPersistent = false
    this.#state = 'done'
    receiver.onResponseEnd()
    return end
  }

  #startBody(head: Head): void {
    this.#state = head.bodyLength === untilClose ? 'bodyUntilClose' : 'body'
    this.#isPersistent = head.isPersistent
    this.#body.start(head.bodyLength)
    if (head.get('connection')?.includes(boundOption)) this.exclusivity = 'announced'
    if (this.#requestCount > 1) return
    const seconds = /\btimeout=(\d+)/i.exec(head.get('keep-alive') ?? '')?.[1]
    if (seconds === undefined) return
    const serverMs = 1000 * Number(seconds)
    this.#idleTimeoutMs = Math.min(this.#idleTimeoutMs, Math.max(serverMs - 1000, serverMs / 2))
  }

  /** Closes the connection once its output is sent. */
  #close(): void {
    const { link } = this
    this.#receiver = undefined
    link.flush()
    if (link.backlogBytes === 0) return link.destroy()
    link.socket.once('finish', () => link.destroy())
    link.end()
  }

  #loseConnection(detail: string): void {
    const { link } = this
    if (!link.hasOpened) return this.#lose('CONNECT_FAILED', `not accepted a connection${detail}`)
    const isStale =
      this.#receiver !== undefined && this.#state === 'silent' && this.#requestCount > 1
    // The other idle connections are probably closed too, and would use up the attempts.
    if (isStale && !this.isHalfClosed && this.exclusivity === undefined) this.#pool.closeIdle()
    if (link.writeCount === this.#earlierWriteCount) {
      return this.#lose('CONNECT_FAILED', `closed the connection before the request${detail}`)
    }
    const kind = isStale ? 'a reused connection without a response' : 'the connection'
    this.#lose('CONNECTION_LOST', `closed ${kind}${detail}`, isStale)
  }

  #lose(cause: Cause, problem: string, isStale = false): void {
    const receiver = this.#receiver
    this.destroy()
    receiver?.onLost(cause, problem, isStale)
  }
}
