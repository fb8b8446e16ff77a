/** The connection of a remoting client, as the handlers of requests see it. */
import type { Clock } from '@settee/kit/internal'
import type { TopicAccess } from '@settee/mq/internal/broker'
import type { Connection, Origin } from '@settee/wire/internal'
import { encodeFrame, frameFlags, type Command, type Frame } from '../protocol/frame.ts'
import type { ConsumerData } from '../protocol/heartbeat.ts'
import { hostOf, type Host } from '../protocol/stored-message.ts'

/** Returns the response, which is not sent for a one-way request. See refusals.ts for errors. */
export type Handler = (request: Frame, client: Client) => Command | Promise<Command>

/** The handlers of some requests, and their periodic work. */
export interface RequestApi {
  /** By request code. */
  readonly handlers: Readonly<Record<number, Handler>>
  /** Called every second. */
  tick?(): void
  /** Called before the connections are closed. */
  stop?(): void
}

/** Keeps a producer's name and a transaction id within the 300 characters that they share. */
const maxNamedGroupLength = 120

let lastSerial = 0

export class Client {
  /** Identifies the connection, without keeping it in memory after it has closed. */
  readonly serial: string = String(++lastSerial)
  readonly connection: Connection
  /** `ip:port` of the client, also if a follower has forwarded the connection. */
  readonly address: string
  readonly origin: Origin
  /** The address in offset ids, which clients dial: the advertised one, or the one it has reached. */
  readonly storeHost: Host
  /** Aborts when the connection has closed. */
  readonly signal: AbortSignal
  /** Set before the first handler runs, except for requests to the name server. */
  access!: TopicAccess
  /** Names the sender of its last request if that is an operator; see operator-access.ts. */
  findOperator: (() => string | undefined) | undefined
  /** The `clientID` of its heartbeats; empty before the first. */
  id = ''
  /** The id under which it gets replies: `id`, or before a heartbeat that of its request message. */
  replyId = ''
  readonly producerGroups = new Set<string>()
  /** By group, from the last heartbeat. */
  readonly consumers = new Map<string, ConsumerData>()
  /** Whether its last request had a binary header. */
  isBinary = false
  /** The language of its last request, such as `JAVA` or `GO`. */
  language = ''
  /** The release of its last request; see {@link Frame.version}. */
  version = 0
  /** Requests whose handlers have not finished. */
  pendingCount = 0
  #lastOpaque = 0
  /** The requests to it that wait for a response, by `opaque`. */
  readonly #questions = new Map<number, (response: Command) => void>()
  #lastProducer = { group: '', name: '' }

  constructor(connection: Connection, origin: Origin, signal: AbortSignal, advertised = '') {
    this.connection = connection
    this.origin = origin
    this.address = `${origin.remoteAddress.replace(/^::ffff:/, '')}:${origin.remotePort}`
    const host = hostOf(advertised.replace(/^localhost:/, '127.0.0.1:'))
    this.storeHost = host.port > 0 ? host : hostOf(origin.entry)
    this.signal = signal
  }

  get isOpen(): boolean {
    return this.connection.isOpen
  }

  /** Its name in the log. */
  get name(): string {
    return this.id === '' ? this.address : `${this.id} at ${this.address}`
  }

  /** The `producer` of its messages: `GROUP@IP:PORT`. */
  producerNameOf(group: string): string {
    if (this.#lastProducer.group !== group || group === '')
      this.#lastProducer = { group, name: `${group.slice(0, maxNamedGroupLength)}@${this.address}` }
    return this.#lastProducer.name
  }

  /** Sends a request, one-way by default. Returns false if the connection is closed or overloaded. */
  notify(command: Command, flag: number = frameFlags.oneWay): boolean {
    const opaque = (this.#lastOpaque = (this.#lastOpaque + 1) | 0)
    const frame = { command, opaque, flag, isBinary: this.isBinary }
    try {
      this.connection.send(encodeFrame, frame, true)
      return true
    } catch {
      return false
    }
  }

  /** Resolves with its response, or with undefined if none arrives in time. */
  async ask(command: Command, clock: Clock, timeoutMs: number): Promise<Command | undefined> {
    if (!this.notify(command, 0)) return undefined
    const opaque = this.#lastOpaque
    const { promise, resolve } = Promise.withResolvers<Command | undefined>()
    const giveUp = (): void => resolve(undefined)
    const timer = clock.after(timeoutMs, giveUp)
    this.signal.addEventListener('abort', giveUp)
    this.#questions.set(opaque, resolve)
    const response = await promise
    timer.cancel()
    this.signal.removeEventListener('abort', giveUp)
    this.#questions.delete(opaque)
    return response
  }

  /** The Go client also responds to some one-way requests. */
  onResponse({ opaque, code, remark, body }: Frame): void {
    this.#questions.get(opaque)?.({ code, remark, body: Buffer.from(body) })
  }

  /** Does nothing if the request is one-way or the connection has closed. */
  respond({ opaque, flag, isBinary }: Frame, command: Command): void {
    if ((flag & frameFlags.oneWay) !== 0 || !this.connection.isOpen) return
    try {
      this.connection.respond(encodeFrame, { command, opaque, flag: frameFlags.response, isBinary })
    } catch {
      // The client has stopped reading. Closing makes it repeat its requests.
      this.connection.destroy(this.connection.closeReason)
    }
  }
}
