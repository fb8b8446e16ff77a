/** Reads the routes of one listener. */
import { isFields, messageOf } from '@settee/kit/internal'
import { quote } from '../core/failure.ts'
import { readAnswer, readResponseHeaders } from './answers.ts'
import { advise, type Field } from './field.ts'
import { defaultRetry } from './model.ts'
import type { ListenerConfig, Protocol, RetryConfig, RouteConfig, RouteMatch } from './model.ts'
import type { TextMatch, UpstreamConfig } from './model.ts'

/** What the routes of a listener depend on. */
export interface RouteScope {
  readonly listener: Pick<ListenerConfig, 'name' | 'protocols' | 'intercept'>
  readonly upstreams: readonly UpstreamConfig[]
  /** The names of the routes that have been read, on all listeners. */
  readonly routeNames: Set<string>
}

/** By the name that users write. */
const protocolNames = {
  bolt: 'bolt',
  dubbo: 'dubbo',
  http: 'http1',
  grpc: 'http2',
  tcp: 'tcp',
} as const
type WrittenProtocol = keyof typeof protocolNames

const withHeaders: readonly Protocol[] = ['bolt', 'dubbo', 'http1', 'http2']
const withPath: readonly Protocol[] = ['http1', 'http2']
/** Each condition on a text, with the protocols whose requests have that text. */
const conditions = {
  service: ['bolt', 'dubbo', 'http2'],
  method: withHeaders,
  host: withPath,
  path: withPath,
  tag: withHeaders,
  destination: [...withHeaders, 'tcp'],
} as const satisfies Record<string, readonly Protocol[]>
const lowerCaseMethod = /^(get|head|post|put|patch|delete|options)$/
const conditionNames = Object.keys(conditions) as (keyof typeof conditions)[]
const forwardingNames = ['to', 'timeoutMs', 'retry', 'mirror', 'hashHeader', 'setHeaders'] as const
const actionNames = [...forwardingNames, 'respond', 'redirect', 'responseHeaders'] as const
const routeKeys = [
  ...conditionNames,
  ...actionNames,
  ...(['name', 'protocols', 'headers', 'rewritePrefix'] as const),
]
/** The keys with which a listener describes its last route, which matches every request. */
export const defaultRouteKeys: readonly (typeof actionNames)[number][] = actionNames

export function formatProtocols(protocols: readonly Protocol[]): string {
  const entries = Object.entries(protocolNames).filter(([, one]) => protocols.includes(one))
  return entries.map(([written]) => written).join(', ')
}

/** The protocols of a listener whose requests have all the texts that the conditions name. */
export function protocolsOf(match: RouteMatch, served: readonly Protocol[]): Protocol[] {
  const needed = conditionNames.filter((key) => match[key] !== undefined)
  const lists: (readonly Protocol[])[] = needed.map((key) => conditions[key])
  if (match.headers !== undefined) lists.push(withHeaders)
  return (match.protocols ?? served).filter((one) => lists.every((list) => list.includes(one)))
}

export function readProtocols(field: Field): Protocol[] | undefined {
  const choices = Object.keys(protocolNames) as WrittenProtocol[]
  const protocols = field.list().map((one) => protocolNames[one.oneOf(choices)])
  if (field.isSet && protocols.length === 0) field.refuse('must name at least one protocol')
  return field.isSet ? [...new Set(protocols)] : undefined
}

