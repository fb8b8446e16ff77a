/**
 * One connection to a RocketMQ proxy. A RocketMQ client is either a producer or a consumer of one
 * group, so one process acts as several clients. Each is a session with its own id and a stream
 * that negotiates settings.
 */
import { GrpcClient, statusOf } from '@settee/grpc/internal'
import { formatTimeout } from '@settee/grpc/internal/timeout'
import { messageOf, type Clock } from '@settee/kit/internal'
import { maxBodyBytes, mqError } from '@settee/mq/internal/protocol'
import type { Decoded } from '@settee/protobuf/internal/schema'
import { checkStatus, missingGroup } from './refusals.ts'
import { codes } from '../grpc/protocol/codes.ts'
import { calls, pathOf, type settings, type wireMessage } from '../grpc/protocol/messages.ts'
import type { CallName, RequestDraft, ResponseOf } from '../grpc/protocol/messages.ts'
import { formatDateTime, sign, type Credentials } from '../grpc/protocol/signature.ts'

export interface ConnectionOptions extends Credentials {
  /** The unique id of this process. */
  readonly client: string
  /** Sent with every call, topic and group. Default: none. */
  readonly namespace?: string
  /** The time limit of one call including retries, in ms. A single attempt gets half of it. */
  readonly timeoutMs: number
  readonly clock: Clock
}

/** A topic or group name in the protocol's format. */
export function resourceOf(
  { namespace = '' }: ConnectionOptions,
  name: string,
): { readonly namespace: string; readonly name: string } {
  return { namespace, name }
}

/** What a session acts as: the producer, or a consumer of one group. */
export interface Role {
  /** Empty for the producer. */
  readonly group: string
  /** The filter of each topic that it consumes. */
  readonly filters: Map<string, { readonly type: 'TAG' | 'SQL'; readonly expression: string }>
}

export class Connection {
  readonly origin: string
  readonly options: ConnectionOptions
  readonly sessions = new Map<Role, Session>()
  readonly grpc: GrpcClient
  /**
   * A retired connection accepts no new calls, and closes when its last call has ended. It is not
   * closed immediately, because a proxy still responds during its graceful shutdown.
   */
  isRetired = false
  #callCount = 0
  #closeReason: string | undefined

  constructor(origin: string, options: ConnectionOptions) {
    this.origin = origin
    this.options = options
    this.grpc = new GrpcClient(origin, { clock: options.clock, maxMessageBytes: 2 * maxBodyBytes })
  }

  get attemptMs(): number {
    return Math.ceil(this.options.timeoutMs / 2)
  }

  /** Resolves when the proxy has accepted the session. */
  sessionOf(role: Role): Promise<Session> {
    if (!this.sessions.has(role)) this.sessions.set(role, new Session(this, role))
    return this.sessions.get(role)!.ready
  }

  /**
   * Waits for `pendingResponse`, and converts its failure to a Settee error.
   * @param limitMs for streams, which have no client-side deadline: the connection is closed after
   *   this time.
   */
  async watch<Result>(
    pendingResponse: Promise<Result>,
    failureCode: 'SETTEE_MQ_UNREACHABLE' | 'SETTEE_MQ_UNCONFIRMED',
    limitMs = 0,
  ): Promise<Result> {
    const timer =
      limitMs > 0
        ? this.options.clock.after(limitMs, () => this.close(`no response within ${limitMs} ms`))
        : undefined
    this.#callCount++
    try {
      return await pendingResponse
    } catch (cause) {
      const status = statusOf(cause)
      if (status === undefined) throw cause
      const isRefusal = refusalStatuses.has(status)
      this.isRetired ||= !isRefusal
      throw mqError(
        isRefusal ? 'SETTEE_MQ_REFUSED' : failureCode,
        `RocketMQ at ${this.origin}: ${this.#closeReason ?? messageOf(cause)}`,
        { cause },
      )
    } finally {
      timer?.cancel()
      if (--this.#callCount === 0 && this.isRetired) this.close()
    }
  }

  get isClosed(): boolean {
    return this.isRetired && this.#callCount === 0
  }

  close(reason?: string): void {
    this.#closeReason ??= reason
    this.isRetired = true
    this.grpc.close()
  }
}

const refusalStatuses = new Set([
  'INVALID_ARGUMENT',
  'PERMISSION_DENIED',
  'UNAUTHENTICATED',
  'UNIMPLEMENTED',
])

export class Session {
  readonly ready: Promise<Session>
  /** The latest settings from the proxy; set once the session is ready. */
  settings!: Decoded<typeof settings>
  readonly #connection: Connection
  readonly #role: Role
  #metadata: Record<string, string>
  #telemetry: ReturnType<GrpcClient['stream']> | undefined

