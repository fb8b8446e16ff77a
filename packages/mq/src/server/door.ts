/** The port for our own frames. Nothing is told or taken before a hello with the token. */
import { setMaxListeners } from 'node:events'
import { BoltPeer, frameLength, responseStatus } from '@settee/bolt'
import type { BoltFrame, ResponseTemplate } from '@settee/bolt'
import type { House } from '@settee/boot'
import { isSetteeError, messageOf, type Timer } from '@settee/kit'
import { isLoopback, Listener, TimerWheel, type Connection } from '@settee/wire'
import { badOption, mqError } from '../errors.ts'
import { release, type Delivery, type ReceiveRequest, type Stored } from '../protocol/engine.ts'
import {
  exchanges,
  maxFrameBytes,
  refusal,
  sendWindowBytes,
  type Answerer,
} from '../protocol/frames.ts'
import { checkEnvelope, checkText, type Envelope } from '../protocol/message.ts'
import type { Broker } from './broker.ts'

type DoorHouse = Pick<House, 'clock' | 'log' | 'allowRemote' | 'token'>

interface Hall extends DoorHouse {
  readonly broker: Broker
  readonly wheel: TimerWheel
  /** The newest connection of each client. */
  readonly visitors: Map<string, Visitor>
}

/** Time for a client that lives to connect again and renew its leases. */
const graceMs = 5000
const helloLimitMs = 10_000
const maxCallsAtOnce = 8192
/** A client for which so much waits gets no more messages until it has read them. */
const maxUnreadBytes = 2 ** 20

/** @throws SETTEE_MQ_BAD_OPTION for a port that would be open to all. */
export function createDoor(broker: Broker, house: DoorHouse, host: string, port: number): Listener {
  const { clock, log, allowRemote, token } = house
  if (allowRemote && !isLoopback(host) && token.isEmpty) {
    throw badOption(`on ${host} other machines could read and send all messages; set --token`)
  }
  const wheel = new TimerWheel({ clock })
  const hall: Hall = { broker, clock, log, allowRemote, token, wheel, visitors: new Map() }
  const accept = (connection: Connection) => new Visitor(hall, connection).peer
  return new Listener({ name: 'mq', host, port, allowRemote, maxFrameBytes, frameLength, accept })
}

class Visitor {
  readonly peer: BoltPeer
  readonly #hall: Hall
  readonly #helloTimer: Timer
  #client: string | undefined
  #interruption: AbortController | undefined
  #callCount = 0
  /** Resolves when the last message that waits for the disk has had its turn. */
  #lastTurn: Promise<void> = Promise.resolve()
  #waitingBytes = 0

