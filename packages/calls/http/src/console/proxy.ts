/**
 * Passes the requests of a mounted console to the control plane's HTTP port, whether that is in this
 * process or not. The control plane checks the session and the role.
 *
 *     origin ─► authorize ─► an address that the console uses ─► control plane
 */
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { PassThrough, Readable } from 'node:stream'
import { getText, type AppContext, type Caller } from '@settee/boot/internal'
import {
  mountedApiPrefix,
  mountTokenHeader,
  mountUserHeader,
  readConsoleUser,
} from '@settee/boot/internal/mounted-console'
import { messageOf } from '@settee/kit/internal'
import { httpModuleFor } from '@settee/wire/internal'
import { badOption, type ConsoleOptions } from '../adapter/options.ts'
import { refuse, type ConsoleRequest, type ConsoleResponse } from './exchange.ts'
import { isCrossOrigin, toBrowserCookies, toBrowserHeaders } from './headers.ts'
import { toControlPlaneHeaders } from './headers.ts'

/** Leaves most of the control plane's connections to the application's own work. */
const maxRunningRequests = 256
/** An event stream then ends, so that `authorize` sees a new request. */
const streamLifetimeMs = 60_000
const idleLimitMs = 120_000
const loginCheckLimitMs = 5000
/** Visitors can cause warnings, so each kind is logged at most this often. */
const warningIntervalMs = 10_000

const filePattern = /^\/(index\.html|assets\/[\w.-]+)?$/
const apiPattern = /^\/api\/(v1\/.+|login\/(?:me|cookie|logout|password|token|oidc|callback))$/

export class ConsoleProxy {
  readonly #ctx: AppContext
  readonly #options: ConsoleOptions<never>
  /** The function that ends each open event stream. */
  readonly #streams = new Set<() => void>()
  readonly #lastWarningMs = new Map<string, number>()
  #runningCount = 0
  #isClosed = false

  constructor(ctx: AppContext, options: ConsoleOptions<never>) {
    this.#ctx = ctx
    this.#options = options
  }

