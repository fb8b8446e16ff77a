/** The responses that a route gives by itself. They are sent like a filter's own response. */
import type { FixedAnswer, Redirect, RouteAnswer, RouteConfig } from '../config/model.ts'
import { createFailure, quote, type Failure } from './failure.ts'
import { replacePrefix, splitTarget } from './http-target.ts'
import type { MeshRequest } from './request.ts'

/** @param target the HTTP path and query as the client has sent them. */
export type Answerer = (request: Pick<MeshRequest, 'host' | 'path'>, target: string) => Failure

const grpcUnimplemented = 12
const plainHost = /^(?:[\w-]+(?:\.[\w-]+)*|\[[\da-f:.]+\])$/
/** Browsers drop tabs and line breaks, and read a backslash as a slash. */
const unsafeInUrl = /[^\w!$%&'()*+,./:;=?@[\]~-]/g

export function compileAnswer({ name, match }: RouteConfig, answer: RouteAnswer): Answerer {
  const { status } = answer
  const text = answer.kind === 'respond' && status >= 400 && answer.body.trim()
  const message = `the route "${name}" answers with ${status}${text ? `: ${text}` : ''}`
  const answered: Failure = {
    ...createFailure('FILTER_REFUSED', message, status),
    code: 'SETTEE_MESH_ROUTE_REFUSED',
    isAnswer: true,
  }
  if (answer.kind === 'respond') {
    const fixed = { ...answered, response: encodeFixedAnswer(answer) }
    return () => fixed
  }
  const prefix = typeof match.path === 'object' && 'prefix' in match.path ? match.path.prefix : ''
  return (request, target) => {
    const location = answer.url ?? locate(answer, prefix, request, target)
    if (location === undefined) {
      const subject = `the host ${quote(request.host)} and the path ${quote(request.path)}`
      return createFailure('BAD_REQUEST', `the route "${name}" cannot redirect ${subject}`)
    }
    const headers = [['location', location]] as const
    return {
      ...answered,
      response: { headers, body: Buffer.alloc(0), grpcStatus: grpcUnimplemented },
    }
  }
}

export function encodeFixedAnswer({ status, body }: FixedAnswer): Failure['response'] & object {
  return {
    headers: body === '' ? [] : [['content-type', 'text/plain; charset=utf-8']],
    body: Buffer.from(body),
    // A gRPC call cannot succeed without a message of its own type.
    grpcStatus: status < 400 ? grpcUnimplemented : -1,
  }
}

/** Returns what a list of routes shows in place of the upstream. */
export function describeAnswer({ kind, status }: Pick<RouteAnswer, 'kind' | 'status'>): string {
  return `${kind} ${status}`
}

/** Returns undefined if the request would make the location unsafe. */
function locate(
  redirect: Redirect,
  matchedPrefix: string,
  request: Pick<MeshRequest, 'host' | 'path'>,
  target: string,
): string | undefined {
  const [sentPath, query] = splitTarget(target)
  const path =
    redirect.prefix === undefined
      ? (redirect.path ?? sentPath)
      : replacePrefix(sentPath, matchedPrefix, redirect.prefix)
  if (path === undefined) return undefined
  // A location that begins with two slashes names a host.
  const rest = `/${path.replace(/^\/+/, '')}${redirect.dropsQuery ? '' : query}`
  const relative = rest.replaceAll(unsafeInUrl, escapeByte)
  const { scheme, host } = redirect
  if (scheme === undefined) return host === undefined ? relative : `//${host}${relative}`
  if (host === undefined && !plainHost.test(request.host)) return undefined
  return `${scheme}://${host ?? request.host}${relative}`
}

/** HTTP heads are read as Latin-1, so a character is one byte. */
function escapeByte(character: string): string {
  return `%${(character.charCodeAt(0) & 0xff).toString(16).toUpperCase().padStart(2, '0')}`
}
