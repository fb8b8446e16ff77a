/**
 * The HTTP port of a process: its API, event streams, health, and a site such as the console.
 *
 *     request ─► name ─► /health, /ready
 *                     ─► /actuator/…     details only with the token
 *                     ─► /api/v1/events  origin ─► token ─► event streams
 *                     ─► /api/v1/…       origin ─► token ─► routes of the modules
 *                     ─► /api/login/…    origin ─► the login, which replaces the token check
 *                     ─► /api/mounted/…  the three above, for the user of a mounted console
 *                     ─► /metrics        token or metrics token ─► texts of the modules
 *                     ─► anything else   the files of the site
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { Readable } from 'node:stream'
import {
  durationRange,
  hideSecrets,
  numberOptions,
  portRange,
  readTrace,
  runWithContext,
  type Access,
  type Clock,
  type Secret,
} from '@settee/kit/internal'
import { HttpListener, originOf, type Admission, type Authentication } from '@settee/wire/internal'
import type { Hono } from 'hono'
import type { ActuatorAnswer } from '../actuator.ts'
import { badOption, bootError } from '../errors.ts'
import { hideCheckError } from '../for-operators.ts'
import { checkRole, type Caller, type Login } from '../login.ts'
import type { PlainText } from '../module.ts'
import {
  assertMayServe,
  authenticateRequest,
  checkHost,
  checkJson,
  checkPage,
  checkToken,
  hasMetricsToken,
  type MetricsAccess,
  readHost,
  refuseApplication,
  requireAuthentication,
  tokenCookie,
} from './access.ts'
import {
  bytesType,
  sendBytes,
  sendError,
  sendJson,
  sendNotice,
  sendText,
  setSecurityHeaders,
} from './responses.ts'
import { createEventStreams, type EventStreamOptions, type EventStreams } from './event-streams.ts'
import { admitMount, checkMount, identifyAtMount, mountOf } from './mounted-console.ts'
import { PushedStreams } from './pushed-streams.ts'
import type { StaticSite } from './static-site.ts'

export interface HttpServerOptions {
  readonly host: string
  readonly port: number
  readonly allowRemote: boolean
  readonly admission?: Admission
  /** The bearer token that every API request must carry. If it is empty, none is required. */
  readonly token: Secret
  /** Returns the further credentials that open `/metrics`. Default: none. */
  readonly metricsAccess?: () => MetricsAccess
  /** Set if applications may use their own token or certificate for the routes that they need. */
  readonly access?: (() => Access) | undefined
  readonly clock: Clock
  /** Creates the routes of the API. Called at the first request that passes the access checks. */
  readonly routes: () => Promise<Hono>
  /**
   * Increases whenever the response at an address below `/api/v1` may have changed; -1 for an
   * unknown module.
   */
  readonly versionOf: (address: string) => number
  /** Returns the reasons why the process is not ready; empty if it is ready. */
  readonly notReadyReasons: () => readonly string[]
  /** Answers a request below `/actuator`. Default: there is nothing at these paths. */
  readonly actuate?: (target: string, showsDetails: boolean) => Promise<ActuatorAnswer | undefined>
  /**
   * Returns a module's producer of text for a path outside of the API, such as `/metrics`. Default:
   * none.
   */
  readonly textAt?: (path: string) => ((accept: string) => Promise<PlainText>) | undefined
  /**
   * Forwards an API request to another process. Resolves to false if this process must serve the
   * request itself.
   */
  readonly passOn?: (
    request: IncomingMessage,
    response: ServerResponse,
    url: URL,
  ) => Promise<boolean>
  /**
   * Returns the login, if it is enabled. Users then have roles, and the token is only for services.
   */
  readonly login?: () => Login | undefined
  /** Receives the bytes of a client that are not HTTP. Its connection is being closed. */
  readonly onNonHttp?: (bytes: Buffer, socket: Socket) => void
  /** Returns the error to send in place of one that occurs outside of `routes`, if any. */
  readonly rewordError?: (error: unknown) => unknown
  readonly site?: StaticSite | Promise<StaticSite | undefined> | undefined
  readonly streams?: Omit<EventStreamOptions, 'clock' | 'source'>
  /** The timeout for receiving a complete request, in ms. Default 10,000. */
  readonly requestTimeoutMs?: number
}

export interface HttpServer {
  /** The URL for browsers. */
  readonly url: string
  readonly connectionCount: number
  start(): Promise<void>
  stop(): Promise<void>
}

const numericOptions = { port: [0, portRange], requestTimeoutMs: [10_000, durationRange] } as const

/** Pushed streams do not count, because their modules limit them. */
const maxConnections = 1000
/** The interval at which connections are checked for request timeouts, in ms. */
const checkPeriodMs = 500
/** The time for sending the last responses when the server stops, in ms. */
const shutdownGraceMs = 500
/**
 * The maximum number of topics per event stream. It is high enough for a page that follows one
 * address for each service.
 */