export function readRoutes(listener: Field, scope: RouteScope): RouteConfig[] {
  const routes: RouteConfig[] = []
  const lastAction = ['to', 'respond', 'redirect']
    .map((key) => listener.get(key))
    .find(({ isSet }) => isSet)
  const add = (field: Field, match: RouteMatch, name?: string): void => {
    const earlier = routes.find((route) => covers(route.match, match, scope.listener.protocols))
    if (earlier !== undefined) {
      const subject = field === listener ? lastAction! : field
      subject.refuseIfSet(`the earlier route "${earlier.name}" takes all its requests`)
    }
    const route = readAction(field, match, name ?? nameOf(match, scope.listener.name), scope)
    if (scope.routeNames.has(route.name) || route.name.endsWith('/unrouted'))
      field.refuse(`has the name "${route.name}", which is taken; give it another with "name"`)
    scope.routeNames.add(route.name)
    routes.push(route)
  }
  for (const field of listener.get('routes').list()) {
    const name = field.keys(routeKeys).name.optional((one) => one.name())
    add(field, readMatch(field, scope), name)
  }
  if (lastAction !== undefined) add(listener, {})
  else for (const key of actionNames) listener.get(key).refuseIfSet('the listener has no "to"')
  if (routes.length === 0) listener.refuse('needs "to" with the name of an upstream, or "routes"')
  return routes
}

/**
 * The name depends only on the conditions, so that metrics and rules survive a change of the order
 * or the weights. It omits the values of headers, which may be secret.
 */
function nameOf(match: RouteMatch, listener: string): string {
  const texts = conditionNames.flatMap((key) => match[key] ?? [])
  const parts = [
    ...(match.protocols ? [formatProtocols(match.protocols).replaceAll(' ', '')] : []),
    ...texts.map((one) =>
      typeof one === 'string' ? one : 'prefix' in one ? `${one.prefix}*` : one.regex,
    ),
    ...Object.keys(match.headers ?? {}).toSorted(),
  ]
  const name = `${listener}/${parts.join('/') || 'default'}`
  return name.replaceAll(/\/+/g, '/').slice(0, 400)
}

function readMatch(route: Field, { listener }: RouteScope): RouteMatch {
  const protocols = readProtocols(route.get('protocols'))
  if (protocols?.some((one) => !listener.protocols.includes(one))) {
    const served = formatProtocols(listener.protocols)
    route.get('protocols').refuse(`must be among those of the listener: ${served}`)
  }
  if (listener.intercept === undefined)
    route.get('destination').refuseIfSet('the listener has no "intercept"')
  const match: { -readonly [Key in keyof RouteMatch]: RouteMatch[Key] } = {}
  if (protocols !== undefined) match.protocols = protocols
  for (const key of conditionNames) {
    const field = route.get(key)
    if (!field.isSet) continue
    needProtocol(field, conditions[key], protocols ?? listener.protocols)
    const wanted = (match[key] = readTextMatch(field))
    const text = typeof wanted === 'string' ? wanted : 'prefix' in wanted ? wanted.prefix : ''
    if (text.includes('*'))
      field.refuse('has a "*", which is no wildcard; use {prefix: TEXT} or {regex: PATTERN}')
    if (key === 'host' && /\p{Lu}|^[^:]*:\d+$/u.test(text))
      field.refuse('would never match; write the host in lower case, without a port')
    if (key === 'path' && /^[^/]|\?/.test(text))
      field.refuse('would never match; a path begins with "/" and has no query')
  }
  checkMethod(route.get('method'), match, protocolsOf(match, listener.protocols))
  const headers = route.get('headers')
  needProtocol(headers, withHeaders, protocols ?? listener.protocols)
  if (headers.entries().length === 0) return match
  const entries = headers.entries().map((one) => [one.key, readTextMatch(one)] as const)
  return { ...match, headers: Object.fromEntries(entries) }
}

function checkMethod(field: Field, { method }: RouteMatch, served: readonly Protocol[]): void {
  const isForHttp = served.includes('http1') && served.every((one) => withPath.includes(one))
  if (isForHttp && typeof method === 'string' && lowerCaseMethod.test(method))
    field.refuse('would match no HTTP request; write it in upper case, or set protocols: grpc')
}

function needProtocol(field: Field, needed: readonly Protocol[], actual: readonly Protocol[]) {
  if (actual.some((one) => needed.includes(one))) return
  const reason = `it applies to ${formatProtocols(needed)}, but the route serves ${formatProtocols(actual)}`
  field.refuseIfSet(reason)
}

