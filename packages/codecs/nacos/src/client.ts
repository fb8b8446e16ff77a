/**
 * A client for Nacos 2.0 and later. It connects and logs in at the first request, and again after a
 * failure.
 */
import { unescape } from 'node:querystring'
import { GrpcClient, grpcError, type GrpcStream } from '@settee/grpc/internal'
import { isSetteeError, messageOf, retry, systemClock, type Clock } from '@settee/kit/internal'
import { fetchOutside, openProxyTunnel, type Environment } from '@settee/wire/internal'
import { badOption, errorCodeOf, errorCodes, refusal } from './errors.ts'
import { decodePayload, encodePayload, fieldsOf, grpcPortOffset } from './payload.ts'
import { streamPath, textOf, unaryPath, type Fields, type Payload } from './payload.ts'

const loginPaths = ['/nacos/v1/auth/users/login', '/nacos/v3/auth/user/login']
/** The statuses with which a server reports an unknown login path. */
const unknownPathStatuses = new Set([404, 410, 501])
const loginTimeoutMs = 10_000
/**
 * Nacos registers a connection shortly after the client has sent the setup request. Only newer
 * versions report when the registration is complete, so the client polls.
 */
const setupRetry = { maxAttempts: 30, backoff: { minMs: 100, maxMs: 100, jitter: 0 } }

const tunnelTimeoutMs = 10_000
/** Nacos accepts documents of 10 MiB, and JSON escaping makes them longer. */
const maxMessageBytes = 32 * 2 ** 20
/** Refusals after which the connection is still usable. */
const requestErrorCodes: readonly number[] = [
  errorCodes.noConfig,
  errorCodes.invalid,
  errorCodes.conflict,
]
/**
 * Codes with which Nacos refuses a request without running it. The request may succeed after a new
 * connection and login.
 */
const staleChannelCodes: readonly number[] = [errorCodes.forbidden, errorCodes.unregistered]

interface Channel {
  readonly url: URL
  readonly ending: AbortController
  readonly headers: Record<string, string>
  grpc?: GrpcClient
  /**
   * Nacos uses this address to select the clients of a beta release and to list the listeners of a
   * document.
   */
  clientIp?: string | undefined
  /**
   * Why the login has failed. It is reported only if Nacos then refuses a request, because the
   * server may have authentication turned off.
   */
  loginFailure?: Error
  ready?: Promise<void>
}

/** Sends requests and receives pushes of any type. */
export class NacosClient {
  /** Called with each push, and with undefined when the connection is lost. */
  readonly listeners = new Set<(push: Payload | undefined) => void>()
  readonly clock: Clock
  /** Nacos accepts registrations only on a connection of the module `naming`. */
  protected readonly module: 'config' | 'naming' = 'config'
  readonly #urls: readonly URL[]
  #channelCount = 0
  readonly #env: Environment
  #channel: Channel | undefined
  protected isClosed = false

  /**
   * @param url `http://name:password@host:8848`; `https:` is TLS on both ports. With several
   *   servers, each new connection goes to the next one.
   * @param env where `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY` are read.
   * @throws SETTEE_NACOS_BAD_OPTION.
   */
  constructor(
    url: string | readonly string[],
    clock: Clock = systemClock,
    env: Environment = process.env,
  ) {
    this.#urls = (url.length === 0 ? [''] : [url].flat()).map(parseServerUrl)
    this.#env = env
    this.clock = clock
  }

