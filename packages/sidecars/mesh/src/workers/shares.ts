/** Divides the limits of a sidecar among its threads, and adds their statuses up. */
import type { MeshConfig } from '../config/model.ts'
import { badConfig } from '../errors.ts'
import type { ProxyStatus } from '../proxy/status.ts'

/**
 * Returns the configuration of one thread. It has no rules, because the main thread applies them.
 * @throws SETTEE_MESH_BAD_CONFIG if a limit is too small to be divided.
 */
export function divideConfig(config: MeshConfig, workerCount: number): MeshConfig {
  const { limits } = config
  const divide = (name: string, total: number, minShare = 1): number => {
    if (total >= minShare * workerCount) return Math.floor(total / workerCount)
    throw badConfig(
      `${name} is ${total}, but each of the ${workerCount} workers needs at least ${minShare}; raise it, or lower --workers`,
    )
  }
  return {
    ...config,
    rules: undefined,
    limits: {
      ...limits,
      maxConnections: divide('limits.maxConnections', limits.maxConnections),
      maxHeldBytes: divide('limits.maxHeldBytes', limits.maxHeldBytes, limits.maxFrameBytes),
    },
    listeners: config.listeners.map((listener) => ({
      ...listener,
      accessLogs: listener.accessLogs?.map((log) => ({
        ...log,
        maxBufferBytes: divide('maxBufferBytes of an access log', log.maxBufferBytes),
      })),
    })),
    upstreams: config.upstreams.map((one) => {
      const name = `maxPendingRequests of the upstream "${one.name}"`
      return { ...one, maxPendingRequests: divide(name, one.maxPendingRequests) }
    }),
  }
}

export function sumOf<Key extends string>(items: readonly Record<Key, number>[], key: Key): number {
  return items.reduce((sum, item) => sum + item[key], 0)
}

/** An endpoint has a problem if it has one in any thread. */
export function mergeStatuses(all: readonly ProxyStatus[]): ProxyStatus {
  const connectionCounts: Record<string, number> = {}
  for (const [protocol, count] of all.flatMap((one) => Object.entries(one.connectionCounts))) {
    connectionCounts[protocol] = (connectionCounts[protocol] ?? 0) + count
  }
  const routes = Map.groupBy(
    all.flatMap((one) => one.routes),
    ({ name }) => name,
  )
  const endpoints = Map.groupBy(
    all.flatMap((one) => one.endpoints),
    ({ upstream, service, address }) => JSON.stringify([upstream, service, address]),
  )
  const droppedLogLines = all.reduce((sum, one) => sum + (one.droppedLogLines ?? 0), 0)
  return {
    connectionCounts,
    ...(droppedLogLines > 0 && { droppedLogLines }),
    pendingCount: sumOf(all, 'pendingCount'),
    routes: Array.from(routes.values(), (same) => ({
      ...(same.find(({ lastFailure }) => lastFailure !== '') ?? same[0]!),
      requestCount: sumOf(same, 'requestCount'),
      failureCount: sumOf(same, 'failureCount'),
    })),
    endpoints: Array.from(endpoints.values(), (same) => ({
      ...(same.find(({ state }) => state !== 'healthy') ?? same[0]!),
      pendingCount: sumOf(same, 'pendingCount'),
      connectionCount: sumOf(same, 'connectionCount'),
    })),
  }
}
