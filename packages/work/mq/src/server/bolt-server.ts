/** The server for Settee's own queue protocol, over Bolt. */
import { setMaxListeners } from 'node:events'
import { createExchangeListener, maxCallsAtOnce } from '@settee/bolt/internal'
import type { Answerer, ExchangeServerContext, Visit } from '@settee/bolt/internal'
import { openAccess } from '@settee/kit/internal'
import type { Connection, Listener } from '@settee/wire/internal'
import { siteGroupPrefix } from '../core/position.ts'
import { mqError } from '../errors.ts'
import { defaultOwnTerms, release } from '../protocol/engine.ts'
import type { Delivery, ReceiveRequest, Stored } from '../protocol/engine.ts'
import { protocol, type exchanges } from '../protocol/frames.ts'
import { checkEnvelope, type Envelope } from '../protocol/message.ts'
import type { Broker } from './broker.ts'
import { importKeyOf, importMessages } from './importer.ts'
import { defaultMaxClients } from './limits.ts'
import { countClients } from './live-count.ts'
import { TopicAccess } from './topic-access.ts'
import { listTopics } from './topic-list.ts'

/** How long a disconnected client has to reconnect and renew its leases. */
const graceMs = 5000
/** A client with this many unread bytes gets no more messages until it has read them. */
const maxUnreadBytes = 2 ** 20

/** @throws SETTEE_MQ_BAD_OPTION if other machines could use the port without authentication. */
export function createBoltServer(
  broker: Broker,
  ctx: ExchangeServerContext,
  host: string,
  port: number,
  maxClients: number = defaultMaxClients,
): Listener {
  const clients = countClients(broker.store, 'mq', maxClients)
  return createExchangeListener({
    protocol,
    ctx,
    name: 'mq',
    host,
    port,
    danger: 'read and send all messages',
    maxConnections: 2 * maxClients,
    welcome(client, connection, caller) {
      const ip = connection.socket.remoteAddress ?? ''
      clients.add(ip)
      connection.socket.once('close', () => clients.remove(ip))
      const access = new TopicAccess(ctx.access ?? openAccess, broker.state, caller)
      return new ClientSession(broker, client, connection, access)
    },
  })
}

class ClientSession implements Visit<typeof exchanges> {
  readonly #broker: Broker
  readonly #client: string
  readonly #connection: Connection
  readonly #access: TopicAccess
  #interruption: AbortController | undefined
  /** Resolves when the last message that waits for the disk has been passed to the broker. */
  #lastQueuedSend: Promise<void> = Promise.resolve()
  #waitingBytes = 0

  constructor(broker: Broker, client: string, connection: Connection, access: TopicAccess) {
    this.#access = access
    this.#broker = broker
    this.#client = client
    this.#connection = connection
  }

  readonly answerer: Answerer<typeof exchanges> = {
    send: (message) => this.#send(message),
    hasId: ({ topic, id, contentHash }) => {
      this.#access.require('send', topic)
      return this.#broker.hasId(topic, id, contentHash)
    },
    hasGroup: async ({ topic, group }) => {
      this.#access.require('consume', topic)
      return this.#broker.state.subscriptionOf(topic, group) !== undefined
    },
    skipHold: async ({ topic, group }) => {
      const broker = this.#broker
      this.#access.requireSubscription(topic, group)
      if (broker.newGroups.waiting().some((one) => one.topic === topic && one.group === group))
        broker.appendSubscription(topic, group, {}, false)
      return {}
    },
    listTopics: (request) => listTopics(this.#broker, this.#access, request, this.#waitSignal),
    recall: ({ topic, recallHandle }) => {
      this.#access.require('send', topic)
      return this.#broker.recall(topic, recallHandle)
    },
    receive: (request) => this.#receive(request),
    receiveFiltered: (request) => this.#receive(request),
    broadcast: async (request) => {
      this.#access.requireSubscription(request.topic, request.group)
      const batch = await this.#broker.broadcasts.read(request, this.#waitSignal)
      // The right may have been withdrawn during the wait.
      this.#access.requireSubscription(request.topic, request.group)
      return batch
    },
    export: async (request) => {
      const group = siteGroupPrefix + request.site
      this.#access.requireSubscription(request.topic, group)
      const batch = await this.#broker.exporter.read(request, this.#client)
      // The right may have been withdrawn during the wait.
      this.#access.requireSubscription(request.topic, group)
      return batch
    },
    import: (request) => {
      this.#access.require('send', request.topic)
      // Otherwise a sender of any topic could move the position of another topic's import.
      const current = this.#broker.state.positions.get(importKeyOf(request.source))
      if (current !== undefined) this.#access.require('send', current.topic)
      return importMessages(this.#broker, request)
    },
    interrupt: async () => this.#interrupt(),
    settle: (one) => {
      this.#access.requireLease(this.#client, one.topic, one.group, one.receipt)
      return this.#broker.settle(one.topic, one.group, one.receipt, one, true)
    },
    note: async ({ topic, group, receipt, note }) => {
      this.#access.requireLease(this.#client, topic, group, receipt)
      this.#broker.note(topic, group, receipt, note)
      return {}
    },
  }

  leave(): void {
    this.#interrupt()
    this.#broker.leave(this.#client)
  }

  /**
   * If the disk is busy, a message with an order key waits instead of being rejected. Otherwise the
   * next message with that key could overtake it.
   */
  #send(message: Envelope): Promise<Stored> {
    const broker = this.#broker
    this.#access.require('send', message.topic)
    const mustWait = message.orderKey !== '' && (this.#waitingBytes > 0 || broker.isBusy)
    return mustWait ? this.#sendInOrder(message) : broker.send(message)
  }

  async #sendInOrder(message: Envelope): Promise<Stored> {
    const broker = this.#broker
    checkEnvelope(message)
    if (this.#waitingBytes >= protocol.windowBytes) {
      throw mqError(
        'SETTEE_MQ_BUSY',
        `${this.#waitingBytes} bytes of this client are already waiting for the disk`,
      )
    }
    const previousSend = this.#lastQueuedSend
    const { promise, resolve: unblockNextSend } = Promise.withResolvers<void>()
    this.#lastQueuedSend = promise
    this.#waitingBytes += message.body.length
    try {
      await previousSend
      while (broker.isBusy) await broker.store.durable()
    } finally {
      this.#waitingBytes -= message.body.length
      unblockNextSend()
    }
    return broker.send(message)
  }

  async #receive(request: ReceiveRequest): Promise<readonly Delivery[]> {
    const broker = this.#broker
    this.#access.requireSubscription(request.topic, request.group)
    const receiver = { consumer: this.#client, graceMs }
    const ownRequest = request.own ? request : { ...request, own: defaultOwnTerms }
    const deliveries = await broker.receive(ownRequest, receiver, this.#waitSignal)
    const { isOpen, isCongested, backlogBytes } = this.#connection
    if (isOpen && !(isCongested && backlogBytes > maxUnreadBytes)) return deliveries
    const { topic, group } = request
    await Promise.all(
      deliveries.map(({ receipt }) => broker.settle(topic, group, receipt, release)),
    )
    return []
  }

  get #waitSignal(): AbortSignal {
    if (this.#interruption === undefined) {
      this.#interruption = new AbortController()
      setMaxListeners(maxCallsAtOnce, this.#interruption.signal)
    }
    return this.#interruption.signal
  }

  #interrupt(): void {
    this.#interruption?.abort()
    this.#interruption = undefined
  }
}
