/**
 * The headers that pass between the browser and the control plane. Only listed ones do, so the
 * application's cookies and credentials stay in the application.
 */
import type { IncomingHttpHeaders } from 'node:http'
import type { ConsoleRequest } from './exchange.ts'

const requestHeaders = ['accept-encoding', 'content-type']
const responseHeaders = [
  'allow',
  'content-encoding',
  'content-length',
  'content-security-policy',
  'content-type',
  'cross-origin-resource-policy',
  'location',
  'referrer-policy',
  'retry-after',
  'vary',
  'x-accel-buffering',
  'x-content-type-options',
]

/**
 * Whether a page of another origin has sent the request, and so with cookies that the user did not
 * mean to use. Sec-Fetch-Site decides, because a proxy may have changed Host. Browsers omit it without
 * TLS, but still send Origin with each request that could change or read something.
 */
export function isCrossOrigin({ method, headers }: ConsoleRequest): boolean {
  const { origin, host = headers[':authority'], 'sec-fetch-site': site } = headers
  if (site === undefined) return origin !== undefined && URL.parse(origin)?.host !== host
  const isLink = method === 'GET' && headers['sec-fetch-dest'] === 'document'
  return site !== 'same-origin' && site !== 'none' && !isLink
}

export function toControlPlaneHeaders(request: ConsoleRequest): Record<string, string> {
  const { headers, incoming } = request
  const hops = [headers['x-forwarded-for'] ?? [], incoming?.socket.remoteAddress ?? 'unknown']
  // The login chooses between the two names by its own connection and settings.
  const cookies = (headers.cookie ?? '')
    .split(/;\s*/)
    .flatMap((cookie) => /^settee-console-((?:session|flow)=[\w-]+)$/.exec(cookie)?.[1] ?? [])
    .map((cookie) => `settee-${cookie}; __Host-settee-${cookie}`)
  return {
    ...pick(headers, requestHeaders),
    'x-forwarded-for': hops.flat().join(', '),
    ...(cookies.length > 0 && { cookie: cookies.join('; ') }),
  }
}

export function toBrowserHeaders(headers: IncomingHttpHeaders): Record<string, string> {
  // A shared cache would answer without `authorize`, and compression would hold events back.
  const caching = (headers['cache-control'] ?? 'no-store').replace('public', 'private')
  return { ...pick(headers, responseHeaders), 'cache-control': `${caching}, no-transform` }
}

/**
 * Limits the login's cookies to `path`, so that the application's other routes never get a session.
 * They need other names, because a `__Host-` cookie must have the path `/`.
 */
export function toBrowserCookies(
  cookies: readonly string[],
  { headers, incoming }: ConsoleRequest,
  path: string,
): string[] {
  // A forged header can only make the sender's own cookie stricter.
  const usesTls =
    [headers.origin, headers['x-forwarded-proto']].some((one) => String(one).startsWith('https')) ||
    (incoming !== undefined && 'encrypted' in incoming.socket)
  return cookies
    .flatMap((cookie) => /^(?:__Host-)?settee-((?:session|flow)=.*)/.exec(cookie)?.[1] ?? [])
    .map((cookie) => `settee-console-${cookie.replace('; Path=/;', `; Path=${path};`)}`)
    .map((cookie) => (usesTls && !cookie.endsWith('; Secure') ? `${cookie}; Secure` : cookie))
}

function pick(headers: IncomingHttpHeaders, names: readonly string[]): Record<string, string> {
  const present = names.filter((name) => headers[name] !== undefined)
  return Object.fromEntries(present.map((name) => [name, String(headers[name])]))
}