function readTextMatch(field: Field): TextMatch {
  if (!isFields(field.value)) return field.text()
  const { prefix, regex } = field.keys(['prefix', 'regex'])
  if (prefix.isSet === regex.isSet) field.refuse('needs either "prefix" or "regex"')
  return prefix.isSet ? { prefix: prefix.text() } : { regex: readRegex(regex) }
}

export function readRegex(field: Field, pattern: string = field.text()): string {
  try {
    RegExp(pattern)
  } catch (error) {
    field.refuse(`is invalid: ${messageOf(error)}`)
  }
  return pattern
}

/** Whether `earlier` certainly matches each request that `later` matches. */
function covers(earlier: RouteMatch, later: RouteMatch, all: readonly Protocol[]): boolean {
  const coversText = (wide?: TextMatch, narrow?: TextMatch, isService = false): boolean => {
    if (wide === undefined || narrow === undefined) return wide === undefined
    if (JSON.stringify(wide) === JSON.stringify(narrow)) return true
    const start = typeof narrow === 'string' ? narrow : 'prefix' in narrow ? narrow.prefix : ''
    if (typeof wide !== 'string') return 'prefix' in wide && start.startsWith(wide.prefix)
    return isService && !wide.includes(':') && start.startsWith(`${wide}:`)
  }
  const headers = new Map(Object.entries(later.headers ?? {}))
  return (
    (later.protocols ?? all).every((one) => (earlier.protocols ?? all).includes(one)) &&
    conditionNames.every((key) => coversText(earlier[key], later[key], key === 'service')) &&
    Object.entries(earlier.headers ?? {}).every(([key, one]) => coversText(one, headers.get(key)))
  )
}

function readAction(route: Field, match: RouteMatch, name: string, scope: RouteScope): RouteConfig {
  const served = protocolsOf(match, scope.listener.protocols)
  needProtocol(route.get('responseHeaders'), withPath, served)
  const responseHeaders = route.get('responseHeaders').optional(readResponseHeaders)
  const answer = readAnswer(route, match)
  if (answer === undefined)
    return {
      ...readForwarding(route, match, name, scope),
      ...(responseHeaders && { responseHeaders }),
    }
  for (const key of [...forwardingNames, 'rewritePrefix'])
    route.get(key).refuseIfSet(`the route has "${answer.kind}", and forwards nothing`)
  const unfit = served.filter(
    (one) => !(answer.status < 400 ? withPath : withHeaders).includes(one),
  )
  if (unfit.length > 0) {
    const reason = unfit.includes('tcp')
      ? 'plain TCP has no responses'
      : 'a call can only be refused, with a status from 400'
    route
      .get(answer.kind)
      .refuse(
        `cannot apply to ${formatProtocols(unfit)}, because ${reason}; limit the route with "protocols" or "path"`,
      )
  }
  return { name, match, to: [], timeoutMs: 0, retry: defaultRetry, answer, responseHeaders }
}

function readForwarding(
  route: Field,
  match: RouteMatch,
  name: string,
  scope: RouteScope,
): RouteConfig {
  const protocols = match.protocols ?? scope.listener.protocols
  for (const key of ['mirror', 'hashHeader', 'setHeaders'])
    needProtocol(route.get(key), withHeaders, protocols)
  const to = readTargets(route.get('to'), scope)
  const timeoutMs = route.get('timeoutMs').durationMs(0, 0)
  const hashHeader = route.get('hashHeader')
  const hashing = scope.upstreams.find(
    (one) => one.balancing === 'consistentHash' && to.some(({ upstream }) => upstream === one.name),
  )
  if (hashing === undefined) hashHeader.refuseIfSet('no upstream of the route has consistentHash')
  else if (!hashHeader.isSet)
    route.refuse(`needs "hashHeader", because the upstream "${hashing.name}" has consistentHash`)
  const rewrite = route.get('rewritePrefix')
  if (typeof match.path !== 'object' || !('prefix' in match.path))
    rewrite.refuseIfSet('the route has no path: {prefix: TEXT}')
  if (!rewrite.text('/').startsWith('/')) rewrite.refuse('must begin with "/"')
  return {
    name,
    match,
    to,
    timeoutMs,
    retry: readRetry(route.get('retry'), timeoutMs, protocols),
    mirror: route.get('mirror').section((field) => readMirror(field, to, scope)),
    hashHeader: hashHeader.optional((field) => field.nonEmptyText()),
    setHeaders: route.get('setHeaders').optional(readHeaderChanges),
    rewritePrefix: rewrite.optional((field) => field.text()),
  }
}

