/** Plain TCP: a connection is routed like one request, and then copied in both directions. */
import type { Failure } from '../core/failure.ts'
import type { Link, LinkHandler } from '../net/link.ts'
import type { Endpoint } from '../upstream/endpoint.ts'
import { LinkDownstream } from './downstream.ts'
import type { ServeProtocol, Source } from './listener-state.ts'
import { Exchange } from './exchange.ts'
import { copyBytes } from './tunnel.ts'

export const serveTcp: ServeProtocol = (link, source) => new TcpDownstream(link, source).start()

class TcpDownstream extends LinkDownstream {
  readonly protocol = 'tcp'
  readonly mobility = 'never'
  protected readonly isBusy = false
  readonly #exchange = new TcpExchange(this.source, this)
  #copy: LinkHandler | undefined
  #upstream: Link | undefined

  start(): void {
    this.link.isUnframed = true
    this.link.pause()
    this.#exchange.start(0)
  }

  join(upstream: Link): void {
    const { link } = this
    const copy = copyBytes(upstream, link, this.#exchange.logEntry?.sent)
    upstream.handler = {
      ...copy,
      onClose: (error) => {
        copy.onClose(error)
        this.#exchange.finish(false)
      },
    }
    this.#upstream = upstream
    this.#copy = copyBytes(link, upstream, this.#exchange.logEntry?.received)
    link.resume()
    if (link.hasEnded) upstream.end()
  }

  onData(bytes: Buffer, end: number): number {
    return this.#copy?.onData(bytes, end) ?? 0
  }

  onEnd(): void {
    this.#copy?.onEnd()
  }

  onDrain(): void {
    this.#copy?.onDrain()
  }

  override onClose(error: Error | undefined): void {
    super.onClose(error)
    if (this.#copy === undefined) return this.#exchange.cancel()
    this.#copy.onClose(error)
    const { clock, limits } = this.source.listener.runtime
    if (this.#upstream!.isClosed) return
    // Nothing sweeps the upstream's link any more.
    const timer = clock.after(limits.stallTimeoutMs, () => this.#upstream!.destroy())
    this.#upstream!.socket.once('close', () => timer.cancel())
  }

  override sweep(nowMs: number): void {
    super.sweep(nowMs)
    if (this.#copy !== undefined && !this.link.isClosed)
      this.endIfWithdrawn(this.#exchange.findWithdrawal())
  }

  /** The proxy cannot know where a message ends, so the connection lives until the drain ends. */
  drain(): void {}
}

class TcpExchange extends Exchange {
  readonly protocol = 'tcp'
  readonly service = ''
  readonly method = ''
  readonly host = ''
  readonly path = ''
  readonly tag = ''
  readonly xid = ''
  protected readonly isTagStrict = false
  protected readonly canResend = true
  readonly #downstream: TcpDownstream
  #upstream: Link | undefined

  constructor(source: Source, downstream: TcpDownstream) {
    super(source)
    this.#downstream = downstream
  }

  header(): undefined {}
  /** A connection has no headers, so a route or filter for all protocols changes nothing here. */
  setHeader(): void {}
  protected readSpan(): undefined {}
  protected writeSpan(): void {}

  protected sendCopy(): boolean {
    return false
  }

  protected send(endpoint: Endpoint): void {
    const link = (this.#upstream = endpoint.connect([]))
    link.isUnframed = true
    link.handler = {
      ...link.handler,
      onClose: (error) => {
        if (link !== this.#upstream) return
        this.failAttempt('CONNECT_FAILED', `not accepted a connection: ${error?.message}`)
      },
    }
    link.socket.once(endpoint.openEvent, () => {
      this.clearDeadline()
      this.#downstream.join(link)
    })
  }

  protected abortAttempt(): void {
    this.#upstream?.destroy()
    this.#upstream = undefined
  }

  /** Plain TCP cannot carry a message, so the cause is only in the log and the trace. */
  protected respond(_failure: Failure): void {
    this.#downstream.destroy()
  }
}