  /** An application may start without its control plane, which checks each request anyway. */
  async start(): Promise<void> {
    const { path, authorize } = this.#options
    if (authorize !== undefined) return
    const hasLogin = await this.#queryLogin().catch((error: unknown) =>
      this.#warn('works only if the login is on, which could not be checked', error),
    )
    if (hasLogin !== false) return
    throw badOption(
      `nothing protects the console at ${path}; give the option console a function "authorize", or turn the ` +
        'login on with SETTEE_EMBEDDED_LOGIN_ENABLED=true (for a separate server, with its --login.enabled)',
    )
  }

  close(): void {
    this.#isClosed = true
    for (const end of this.#streams) end()
  }

  /** Never rejects. */
  async answer(request: ConsoleRequest): Promise<ConsoleResponse> {
    const { path, authorize } = this.#options
    if (isCrossOrigin(request))
      return refuse(403, 'SETTEE_HTTP_FORBIDDEN', 'cross-origin requests are not allowed')
    const user = authorize && (await this.#authorize(request))
    if (authorize !== undefined && user === undefined)
      return refuse(
        403,
        'SETTEE_HTTP_FORBIDDEN',
        'log in to the application as a user who may use the console',
      )
    // Parsing resolves `..` in all its spellings, so the address that is checked is the one sent.
    const { pathname = '', search = '' } = URL.parse(`http://localhost${request.url}`) ?? {}
    // The console's addresses are relative. A browser keeps the `#…` of a link across the redirect.
    if (pathname === path)
      return { status: 307, headers: { location: `${path}/${search}` }, body: '' }
    const target =
      pathname.startsWith(`${path}/`) && findTarget(pathname.slice(path.length), search)
    if (!target) return refuse(404, 'SETTEE_HTTP_NOT_FOUND', 'the console has no such address')
    if (this.#isClosed || this.#runningCount >= maxRunningRequests)
      return refuse(503, 'SETTEE_HTTP_UNAVAILABLE', 'the console is busy or stopping; try again')
    return this.#forward(request, target, user)
  }

  async #authorize({ native }: ConsoleRequest): Promise<Caller | undefined> {
    try {
      const result = await this.#options.authorize!(native as never)
      const user = readConsoleUser(result)
      if (user !== undefined || !result) return user
      throw badOption(
        'it must return false, or a name of 1 to 100 characters and the role viewer, operator or admin, as in { name: "ada", role: "viewer" }',
      )
    } catch (error) {
      return this.#warn('has refused a request, because authorize failed', error)
    }
  }

  async #forward(
    request: ConsoleRequest,
    target: string,
    user: Caller | undefined,
  ): Promise<ConsoleResponse> {
    const { token, admission } = this.#ctx
    const { method, signal } = request
    const isChange = method !== 'GET' && method !== 'HEAD'
    const headers = {
      ...toControlPlaneHeaders(request),
      ...(isChange && { 'transfer-encoding': 'chunked' }),
      [mountTokenHeader]: token.reveal(),
      ...(user && { [mountUserHeader]: String(new URLSearchParams({ ...user })) }),
    }
    let hasBegun = false
    this.#runningCount++
    try {
      const url = new URL((await this.#findUrl()) + target)
      const body = isChange ? await request.openBody() : ''
      const options = { method, headers, signal, agent: admission.agent }
      const sent = httpModuleFor(url).request(url, options)
      hasBegun = true
      sent.on('error', () => {}).once('close', () => this.#runningCount--)
      sent.setTimeout(idleLimitMs, () => sent.destroy())
      if (body instanceof Readable) body.on('error', () => sent.destroy()).pipe(sent)
      else sent.end(body)
      const [response] = (await once(sent, 'response')) as [IncomingMessage]
      // The control plane has refused the request without waiting for its body.
      response.once('end', () => {
        if (!sent.writableEnded) sent.destroy()
      })
      return this.#relay(request, response)
    } catch (error) {
      if (!hasBegun) this.#runningCount--
      if (!signal.aborted) this.#warn('could not pass a request to the control plane', error)
      return isChange && hasBegun && (error as NodeJS.ErrnoException).code !== 'ECONNREFUSED'
        ? refuse(
            502,
            'SETTEE_HTTP_UNANSWERED',
            'the control plane did not answer; the change log shows whether the change took effect',
          )
        : refuse(503, 'SETTEE_HTTP_UNAVAILABLE', 'the control plane does not answer; try again')
    }
  }

  #relay(request: ConsoleRequest, response: IncomingMessage): ConsoleResponse {
    const [status, headers] = [response.statusCode!, toBrowserHeaders(response.headers)]
    const isStream = headers['content-type']?.startsWith('text/event-stream') === true
    // A server that is closing would wait for the idle connection, and an unread body blocks it.
    const { httpVersionMajor, complete } = request.incoming ?? {}
    if (httpVersionMajor === 1 && (isStream || !complete)) headers['connection'] = 'close'
    if (isStream) return { status, headers, body: this.#limitStream(response) }
    const { 'set-cookie': sentCookies = [] } = response.headers
    const cookies = toBrowserCookies(sentCookies, request, this.#options.path)
    if (request.method === 'HEAD') response.resume()
    return { status, headers, cookies, body: request.method === 'HEAD' ? '' : response }
  }

  #limitStream(source: IncomingMessage): Readable {
    const stream = new PassThrough()
    const end = (): void => {
      if (!this.#streams.delete(end)) return
      timer.cancel()
      source.unpipe(stream).destroy()
      stream.end()
    }
    const timer = this.#ctx.clock.after(streamLifetimeMs, end)
    this.#streams.add(end)
    source.once('close', end).pipe(stream).once('close', end)
    if (this.#isClosed) end()
    return stream
  }

  /** Any node will do, because a follower forwards requests to the leader. */
  async #findUrl(): Promise<string> {
    const { controlPlane } = this.#ctx
    return controlPlane.urls.length === 1 ? controlPlane.urls[0]! : controlPlane.findUrl()
  }

  async #queryLogin(): Promise<boolean> {
    const { admission, token } = this.#ctx
    const address = `${await this.#findUrl()}/api/v1/system/overview?own=true`
    const { status, text } = await getText(admission, address, {
      headers: token.isEmpty ? {} : { authorization: `Bearer ${token.reveal()}` },
      signal: AbortSignal.timeout(loginCheckLimitMs),
    })
    if (status !== 200) throw new Error(`the control plane answers with status ${status}`)
    return (JSON.parse(text) as { readonly hasLogin?: boolean }).hasLogin === true
  }

  #warn(problem: string, cause: unknown): undefined {
    const { clock, log } = this.#ctx
    const nowMs = clock.monotonic()
    if (nowMs - (this.#lastWarningMs.get(problem) ?? -Infinity) < warningIntervalMs) return
    this.#lastWarningMs.set(problem, nowMs)
    log
      .component('http')
      .warn(`the console at ${this.#options.path} ${problem}: ${messageOf(cause)}`)
  }
}

/** A file gets no query, because the control plane would check a `token` in it. */
function findTarget(path: string, search: string): string | undefined {
  if (filePattern.test(path)) return path
  const route = apiPattern.exec(path)?.[1]
  return route && mountedApiPrefix + route + search
}
