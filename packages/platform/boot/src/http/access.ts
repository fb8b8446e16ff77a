/**
 * Access checks of the HTTP port.
 *
 * Without a token, only requests to a loopback host name are served. Otherwise another site could
 * read the API through its visitor's browser, by pointing its own name to 127.0.0.1 (DNS
 * rebinding). With a token any host name is allowed, because such a site does not know the token.
 */
import type { IncomingMessage } from 'node:http'
import { printable, type Access, type InternalAccess, type Secret } from '@settee/kit/internal'
import {
  assertMayBind,
  authenticate,
  isLoopback,
  originOf,
  uncountedRequests,
  type Authentication,
} from '@settee/wire/internal'
import { isLoopbackHostHeader } from '@settee/wire/internal/web-pages'
import { bootError } from '../errors.ts'

export interface AccessOptions {
  readonly host: string
  readonly allowRemote: boolean
  /** If it is empty, no token is required. */
  readonly token: Secret
}

/** Throws unless an HTTP API on `host` may be started. */
export function assertMayServe({ host, allowRemote, token }: AccessOptions): void {
  assertMayBind('http', host, allowRemote)
  if (isLoopback(host) || !token.isEmpty) return
  throw bootError(
    'SETTEE_HTTP_TOKEN_NEEDED',
    `the HTTP port would expose the whole API on ${host} without a token; ` +
      'set one with SETTEE_TOKEN, or listen on 127.0.0.1',
  )
}

