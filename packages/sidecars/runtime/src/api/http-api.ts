/** The HTTP port, which serves the routes of the building blocks. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { AppContext } from '@settee/boot/internal'
import { callWithContext, isSetteeError } from '@settee/kit/internal'
import { HttpListener, isLoopback, pipeBody, readBody } from '@settee/wire/internal'
import { mayComeFromWebPage } from '@settee/wire/internal/web-pages'
import type { RuntimeConfig } from '../config/model.ts'
import { runtimeError } from '../errors.ts'
import { readContext } from './context.ts'
import { toHttpFailure } from './failures.ts'
import type { RequestCounts } from './grpc-api.ts'
import { jsonResponse, type ApiResponse, type HttpRoute } from './http-route.ts'
import { HttpRouter, type Match } from './http-router.ts'
import { checkToken } from './token.ts'

/** Longer than the idle time of common clients, so that the client closes a connection first. */
const keepAliveTimeoutMs = 620_000

export class HttpApi {
  readonly listener: HttpListener
  readonly #ctx: AppContext
  readonly #config: RuntimeConfig
  readonly #router: HttpRouter
  readonly #counts: RequestCounts
  #runningCount = 0

  constructor(
    ctx: AppContext,
    config: RuntimeConfig,
    routes: readonly HttpRoute[],
    counts: RequestCounts,
  ) {
    this.#ctx = ctx
    this.#config = config
    this.#counts = counts
    this.#router = new HttpRouter(routes)
    this.listener = new HttpListener({
      name: 'runtime',
      host: config.host,
      admission: ctx.admission,
      maxConnections: 10_000,
      serverOptions: { keepAliveTimeout: keepAliveTimeoutMs },
      onRequest: (request, response) => void this.#serve(request, response),
    })
  }

  get runningCount(): number {
    return this.#runningCount
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = 'GET', url = '/', headers } = request
    const queryAt = url.includes('?') ? url.indexOf('?') : url.length
    const appId = readAppIdOfUrl(headers)
    if (appId !== undefined) headers['dapr-app-id'] ??= appId
    let match: Match | undefined
    this.#counts.requestCount++
    this.#runningCount++
    try {
      match = this.#router.find(method, url.slice(0, queryAt), headers)
      if (match.route.isPublic !== true) this.#admit(request)
      send(response, await this.#run(match, url.slice(queryAt + 1), request, response))
    } catch (error) {
      this.#counts.failureCount++
      // The rest of an unread body would otherwise be read and discarded, however long it is.
      if (!request.complete) response.setHeader('connection', 'close')
      send(response, this.#describe(error, match?.route.errorCode ?? 'ERR_NOT_FOUND', request))
    }
    this.#runningCount--
  }

  #admit({ headers }: IncomingMessage): void {
    const { apiToken, limits, host } = this.#config
    checkToken(apiToken, headers)
    // Without this check, any web page could use the API through the developer's browser.
    if (apiToken.isEmpty && isLoopback(host) && mayComeFromWebPage(headers)) {
      throw runtimeError(
        'SETTEE_RUNTIME_FORBIDDEN',
        'the API does not serve web pages; call it from the application, at localhost or 127.0.0.1 and without an Origin header, or set DAPR_API_TOKEN',
      )
    }
    if (this.#runningCount <= limits.maxConcurrentRequests) return
    throw runtimeError(
      'SETTEE_RUNTIME_OVERLOADED',
      `${limits.maxConcurrentRequests} requests are in progress; try again, or raise --max-concurrent-requests`,
    )
  }

  async #run(
    { route, params }: Match,
    query: string,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<ApiResponse> {
    const { method = 'GET', headers } = request
    const { maxBodyBytes } = this.#config.limits
    const body = await readBody(request.iterator({ destroyOnReturn: false }), maxBodyBytes, () =>
      runtimeError(
        'SETTEE_RUNTIME_TOO_LARGE',
        `the body has more than ${maxBodyBytes} bytes; send less, or raise --max-body-size`,
      ),
    )
    let signal: AbortSignal | undefined
    return callWithContext(readContext(headers), () =>
      route.handle({
        method,
        params,
        query,
        headers,
        body,
        get signal() {
          return (signal ??= watchDisconnect(response))
        },
      }),
    )
  }

  #describe(error: unknown, errorCode: string, request: IncomingMessage): ApiResponse {
    if (isSetteeError(error)) return toHttpFailure(error, errorCode)
    if (!request.socket.destroyed) this.#ctx.log.error(error)
    return jsonResponse(
      { errorCode, message: "the handler has failed; see the runtime's log" },
      500,
    )
  }
}

/** Clients send the user and password of `http://dapr-app-id:orders@…` as basic authentication. */
function readAppIdOfUrl({ authorization = '' }: IncomingMessage['headers']): string | undefined {
  if (!authorization.startsWith('Basic ')) return undefined
  const pair = Buffer.from(authorization.slice('Basic '.length), 'base64').toString()
  return /^dapr-app-id:([^:]+)$/i.exec(pair)?.[1]
}

function watchDisconnect(response: ServerResponse): AbortSignal {
  if (response.destroyed) return AbortSignal.abort()
  const controller = new AbortController()
  response.once('close', () => response.writableEnded || controller.abort())
  return controller.signal
}

function send(response: ServerResponse, { status, headers = {}, body, stream }: ApiResponse): void {
  response.statusCode = status
  for (const [name, value] of Object.entries(headers)) {
    if (value !== undefined) response.setHeader(name, value)
  }
  if (stream === undefined) return void response.end(body)
  response.flushHeaders()
  // A failure breaks the connection, so the client can tell it from the end of the body.
  pipeBody(stream, response)
}
