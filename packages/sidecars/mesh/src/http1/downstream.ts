/** A client's HTTP/1.1 connection. It runs one request at a time, so responses keep their order. */
import { BodyDecoder, HeadParser, isBadMessage } from '@settee/http1/internal'
import type { Timer } from '@settee/kit/internal'
import { createFailure } from '../core/failure.ts'
import type { LinkHandler } from '../net/link.ts'
import { LinkDownstream, type Downstream } from '../proxy/downstream.ts'
import type { ServeProtocol } from '../proxy/listener-state.ts'
import { copyBytes } from '../proxy/tunnel.ts'
import { Bindings, type Binding } from './bindings.ts'
import { Http1Exchange, type Client } from './exchange.ts'
import { writeFailure } from './output.ts'
import type { UpstreamConnection } from './pool.ts'

export const serveHttp1: ServeProtocol = (link, source) => {
  new Http1Downstream(link, source)
}

/** How long a drain waits for the next request, whose response can announce the close. */
const drainGraceMs = 250
/** How many pipelined requests a drain still serves. */
const maxDrainedRequests = 100

class Http1Downstream extends LinkDownstream implements Client {
  readonly protocol = 'http1'
  bindings: Bindings | undefined
  readonly #parser = new HeadParser()
  readonly #body = new BodyDecoder(this.#parser)
  #exchange: Http1Exchange | undefined
  #tunnel: LinkHandler | undefined
  /** The request that has opened the tunnel. */
  #tunnelExchange: Http1Exchange | undefined
  #isHeld = false
  #isDraining = false
  #drainedCount = 0
  #drainTimer: Timer | undefined
  #isClosing = false
  /** When the sweeps first saw an incomplete head, or a client that has yet to close. */
  #waitingSinceMs: number | undefined

