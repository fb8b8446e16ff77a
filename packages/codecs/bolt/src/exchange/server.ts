/**
 * The server of an exchange protocol. It serves nothing until the client has sent a hello with the
 * token.
 */
import { findReleaseRefusal, isSetteeError, messageOf } from '@settee/kit/internal'
import type {
  Access,
  Caller,
  Clock,
  Logger,
  Secret,
  SetteeError,
  Timer,
} from '@settee/kit/internal'
import {
  authenticate,
  isLoopback,
  Listener,
  TimerWheel,
  type Connection,
  type Admission,
} from '@settee/wire/internal'
import { frameLength, type BoltFrame } from '../frame.ts'
import { BoltPeer } from '../peer.ts'
import { responseStatus } from '../status.ts'
import type { ResponseTemplate } from '../template.ts'
import { sessionIdOf } from './access.ts'
import { hello, refusal, type Exchange, type Exchanges, type Protocol } from './protocol.ts'

/**
 * The request handlers by exchange name. A thrown `SetteeError` refuses the call with its code; any
 * other error is logged and reported as UNCONFIRMED.
 */
export type Answerer<ExchangeMap extends Exchanges> = {
  readonly [Name in keyof ExchangeMap]: ExchangeMap[Name] extends Exchange<
    infer Request,
    infer Response
  >
    ? (request: Request) => Promise<Response | void>
    : never
}

/** The session of one client connection. */
export interface Visit<ExchangeMap extends Exchanges = Exchanges> {
  readonly answerer: Answerer<ExchangeMap>
  /**
   * Called once when the connection is lost or replaced, before the client's next session begins.
   */
  leave(): void
  /** The response to the hello. */
  readonly greeting?: string
}

/** The members of the application context that the server uses. */
export interface ExchangeServerContext {
  readonly clock: Clock
  readonly log: Logger
  readonly allowRemote: boolean
  readonly admission?: Admission
  /** If empty, every client is accepted. */
  readonly token: Secret
  readonly access?: Access
}

export interface ExchangeListenerOptions<ExchangeMap extends Exchanges = Exchanges> {
  readonly protocol: Protocol<ExchangeMap>
  readonly ctx: ExchangeServerContext
  /** The listener's name in messages. */
  readonly name: string
  readonly host: string
  readonly port: number
  /**
   * What other machines could do if no token is set. It completes the error message. Example:
   * `read and send all messages`.
   */
  readonly danger: string
  /** @param client the result of {@link sessionIdOf}. */
  readonly welcome: (
    client: string,
    connection: Connection,
    caller: Caller | undefined,
  ) => Visit<ExchangeMap>
  readonly maxConnections?: number
}

interface ServerState extends ExchangeListenerOptions {
  readonly wheel: TimerWheel
  /** The newest connection of each client. */
  readonly clients: Map<string, ClientConnection>
}

/** The limit of concurrent calls per connection; further calls are refused as BUSY. */
export const maxCallsAtOnce = 8192
const helloTimeoutMs = 10_000
const maxMessageLength = 1000
const clientIdPattern = /^[^\p{Cc}\p{Cs}]{0,300}$/u

/**
 * @throws the protocol's BAD_OPTION if other machines could reach the port and there is no token.
 */
export function createExchangeListener<ExchangeMap extends Exchanges>(
  options: ExchangeListenerOptions<ExchangeMap>,
): Listener {
  const { protocol, name, host, port, danger } = options
  const { clock, allowRemote, token } = options.ctx
  const { admission } = options.ctx
  if (allowRemote && !isLoopback(host) && token.isEmpty) {
    throw protocol.error('BAD_OPTION', `on ${host} other machines could ${danger}; set --token`)
  }
  const server = { ...options, wheel: new TimerWheel({ clock }), clients: new Map() } as ServerState
  const accept = (connection: Connection) => new ClientConnection(server, connection).peer
  const limits = {
    allowRemote,
    admission,
    maxFrameBytes: protocol.maxFrameBytes,
    hasGreeting: true,
    maxConnections: options.maxConnections ?? 10_000,
  }
  return new Listener({ name, host, port, ...limits, frameLength, accept })
}

class ClientConnection {
  readonly peer: BoltPeer
  readonly #server: ServerState
  readonly #helloTimer: Timer
  #client = ''
  #caller: Caller | undefined
  #session: Visit | undefined
  #callCount = 0

