/**
 * Serves the routes below `/api/login/`. They are not API methods, because they handle passwords
 * and cookies and their responses depend on the user. The HTTP port has already refused
 * cross-origin requests.
 *
 *     GET  me               who is logged in      POST cookie, bearer   a session for a password
 *     GET  oidc, callback   to the provider       POST logout, password, token
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { BlockList, isIP } from 'node:net'
import {
  bootError,
  checkRole,
  readCookie,
  readJsonBody,
  sendJson,
  type Login,
} from '@settee/boot/internal'
import { identifyAtMount, mountOf } from '@settee/boot/internal/mounted-console'
import { checkQuietly, isSetteeError, messageOf, type StandardSchema } from '@settee/kit/internal'
import { originOf } from '@settee/wire/internal'
import { addNetwork, isListed } from '@settee/wire/internal/secure'
import * as v from 'valibot'
import { minPasswordLength, type Me } from '../api.ts'
import type { Session } from '../core/accounts.ts'
import { loginError } from '../errors.ts'
import type { AuthService, Grant } from './auth-service.ts'
import type { Provider } from './oidc.ts'
import { randomText } from './passwords.ts'

/** The time that a user has to log in at the provider, in ms. */
const flowLifetimeMs = 10 * 60_000

type User = Pick<Session, 'name' | 'role'>

const password = v.pipe(v.string(), v.maxLength(1000))
const Credentials = v.object({
  name: v.pipe(v.string(), v.maxLength(64), v.trim(), v.toLowerCase()),
  password,
})
const NewPassword = v.object({ password, newPassword: password })

/** @throws SETTEE_LOGIN_BAD_OPTION. */
export async function createLoginServer(auth: AuthService): Promise<Login> {
  const oidc = auth.config['oidc-issuer'] === '' ? undefined : await import('./oidc.ts')
  return new LoginServer(auth, oidc && new oidc.Provider(auth.config, auth.ctx))
}

class LoginServer implements Login {
  readonly #auth: AuthService
  readonly #proxies = new BlockList()
  readonly #provider: Provider | undefined