  /**
   * Rejects with SETTEE_NACOS_REFUSED or a gRPC error. A request that may have run is not retried.
   */
  async request(type: string, body: Fields): Promise<Fields> {
    const wasConnected = this.#channel !== undefined
    try {
      return await this.#attempt(type, body, wasConnected)
    } catch (error) {
      if (!wasConnected || !staleChannelCodes.includes(errorCodeOf(error))) throw error
      if (this.#channel !== undefined && this.module === 'naming') await this.#logIn(this.#channel)
      return this.#attempt(type, body, false)
    }
  }

  /** The local IP address of the current connection; undefined while there is none. */
  protected get localHost(): string | undefined {
    return this.#channel?.clientIp
  }

  /** Closes the connection. Requests in progress reject. */
  close(): void {
    this.isClosed = true
    if (this.#channel !== undefined) this.#closeChannel(this.#channel)
  }

  /** @param willLogIn whether a refusal leads to a new login, so that a failed one does not matter. */
  async #attempt(type: string, body: Fields, willLogIn: boolean): Promise<Fields> {
    if (this.isClosed) throw grpcError('CANCELLED', 'the Nacos client is closed')
    const channel = (this.#channel ??= this.#createChannel())
    let isReady = false
    try {
      await (channel.ready ??= this.#handshake(channel))
      isReady = true
      return await sendRequest(channel, type, body)
    } catch (error) {
      if (!isReady || !this.#isUsableAfter(error)) this.#closeChannel(channel)
      const needsLogin = errorCodeOf(error) === errorCodes.forbidden && !willLogIn
      throw (needsLogin && channel.loginFailure) || error
    }
  }

  #createChannel(): Channel {
    const url = this.#urls[this.#channelCount++ % this.#urls.length]!
    return { url, ending: new AbortController(), headers: {} }
  }

  /** Registrations end with their connection, so the refusal of one request must not close it. */
  #isUsableAfter(error: unknown): boolean {
    const code = errorCodeOf(error)
    if (this.module === 'config') return requestErrorCodes.includes(code)
    return isSetteeError(error, 'SETTEE_NACOS_REFUSED') && code !== errorCodes.unregistered
  }

  async #logIn(channel: Channel): Promise<void> {
    if (channel.url.username === '') return
    try {
      channel.headers['accessToken'] = await logIn(channel.url, channel.ending.signal, this.#env)
      delete channel.loginFailure
    } catch (error) {
      channel.loginFailure = error as Error
    }
  }

  async #connect({ url, ending: { signal } }: Channel): Promise<GrpcClient> {
    const { protocol, hostname, port } = url
    const origin = `${protocol}//${hostname}:${Number(port) + grpcPortOffset}`
    try {
      const tunnelSignal = AbortSignal.any([signal, AbortSignal.timeout(tunnelTimeoutMs)])
      const socket = await openProxyTunnel(new URL(origin), this.#env, tunnelSignal)
      if (signal.aborted) socket?.destroy()
      signal.throwIfAborted()
      return new GrpcClient(origin, { clock: this.clock, maxMessageBytes, socket })
    } catch (error) {
      throw grpcError('UNAVAILABLE', `${origin} cannot be reached: ${messageOf(error)}`)
    }
  }

  async #handshake(channel: Channel): Promise<void> {
    const grpc = (channel.grpc = await this.#connect(channel))
    if (channel.ending.signal.aborted) grpc.close()
    await sendRequest(channel, 'ServerCheckRequest', {})
    const clientIp = (channel.clientIp = grpc.localAddress)
    await this.#logIn(channel)
    const stream = grpc.stream(streamPath)
    const closeChannel = (): void => this.#closeChannel(channel)
    void this.#receivePushes(stream).then(closeChannel, closeChannel)
    const body = { clientVersion: 'Settee', labels: { source: 'sdk', module: this.module } }
    void stream.send(encodePayload({ type: 'ConnectionSetupRequest', body, clientIp }))
    const shouldRetry = (error: unknown): boolean => errorCodeOf(error) === errorCodes.unregistered
    const check = (): Promise<Fields> => sendRequest(channel, 'HealthCheckRequest', {})
    await retry(check, { ...setupRetry, shouldRetry, clock: this.clock })
  }

  async #receivePushes(stream: GrpcStream): Promise<void> {
    for await (const bytes of stream) {
      const push = decodePayload(bytes)
      const body = { resultCode: 200, requestId: push.body['requestId'] }
      await stream.send(encodePayload({ type: push.type.replace(/Request$/, 'Response'), body }))
      if (push.type === 'ConnectResetRequest') return
      for (const notify of this.listeners) notify(push)
    }
  }

  #closeChannel(channel: Channel): void {
    if (this.#channel !== channel) return
    this.#channel = undefined
    channel.ending.abort()
    channel.grpc?.close()
    for (const notify of this.listeners) notify(undefined)
  }
}

function parseServerUrl(url: string): URL {
  const parsed = URL.parse(url)
  if (parsed !== null && /^https?:$/.test(parsed.protocol) && parsed.port !== '') return parsed
  throw badOption('the address of Nacos must have the form http://name:password@host:8848')
}

async function sendRequest(channel: Channel, type: string, fields: Fields): Promise<Fields> {
  const { grpc, headers, clientIp } = channel
  const responsePayload = decodePayload(
    await grpc!.unary(unaryPath, encodePayload({ type, body: fields, headers, clientIp })),
  )
  const { resultCode, errorCode, message } = responsePayload.body
  if (resultCode === 200) return responsePayload.body
  // Code 300 means "no such document" only in the response to a query; otherwise the server is
  // starting.
  if (errorCode === errorCodes.noConfig && responsePayload.type !== 'ConfigQueryResponse')
    throw grpcError('UNAVAILABLE', `Nacos is not ready: ${textOf(message)}`)
  // Nacos reports a lost compare-and-set with the code of its own failures.
  const isConflict = /^Cas publish fail/i.test(textOf(message))
  throw refusal(
    isConflict ? errorCodes.conflict : Number(errorCode),
    `Nacos has refused: ${textOf(message)}`,
  )
}

async function logIn(url: URL, abortSignal: AbortSignal, env: Environment): Promise<string> {
  const body = new URLSearchParams({
    username: unescape(url.username),
    password: unescape(url.password),
  })
  const signal = AbortSignal.any([abortSignal, AbortSignal.timeout(loginTimeoutMs)])
  let status = 0
  try {
    for (const path of loginPaths) {
      const request = { method: 'POST', body, signal, headers: { connection: 'close' } }
      const response = await fetchOutside(url.origin + path, request, env)
      if (response.ok) return textOf(fieldsOf(await response.json())['accessToken'])
      await response.body?.cancel()
      status = response.status
      if (!unknownPathStatuses.has(status)) break
    }
  } catch (error) {
    throw grpcError(
      'UNAVAILABLE',
      `the login at ${url.origin} has failed: ${messageOf((error as Error).cause ?? error)}`,
    )
  }
  throw refusal(
    status,
    `${url.origin} answered the login with ${status}; check the user name and password`,
  )
}
