/** Finds the route of an HTTP request. */
import type { IncomingHttpHeaders } from 'node:http'
import { badRequest, runtimeError } from '../errors.ts'
import type { HttpRoute } from './http-route.ts'
import { findOmission } from './unimplemented.ts'

export interface Match {
  readonly route: HttpRoute
  readonly params: Readonly<Record<string, string>>
}

const version = /^v1\.0(-(alpha|beta)\d)?$/

export class HttpRouter {
  readonly #routes: readonly { route: HttpRoute; pattern: readonly string[] }[]

  constructor(routes: readonly HttpRoute[]) {
    this.#routes = routes
      .toSorted((a, b) => Number(a.header === undefined) - Number(b.header === undefined))
      .map((route) => ({ route, pattern: route.path.split('/').slice(1) }))
  }

  /** @throws SETTEE_RUNTIME_NOT_FOUND, SETTEE_RUNTIME_UNIMPLEMENTED, SETTEE_RUNTIME_BAD_REQUEST. */
  find(method: string, path: string, headers: IncomingHttpHeaders): Match {
    const all = path.split('/').slice(1)
    const versionAt = skipEmpty(all, 0)
    const belowVersion = version.test(all[versionAt] ?? '') ? all.slice(versionAt + 1) : undefined
    for (const { route, pattern } of this.#routes) {
      // A header must not redirect a request to the API, which a client may send on every request.
      const isByHeader = route.header !== undefined
      if (isByHeader && (headers[route.header] === undefined || belowVersion !== undefined))
        continue
      const segments = route.isAtRoot === true ? all : belowVersion
      if (segments === undefined || !acceptsMethod(route, method)) continue
      const params = matchPath(pattern, segments)
      if (params !== undefined) return { route, params }
    }
    // The called application may have a version in its own paths, such as /v1.0/orders.
    const fallback = this.#routes.find(({ route }) => route.header && headers[route.header])
    const params = fallback && matchPath(fallback.pattern, all)
    if (params !== undefined) return { route: fallback!.route, params }
    throw explainMissingRoute(method, path, belowVersion?.filter(Boolean) ?? [])
  }
}

function explainMissingRoute(method: string, path: string, segments: readonly string[]): Error {
  const isQuery = segments[0] === 'state' && segments[2] === 'query'
  return (
    findOmission(isQuery ? 'query' : (segments[0] ?? '')) ??
    runtimeError('SETTEE_RUNTIME_NOT_FOUND', `there is no route ${method} ${path.slice(0, 200)}`)
  )
}

function acceptsMethod({ methods }: HttpRoute, method: string): boolean {
  return methods === '*' || methods === method || methods.split(' ').includes(method)
}

/** As in Dapr, doubled and final slashes do not count, except in the path of an invocation. */
function matchPath(
  pattern: readonly string[],
  segments: readonly string[],
): Match['params'] | undefined {
  const params: Record<string, string> = {}
  let at = 0
  for (const part of pattern) {
    if (part === '*') return { ...decodeAll(params), '*': segments.slice(at).join('/') }
    if (part.endsWith('*')) {
      if (at >= segments.length) return undefined
      const rest = segments.slice(at)
      const filled = rest.filter(Boolean)
      // Several segments are one name with slashes, in which each slash counts.
      return decodeAll({
        ...params,
        [part.slice(1, -1)]: (filled.length > 1 ? rest : filled).join('/'),
      })
    }
    at = skipEmpty(segments, at)
    const segment = segments[at++]
    if (segment === undefined) return undefined
    if (part.startsWith(':')) params[part.slice(1)] = segment
    else if (part !== segment) return undefined
  }
  return skipEmpty(segments, at) >= segments.length ? decodeAll(params) : undefined
}

function skipEmpty(segments: readonly string[], start: number): number {
  let at = start
  while (segments[at] === '') at++
  return at
}

function decodeAll(params: Record<string, string>): Match['params'] {
  for (const name in params) params[name] = decode(params[name]!)
  return params
}

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment)
  } catch {
    throw badRequest(`${JSON.stringify(segment.slice(0, 200))} is not percent-encoded UTF-8`)
  }
}
