/** A client's HTTP/2 connection. Node holds its state, so it cannot move and is drained instead. */
import { performServerHandshake } from 'node:http2'
import type {
  IncomingHttpHeaders,
  ServerHttp2Session,
  ServerHttp2Stream,
  Settings,
} from 'node:http2'
import type { Socket } from 'node:net'
import { messageOf } from '@settee/kit/internal'
import { afterWrites } from '../net/opening.ts'
import type { Downstream } from '../proxy/downstream.ts'
import type { ServeProtocol, Source } from '../proxy/listener-state.ts'
import { createRequestTable } from '../proxy/request-table.ts'
import { Http2Exchange } from './exchange.ts'
import { sessionOptions, sidecarSetting, Windows } from './session.ts'
import { ignore, type RawHeaders } from './streams.ts'

/** A client may reset all its streams twice at once, and after that this many in each second. */
const resetsPerSecond = 200
/** How long a client has to close its side after the last stream and the GOAWAY. */
const closeWaitMs = 10_000
/** A client that has had no stream for this long probably has no request on its way. */
const quietMs = 100

export const serveHttp2: ServeProtocol = (link, source) => {
  link.handler = {
    onData(bytes, end) {
      const socket = link.release(bytes.subarray(0, end))
      afterWrites(socket, () => {
        if (!socket.destroyed)
          source.listener.runtime.connections.add(new Http2Downstream(socket, source))
      })
      return end
    },
    onEnd: ignore,
    onDrain: ignore,
    onClose: ignore,
  }
}

class Http2Downstream implements Downstream {
  readonly protocol = 'http2'
  readonly mobility = 'never'
  readonly source: Source
  readonly #socket: Socket
  readonly #session: ServerHttp2Session
  readonly #windows: Windows
  readonly #exchanges = createRequestTable<Http2Exchange>()
  #hasSettings = false
  #isFromSidecar = false
  /** Whether a request has come from Dubbo's Triple client. */
  #hasDubboCalls = false
  #wasActive = false
  #isDraining = false
  /** When a sweep first saw the connection without streams. */
  #idleSinceMs: number | undefined

  constructor(socket: Socket, source: Source) {
    const { limits, connections } = source.listener.runtime
    const { maxStreamsPerConnection: maxConcurrentStreams } = limits
    const shared = sessionOptions(limits, maxConcurrentStreams)
    const options = {
      ...shared,
      settings: { ...shared.settings, maxConcurrentStreams, enableConnectProtocol: true },
      streamResetBurst: Math.max(2 * maxConcurrentStreams, 1000),
      streamResetRate: resetsPerSecond,
    }
    this.source = source
    if (source.destination !== '') source.drain = () => this.drain()
    source.transport = { socket }
    this.#socket = socket.on('end', () => socket.destroy())
    socket.once('close', () => connections.delete(this))
    this.#session = performServerHandshake(socket, options)
    this.#windows = new Windows(this.#session, limits)
    this.#windows.apply(limits)
    this.#session.once(
      'remoteSettings',
      (settings: Settings & { customSettings?: Record<number, number> }) => {
        this.#hasSettings = true
        this.#isFromSidecar = settings.customSettings?.[sidecarSetting] === 1
      },
    )
    this.#session.on('stream', this.#onStream as never).on('error', (error) => {
      // A reset of the socket is the client's own business.
      if (!('syscall' in error)) this.#refuse(`HTTP/2 has failed: ${messageOf(error)}`)
    })
  }

  /**
   * One GOAWAY names the last stream that is served. It proves that later streams have not run, so
   * gRPC clients repeat them on a new connection. Node cannot send the usual advance notice.
   */
  drain(): void {
    if (this.#isDraining) return
    this.#isDraining = true
    if (this.#hasDubboCalls && !this.#isFromSidecar) this.#goAwayWhenQuiet()
    else this.#goAway()
  }

  sweep(nowMs: number): void {
    const { limits } = this.source.listener.runtime
    this.#windows.apply(limits)
    for (const exchange of this.#exchanges.list()) exchange.sweep(nowMs)
    if (this.#exchanges.size > 0) return
    const { headTimeoutMs, idleTimeoutMs } = limits
    const idleMs = nowMs - (this.#idleSinceMs ??= nowMs)
    if (this.#session.closed || this.#session.destroyed) {
      if (idleMs >= closeWaitMs) this.destroy()
    } else if (!this.#hasSettings && idleMs >= headTimeoutMs) {
      this.#refuse(`it has sent no HTTP/2 settings in ${headTimeoutMs} ms (limits.headTimeoutMs)`)
    } else if (idleTimeoutMs > 0 && idleMs > idleTimeoutMs) this.drain()
  }

  destroy(): void {
    for (const exchange of this.#exchanges.list()) exchange.cancel()
    this.#socket.destroy()
  }

  #goAway(): void {
    this.#idleSinceMs = undefined
    this.#session.close()
  }

  /**
   * Dubbo does not repeat a call that crosses a GOAWAY. It also reconnects after one second, and
   * loses that new connection if the old one closes later.
   */
  #goAwayWhenQuiet(): void {
    const { clock, limits } = this.source.listener.runtime
    const overdueAtMs = clock.monotonic() + limits.drainTimeoutMs / 2
    const wait = (): void => {
      this.#wasActive = this.#exchanges.size > 0
      clock.after(quietMs, check)
    }
    const check = (): void => {
      if (this.#socket.destroyed) return
      if (this.#wasActive && clock.monotonic() < overdueAtMs) wait()
      else this.#goAway()
    }
    wait()
  }

  #refuse(reason: string): void {
    this.source.listener.reportRefusal(this.source, reason)
    this.#session.destroy()
  }

  readonly #onStream = (
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    _flags: number,
    rawHeaders: RawHeaders,
  ): void => {
    this.#idleSinceMs = undefined
    this.#wasActive = true
    this.#hasDubboCalls ||= headers['tri-consumer-appname'] !== undefined
    if (stream.destroyed) return void stream.on('error', ignore)
    const Exchange = (this.source.listener.http2Exchange ?? Http2Exchange) as typeof Http2Exchange
    new Exchange(this.source, stream, headers, rawHeaders, this.#exchanges).begin()
  }
}
