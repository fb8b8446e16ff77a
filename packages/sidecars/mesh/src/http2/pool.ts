/**
 * The HTTP/2 connections to one endpoint. A request gets a connection only after the server's
 * SETTINGS have arrived. Until then nothing has been sent, so every failure allows a retry.
 */
import { connect, constants } from 'node:http2'
import type { ClientHttp2Session, ClientHttp2Stream, Http2Session, Settings } from 'node:http2'
import type { Socket } from 'node:net'
import { messageOf } from '@settee/kit/internal'
import type { ConnectionPool, Endpoint } from '../upstream/endpoint.ts'
import { resetStream } from './endings.ts'
import { sessionOptions, sidecarSetting, Windows } from './session.ts'
import { ignore } from './streams.ts'

export interface StreamUser {
  /** Opens one stream with `connection.request`, and calls `connection.release` when it closes. */
  onConnection(connection: UpstreamConnection): void
  onConnectFailure(problem: string): void
}

/** Further requests wait for a free stream. */
const maxConnections = 64
const maxStreams = 256
/** A client's streams have odd 31-bit ids, and an id is never used again. */
const lastStreamId = 2 ** 31 - 1
/** Servers close a connection with many resets, with all its calls; Netty does after 200. */
const maxResets = 150
/** A silent server is probed after this time, and its connection is replaced after twice as long. */
const probeMs = 5000

export function poolOf(endpoint: Endpoint): Http2Pool {
  return (endpoint.pools.http2 ??= new Http2Pool(endpoint)) as Http2Pool
}

export class Http2Pool implements ConnectionPool {
  readonly endpoint: Endpoint
  readonly connections: Set<UpstreamConnection> = new Set()
  /** A user that gives up removes itself. */
  readonly waiting: Set<StreamUser> = new Set()

  readonly #maxConnections: number
  /** Each serves only the client that has this session. */
  readonly #privatePools = new Map<Http2Pool, Http2Session>()
  #isSuspected = false

  constructor(endpoint: Endpoint, connectionLimit: number = maxConnections) {
    this.endpoint = endpoint
    this.#maxConnections = connectionLimit
  }

  get connectionCount(): number {
    const pools = this.#privatePools.keys()
    return pools.reduce((sum, { connections }) => sum + connections.size, this.connections.size)
  }

  get hasUsableConnection(): boolean {
    return this.connections.values().some(({ isRetired }) => !isRetired)
  }

  /** The pool has one connection, which closes after `client` has. Use it at once. */
  createPrivatePool(client: Http2Session): Http2Pool {
    const pool = new Http2Pool(this.endpoint, 1)
    this.#privatePools.set(pool, client)
    return pool
  }

  acquire(user: StreamUser): void {
    const connection = this.waiting.size === 0 ? this.#findRoom() : undefined
    if (connection !== undefined) return user.onConnection(connection)
    this.waiting.add(user)
    this.serveWaiting()
  }

  serveWaiting(): void {
    if (this.waiting.size === 0) return
    for (const user of this.waiting) {
      const connection = this.#findRoom()
      if (connection === undefined) return this.#addConnection()
      this.waiting.delete(user)
      user.onConnection(connection)
    }
  }

  failWaiting(problem: string): void {
    const users = [...this.waiting]
    this.waiting.clear()
    for (const user of users) user.onConnectFailure(problem)
  }

  /**
   * After an unanswered probe, the server is frozen or the connection is half-open. Only a new
   * connection can tell which, and the endpoint is avoided until that one is answered.
   */
  setSilence(problem: string | undefined): void {
    this.#isSuspected = problem !== undefined
    this.endpoint.setProblem(this, problem)
  }

