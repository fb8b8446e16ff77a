/** The state of a proxy, for operators. It contains no keys and no header values. */
import type { Protocol, RouteAnswer, TextMatch } from '../config/model.ts'
import type { Upstream } from '../upstream/upstream.ts'
import type { Endpoint } from '../upstream/endpoint.ts'
import type { Downstream } from './downstream.ts'
import type { ListenerState } from './listener-state.ts'
import type { RouteStatistics } from './route.ts'
import type { Runtime } from './runtime.ts'

export interface RouteStatus {
  readonly name: string
  readonly listener: string
  /** The conditions, as short text. */
  readonly match: string
  readonly to: readonly { readonly upstream: string; readonly weight: number }[]
  /** Set if the route responds itself; `to` is then empty. */
  readonly answer?: Pick<RouteAnswer, 'kind' | 'status'>
  readonly requestCount: number
  readonly failureCount: number
  /** The message of the last failure that the proxy has caused; empty if there was none. */
  readonly lastFailure: string
}

export interface EndpointStatus {
  readonly upstream: string
  /** The service or destination; empty for static endpoints. */
  readonly service: string
  /** Empty for a service that has no endpoint. */
  readonly address: string
  readonly state: 'healthy' | 'unhealthy' | 'ejected'
  readonly problem: string
  readonly weight: number
  readonly pendingCount: number
  readonly connectionCount: number
}

export interface ProxyStatus {
  readonly connectionCounts: Readonly<Partial<Record<Protocol | 'unknown', number>>>
  readonly pendingCount: number
  readonly routes: readonly RouteStatus[]
  readonly endpoints: readonly EndpointStatus[]
  /** The lines of access logs that were lost; absent if there are none. */
  readonly droppedLogLines?: number
}

export function describeProxy(
  runtime: Runtime<Downstream, Endpoint>,
  listeners: readonly ListenerState[],
  upstreams: readonly Upstream[],
): ProxyStatus {
  const connectionCounts: Partial<Record<Protocol | 'unknown', number>> = {}
  for (const { protocol = 'unknown' } of runtime.connections) {
    connectionCounts[protocol] = (connectionCounts[protocol] ?? 0) + 1
  }
  return {
    connectionCounts,
    pendingCount: runtime.pendingCount,
    routes: listeners.flatMap(describeRoutes),
    endpoints: upstreams.flatMap(describeEndpoints),
    ...(runtime.droppedLogLines && { droppedLogLines: runtime.droppedLogLines }),
  }
}

function describeRoutes({
  config: { name: listener },
  routes,
  unrouted,
}: ListenerState): RouteStatus[] {
  const described = routes.map(({ config: { name, match, clients, to, answer }, statistics }) => {
    const { headers = {}, ...fields } = match
    const conditions = [
      ...Object.entries(fields).flatMap(([field, value]) =>
        value ? `${field} ${describeCondition(value)}` : [],
      ),
      ...Object.keys(headers).map((header) => `header ${header}`),
      ...(clients === undefined ? [] : ['client address']),
    ]
    const own = answer && { answer: { kind: answer.kind, status: answer.status } }
    return { name, listener, match: conditions.join(', '), to, ...own, ...countsOf(statistics) }
  })
  if (unrouted.requestCount === 0) return described
  return [
    ...described,
    { name: `${listener}/unrouted`, listener, match: '', to: [], ...countsOf(unrouted) },
  ]
}

function describeCondition(value: TextMatch | readonly Protocol[]): string {
  if (typeof value === 'string') return value
  if ('prefix' in value) return `${value.prefix}*`
  return 'regex' in value ? `~ ${value.regex}` : value.join(' or ')
}

function countsOf({ requestCount, failureCount, lastFailure }: RouteStatistics) {
  return { requestCount, failureCount, lastFailure: lastFailure?.message ?? '' }
}

function describeEndpoints({ config, clusters }: Upstream): EndpointStatus[] {
  return clusters.flatMap(({ name: service, members, isResolved }): EndpointStatus[] => {
    const names = { upstream: config.name, service }
    if (members.length === 0) {
      const problem = isResolved
        ? 'the registry lists no endpoint'
        : 'the registry has not answered'
      return [
        {
          ...names,
          address: '',
          state: 'unhealthy',
          problem,
          weight: 0,
          pendingCount: 0,
          connectionCount: 0,
        },
      ]
    }
    return members.map(({ endpoint, attributes: { weight } }) => {
      const { address, problem, outlierProblem, pendingCount, connectionCount } = endpoint
      const state = problem ? 'unhealthy' : outlierProblem ? 'ejected' : 'healthy'
      return {
        ...names,
        address,
        state,
        problem: problem ?? outlierProblem ?? '',
        weight,
        pendingCount,
        connectionCount,
      }
    })
  })
}
