/**
 * The requests that an application passes on for a console under one of its own paths.
 *
 * They have addresses of their own, so that a release which does not know these rules serves none of
 * them. Each acts as a user, and never with the rights of loopback or of the application's token.
 */
import type { IncomingMessage } from 'node:http'
import type { Access, Secret } from '@settee/kit/internal'
import { hasRole } from '@settee/kit/internal/contract'
import { authenticate, isLoopback, originOf, uncountedRequests } from '@settee/wire/internal'
import type { Admission } from '@settee/wire/internal'
import { bootError } from '../errors.ts'
import type { Caller, Login } from '../login.ts'

/** Takes the place of `/api/`. @format */
export const mountedApiPrefix = '/api/mounted/'
/** The application's token. In `authorization`, it would give rights to the request. @format */
export const mountTokenHeader = 'settee-mount-token'
/** The `name` and `role` that the application's `authorize` has returned, as a query. @format */
export const mountUserHeader = 'settee-mount-user'

const userRoles: readonly unknown[] = ['viewer', 'operator', 'admin']

/** Returns only the name and the role; undefined unless both are valid. */
export function readConsoleUser(value: unknown): Caller | undefined {
  const { name, role } = Object(value) as Partial<Caller>
  const isName = typeof name === 'string' && /^[^\p{Cc}\p{Cs}]{1,100}$/u.test(name.trim())
  return isName && userRoles.includes(role) ? { name: name.trim(), role: role! } : undefined
}

/** What the application has sent with a request. */
export interface Mount {
  readonly user: Caller | undefined
  readonly hasSharedToken: boolean
  /** Whether the application counts as a proxy whose X-Forwarded-For is trusted. */
  readonly isTrustedProxy: boolean
}

interface PortAccess {
  readonly token: Secret
  readonly access?: (() => Access) | undefined
  readonly admission?: Admission
}

const mounts = new WeakMap<IncomingMessage, Mount>()

/** Undefined unless the request comes from a mounted console. */
export function mountOf(request: IncomingMessage): Mount | undefined {
  return mounts.get(request)
}

/**
 * If the request comes from a mounted console, authenticates the application and changes `url` to the
 * ordinary address. The request keeps its own, so a leader to which it is forwarded does the same.
 */
export function admitMount(
  request: IncomingMessage,
  url: URL,
  { token, access, admission }: PortAccess,
): Mount | undefined {
  if (!url.pathname.startsWith(mountedApiPrefix)) return undefined
  url.pathname = `/api/${url.pathname.slice(mountedApiPrefix.length)}`
  const { socket, headers } = request
  const { remoteAddress } = originOf(socket)
  const sentToken = String(headers[mountTokenHeader] ?? '')
  const authentication = authenticate({ token, access: access?.() }, socket, sentToken)
  if (authentication === undefined) {
    // Not status 401, at which the console would ask its user for the token.
    admission?.countFailure('http', remoteAddress)
    throw forbidden("the control plane does not accept the application's SETTEE_TOKEN")
  }
  // Visitors who are not logged in must not get the application's address blocked.
  uncountedRequests.add(request)
  const { hasSharedToken } = authentication
  const fields = new URLSearchParams(String(headers[mountUserHeader] ?? ''))
  const user = readConsoleUser(Object.fromEntries(fields))
  const isTrustedProxy = hasSharedToken && isLoopback(remoteAddress)
  return mounts.set(request, { user, hasSharedToken, isTrustedProxy }).get(request)
}

/** Throws unless the login, or else the application, identifies the users. */
export function checkMount({ user, hasSharedToken }: Mount, login: Login | undefined): void {
  if (login !== undefined || (user !== undefined && hasSharedToken)) return
  throw forbidden(
    user === undefined
      ? 'this console has no function "authorize", and the login is off'
      : 'while the login is off, only an application with the shared token may mount the console',
  )
}

const mountedCallers = new WeakSet<Caller>()

/**
 * With the login, the shared token has no rights that it could pass on. The application can then only
 * lower the role of a user who has logged in.
 */
export function identifyAtMount(
  request: IncomingMessage,
  { user, hasSharedToken }: Mount,
  login: Login | undefined,
): Caller | undefined {
  // Settee has no other record of the application's roles, so the name for the change log has it.
  const named = user && hasSharedToken && { ...user, name: `${user.name} (${user.role})` }
  const found = login === undefined ? named : login.identify(request)
  if (!found) return undefined
  const role = user !== undefined && hasRole(found.role, user.role) ? user.role : found.role
  const caller = { name: found.name, role }
  mountedCallers.add(caller)
  return caller
}

/** For a route that no page uses. Not status 404, which an event stream would go on following. */
export function refuseMounted(caller: Caller | undefined): void {
  if (caller === undefined || !mountedCallers.has(caller)) return
  throw forbidden("a mounted console does not serve this route; use the control plane's own port")
}

function forbidden(message: string): Error {
  return bootError('SETTEE_HTTP_FORBIDDEN', message)
}