  sweep(nowMs: number): void {
    for (const connection of this.connections) connection.sweep(nowMs)
    if (this.#isSuspected && !this.endpoint.isRetired) this.#addConnection()
    for (const [pool, client] of this.#privatePools) {
      for (const connection of pool.connections) {
        connection.isRetired ||= client.destroyed
        connection.sweep(nowMs)
      }
      if (pool.connections.size > 0) continue
      pool.setSilence(undefined)
      this.#privatePools.delete(pool)
    }
  }

  destroy(): void {
    for (const pool of this.#privatePools.keys()) pool.destroy()
    this.failWaiting('not been reached before the sidecar stopped')
    for (const connection of this.connections) connection.destroy('the sidecar has stopped')
  }

  #findRoom(): UpstreamConnection | undefined {
    for (const connection of this.connections) if (connection.hasRoom) return connection
    return undefined
  }

  #addConnection(): void {
    const usable = [...this.connections].filter(({ isRetired }) => !isRetired)
    if (usable.length >= this.#maxConnections || usable.some(({ isReady }) => !isReady)) return
    this.connections.add(new UpstreamConnection(this))
  }
}

export class UpstreamConnection {
  isReady = false
  /** Whether it takes no further stream. */
  isRetired = false
  isSidecar = false
  /** Why it has ended or is ending; the first reason is kept. */
  problem: string | undefined
  session: ClientHttp2Session | undefined
  readonly #pool: Http2Pool
  #socket: Socket
  #windows: Windows | undefined
  #streamCount = 0
  #streamLimit = 0
  #resetCount = 0
  #hasOpenedStream = false
  /** From the server's GOAWAY: it has not processed the streams with higher ids. */
  #lastProcessedId = Infinity
  #wasAborted = false
  #isProbing = false
  #bytesRead = 0
  #lastReadMs: number
  #lastUsedMs: number