  constructor(server: ServerState, connection: Connection) {
    const { ctx, wheel, protocol } = server
    this.#server = server
    this.peer = new BoltPeer({
      connection,
      clock: ctx.clock,
      wheel,
      heartbeatIdleMs: 0,
      onRequest: (frame) => void this.#serve(frame),
      onLargeRequest: ({ requestId }, { message }) =>
        this.#refuse(requestId, protocol.error('TOO_LARGE', message)),
      onClose: () => this.#endSession(),
    })
    this.#helloTimer = ctx.clock.after(helloTimeoutMs, () =>
      this.peer.close(this.#createRefusal('the client did not send a hello in time')),
    )
  }

  async #serve(frame: BoltFrame): Promise<void> {
    const { requestId, className, bytes, contentStart, contentEnd } = frame
    try {
      if (this.#callCount++ >= maxCallsAtOnce) {
        throw this.#server.protocol.error(
          'BUSY',
          `this client already has ${maxCallsAtOnce} calls in progress`,
        )
      }
      const { request, response } = this.#findExchange(className)
      const content = request.codec.decode(bytes, contentStart, contentEnd) as never
      const result =
        this.#session === undefined
          ? this.#handleHello(content)
          : await this.#session.answerer[className]!(content)
      this.#respond(requestId, response, result)
    } catch (error) {
      this.#refuse(requestId, error)
    }
    this.#callCount--
  }

  #findExchange(name: string): Exchange {
    const { exchanges } = this.#server.protocol
    const isFirstRequest = this.#session === undefined
    if (isFirstRequest !== (name === 'hello'))
      throw this.#createRefusal('hello must be the first request, and must be sent only once')
    if (isFirstRequest) return hello
    if (Object.hasOwn(exchanges, name)) return exchanges[name]!
    const message = `the request ${name} is unknown to this server`
    // Clients of 0.4.0 read this detail.
    throw this.#server.protocol.error('REFUSED', message, { isUnknownRequest: true })
  }

  #handleHello(request: {
    readonly token: string
    readonly client: string
    readonly release?: string
  }): object {
    const { ctx, clients, welcome } = this.#server
    const authentication = authenticate(ctx, this.peer.connection.socket, request.token)
    if (authentication === undefined) {
      ctx.admission?.countFailure(
        this.#server.name,
        this.peer.connection.remoteAddress.replace(/:\d+$/, ''),
      )
      throw this.#createRefusal(
        'the token is wrong; set SETTEE_TOKEN to that of the control plane, or to a token of this service that is not revoked',
      )
    }
    const releaseRefusal = findReleaseRefusal('this client', request.release ?? '')
    if (releaseRefusal !== undefined) throw this.#createRefusal(releaseRefusal)
    const { caller } = authentication
    const client = sessionIdOf(request.client, authentication)
    if (!clientIdPattern.test(client)) {
      throw this.#createRefusal('a client id must have at most 300 printable characters')
    }
    // Close the client's previous connection now. Otherwise its loss might be noticed much later,
    // and would then affect the leases of the new connection.
    const previousConnection = clients.get(client)
    if (previousConnection !== undefined) {
      if (previousConnection.#caller?.name !== caller?.name)
        throw this.#createRefusal('another service is connected with this client id')
      previousConnection.peer.connection.destroy(
        this.#createRefusal('the client has connected again'),
      )
      previousConnection.#endSession()
    }
    this.#session = welcome(client, this.peer.connection, caller)
    this.#caller = caller
    this.#client = client
    this.peer.connection.isKnown = true
    clients.set(client, this)
    this.#helloTimer.cancel()
    return { greeting: this.#session.greeting }
  }

  #endSession(): void {
    const { clients } = this.#server
    this.#helloTimer.cancel()
    if (clients.get(this.#client) !== this) return
    clients.delete(this.#client)
    this.#session!.leave()
  }

  #refuse(requestId: number, error: unknown): void {
    const { ctx, protocol } = this.#server
    if (!isSetteeError(error)) ctx.log.error(error)
    const code = isSetteeError(error) ? error.code : `${protocol.codePrefix}UNCONFIRMED`
    const hasCauses = ['REFUSED', 'FULL'].some((kind) => code === protocol.codePrefix + kind)
    this.#respond(requestId, refusal, {
      code,
      message: messageOf(error).slice(0, maxMessageLength),
      details: hasCauses && isSetteeError(error) ? error.details : undefined,
    })
  }

  #respond(requestId: number, template: ResponseTemplate, content: unknown): void {
    if (!this.peer.connection.isOpen) return
    const status = template === refusal ? responseStatus.SERVER_EXCEPTION : responseStatus.SUCCESS
    this.peer.answer({ requestId, template, status, content, writeHeaders })
  }

  #createRefusal(message: string): SetteeError {
    return this.#server.protocol.error('REFUSED', message)
  }
}

function writeHeaders(): void {}