  get mobility(): Downstream['mobility'] {
    if (!this.link.canMove || this.#tunnel !== undefined || this.bindings) return 'never'
    return this.#exchange === undefined ? 'now' : 'later'
  }

  protected get isBusy(): boolean {
    return this.#exchange !== undefined
  }

  hold(isHeld: boolean): void {
    this.#isHeld = isHeld
    if (!isHeld && this.#exchange === undefined && this.#tunnel === undefined) this.proceed()
  }

  drain(): void {
    this.#isDraining = true
    this.#drainTimer?.cancel()
    this.#drainTimer = this.source.listener.runtime.clock.after(drainGraceMs, () =>
      // After a pause of this process, a request may have arrived that it has not read yet.
      setImmediate(() => {
        const { link } = this
        if (this.isBusy || this.#isClosing || this.#tunnel !== undefined || link.isClosed) return
        if (link.unreadBytes + link.backlogBytes > 0) this.drain()
        else link.destroy()
      }),
    )
  }

  bind(binding: Binding): void {
    this.bindings ??= new Bindings(() => {
      if (this.#exchange === undefined && this.#tunnel === undefined) this.#close()
    })
    this.bindings.add(binding)
  }

  wantsClose(isSigningIn = false): boolean {
    if (this.bindings?.isBroken) return true
    if (!this.#isDraining || isSigningIn) return false
    return this.link.unreadBytes === 0 || ++this.#drainedCount > maxDrainedRequests
  }

  proceed(): void {
    this.link.resume()
    if (this.link.hasEnded && this.link.unreadBytes === 0) this.onEnd()
  }

  onExchangeEnd(isPersistent: boolean): void {
    this.#exchange = undefined
    if (!isPersistent || this.bindings?.isBroken) return this.#close()
    if (this.#isDraining) this.drain()
    this.proceed()
  }

  startTunnel(upstream: UpstreamConnection): void {
    const entry = (this.#tunnelExchange = this.#exchange)?.logEntry
    this.#exchange = undefined
    this.#tunnel = copyBytes(this.link, upstream.link, entry?.received)
    upstream.tunnel(copyBytes(upstream.link, this.link, entry?.sent))
    this.link.resume()
    if (this.link.hasEnded) this.#tunnel.onEnd()
  }

  onData(bytes: Buffer, end: number): number {
    if (this.#tunnel !== undefined) return this.#tunnel.onData(bytes, end)
    let position = 0
    try {
      while (position < end && !this.#isClosing) {
        const next = this.#read(bytes, position, end)
        if (next === position) break
        position = next
      }
    } catch (error) {
      if (!isBadMessage(error)) throw error
      const isLimit = error.httpStatus === 414 || error.httpStatus === 431
      this.#refuseInput(error.message + (isLimit ? ' (limits.maxHeadBytes)' : ''), error.httpStatus)
    }
    if (this.link.hasEnded && !this.link.isPaused) this.#onInputEnd()
    return this.#isClosing ? end : position
  }

  onEnd(): void {
    if (this.#tunnel !== undefined) this.#tunnel.onEnd()
    else if (!this.link.isPaused || this.link.unreadBytes === 0) this.#onInputEnd()
  }

  onDrain(): void {
    if (this.#tunnel !== undefined) this.#tunnel.onDrain()
    else if (this.#exchange !== undefined) this.#exchange.onClientDrain()
    else this.proceed()
  }

  override onClose(error: Error | undefined): void {
    super.onClose(error)
    this.#drainTimer?.cancel()
    this.#exchange?.cancel()
    this.#tunnel?.onClose(error)
    this.bindings?.close()
    this.#tunnelExchange?.logEntry?.write()
  }

  override sweep(nowMs: number): void {
    super.sweep(nowMs)
    const { link } = this
    if (link.isClosed) return
    if (this.#tunnel !== undefined)
      return this.endIfWithdrawn(this.#tunnelExchange?.findWithdrawal())
    this.bindings?.markUsed(nowMs)
    if (this.bindings?.isOutdated && !this.#isDraining) this.drain()
    if (this.#exchange !== undefined) return this.#exchange.sweep(nowMs)
    const isWaiting = this.#isClosing ? link.backlogBytes === 0 : link.unreadBytes > 0
    if (!isWaiting || link.isPaused) return void (this.#waitingSinceMs = undefined)
    const { headTimeoutMs } = this.source.listener.runtime.limits
    if (nowMs - (this.#waitingSinceMs ??= nowMs) < headTimeoutMs) return
    if (this.#isClosing) return link.destroy()
    this.#refuseInput(`the head took more than ${headTimeoutMs} ms (limits.headTimeoutMs)`, 408)
  }

  /** Reads a head or a part of a body, and returns the position after it. */
  #read(bytes: Buffer, start: number, end: number): number {
    const { link } = this
    let exchange = this.#exchange
    let position = start
    if (exchange === undefined ? this.#isHeld || link.isCongested : this.#body.isDone) {
      link.pause()
      return start
    }
    if (exchange === undefined) {
      // Some clients send an empty line after a body.
      if (bytes[start] === 13 && start + 1 === end) return start
      if (bytes[start] === 13 && bytes[start + 1] === 10) return start + 2
      this.#parser.maxBytes = this.source.listener.runtime.limits.maxHeadBytes
      const head = this.#parser.parseRequest(bytes, start, end)
      if (head === undefined) return start
      position = head.end
      this.#waitingSinceMs = undefined
      this.#body.start(head.bodyLength)
      const ExchangeClass = (this.source.listener.http1Exchange ??
        Http1Exchange) as typeof Http1Exchange
      exchange = this.#exchange = new ExchangeClass(this, head)
    }
    position = this.#body.decode(bytes, position, end, exchange)
    if (position > start) exchange.onRequestProgress(this.#body.isDone)
    return position
  }

  #onInputEnd(): void {
    if (this.#exchange === undefined) this.#close()
    else this.#exchange.onClientEnd(this.#body.isDone)
  }

  #refuseInput(reason: string, httpStatus: number): void {
    if (this.#exchange !== undefined) return this.#exchange.refuseBody(reason, httpStatus)
    const { listener } = this.source
    const message = `sidecar "${listener.runtime.name}": ${reason}`
    const failure = createFailure('BAD_REQUEST', message, httpStatus)
    listener.reportRefusal(this.source, reason, httpStatus)
    writeFailure(this.link, failure, '', 'connection: close\r\n')
    this.#close()
  }

  /** Discards input until the client closes, because a reset could destroy the last response. */
  #close(): void {
    if (this.#isClosing) return
    this.#isClosing = true
    this.#waitingSinceMs = undefined
    this.link.end()
    this.link.resume()
  }
}
