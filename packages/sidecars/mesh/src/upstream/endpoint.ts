/** One address of an upstream: its health, and its connections in each protocol. */
import { once } from 'node:events'
import { connect, isIP, type Socket } from 'node:net'
import { messageOf, type Timer } from '@settee/kit/internal'
import type { RoutedEndpoint } from '@settee/rpc/internal/routing'
import { formatAddress } from '@settee/wire/internal'
import { CheckIdentity } from '@settee/registry/internal/check-identity'
import type { HealthCheckConfig, Protocol, UpstreamConfig } from '../config/model.ts'
import { createPlaceholder, dialledEvent } from '../net/dialled.ts'
import { Link } from '../net/link.ts'
import { keepAlive, tlsOpenEvent, type OpeningError } from '../net/opening.ts'
import type { TlsConnector } from '../net/tls.ts'
import type { Runtime } from '../proxy/runtime.ts'
import { watchHealth } from './health-watch.ts'
import { HostName } from './host-name.ts'

/** What an endpoint and its cluster need of their `Upstream`. A new configuration changes it in place. */
export interface EndpointOwner {
  readonly config: UpstreamConfig
  readonly runtime: Runtime
  readonly tls: TlsConnector | undefined
}

/** The connections to one endpoint in one protocol. They are opened when a request needs one. */
export interface ConnectionPool {
  readonly connectionCount: number
  /** Whether requests that have ended, such as one-way calls, may still wait to be written. */
  readonly hasUnsent?: boolean
  /** Called every second. If `endpoint.isRetired`, it closes each connection that is unused. */
  sweep(nowMs: number): void
  destroy(): void
}

export interface EndpointOptions {
  /** Called when `health` has changed. */
  readonly onChange: () => void
  /** Asks for a new endpoint in place of this one, because its connections are outdated. */
  readonly onOutdated: (endpoint: Endpoint) => void
  /** Whether other endpoints are already serving, so that requests need not rely on this one. */
  readonly isJoining: boolean
  /** The names under which the endpoint's access rules may admit this sidecar. */
  readonly listContracts?: () => readonly string[]
  /** The endpoint that this one replaces. Its last health check still counts. */
  readonly predecessor?: Endpoint | undefined
}

const recoveryIntervalMs = 500
/** With TLS 1.3, a server refuses the client's certificate within a round trip after the handshake. */
const refusalWaitMs = 1000

export class Endpoint implements RoutedEndpoint {
  readonly address: string
  readonly host: string
  readonly port: number
  readonly upstream: EndpointOwner
  readonly pools: Partial<Record<Protocol, ConnectionPool>> = {}
  readonly isLocal = false
  readonly isConnecting = false
  /** Always true, so that an unhealthy endpoint is still tried if there is no healthy one. */
  readonly isOpen = true
  readonly health = { isSilent: false, isEjected: false }
  /** Set by a pool while the endpoint does not read. Requests then prefer other endpoints. */
  isCongested = false
  pendingCount = 0
  /** Whether it has left the upstream. Its running requests still finish. */
  isRetired = false
  /** Why it is ejected as an outlier; only for the status. */
  outlierProblem: string | undefined
  /** False until the first result of a configured health check. */
  isChecked = true
  readonly #runtime: Runtime
  readonly #onChange: () => void
  readonly #hostName: HostName | undefined
  readonly #isJoining: boolean
  /** Each reporter's reason why the endpoint should get no requests. */
  readonly #problems = new Map<unknown, string>()
  #stopChecks: (() => void) | undefined
  #recoveryTimer: Timer | undefined
  /** What the last connection has offered. A server may refuse other protocols. */
  #alpn: readonly string[] = []
  /** Whether the last failure came after the handshake, which then proves nothing. */
  #isRefused = false

