/** Translates a router configuration of MOSN to the routes of one listener. */
import { quote } from '../../core/failure.ts'
import { advise, type Field } from '../field.ts'
import { defaultRetry, type Protocol, type RouteAnswer, type RouteConfig } from '../model.ts'
import type { UpstreamConfig } from '../model.ts'
import { formatProtocols, readHeaderValue } from '../routes.ts'
import { translateAnswer, translateResponseHeaders } from './answers.ts'
import { translateDomains, translateMatch } from './matches.ts'
import type { StreamFilters } from './stream-filters.ts'
import { isZero, readGoDuration, type Translation } from './translation.ts'

export interface RouterScope extends Omit<StreamFilters, 'filters'> {
  readonly mosn: Translation
  readonly listener: string
  readonly protocols: readonly Protocol[]
  readonly upstreams: readonly UpstreamConfig[]
}

/** MOSN repeats a request three times by default. */
export const mosnAttempts = 4

export function translateRouter(router: Field, scope: RouterScope): RouteConfig[] {
  const { listener, protocols, refusedClients: clients } = scope
  const routes = translateVirtualHosts(router, scope)
  if (clients === undefined) return routes
  const refusal = answerWith({ kind: 'respond', status: 403, body: '' })
  return [{ name: `${listener}/ip_access`, match: { protocols }, clients, ...refusal }, ...routes]
}

function translateVirtualHosts(router: Field, scope: RouterScope): RouteConfig[] {
  const { mosn, listener, protocols, pathLimits } = scope
  const virtualHosts = router.get('virtual_hosts').list()
  const hosts = translateDomains(virtualHosts, mosn)
  const labels = virtualHosts.map((one) => one.get('name').text(''))
  const routerChanges = translateHeaderChanges(router, mosn)
  return virtualHosts.flatMap((virtualHost, at) => {
    const label =
      labels[at] !== '' && labels.indexOf(labels[at]!) === at ? labels[at] : `#${at + 1}`
    const outerChanges = { ...translateHeaderChanges(virtualHost, mosn), ...routerChanges }
    const routes = virtualHost.get('routers').list()
    return routes.flatMap((route, index) => {
      const name = `${listener}/${label}/${index + 1}`
      const answer = translateAnswer(route, virtualHost, mosn)
      const action = answer ? answerWith(answer) : translateAction(route, scope)
      const setHeaders = answer
        ? undefined
        : { ...translateHeaderChanges(route.get('route'), mosn), ...outerChanges }
      const levels = [route.get('route'), virtualHost, router]
      const responseHeaders = translateResponseHeaders(levels, mosn)
      const matches = translateMatch(route.get('match'), protocols, mosn).filter(
        (match) => match.protocols!.length > 0,
      )
      const servesCalls = matches.some((match) =>
        match.protocols!.some((one) => !one.startsWith('http')),
      )
      if (servesCalls && responseHeaders !== undefined)
        mosn.reject(route, 'changes the headers of Bolt or Dubbo responses, which is not supported')
      if (servesCalls && answer !== undefined)
        mosn.differ(
          'a route that answers itself gives calls the error SETTEE_MESH_ROUTE_REFUSED, except that 200 is a success in Bolt',
        )
      return matches.map((match, count) => ({
        name: count === 0 ? name : `${name}/${formatProtocols(match.protocols!)}`,
        match: { ...match, host: hosts[at] },
        ...action,
        setHeaders,
        responseHeaders,
        pathLimits,
      }))
    })
  })
}

export function findCluster(field: Field, { mosn, upstreams }: RouterScope): string {
  const [name, names] = [field.text(''), upstreams.map((one) => one.name)]
  if (!names.includes(name))
    mosn.reject(field, `must name a cluster, but is ${quote(name)}; ${advise(name, names)}`)
  return name
}

function answerWith(answer: RouteAnswer): Omit<RouteConfig, 'name' | 'match'> {
  return { to: [], timeoutMs: 0, retry: defaultRetry, answer }
}

function translateAction(route: Field, scope: RouterScope): Omit<RouteConfig, 'name' | 'match'> {
  const { mosn } = scope
  const action = route.get('route')
  const to = translateTargets(route, scope)
  const policy = action.get('retry_policy')
  mosn.skip(policy, 'retry_timeout', 'status_codes')
  if (policy.get('retry_on').boolean(false) || !isZero(policy.get('retry_timeout').value)) {
    mosn.differ(
      'retry_on, retry_timeout and status_codes are not applied: a request is repeated only if it cannot have been executed, because a second execution could move money twice',
    )
  }
  const retryCount = policy.get('num_retries').integer(0, 2 ** 32, 0)
  const attempts = retryCount === 0 ? mosnAttempts : Math.min(retryCount + 1, 10)
  const mirror = route.get('request_mirror_policies')
  const [hashPolicy] = action.get('hash_policy').list()
  const hashHeader = hashPolicy?.get('header').optional((one) => one.get('key').nonEmptyText())
  const hasPrefix = route.get('match').get('prefix').text('') !== ''
  return {
    to,
    timeoutMs: readGoDuration(action.get('timeout'), 0),
    retry: { attempts, isIdempotent: false, attemptTimeoutMs: 0 },
    mirror: isZero(mirror.value) ? undefined : translateMirror(mirror, scope),
    hashHeader,
    rewritePrefix: (hasPrefix && action.get('prefix_rewrite').text('')) || undefined,
  }
}

function translateMirror(mirror: Field, scope: RouterScope): RouteConfig['mirror'] {
  const percent = Math.min(mirror.get('percent').integer(0, 2 ** 32, 0), 100)
  const upstream = findCluster(mirror.get('cluster'), scope)
  scope.mosn.differ(
    scope.hasMirrorFilter
      ? 'a request with an xid is never mirrored'
      : `as in MOSN, the listener "${scope.listener}" does not mirror, because it has no stream filter "mirror"`,
  )
  return scope.hasMirrorFilter ? { upstream, percent } : undefined
}

function translateTargets(route: Field, scope: RouterScope): RouteConfig['to'] {
  const action = route.get('route')
  const [name, weighted] = [action.get('cluster_name'), action.get('weighted_clusters')]
  const targets = weighted.list().map((one) => ({
    upstream: findCluster(one.get('cluster').get('name'), scope),
    weight: one
      .get('cluster')
      .get('weight')
      .integer(0, 2 ** 32, 0),
  }))
  if (targets.some(({ weight }) => weight > 0)) return targets
  if (targets.length > 0) scope.mosn.reject(weighted, 'needs a weight above 0')
  else if (name.text('') === '') scope.mosn.reject(name, 'is missing; a route must name a cluster')
  else return [{ upstream: findCluster(name, scope), weight: 1 }]
  return []
}

function translateHeaderChanges(parent: Field, mosn: Translation): Record<string, string | null> {
  const changes = new Map<string, string | null>()
  for (const option of parent.get('request_headers_to_add').list()) {
    const header = option.get('header')
    const name = header.get('key').text().toLowerCase()
    const value = readHeaderValue(header.get('value'), name)!
    if (option.get('append').boolean(true))
      mosn.reject(option, 'appends to a header, which is not supported; set "append" to false')
    if (/^%.+%$/.test(value)) mosn.reject(option, 'uses a variable, which is not supported')
    changes.set(name, value)
  }
  for (const field of parent.get('request_headers_to_remove').list()) {
    readHeaderValue(field, field.text())
    changes.set(field.text().toLowerCase(), null)
  }
  return Object.fromEntries(changes)
}