  constructor(hall: Hall, connection: Connection) {
    const { clock, wheel } = hall
    this.#hall = hall
    this.peer = new BoltPeer({
      connection,
      clock,
      wheel,
      heartbeatIdleMs: 0,
      onRequest: (frame) => void this.#serve(frame),
      onLargeRequest: ({ requestId }, { message }) =>
        this.#refuse(requestId, mqError('SETTEE_MQ_TOO_LARGE', message)),
      onClose: () => this.#leave(),
    })
    this.#helloTimer = clock.after(helloLimitMs, () =>
      this.peer.close(refused('no hello has come')),
    )
  }

  readonly #answerer: Answerer = {
    hello: async ({ token, client }) => this.#welcome(token, client),
    send: (message) => this.#send(message),
    recall: ({ topic, recallHandle }) => this.#hall.broker.recall(topic, recallHandle),
    receive: (request) => this.#receive(request),
    interrupt: async () => this.#interrupt(),
    settle: (one) => this.#hall.broker.settle(one.topic, one.group, one.receipt, one),
  }

  async #serve({
    requestId,
    className,
    bytes,
    contentStart,
    contentEnd,
  }: BoltFrame): Promise<void> {
    try {
      if (this.#callCount++ >= maxCallsAtOnce) {
        throw mqError('SETTEE_MQ_BUSY', `${maxCallsAtOnce} calls of this client are under way`)
      }
      if (!Object.hasOwn(exchanges, className)) throw refused(`${className} is unknown here`)
      const name = className as keyof Answerer
      if ((name === 'hello') !== (this.#client === undefined))
        throw refused('hello comes first, once')
      const { request, response } = exchanges[name]
      const content = request.codec.decode(bytes, contentStart, contentEnd) as never
      this.#answer(requestId, response, await this.#answerer[name](content))
    } catch (error) {
      this.#refuse(requestId, error)
    }
    this.#callCount--
  }

  #welcome(given: string, client: string): void {
    const { token, visitors } = this.#hall
    if (!token.isEmpty && !token.matches(given)) {
      throw refused('the token is wrong; set SETTEE_TOKEN to that of the control plane')
    }
    checkText('client', client)
    // Its end may be noticed much later, and must not touch the leases of the new connection.
    const former = visitors.get(client)
    if (former !== undefined) {
      former.peer.connection.destroy(refused('the client has connected again'))
      former.#leave()
    }
    visitors.set(client, this)
    this.#client = client
    this.#helloTimer.cancel()
  }

  /** One with an order key waits for a busy disk: refused, it would be overtaken by the next. */
  #send(message: Envelope): Promise<Stored> {
    const { broker } = this.#hall
    const mustWait = message.orderKey !== '' && (this.#waitingBytes > 0 || broker.isBusy)
    return mustWait ? this.#sendInTurn(message) : broker.send(message)
  }

  async #sendInTurn(message: Envelope): Promise<Stored> {
    const { broker } = this.#hall
    checkEnvelope(message)
    if (this.#waitingBytes >= sendWindowBytes) {
      throw mqError(
        'SETTEE_MQ_BUSY',
        `${this.#waitingBytes} bytes of this client wait for the disk`,
      )
    }
    const before = this.#lastTurn
    const { promise, resolve: letNextGo } = Promise.withResolvers<void>()
    this.#lastTurn = promise
    this.#waitingBytes += message.body.length
    try {
      await before
      while (broker.isBusy) await broker.store.durable()
    } finally {
      this.#waitingBytes -= message.body.length
      letNextGo()
    }
    return broker.send(message)
  }

  async #receive(request: ReceiveRequest): Promise<readonly Delivery[]> {
    const { broker } = this.#hall
    if (this.#interruption === undefined) {
      this.#interruption = new AbortController()
      setMaxListeners(maxCallsAtOnce, this.#interruption.signal)
    }
    const receiver = { consumer: this.#client!, graceMs }
    const deliveries = await broker.receive(request, receiver, this.#interruption.signal)
    const { isOpen, isCongested, backlogBytes } = this.peer.connection
    if (isOpen && !(isCongested && backlogBytes > maxUnreadBytes)) return deliveries
    const { topic, group } = request
    await Promise.all(
      deliveries.map(({ receipt }) => broker.settle(topic, group, receipt, release)),
    )
    return []
  }

  #interrupt(): void {
    this.#interruption?.abort()
    this.#interruption = undefined
  }

  #leave(): void {
    const { visitors, broker } = this.#hall
    this.#helloTimer.cancel()
    this.#interrupt()
    if (this.#client === undefined || visitors.get(this.#client) !== this) return
    visitors.delete(this.#client)
    broker.leave(this.#client)
  }

  #refuse(requestId: number, error: unknown): void {
    if (!isSetteeError(error)) this.#hall.log.error(error)
    const code = isSetteeError(error) ? error.code : 'SETTEE_MQ_UNCONFIRMED'
    this.#answer(requestId, refusal, { code, message: messageOf(error).slice(0, 1000) })
  }

  #answer(requestId: number, template: ResponseTemplate, content: unknown): void {
    if (!this.peer.connection.isOpen) return
    const status = template === refusal ? responseStatus.SERVER_EXCEPTION : responseStatus.SUCCESS
    this.peer.answer({ requestId, template, status, content, writeHeaders })
  }
}

function writeHeaders(): void {}

function refused(message: string): ReturnType<typeof mqError> {
  return mqError('SETTEE_MQ_REFUSED', message)
}
