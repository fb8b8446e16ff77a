/** Reads what a route does to responses: `respond`, `redirect` and `responseHeaders`. */
import { isFields } from '@settee/kit/internal'
import type { Field } from './field.ts'
import type { FixedAnswer, HeaderChanges, Redirect, RouteAnswer, RouteMatch } from './model.ts'

export const redirectStatuses: readonly number[] = [301, 302, 303, 307, 308]
const maxBodyBytes = 64 * 1024
const hostPattern = /^(?:[\w-]+(?:\.[\w-]+)*|\[[\da-f:.]+\])(?::\d{1,5})?$/i
/** They frame the message, carry the result of a gRPC call, or are what sidecars tell each other. */
const reservedHeader =
  /^(?:content-length|transfer-encoding|(?:proxy-)?connection|keep-alive|upgrade|te|http2-settings|grpc-(?:status|message|encoding)|settee-(?:error|not-executed))$/

/** Returns undefined for a route that forwards. */
export function readAnswer(route: Field, match: RouteMatch): RouteAnswer | undefined {
  const [respond, redirect] = [route.get('respond'), route.get('redirect')]
  if (!respond.isSet) return redirect.optional((field) => readRedirect(field, match))
  redirect.refuseIfSet('the route has "respond"')
  if (typeof respond.value === 'string' && !/^\d+$/.test(respond.value))
    respond.expect('a status, or {status: 200, body: TEXT}')
  if (!isFields(respond.value)) return readFixedAnswer(respond.integer(200, 599))
  const { status, body } = respond.keys(['status', 'body'])
  return readFixedAnswer(status.integer(200, 599, 200), body)
}

export function readFixedAnswer(status: number, body?: Field): FixedAnswer {
  const text = body?.text('') ?? ''
  if (text !== '' && [204, 205, 304].includes(status))
    body!.refuseIfSet(`a response with the status ${status} has no body`)
  if (Buffer.byteLength(text) > maxBodyBytes) body!.refuse(`has more than ${maxBodyBytes} bytes`)
  return { kind: 'respond', status, body: text }
}

/** The short form is only the location. */
function readRedirect(field: Field, match: RouteMatch): Redirect {
  if (!isFields(field.value)) return { kind: 'redirect', status: 301, url: readUrl(field) }
  const keys = field.keys(['status', 'url', 'scheme', 'host', 'path', 'prefix', 'keepQuery'])
  const status = keys.status.integer(200, 599, 301)
  if (!redirectStatuses.includes(status)) keys.status.expect('301, 302, 303, 307 or 308')
  const parts = [keys.scheme, keys.host, keys.path, keys.prefix]
  if (keys.url.isSet) {
    for (const one of [...parts, keys.keepQuery]) one.refuseIfSet('"url" is the whole location')
    return { kind: 'redirect', status, url: readUrl(keys.url) }
  }
  if (!parts.some(({ isSet }) => isSet))
    field.refuse('needs "url", or at least one of "scheme", "host", "path" and "prefix"')
  if (keys.path.isSet) keys.prefix.refuseIfSet('"path" replaces the whole path')
  if (typeof match.path !== 'object' || !('prefix' in match.path))
    keys.prefix.refuseIfSet('the route has no path: {prefix: TEXT}')
  if (keys.scheme.isSet && !keys.host.isSet && match.host === undefined) {
    keys.scheme.refuse(
      'would send clients to any host that a request names; add "host" to the redirect, or a condition on the host to the route',
    )
  }
  return {
    kind: 'redirect',
    status,
    scheme: keys.scheme.optional((one) => one.oneOf(['http', 'https'])),
    host: keys.host.optional(readRedirectHost),
    path: keys.path.optional(readPath),
    prefix: keys.prefix.optional(readPath),
    dropsQuery: !keys.keepQuery.boolean(true),
  }
}

function readUrl(field: Field): string {
  const url = readEncoded(field)
  if (/^(?:https?:\/\/|\/)(?![/\\])[!-~]*$/.test(url) && URL.canParse(url, 'http://a')) return url
  return field.expect('an http or https URL, or a path that begins with one "/", without spaces')
}

/** A location may be written as users read it, like the conditions of a route. */
function readEncoded(field: Field): string {
  return field.text().replaceAll(/[^\p{ASCII}\p{C}\p{Z}]+/gu, (text) => encodeURIComponent(text))
}

export function readRedirectHost(field: Field): string {
  return hostPattern.test(field.text()) ? field.text() : field.expect('a host, or host:port')
}

function readPath(field: Field): string {
  const path = readEncoded(field)
  if (/^\/(?!\/)[!-~]*$/.test(path) && !/[?#\\]/.test(path)) return path
  return field.expect('a path that begins with one "/", without a query or spaces')
}

export function readResponseHeaders(field: Field): HeaderChanges {
  const keys = field.keys(['set', 'add', 'remove'])
  const readPairs = (mapping: Field): [string, string][] =>
    mapping.entries().flatMap((header) => {
      const name = readResponseHeaderName(header, header.key)
      return header.list().map((one): [string, string] => [name, readResponseHeaderValue(one)])
    })
  // As in `setHeaders`, a header that is set to null is removed.
  const replaced = keys.set.entries().map(({ key }) => key.toLowerCase())
  const removed = keys.remove.list().map((one) => readResponseHeaderName(one, one.text()))
  for (const header of keys.add.entries())
    if (header.list().length === 0) header.refuse('needs a value')
  const added = [...readPairs(keys.set), ...readPairs(keys.add)]
  if (added.length + removed.length + replaced.length === 0)
    field.refuse('needs "set", "add" or "remove"')
  const both = added.find(([name]) => removed.includes(name))
  if (both !== undefined) keys.remove.refuse(`names "${both[0]}", which is also set or added`)
  return { removed: [...new Set([...removed, ...replaced])], added }
}

/** Returns it in lower case. */
export function readResponseHeaderName(field: Field, name: string): string {
  if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name)) field.refuse('needs a valid header name')
  if (reservedHeader.test(name.toLowerCase()))
    field.refuse('cannot be changed, because the header frames the response or carries its result')
  return name.toLowerCase()
}

export function readResponseHeaderValue(field: Field, value: string = field.text()): string {
  if (/^[\t -~]*$/.test(value)) return value.trim()
  return field.refuse('must not contain a control character or a character beyond ASCII')
}