  constructor(auth: AuthService, provider: Provider | undefined) {
    this.#auth = auth
    this.#provider = provider
    for (const network of auth.config.proxies.split(/[\s,]+/).filter(Boolean)) {
      if (addNetwork(this.#proxies, network)) continue
      throw loginError(
        'SETTEE_LOGIN_BAD_OPTION',
        `"${network}" of --login.proxies is not a network`,
      )
    }
  }

  identify(request: IncomingMessage): Session | undefined {
    const bearer = /^Bearer (.+)$/i.exec(request.headers.authorization ?? '')?.[1]
    const token = bearer ?? this.#readCookie(request, 'session')
    return token === undefined ? undefined : this.#auth.find(token)
  }

  async answer(request: IncomingMessage, response: ServerResponse, url: URL): Promise<void> {
    const route = `${request.method} ${url.pathname.slice('/api/login/'.length)}`
    const provider = this.#provider
    if (provider === undefined || (route !== 'GET oidc' && route !== 'GET callback')) {
      return sendJson(response, (await this.#handleJsonRoute(route, request, response)) ?? {})
    }
    const redirect =
      route === 'GET oidc'
        ? this.#beginOidc(provider, response)
        : this.#finishOidc(provider, response, url)
    // The redirect target never comes from the request, so there is no open redirect.
    const location = await redirect.catch((error: unknown) => {
      const {
        cause,
        error: code,
        error_description: description,
      } = error as Record<string, unknown>
      const reason =
        cause instanceof Error ? messageOf(cause) : [code, description].filter(Boolean).join(': ')
      const detail = JSON.stringify(reason.slice(0, 400))
      this.#auth.ctx.log.warn(
        `a login through OpenID Connect has failed: ${messageOf(error)} ${detail}`,
      )
      return `${provider.homeUrl}?login=${isSetteeError(error, 'SETTEE_LOGIN_NO_ROLE') ? 'noRole' : 'failed'}`
    })
    response.writeHead(303, { location, 'cache-control': 'no-store' }).end()
  }

  async #handleJsonRoute(
    route: string,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<object | void> {
    const session = this.identify(request)
    const mount = mountOf(request)
    const user = (mount ? identifyAtMount(request, mount, this) : session) as User | undefined
    switch (route) {
      case 'GET me':
        return this.#describeCurrentUser(user)
      case 'POST bearer':
        return this.#logIn(request)
      case 'POST cookie':
        return this.#replaceSession(response, await this.#logIn(request))
      case 'POST logout':
        return this.#replaceSession(response)
      case 'POST token':
        checkRole(session, 'viewer')
        // The token has the role of the session, which a mounted console may have lowered.
        checkRole(user, session.role)
        return this.#auth.makeToken(session)
      case 'POST password':
        checkRole(session, 'viewer')
        return this.#changePassword(request, session.name)
      default:
        throw bootError('SETTEE_HTTP_NOT_FOUND', `the login has no ${route}`)
    }
  }

  #describeCurrentUser(session: User | undefined): Me {
    const oidcUrl = this.#provider ? `${this.#provider.homeUrl}api/login/oidc` : null
    if (session === undefined) return { person: null, oidcUrl }
    const { name, role } = session
    return { person: { name, role, isLocal: this.#auth.accounts.users.has(name) }, oidcUrl }
  }

  async #logIn(request: IncomingMessage): Promise<Grant> {
    const address = this.#addressOf(request)
    const body = await readValidBody(request, Credentials)
    const user = await this.#auth.checkPassword(body.name, body.password, address)
    return this.#auth.logIn(user ?? { name: body.name, role: 'admin' }, address, user && { user })
  }

  async #changePassword(request: IncomingMessage, name: string): Promise<void> {
    const address = this.#addressOf(request)
    const body = await readValidBody(request, NewPassword)
    if (body.newPassword.length < minPasswordLength) {
      throw bootError(
        'SETTEE_HTTP_BAD_REQUEST',
        `a password must have at least ${minPasswordLength} characters`,
      )
    }
    const user = await this.#auth.checkPassword(name, body.password, address)
    if (user === undefined)
      throw loginError(
        'SETTEE_LOGIN_REFUSED',
        'this password can be changed only in the file of --login.admin-password-file',
      )
    await this.#auth.changePassword(user, body.newPassword)
  }

  async #beginOidc(provider: Provider, response: ServerResponse): Promise<string> {
    const seed = randomText()
    this.#setCookie(response, 'flow', seed, flowLifetimeMs)
    return provider.begin(seed)
  }

  async #finishOidc(provider: Provider, response: ServerResponse, url: URL): Promise<string> {
    const seed = this.#readCookie(response.req, 'flow')
    if (!seed)
      throw loginError(
        'SETTEE_LOGIN_REFUSED',
        'this browser did not begin the login, or began it too long ago',
      )
    this.#setCookie(response, 'flow', '', 0)
    const user = await provider.finish(seed, url.search)
    await this.#replaceSession(
      response,
      await this.#auth.logIn(user, this.#addressOf(response.req)),
    )
    return provider.homeUrl
  }

  async #replaceSession(response: ServerResponse, grant?: Grant): Promise<void> {
    const previousSession = this.identify(response.req)
    if (previousSession !== undefined)
      await this.#auth.commit({ kind: 'end', id: previousSession.id })
    this.#setCookie(
      response,
      'session',
      grant?.token ?? '',
      grant ? this.#auth.config['session-lifetime'] : 0,
    )
  }

  #isSecure({ socket }: IncomingMessage): boolean {
    return originOf(socket).isSecure === true || this.#auth.config.url.startsWith('https:')
  }

  /**
   * A browser accepts a `__Host-` cookie only from this exact host and over TLS, so a sibling
   * domain cannot set one.
   */
  #cookieName(request: IncomingMessage, kind: string): string {
    return `${this.#isSecure(request) ? '__Host-' : ''}settee-${kind}`
  }

  #readCookie(request: IncomingMessage, kind: 'session' | 'flow'): string | undefined {
    return readCookie(request.headers.cookie, this.#cookieName(request, kind))
  }

  #setCookie(
    response: ServerResponse,
    kind: 'session' | 'flow',
    value: string,
    lifetimeMs: number,
  ): void {
    const parts = [
      `${this.#cookieName(response.req, kind)}=${value}; Path=/; HttpOnly`,
      `Max-Age=${Math.ceil(lifetimeMs / 1000)}`,
      // The flow cookie must be Lax, because the redirect back from the provider is a cross-site
      // request.
      `SameSite=${kind === 'flow' ? 'Lax' : 'Strict'}`,
      ...(this.#isSecure(response.req) ? ['Secure'] : []),
    ]
    response.appendHeader('set-cookie', parts.join('; '))
  }

  /**
   * Reads X-Forwarded-For from the right, where proxies append. The client may have forged the
   * entries further left.
   */
  #addressOf(request: IncomingMessage): string {
    const { socket, headers } = request
    const hops = String(headers['x-forwarded-for'])
      .split(',')
      .map((hop) => hop.trim())
    let address = originOf(socket).remoteAddress
    if (mountOf(request)?.isTrustedProxy && isIP(hops.at(-1)!) !== 0) address = hops.pop()!
    while (isListed(this.#proxies, address) && isIP(hops.at(-1) ?? '') !== 0) address = hops.pop()!
    return address
  }
}

async function readValidBody<Value>(
  request: IncomingMessage,
  schema: StandardSchema<Value>,
): Promise<Value> {
  const result = await checkQuietly(schema, await readJsonBody(request), 'request')
  if (result.problem === undefined) return result.value
  throw bootError('SETTEE_HTTP_BAD_REQUEST', result.problem)
}