/** A host name or IP address with an optional port, as in RFC 9110 7.2: no user, path or spaces. */
const hostPattern = /^(?:\[[0-9a-f:.]+\]|[\w.~!$&'()*+,;=%-]*)(?::(\d*))?$/i

/**
 * Returns the Host header in lower case; empty if an old client sends none. The header must occur
 * only once and be well-formed, because a proxy might otherwise read a different host name than
 * this server does.
 * @throws SETTEE_HTTP_BAD_REQUEST, as RFC 9112 3.2 demands.
 */
export function readHost(request: IncomingMessage): string {
  const [host = '', ...extraHosts] = request.headersDistinct['host'] ?? []
  const match = hostPattern.exec(host)
  const isValid = extraHosts.length === 0 && match !== null && Number(match[1] ?? 0) <= 65_535
  if (isValid) return host.toLowerCase()
  throw bootError(
    'SETTEE_HTTP_BAD_REQUEST',
    'a request must have one Host header, with a name or an address and an optional port',
  )
}

/** Throws SETTEE_HTTP_FORBIDDEN if there is no token and the Host header is not a loopback name. */
export function checkHost(host: string, token: Secret): void {
  if (!token.isEmpty || isLoopbackHostHeader(host)) return
  throw bootError(
    'SETTEE_HTTP_FORBIDDEN',
    `this process answers under localhost or 127.0.0.1, not under ${JSON.stringify(host)}`,
  )
}

/**
 * Throws SETTEE_HTTP_FORBIDDEN if the browser's headers show that a page of another origin sent the
 * request. Following a link to the console is allowed.
 */
export function checkPage(request: IncomingMessage, host: string): void {
  const { origin, 'sec-fetch-site': site = 'none', 'sec-fetch-mode': mode } = request.headers
  const isLink = mode === 'navigate' && request.method === 'GET'
  const isOwnPage = site === 'same-origin' || site === 'none' || isLink
  const isOwnOrigin = origin === undefined || /^https?:\/\/(.*)$/.exec(origin)?.[1] === host
  if (isOwnPage && isOwnOrigin) return
  throw bootError(
    'SETTEE_HTTP_FORBIDDEN',
    `cross-origin requests are not allowed; this one came from ${JSON.stringify(origin ?? 'another site')}`,
  )
}

/**
 * Throws SETTEE_HTTP_BAD_REQUEST unless the content type is JSON. Other content types are refused
 * because another site can send them without a CORS preflight.
 */
export function checkJson(request: IncomingMessage): void {
  const { 'content-type': type = '' } = request.headers
  if (/^application\/json\s*(;|$)/i.test(type)) return
  throw bootError(
    'SETTEE_HTTP_BAD_REQUEST',
    'a request that changes something must have the content-type application/json',
  )
}

/**
 * Identifies a client by the shared token, or an application by its own token or its certificate.
 * The revocation of an application's token closes the connection.
 *
 * @param access undefined if the port is not open to applications.
 * @returns undefined if the client has none of them.
 */
export function authenticateRequest(
  request: IncomingMessage,
  url: URL,
  token: Secret,
  access: Access | undefined,
): Authentication | undefined {
  const candidates = readTokens(request, url)
  const sentToken = candidates.find((one) => token.matches(one)) ?? candidates[0] ?? ''
  const authentication = authenticate({ token, access }, request.socket, sentToken)
  // A revoked service keeps retrying, and must not block the operators who share its address. A
  // second token or a cookie could be a guess.
  const hasOneSecret = candidates.length === 1 && request.headers.cookie === undefined
  if (authentication === undefined && hasOneSecret && access?.isTokenRevoked?.(sentToken))
    uncountedRequests.add(request)
  return authentication
}

/** @throws SETTEE_HTTP_UNAUTHORIZED if `authentication` is undefined. */
export function requireAuthentication(authentication: Authentication | undefined): void {
  if (authentication === undefined) throw unauthorizedError()
}

/** Throws SETTEE_HTTP_FORBIDDEN if the client has only the identity of an application. */
export function refuseApplication(authentication: Authentication | undefined): void {
  if (authentication?.hasSharedToken !== false) return
  const application = authentication.caller!
  throw bootError(
    'SETTEE_HTTP_FORBIDDEN',
    `the ${application.verifiedBy} of the service "${printable(application.name)}" is not valid ` +
      'for the admin API; use the shared token, or log in if the login is enabled',
  )
}

/** What decides who may read `/metrics`. */
export interface MetricsAccess {
  readonly token: Secret
  readonly metricsToken?: Secret | undefined
  /** Knows the metrics token of the control plane. */
  readonly access?: InternalAccess | undefined
}

/**
 * Whether the request has the metrics token of this process, or that of the control plane. If not,
 * the caller checks `token`.
 * @throws SETTEE_HTTP_UNAUTHORIZED if it has neither, and the process has only a metrics token.
 */
export function hasMetricsToken(
  { headers }: IncomingMessage,
  { token, metricsToken, access }: MetricsAccess,
): boolean {
  const sentToken = /^Bearer +(.+)$/i.exec(headers.authorization ?? '')?.[1]
  const hasOwn = metricsToken?.isEmpty === false
  if (sentToken !== undefined) {
    if (hasOwn && metricsToken.matches(sentToken)) return true
    if (access?.isMetricsToken?.(sentToken) === true) return true
  }
  if (!hasOwn || !token.isEmpty) return false
  throw bootError(
    'SETTEE_HTTP_UNAUTHORIZED',
    'the metrics need the token of SETTEE_METRICS_TOKEN: send it as "authorization: Bearer TOKEN"',
  )
}

/** Returns the tokens in the query, the header and the cookie. */
export function readTokens(request: IncomingMessage, url: URL): string[] {
  const { authorization, cookie } = request.headers
  return [
    url.searchParams.get('token'),
    authorization?.replace(/^Bearer /i, ''),
    readCookie(cookie, cookieName(request)),
  ].flatMap((one) => one || [])
}

/**
 * Throws SETTEE_HTTP_UNAUTHORIZED unless the token is in the header, the cookie or the query.
 * @returns the token that was sent, which during a rotation may be the old one.
 */
export function checkToken(request: IncomingMessage, url: URL, token: Secret): string {
  if (token.isEmpty) return ''
  const acceptedToken = readTokens(request, url).find((candidate) => token.matches(candidate))
  if (acceptedToken) return acceptedToken
  throw unauthorizedError()
}

export function unauthorizedError(): Error {
  return bootError(
    'SETTEE_HTTP_UNAUTHORIZED',
    'the API needs the token of SETTEE_TOKEN: send it as "authorization: Bearer TOKEN", or open ' +
      'the console as /?token=TOKEN',
  )
}

/**
 * Returns the cookie that authenticates the console's requests after it was opened with the token.
 */
export function tokenCookie(request: IncomingMessage, token: string): string {
  const value = encodeURIComponent(token)
  const secure = originOf(request.socket).isSecure ? '; Secure' : ''
  return `${cookieName(request)}=${value}; Path=/; HttpOnly; SameSite=Strict${secure}`
}

/** Cookies are shared by all ports of a host, so the name includes the port. */
function cookieName(request: IncomingMessage): string {
  return `settee-token-${originOf(request.socket).entry.split(':').at(-1)}`
}

/** The first cookie of that name in a `cookie` header. */
export function readCookie(header: string | undefined, name: string): string | undefined {
  const pair = header?.split(/;\s*/).find((one) => one.startsWith(`${name}=`))
  try {
    return pair === undefined ? undefined : decodeURIComponent(pair.slice(name.length + 1))
  } catch {
    return undefined
  }
}