  constructor(connection: Connection, role: Role) {
    this.#connection = connection
    this.#role = role
    this.#metadata = this.#sign()
    const { promise, resolve, reject } = Promise.withResolvers<Session>()
    this.ready = connection.watch(promise, 'SETTEE_MQ_UNREACHABLE', connection.attemptMs)
    this.#listen(resolve).catch((error: unknown) => {
      connection.sessions.delete(role)
      // RocketMQ has no status code for a missing group here, so match the error text.
      reject(messageOf(error).includes('group not found') ? missingGroup(role.group) : error)
    })
  }

  /** Makes one attempt. Throws unless the status is OK. */
  async call<Name extends Exclude<CallName, 'Telemetry' | 'ReceiveMessage'>>(
    name: Name,
    request: RequestDraft<Name>,
  ): Promise<ResponseOf<Name>> {
    const connection = this.#connection
    const options = { metadata: this.#metadata, timeoutMs: connection.attemptMs }
    const pendingResponse = connection.grpc.unary(
      pathOf(name),
      calls[name].request.encode(request as never),
      options,
    )
    const failureCode = name === 'QueryRoute' ? 'SETTEE_MQ_UNREACHABLE' : 'SETTEE_MQ_UNCONFIRMED'
    const response = calls[name].response.decode(
      await connection.watch(pendingResponse, failureCode),
    )
    checkStatus(response.status, failureCode)
    return response
  }

  /**
   * Calls `onMessage` as soon as each message arrives, because the message stays leased to this
   * client even if the stream breaks afterwards.
   */
  receive(
    request: RequestDraft<'ReceiveMessage'>,
    onMessage: (message: Decoded<typeof wireMessage>) => void,
  ): Promise<void> {
    const connection = this.#connection
    const limitMs = request.longPollingTimeout! + connection.attemptMs
    const read = async (): Promise<void> => {
      const stream = connection.grpc.stream(pathOf('ReceiveMessage'), {
        ...this.#metadata,
        'grpc-timeout': formatTimeout(limitMs),
      })
      void stream.send(calls.ReceiveMessage.request.encode(request))
      stream.end()
      for await (const bytes of stream) {
        const { status, message } = calls.ReceiveMessage.response.decode(bytes)
        if (message !== undefined) onMessage(message)
        if (status?.code === codes.CONSUMER_GROUP_NOT_FOUND) throw missingGroup(this.#role.group)
        if (status !== undefined && status.code !== codes.MESSAGE_NOT_FOUND) checkStatus(status)
      }
    }
    return connection.watch(read(), 'SETTEE_MQ_UNREACHABLE', limitMs + connection.attemptMs)
  }

  /**
   * Sends a heartbeat and the settings, because the proxy may have lost them or the group may have
   * changed.
   */
  async beat(): Promise<void> {
    await this.ready
    const { group } = this.#role
    this.#metadata = this.#sign()
    this.#sendSettings()
    await this.call(
      'Heartbeat',
      group === ''
        ? { clientType: 'PRODUCER' }
        : { clientType: 'SIMPLE', group: this.#resource(group) },
    )
  }

  async leave(): Promise<void> {
    const { group } = this.#role
    await this.call('NotifyClientTermination', group === '' ? {} : { group: this.#resource(group) })
  }

  async #listen(onReady: (session: Session) => void): Promise<never> {
    const { grpc, origin } = this.#connection
    this.#telemetry = grpc.stream(pathOf('Telemetry'), this.#metadata)
    this.#sendSettings()
    for await (const bytes of this.#telemetry) {
      const command = calls.Telemetry.response.decode(bytes)
      if (command.status !== undefined) checkStatus(command.status)
      if (command.settings === undefined) continue
      this.settings = command.settings
      onReady(this)
    }
    throw mqError('SETTEE_MQ_UNREACHABLE', `RocketMQ at ${origin} ended the session`)
  }

  /**
   * The producer announces no topics. Otherwise RocketMQ would send it transaction checks for other
   * producers' half messages in those topics. This producer cannot answer such checks, and RocketMQ
   * drops a half message after too many unanswered checks.
   */
  #sendSettings(): void {
    const { group, filters } = this.#role
    const subscriptions = Array.from(filters, ([name, expression]) => ({
      topic: this.#resource(name),
      expression,
    }))
    const clientSettings =
      group === ''
        ? { clientType: 'PRODUCER' as const, publishing: {} }
        : {
            clientType: 'SIMPLE' as const,
            subscription: { group: this.#resource(group), subscriptions },
          }
    void this.#telemetry!.send(calls.Telemetry.request.encode({ settings: clientSettings }))
  }

  #resource(name: string): ReturnType<typeof resourceOf> {
    return resourceOf(this.#connection.options, name)
  }

  #sign(): Record<string, string> {
    const { options } = this.#connection
    const dateTime = formatDateTime(options.clock.now())
    return {
      'x-mq-client-id': `${encodeURI(options.client)}/${this.#role.group}`,
      // A proxy fails on an unknown language, and older proxies do not know Node.
      'x-mq-language': 'OTHER',
      'x-mq-protocol': 'v2',
      'x-mq-date-time': dateTime,
      ...(options.namespace && { 'x-mq-namespace': options.namespace }),
      ...(options.accessKey !== '' && { authorization: sign(options, dateTime) }),
    }
  }
}