  constructor(upstream: EndpointOwner, host: string, port: number, options: EndpointOptions) {
    const { predecessor } = options
    this.upstream = upstream
    this.host = host
    this.port = port
    this.address = formatAddress(host, port)
    this.#runtime = upstream.runtime
    this.#onChange = options.onChange
    this.#isJoining = predecessor === undefined ? options.isJoining : predecessor.#isJoining
    this.#runtime.endpoints.add(this)
    if (isIP(host) === 0 && !this.isDialled) {
      this.#hostName = new HostName(host, (address) => {
        if (this.isRetired) return
        this.#runtime.log.info(
          `${this.#name} gets new connections, because DNS no longer lists ${address}`,
        )
        options.onOutdated(this)
      })
    }
    const { healthCheck } = upstream.config
    if (healthCheck !== undefined) this.#startChecks(healthCheck, options)
  }

  get isReading(): boolean {
    return !this.isCongested && this.pendingCount < this.upstream.config.maxPendingRequests
  }

  /** Whether `connectSocket` returns a placeholder. */
  get isDialled(): boolean {
    return this.#runtime.dial !== undefined
  }

  /** What a socket to this endpoint emits when it is open. */
  get openEvent(): string {
    if (this.isDialled) return dialledEvent
    return this.upstream.tls === undefined ? 'connect' : tlsOpenEvent
  }

  get problem(): string | undefined {
    return this.#problems.values().next().value
  }

  get connectionCount(): number {
    return Object.values(this.pools).reduce((sum, pool) => sum + pool.connectionCount, 0)
  }

  get hasUnsent(): boolean {
    return Object.values(this.pools).some((pool) => pool.hasUnsent === true)
  }

  /** The endpoint is avoided while any `reporter` has a problem, such as missing heartbeats. */
  setProblem(reporter: unknown, problem: string | undefined): void {
    const wasHealthy = this.#problems.size === 0
    if (problem === undefined) this.#problems.delete(reporter)
    else this.#problems.set(reporter, problem)
    if (this.isRetired) return
    this.#updateHealth()
    if (wasHealthy === (this.#problems.size === 0)) return
    if (wasHealthy) this.#runtime.log.warn(`${this.#name} is unhealthy: ${problem}`)
    else this.#runtime.log.info(`${this.#name} is healthy again`)
  }

  /** @param alpn the protocols to offer if the upstream uses TLS. */
  connect(alpn: readonly string[]): Link {
    if (this.isDialled) return Link.dialled(this.connectSocket(alpn))
    if (this.upstream.tls !== undefined) return Link.wrap(this.connectSocket(alpn), tlsOpenEvent)
    const link = Link.connect(this.host, this.port)
    this.#watchOpening(link.socket, 'connect')
    return link
  }

  /** The socket must not be used before it has emitted {@link openEvent}. */
  connectSocket(alpn: readonly string[]): Socket {
    const { host, port, upstream } = this
    this.#alpn = alpn
    const socket =
      this.#dial(alpn) ??
      upstream.tls?.connect(host, port, alpn) ??
      connect({ host, port, noDelay: true })
    this.#watchOpening(socket, this.openEvent)
    return socket
  }

  retire(): void {
    this.isRetired = true
    this.#stopChecks?.()
    this.#recoveryTimer?.cancel()
  }

  sweep(nowMs: number): void {
    for (const pool of Object.values(this.pools)) pool.sweep(nowMs)
    if (!this.isRetired) this.#hostName?.sweep(nowMs, this.connectionCount > 0)
    const isUnused = this.pendingCount === 0 && this.connectionCount === 0
    if (this.isRetired && isUnused) this.#runtime.endpoints.delete(this)
  }

  destroy(): void {
    this.retire()
    this.closeConnections()
  }

  closeConnections(): void {
    for (const pool of Object.values(this.pools)) pool.destroy()
  }

  get #name(): string {
    return `the endpoint ${this.address} of the upstream "${this.upstream.config.name}"`
  }

  #dial(alpn: readonly string[]): Socket | undefined {
    const { dial } = this.#runtime
    return dial && createPlaceholder(dial(this.host, this.port, alpn))
  }

  #updateHealth(): void {
    const isSilent = this.#problems.size > 0 || (this.#isJoining && !this.isChecked)
    if (isSilent === this.health.isSilent) return
    this.health.isSilent = isSilent
    this.#onChange()
  }

  #startChecks(config: HealthCheckConfig, { predecessor, listContracts }: EndpointOptions): void {
    const { host, upstream } = this
    const { tls } = upstream
    const hasResult = predecessor?.isChecked === true && predecessor.#stopChecks !== undefined
    const lastProblem = hasResult ? predecessor.#problems.get('check') : undefined
    if (lastProblem !== undefined) this.#problems.set('check', lastProblem)
    this.isChecked = hasResult
    this.#updateHealth()
    const onResult = (problem: string | undefined): void => {
      this.isChecked = true
      this.setProblem('check', problem)
    }
    const port = config.port || this.port
    const open = async (signal: AbortSignal): Promise<Socket> => {
      const socket = tls!.connect(host, port, [config.check === 'grpc' ? 'h2' : 'http/1.1'])
      signal.addEventListener('abort', () => socket.destroy())
      await once(socket, tlsOpenEvent, { signal })
      return socket
    }
    // Another port is usually a plain one for management.
    const usesTls = config.check === 'https' || (config.check !== 'tcp' && port === this.port)
    const identity = listContracts && new CheckIdentity(this.#runtime.access, listContracts)
    this.#stopChecks = watchHealth(
      this.address,
      { ...config, identity, open: tls !== undefined && usesTls ? open : undefined },
      this.#runtime.clock,
      onResult,
      hasResult ? lastProblem === undefined : undefined,
    )
  }

  /** @param onAccepted is called when the connection shows that the endpoint is healthy. */
  #watchOpening(socket: Socket, openEvent: string, onAccepted?: (open: Socket) => void): void {
    const { connectTimeoutMs } = this.upstream.config
    const timer = this.#runtime.clock.after(connectTimeoutMs, () =>
      // After a pause of this process, the connection may be open although no event has said so.
      setImmediate(() => {
        const step = socket.connecting ? 'connection' : 'TLS handshake'
        if (!hasOpened) socket.destroy(new Error(`no ${step} in ${connectTimeoutMs} ms`))
      }),
    )
    let hasOpened = false
    socket.once(openEvent, (open: Socket = socket) => {
      hasOpened = true
      timer.cancel()
      keepAlive(open)
      this.#hostName?.onConnected(socket.remoteAddress)
      this.#awaitAcceptance(open, () => {
        this.#isRefused = false
        this.#onConnectResult(undefined)
        onAccepted?.(open)
      })
    })
    socket.on('error', (error: OpeningError) => {
      this.#isRefused ||= error.isRefusal === true
      if (!hasOpened || error.isRefusal === true) this.#onConnectResult(messageOf(error))
    })
    socket.once('close', () => timer.cancel())
  }

  /** Calls `accept` when the server has sent something, or has had the time to refuse. */
  #awaitAcceptance(socket: Socket, accept: () => void): void {
    if (!this.#isRefused || socket.bytesRead > 0) return accept()
    const onClose = (): void => {
      timer.cancel()
      if (socket.bytesRead > 0) accept()
    }
    const timer = this.#runtime.clock.after(refusalWaitMs, () => {
      socket.off('close', onClose)
      if (!socket.destroyed) accept()
    })
    socket.once('close', onClose)
  }

  #onConnectResult(error: string | undefined): void {
    this.setProblem('connect', error && `a connection could not be opened: ${error}`)
    if (error === undefined) this.#cancelRecovery()
    else this.#planRecovery()
  }

  #cancelRecovery(): void {
    this.#recoveryTimer?.cancel()
    this.#recoveryTimer = undefined
  }

  #planRecovery(): void {
    if (this.isRetired || this.upstream.config.source.kind === 'original') return
    this.#recoveryTimer ??= this.#runtime.clock.after(recoveryIntervalMs, () =>
      this.#checkRecovery(),
    )
  }

  /** Finds out whether an endpoint that has refused a connection is back, without risking a request. */
  #checkRecovery(): void {
    const { host, port, upstream, openEvent } = this
    const socket =
      this.#dial([]) ??
      (upstream.tls?.connect(host, port, this.#alpn) ?? connect({ host, port })).unref()
    // Until this connection has closed, no other failure starts a timer.
    socket.once('close', () => {
      this.#cancelRecovery()
      if (this.#problems.has('connect')) this.#planRecovery()
    })
    this.#watchOpening(socket, openEvent, (open) => open.destroy())
    socket.once(openEvent, (open: Socket = socket) => open.resume())
  }
}
