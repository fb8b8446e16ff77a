/**
 * The proxy of one thread. It serves the connections that it is given, under a configuration that
 * can be replaced while they are open. It owns no listening socket.
 */
import type { Socket } from 'node:net'
import { sleep, type Timer } from '@settee/kit/internal'
import type { MeshConfig } from '../config/model.ts'
import { metrics } from '../metrics.ts'
import { Link } from '../net/link.ts'
import { Endpoint } from '../upstream/endpoint.ts'
import { Upstream } from '../upstream/upstream.ts'
import { callersOf, createAccessControl } from './access-control.ts'
import { serveConnection } from './detection.ts'
import type { Downstream } from './downstream.ts'
import type { Source } from './listener-state.ts'
import { ListenerState } from './listener-state.ts'
import { prepareConfig, type Prepared } from './preparation.ts'
import { serverOf } from './protocols.ts'
import { Route, RouteStatistics } from './route.ts'
import { Runtime } from './runtime.ts'
import type { ProxyOptions } from './options.ts'
import { describeProxy, type ProxyStatus } from './status.ts'

/** An accepted connection, as plain data. */
export interface Arrival extends Pick<Source, 'peer' | 'tls'> {
  /** The name of the listener. */
  readonly listener: string
  readonly remoteAddress: string
  /** As in `MeshRequest`. */
  readonly destination: string
}

const sweepIntervalMs = 1000
const drainPollMs = 20

export class MeshProxy {
  readonly runtime: Runtime<Downstream, Endpoint>
  /** By name. */
  listeners: ReadonlyMap<string, ListenerState> = new Map()
  /** By name. */
  upstreams: ReadonlyMap<string, Upstream> = new Map()
  #prepared: Prepared | undefined
  #sweepTimer: Timer
  readonly #stopWatchingAccess: () => void

  constructor(options: ProxyOptions) {
    const runtime = (this.runtime = new Runtime<Downstream, Endpoint>(options))
    this.#sweepTimer = runtime.clock.after(sweepIntervalMs, this.#sweep)
    this.#stopWatchingAccess = runtime.access.onChange(() => this.#onAccessChange())
    metrics.register(runtime.meter, {
      settee_mesh_connections: () => runtime.connections.size,
      settee_mesh_pending_requests: () => runtime.pendingCount,
    })
  }

  /**
   * Checks a configuration without any effect, and returns the function that puts it into force.
   * That function cannot fail. Running requests finish under the previous configuration.
   * @throws SETTEE_MESH_BAD_CONFIG.
   */
  async prepare(config: MeshConfig): Promise<() => void> {
    const prepared = await prepareConfig(config, this.runtime, this.#prepared)
    return () => this.#apply(config, prepared)
  }

  /** Takes a paused socket, or a descriptor. Only a descriptor can later move to another process. */
  accept(socket: Socket | number, { listener: name, ...origin }: Arrival): void {
    const link = typeof socket === 'number' ? Link.open(socket) : Link.wrap(socket)
    const listener = this.listeners.get(name)
    const { connections, limits } = this.runtime
    if (listener !== undefined && connections.size < limits.maxConnections) {
      return serveConnection(link, { ...origin, listener })
    }
    listener?.reportRefusal(
      origin,
      `${limits.maxConnections} connections are open (limits.maxConnections)`,
    )
    link.destroy()
  }

  hasConnections(listenerNames: readonly string[]): boolean | Promise<boolean> {
    const { connections } = this.runtime
    return connections
      .values()
      .some(({ source }) => listenerNames.includes(source.listener.config.name))
  }

  status(): ProxyStatus | Promise<ProxyStatus> {
    return describeProxy(this.runtime, [...this.listeners.values()], [...this.upstreams.values()])
  }

  /**
   * Drains the connections of the named listeners, or else all. Resolves to false if some were
   * still in use after `timeoutMs`; those are closed.
   */
  async drain(
    listenerNames?: readonly string[],
    timeoutMs: number = this.runtime.limits.drainTimeoutMs,
  ): Promise<boolean> {
    const isDrained = await this.#drainConnections(listenerNames, timeoutMs)
    if (listenerNames === undefined) await this.runtime.finishLogs?.()
    return isDrained
  }

  async #drainConnections(
    listenerNames: readonly string[] | undefined,
    timeoutMs: number,
  ): Promise<boolean> {
    const { runtime } = this
    const { clock, connections } = runtime
    const endMs = clock.monotonic() + timeoutMs
    const asked = new WeakSet<object>()
    const isIdle = (): boolean =>
      runtime.pendingCount === 0 && !runtime.endpoints.values().some((one) => one.hasUnsent)
    if (listenerNames === undefined) runtime.isDraining = true
    for (;;) {
      const open = [...connections].filter(
        ({ source }) => listenerNames?.includes(source.listener.config.name) ?? true,
      )
      if (open.length === 0 && (listenerNames !== undefined || isIdle())) return true
      if (clock.monotonic() >= endMs) {
        for (const connection of open) connection.destroy()
        return false
      }
      for (const connection of open) {
        if (!asked.has(connection)) connection.drain()
        asked.add(connection)
      }
      await sleep(drainPollMs, clock)
    }
  }