  constructor(pool: Http2Pool) {
    const { endpoint } = pool
    this.#pool = pool
    this.#lastReadMs = this.#lastUsedMs = endpoint.upstream.runtime.clock.monotonic()
    this.#socket = this.#watch(endpoint.connectSocket(['h2']))
    this.#socket.once(endpoint.openEvent, (dialled?: Socket) => {
      if (dialled !== undefined) this.#socket = this.#watch(dialled)
      this.#startSession()
    })
  }

  get hasRoom(): boolean {
    return this.#streamCount < this.#streamLimit && !this.isRetired && !this.#isClosing()
  }

  /** @throws if Node refuses the headers. */
  request(headers: never, options: object): ClientHttp2Stream {
    const stream = this.session!.request(headers, options).on('error', ignore)
    this.#streamCount++
    this.#hasOpenedStream = true
    if ((stream.id ?? lastStreamId) >= lastStreamId) this.isRetired = true
    return stream
  }

  release(): void {
    if (--this.#streamCount === 0 && this.isRetired) this.session!.close()
    this.#pool.serveWaiting()
  }

  cancel(stream: ClientHttp2Stream, code: number = constants.NGHTTP2_CANCEL): void {
    if (!stream.closed && ++this.#resetCount >= maxResets) this.isRetired = true
    resetStream(stream, code)
  }

  /** Whether the server has provably not processed a stream that has closed. */
  wasRefused({ id = Infinity, rstCode }: ClientHttp2Stream): boolean {
    // After a GOAWAY with an error, Node gives its code to all streams, even if that is "refused".
    const isRefused = rstCode === constants.NGHTTP2_REFUSED_STREAM && !this.#wasAborted
    return isRefused || id === Infinity || id > this.#lastProcessedId
  }

  sweep(nowMs: number): void {
    const { endpoint, waiting } = this.#pool
    const { headTimeoutMs, stallTimeoutMs, idleTimeoutMs } = endpoint.upstream.runtime.limits
    if (!this.isReady) {
      const limitMs = Math.max(headTimeoutMs, endpoint.upstream.config.connectTimeoutMs)
      if (nowMs - this.#lastUsedMs <= limitMs) return
      return this.destroy(`it has sent no HTTP/2 settings in ${limitMs} ms`)
    }
    this.#windows!.apply(endpoint.upstream.runtime.limits)
    if (this.#socket.bytesRead !== this.#bytesRead) this.#lastReadMs = nowMs
    if (this.#streamCount > 0 || this.#hasOpenedStream) this.#lastUsedMs = nowMs
    this.#bytesRead = this.#socket.bytesRead
    this.#hasOpenedStream = false
    const isIdle = idleTimeoutMs > 0 && nowMs - this.#lastUsedMs > idleTimeoutMs
    const isUnwanted = isIdle || this.isRetired || (endpoint.isRetired && waiting.size === 0)
    if (this.#streamCount === 0 && isUnwanted) return this.destroy('it is no longer used')
    const silentMs = nowMs - this.#lastReadMs
    if (!this.#isProbing) return silentMs >= probeMs ? this.#probe(nowMs) : undefined
    const problem = `it has not answered a probe for ${Math.round(silentMs)} ms`
    if (silentMs > stallTimeoutMs) this.destroy(`${problem} (limits.stallTimeoutMs)`)
    else if (silentMs >= probeMs && !this.isRetired) {
      this.isRetired = true
      this.#pool.setSilence(problem)
    }
  }

  destroy(problem: string): void {
    this.problem ??= problem
    this.isRetired = true
    this.#socket.destroy()
  }

  #watch(socket: Socket): Socket {
    return socket
      .on('error', (error) => (this.problem ??= messageOf(error)))
      .on('end', () => socket.destroy())
      .once('close', () => this.#onClose())
  }

  #isClosing(): boolean {
    return this.session!.closed || this.session!.destroyed || this.#socket.destroyed
  }

  #startSession(): void {
    const { limits } = this.#pool.endpoint.upstream.runtime
    const shared = sessionOptions(limits, maxStreams)
    const options = {
      ...shared,
      settings: { ...shared.settings, enablePush: false },
      // Node counts empty DATA frames, which are legal, over the whole life of a connection.
      maxSessionInvalidFrames: 2 ** 32 - 1,
      createConnection: () => this.#socket,
    }
    // Each request has its own `:scheme` and `:authority`, so this URL is never used.
    this.session = connect('http://upstream', options)
      .on('remoteSettings', (settings) => this.#onSettings(settings))
      .on('error', (error) => this.destroy(messageOf(error)))
      .on('goaway', (code: number, lastId: number, data?: Buffer) => {
        this.#lastProcessedId = lastId
        this.isRetired = true
        if (code === constants.NGHTTP2_NO_ERROR) return this.#pool.serveWaiting()
        const detail = data?.length ? `: ${data.toString('latin1', 0, 300)}` : ''
        this.#wasAborted = true
        this.problem ??= `the server has sent GOAWAY with code ${code}${detail}`
      })
    this.#windows = new Windows(this.session, limits)
  }

  #onSettings(settings: Settings & { customSettings?: Record<number, number> }): void {
    if (this.#isClosing()) return
    this.#windows!.apply(this.#pool.endpoint.upstream.runtime.limits)
    this.#pool.setSilence(undefined)
    this.isReady = true
    this.isSidecar ||= settings.customSettings?.[sidecarSetting] === 1
    this.#streamLimit = Math.min(settings.maxConcurrentStreams ?? Infinity, maxStreams)
    this.#pool.serveWaiting()
  }

  /** It sends empty SETTINGS, because gRPC servers disconnect a client that sends frequent pings. */
  #probe(nowMs: number): void {
    if (this.session!.destroyed) return
    this.#isProbing = true
    this.#lastReadMs = nowMs
    this.session!.settings({}, (error) => {
      if (error) return
      this.#isProbing = false
      this.#pool.setSilence(undefined)
    })
  }

  #onClose(): void {
    const pool = this.#pool
    this.isRetired = true
    this.problem ??= 'the server has closed the connection'
    pool.connections.delete(this)
    if (this.isReady) pool.serveWaiting()
    else pool.failWaiting(`not accepted an HTTP/2 connection: ${this.problem}`)
  }
}