function readUpstreamName(field: Field, name: string, { upstreams, listener }: RouteScope): string {
  const upstream = upstreams.find((one) => one.name === name)
  if (upstream === undefined) {
    const names = upstreams.map((one) => one.name)
    field.refuse(`names ${quote(name)}, which is not in "upstreams"; ${advise(name, names)}`)
  }
  if (upstream.source.kind === 'original' && listener.intercept === undefined)
    field.refuse(`names "${name}", which needs a listener with "intercept"`)
  return name
}

function readTargets(field: Field, scope: RouteScope): RouteConfig['to'] {
  if (!field.isSet) field.refuse('is missing; name an upstream, or write "respond" or "redirect"')
  if (!isFields(field.value))
    return [{ upstream: readUpstreamName(field, field.text(), scope), weight: 1 }]
  const targets = field.entries().map((one) => ({
    upstream: readUpstreamName(one, one.key, scope),
    weight: one.number(0, 1_000_000),
  }))
  if (!targets.some(({ weight }) => weight > 0)) field.refuse('needs a weight above 0')
  return targets
}

function readRetry(field: Field, timeoutMs: number, protocols: readonly Protocol[]): RetryConfig {
  const keys = field.keys(['attempts', 'idempotent', 'attemptTimeoutMs'])
  const retry = {
    attempts: keys.attempts.integer(1, 10, defaultRetry.attempts),
    isIdempotent: keys.idempotent.boolean(defaultRetry.isIdempotent),
    attemptTimeoutMs: keys.attemptTimeoutMs.durationMs(0, defaultRetry.attemptTimeoutMs),
  }
  if (retry.isIdempotent) needProtocol(keys.idempotent, withHeaders, protocols)
  if (retry.isIdempotent && retry.attempts === 1) keys.idempotent.refuseIfSet('"attempts" is 1')
  if (retry.attemptTimeoutMs === 0) return retry
  if (!retry.isIdempotent) keys.attemptTimeoutMs.refuseIfSet('the route is not idempotent')
  if (timeoutMs > 0 && retry.attemptTimeoutMs >= timeoutMs)
    keys.attemptTimeoutMs.refuseIfSet('it is not below the timeoutMs of the route')
  return retry
}

function readMirror(field: Field, to: RouteConfig['to'], scope: RouteScope): RouteConfig['mirror'] {
  const keys = isFields(field.value) ? field.keys(['to', 'percent']) : undefined
  const target = keys?.to ?? field
  const upstream = readUpstreamName(target, target.text(), scope)
  if (to.some((one) => one.upstream === upstream && one.weight > 0))
    target.refuse(`names "${upstream}", which is also in "to" and would execute requests twice`)
  return { upstream, percent: keys?.percent.number(0, 100, 100) ?? 100 }
}

function readHeaderChanges(field: Field): Record<string, string | null> {
  return Object.fromEntries(
    field.entries().map((one) => [one.key, readHeaderValue(one, one.key)] as const),
  )
}

/** Null removes the header. */
export function readHeaderValue(field: Field, name: string): string | null {
  if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name)) field.refuse('needs a valid header name')
  if (/^(content-length|transfer-encoding|connection|upgrade|te)$/i.test(name))
    field.refuse('cannot be changed, because the header frames the message')
  const value = field.value === null ? null : field.text()
  if (/\p{Cc}/u.test(value ?? '')) field.refuse('must not contain a control character')
  return value
}