const maxTopics = 32

/** Throws SETTEE_BOOT_BAD_OPTION. */
export function createHttpServer(options: HttpServerOptions): HttpServer {
  return new NodeHttpServer(options)
}

/** Node destroys the socket with its parser's error, which holds the bytes. */
function reportNonHttp(socket: Socket, { onNonHttp }: HttpServerOptions): void {
  // A socket keeps its peer's address after it is destroyed only if that has been read before.
  if (socket.remoteAddress === undefined) return
  socket.once('error', ({ rawPacket }: Error & { rawPacket?: Buffer }) => {
    if (rawPacket !== undefined) onNonHttp?.(rawPacket, socket)
  })
}

class NodeHttpServer implements HttpServer {
  readonly #options: HttpServerOptions
  readonly #streams: EventStreams
  readonly #pushedStreams: PushedStreams
  readonly #listener: HttpListener
  #routes: Promise<Hono> | undefined

  constructor(options: HttpServerOptions) {
    const { clock, versionOf } = options
    const { requestTimeoutMs } = numberOptions('', options, numericOptions, badOption)
    this.#options = options
    const read = async (topic: string, isForViewer: boolean) =>
      readTopic(await this.#api, topic, isForViewer)
    this.#streams = createEventStreams({ ...options.streams, clock, source: { versionOf, read } })
    this.#listener = new HttpListener({
      name: 'http',
      host: options.host,
      admission: options.admission,
      maxConnections,
      serverOptions: {
        requestTimeout: requestTimeoutMs,
        headersTimeout: requestTimeoutMs / 2,
        connectionsCheckingInterval: checkPeriodMs,
      },
      onRequest: (request, response) => {
        this.#handleRequest(request, response).catch((error: unknown) =>
          sendError(response, options.rewordError?.(error) ?? error),
        )
      },
    })
    this.#listener.server.on('connection', (socket) => reportNonHttp(socket, options))
    this.#pushedStreams = new PushedStreams(clock, () => {
      this.#listener.server.maxConnections = maxConnections + this.#pushedStreams.count
    })
  }

  get #api(): Promise<Hono> {
    return (this.#routes ??= this.#options.routes())
  }

  get url(): string {
    const { host, port } = this.#options
    const boundAddress = this.#listener.server.address()
    const boundPort =
      typeof boundAddress === 'object' && boundAddress !== null ? boundAddress.port : port
    return `${this.#options.admission?.scheme ?? 'http'}://${host.includes(':') ? `[${host}]` : host}:${boundPort}`
  }
  get connectionCount(): number {
    return this.#listener.connectionCount
  }

  async start(): Promise<void> {
    assertMayServe(this.#options)
    await this.#listener.start(this.#options.port)
  }

  async stop(): Promise<void> {
    if (!this.#listener.server.listening) return
    this.#streams.close()
    this.#pushedStreams.close()
    await this.#listener.stopAfterResponses(shutdownGraceMs, this.#options.clock)
  }

  async #handleRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { token, notReadyReasons, textAt } = this.#options
    setSecurityHeaders(response)
    // Idle connections must leave room for new clients.
    if (this.#listener.connectionCount - this.#pushedStreams.count > maxConnections / 2)
      response.setHeader('connection', 'close')
    const host = readHost(request)
    checkHost(host, token)
    const url = parseUrl(request)
    const isReadOnly = request.method === 'GET' || request.method === 'HEAD'
    if (url.pathname.startsWith('/api/')) {
      checkPage(request, host)
      return this.#dispatchApiRequest(request, response, url)
    }
    if (!isReadOnly) {
      throw bootError('SETTEE_HTTP_METHOD_NOT_ALLOWED', `${request.method} is not supported here`)
    }
    if (url.pathname === '/health') return sendJson(response, { status: 'up' })
    if (url.pathname === '/ready') {
      const isKnown = hasToken(request, url, token)
      const reasons = notReadyReasons().map((one) =>
        isKnown ? one : hideSecrets(hideCheckError(one)),
      )
      if (reasons.length > 0) response.statusCode = 503
      return sendJson(response, {
        status: reasons.length > 0 ? 'not ready' : 'ready',
        notReadyReasons: reasons,
      })
    }
    if (url.pathname.startsWith('/actuator/')) return this.#actuate(request, response, url)
    const readText = textAt?.(url.pathname)
    if (readText !== undefined) {
      if (!this.#isScraper(request, url)) this.#checkOperator(request, url)
      return sendText(response, await readText(request.headers.accept ?? ''))
    }
    if (!token.isEmpty && url.searchParams.has('token')) {
      return openWithToken(request, response, url, token)
    }
    const site = await this.#options.site
    if (site !== undefined && (await site.serve(url.pathname, request, response))) return
    if (site === undefined && url.pathname === '/') {
      return sendNotice(
        response,
        'Its API is described at <a href="/api/v1/openapi.json">/api/v1/openapi.json</a>.',
      )
    }
    throw bootError('SETTEE_HTTP_NOT_FOUND', `there is nothing at ${url.pathname}`)
  }

  /** Probes have no token, so they get the status, but no names or error messages. */
  async #actuate(request: IncomingMessage, response: ServerResponse, url: URL): Promise<void> {
    const { token, actuate } = this.#options
    if (url.pathname === '/actuator/startup') this.#checkOperator(request, url)
    const answer = await actuate?.(url.pathname + url.search, hasToken(request, url, token))
    if (answer === undefined)
      throw bootError('SETTEE_HTTP_NOT_FOUND', `there is nothing at ${url.pathname}`)
    response.statusCode = answer.status
    sendJson(response, answer.body)
  }

  async #dispatchApiRequest(
    request: IncomingMessage,
    response: ServerResponse,
    url: URL,
  ): Promise<void> {
    const login = this.#options.login?.()
    const mount = admitMount(request, url, this.#options)
    // If the login is enabled, the node that serves the request authenticates it, and not a
    // follower that forwards it. A follower may not know a new session yet.
    if (mount !== undefined) checkMount(mount, login)
    else if (login === undefined) requireAuthentication(this.#authenticate(request, url))
    if (hasBody(request)) checkJson(request)
    if (await this.#options.passOn?.(request, response, url)) return
    if (url.pathname === '/api/v1/events') return this.#openStream(request, response, url)
    if (login && url.pathname.startsWith('/api/login/')) return login.answer(request, response, url)
    if (url.pathname === '/api/login/me') {
      const user = mount?.user ? { ...mount.user, isLocal: false } : null
      return sendJson(response, { person: user, oidcUrl: null })
    }
    return this.#callRoutes(request, response, url)
  }

  #authenticate(request: IncomingMessage, url: URL): Authentication | undefined {
    return authenticateRequest(request, url, this.#options.token, this.#options.access?.())
  }

  #isScraper(request: IncomingMessage, { pathname }: URL): boolean {
    const { metricsAccess } = this.#options
    return pathname === '/metrics' && !!metricsAccess && hasMetricsToken(request, metricsAccess())
  }

  #checkOperator(request: IncomingMessage, url: URL): void {
    const authentication = this.#authenticate(request, url)
    requireAuthentication(authentication)
    refuseApplication(authentication)
  }

  /** `caller` is undefined if there is no login; `authentication` is undefined for a user. */
  #identify(
    request: IncomingMessage,
    url: URL,
  ): { caller: Caller | undefined; authentication?: Authentication | undefined } {
    const login = this.#options.login?.()
    const mount = mountOf(request)
    if (mount !== undefined) return { caller: identifyAtMount(request, mount, login) }
    const user = login?.identify(request)
    if (user !== undefined) return { caller: user }
    const authentication = this.#authenticate(request, url)
    const caller = login && authentication && ({ name: 'a service', role: 'service' } as const)
    return { caller, authentication }
  }

  /**
   * Passes a request to the routes of the API. They do not receive the Host header, which has been
   * checked already.
   */
  async #callRoutes(request: IncomingMessage, response: ServerResponse, url: URL): Promise<void> {
    response.setHeader('cache-control', 'no-store')
    const { method = 'GET', socket } = request
    const routes = await this.#api
    const init = {
      method,
      ...(hasBody(request) && {
        body: Readable.toWeb(request) as ReadableStream,
        duplex: 'half' as const,
      }),
    }
    const { caller, authentication } = this.#identify(request, url)
    if (mountOf(request) !== undefined) checkRole(caller, 'viewer')
    // The token may have been revoked while the request was waiting.
    else if (this.#options.login?.() === undefined) requireAuthentication(authentication)
    let events: ReadableStream<object> | undefined
    const client = {
      address: originOf(socket).remoteAddress,
      authentication,
      hasLeft: () => socket.destroyed,
      sendEvents: (values: ReadableStream<object>) => void (events = values),
    }
    // Only requests that come through this method have a `client` and are traced. The internal
    // requests of event streams are not traced.
    const apiResponse = await runWithContext(readTrace(request.headers), () =>
      routes.request(url.href, init, { caller, client }),
    )
    if (events !== undefined) {
      const isStillAllowed = (): boolean => {
        const now = this.#identify(request, url)
        return now.caller?.role === caller?.role && !now.authentication === !authentication
      }
      return this.#pushedStreams.send(response, events, isStillAllowed)
    }
    if (apiResponse.headers.get('content-type') === bytesType)
      return sendBytes(response, apiResponse.body!)
    const body = Buffer.from(await apiResponse.arrayBuffer())
    response.statusCode = apiResponse.status
    for (const [name, value] of apiResponse.headers) response.setHeader(name, value)
    if (method !== 'HEAD') response.setHeader('content-length', body.length)
    response.end(body)
  }

  async #openStream(request: IncomingMessage, response: ServerResponse, url: URL): Promise<void> {
    const login = this.#options.login?.()
    const mount = mountOf(request)
    const findUser = (): Caller | undefined =>
      mount === undefined ? login?.identify(request) : identifyAtMount(request, mount, login)
    const caller = findUser()
    if (login === undefined && mount === undefined) this.#checkOperator(request, url)
    else {
      refuseApplication(this.#identify(request, url).authentication)
      checkRole(caller, 'viewer')
    }
    const topics = new Set(url.searchParams.getAll('follow'))
    if (topics.size === 0 || topics.size > maxTopics) {
      throw bootError(
        'SETTEE_HTTP_BAD_REQUEST',
        `follow must name 1 to ${maxTopics} addresses below /api/v1, such as /tx/transactions`,
      )
    }
    for (const topic of topics) {
      const apiResponse = await requestTopic(await this.#api, topic, caller)
      // A topic that is unavailable or missing may appear later. Any other error is permanent.
      if (apiResponse.status === 503) continue
      if (apiResponse.ok || (apiResponse.status === 404 && this.#options.versionOf(topic) >= 0))
        continue
      const { error } = (await apiResponse.json()) as { error: { code: string; message: string } }
      throw bootError(
        topicErrors.get(apiResponse.status) ?? 'SETTEE_HTTP_BAD_REQUEST',
        `${topic} cannot be followed: ${error.message}`,
      )
    }
    const isStillAllowed = () =>
      this.#options.login?.() === login && findUser()?.role === caller?.role
    const reportsFailures = url.searchParams.get('failures') === 'true'
    if (request.method === 'HEAD') response.end()
    else
      this.#streams.open(response, topics, {
        isAllowed: isStillAllowed,
        reportsFailures,
        isViewer: caller?.role === 'viewer',
      })
  }
}

/** A DELETE needs no body, because a browser never sends it to another origin without a preflight. */
function hasBody({ method, headers }: IncomingMessage): boolean {
  if (method !== 'DELETE') return method !== 'GET' && method !== 'HEAD'
  return 'transfer-encoding' in headers || Number(headers['content-length']) > 0
}

function hasToken(request: IncomingMessage, url: URL, token: Secret): boolean {
  try {
    checkToken(request, url, token)
    return true
  } catch {
    return false
  }
}

const topicErrors = new Map<number, Parameters<typeof bootError>[0]>([
  [403, 'SETTEE_HTTP_FORBIDDEN'],
  [500, 'SETTEE_HTTP_INTERNAL'],
])

async function requestTopic(
  routes: Hono,
  topic: string,
  caller: Caller | undefined,
): Promise<Response> {
  const url = URL.parse(`http://localhost/api/v1${topic}`)
  if (url === null || !topic.startsWith('/')) {
    throw bootError('SETTEE_HTTP_BAD_REQUEST', `${JSON.stringify(topic)} is not a valid address`)
  }
  return routes.request(url.href, {}, { caller })
}

async function readTopic(
  routes: Hono,
  topic: string,
  isForViewer: boolean,
): Promise<string | undefined> {
  // One read serves all viewers, and another all other users. The role of each stream's user was
  // checked when the stream was opened.
  const apiResponse = await requestTopic(routes, topic, {
    name: 'streams',
    role: isForViewer ? 'viewer' : 'admin',
  })
  const { status, ok } = apiResponse
  if (status < 500 && status !== 404) return ok ? apiResponse.text() : undefined
  const { error } = (await apiResponse.json()) as { error: { message: string } }
  throw status === 404
    ? bootError('SETTEE_HTTP_NOT_FOUND', error.message)
    : new Error(error.message)
}

/**
 * Exchanges the token in the URL for a cookie, so that it stays out of the browser history and
 * logs.
 */
function openWithToken(
  request: IncomingMessage,
  response: ServerResponse,
  url: URL,
  token: Secret,
): void {
  const acceptedToken = checkToken(request, url, token)
  response.writeHead(303, {
    location: './',
    'set-cookie': tokenCookie(request, acceptedToken),
    'cache-control': 'no-store',
  })
  response.end()
}

function parseUrl(request: IncomingMessage): URL {
  // Accepts only a path. The absolute form of a request target is meant for proxies.
  const url = URL.parse(`http://localhost${request.url ?? ''}`)
  if (url?.hostname === 'localhost' && url.port === '') return url
  throw bootError('SETTEE_HTTP_BAD_REQUEST', 'the address of the request cannot be read')
}