  /** Closes all connections at once. */
  close(): void {
    this.#sweepTimer.cancel()
    this.#stopWatchingAccess()
    for (const filter of this.#prepared?.wasmFilters.keys() ?? []) filter.retire()
    for (const connection of this.runtime.connections) connection.destroy()
    for (const upstream of this.upstreams.values()) upstream.close()
    for (const endpoint of this.runtime.endpoints) endpoint.destroy()
    void this.runtime.finishLogs?.()
  }

  #apply(config: MeshConfig, prepared: Prepared): void {
    const { runtime } = this
    const oldUpstreams = [...this.upstreams.values()]
    const oldListeners = [...this.listeners.values()]
    const oldRoutes = oldListeners.flatMap(({ routes }) => routes)
    const statistics = new Map(oldRoutes.map((route) => [route.config.name, route.statistics]))
    for (const filter of this.#prepared?.wasmFilters.keys() ?? [])
      if (!prepared.wasmFilters.has(filter)) filter.retire()
    this.#prepared = prepared
    runtime.limits = config.limits
    runtime.tracing = config.tracing
    runtime.addsProofs = config.application?.outbound !== undefined
    const upstreams = config.upstreams.map((one) => {
      const known = this.upstreams.get(one.name)
      const tls = prepared.connectors.get(one.name)
      return known?.reconfigure(one, tls) === true ? known : new Upstream(one, runtime, tls)
    })
    this.upstreams = new Map(upstreams.map((upstream) => [upstream.config.name, upstream]))
    // Connections stay with the address of their listener, even if the listener is renamed.
    const listeners = config.listeners.map((one): ListenerState => {
      const known = oldListeners.find((old) => addressKeyOf(old.config) === addressKeyOf(one))
      const listener = known ?? new ListenerState(runtime, one, serverOf)
      const routes = one.routes.map((route) => {
        const counts = statistics.get(route.name) ?? new RouteStatistics(runtime.meter, route.name)
        return new Route(route, this.upstreams, counts, prepared.guards)
      })
      listener.accessControl = createAccessControl(one.name, config.application, runtime)
      return Object.assign(listener, { config: one, routes }, prepared.listeners.get(one.name))
    })
    this.listeners = new Map(listeners.map((listener) => [listener.config.name, listener]))
    for (const [filter, listener] of prepared.wasmFilters) filter.activate(listener, this.upstreams)
    for (const upstream of oldUpstreams) if (!upstreams.includes(upstream)) upstream.close()
    for (const connection of runtime.connections) {
      const { source, protocol } = connection
      const isOutdated = protocol !== undefined && !source.listener.stillAccepts(source)
      if (isOutdated || !listeners.includes(source.listener)) connection.drain()
    }
  }

  #onAccessChange(): void {
    const { runtime } = this
    runtime.accessVersion++
    for (const connection of runtime.connections) {
      const { source, link } = connection
      // A frozen connection may already belong to a successor, which checks each request itself.
      if (link?.isFrozen === true || !callersOf(source).isRevoked(runtime.access)) continue
      source.listener.reportRefusal(source, 'its certificate or token has been revoked')
      connection.destroy()
    }
  }

  readonly #sweep = (): void => {
    const { clock, connections, endpoints } = this.runtime
    const nowMs = clock.monotonic()
    this.#sweepTimer = clock.after(sweepIntervalMs, this.#sweep)
    let incompleteBytes = 0
    for (const connection of connections) {
      if (!connection.link?.isFrozen) this.#sweepOne(connection, nowMs)
      incompleteBytes += connection.incompleteBytes ?? 0
    }
    this.#limitIncomplete(incompleteBytes)
    for (const upstream of this.upstreams.values()) upstream.sweep(nowMs)
    for (const endpoint of endpoints) this.#sweepOne(endpoint, nowMs)
  }

  #sweepOne(owner: Downstream | Endpoint, nowMs: number): void {
    try {
      owner.sweep(nowMs)
    } catch (error) {
      this.runtime.reportBug(error)
      if (owner instanceof Endpoint) owner.closeConnections()
      else owner.destroy()
    }
  }

  /** Each incomplete head or frame is small, but those of all connections together need not be. */
  #limitIncomplete(totalBytes: number): void {
    const { connections, limits } = this.runtime
    let excessBytes = totalBytes - limits.maxHeldBytes
    if (excessBytes <= 0) return
    const reason = `the incomplete messages of all clients exceed ${limits.maxHeldBytes} bytes (limits.maxHeldBytes)`
    const sizeOf = ({ incompleteBytes = 0 }: Downstream): number => incompleteBytes
    for (const connection of [...connections].toSorted((a, b) => sizeOf(b) - sizeOf(a))) {
      if (excessBytes <= 0) return
      excessBytes -= sizeOf(connection)
      connection.source.listener.reportRefusal(connection.source, reason)
      connection.destroy()
    }
  }
}

/** Identifies a listening socket across configurations and processes. */
export function addressKeyOf(listener: { name: string; host: string; port: number }): string {
  const { name, host, port } = listener
  return port === 0 ? `${host} 0 ${name}` : `${host} ${port}`
}
