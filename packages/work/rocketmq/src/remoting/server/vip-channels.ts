/**
 * Finds the consumers for which a VIP channel speaks. A client sends its heartbeats and pulls over
 * its main connection, but asks for members and offsets, and commits, over its VIP channel. No field
 * links the two, and clients may share an IP address. So an answer is recorded for every consumer
 * that may have asked, and a commit counts for the one that has last pulled the queue.
 */
import { isValid } from '@settee/mq/internal/protocol'
import { groupOfRetryTopic } from '../queues.ts'
import type { ClientTable } from './client-table.ts'
import type { Client } from './client.ts'
import { sharedTopicsOf } from './members.ts'

const maxQueuesPerClient = 65_536

export class VipChannels {
  readonly #clients: ClientTable
  /** The clients that are known to have no VIP channel. */
  readonly #direct = new WeakSet<Client>()
  /** The number of each other client's last pull, by group, topic and queue. */
  readonly #lastPulls = new WeakMap<Client, Map<string, number>>()
  #pullCount = 0

  constructor(clients: ClientTable) {
    this.#clients = clients
  }

  onPull(client: Client, group: string, topic: string, queue: number): void {
    if (this.#direct.has(client) || !isValid('topic', topic)) return
    const pulls = this.#lastPulls.get(client) ?? new Map<string, number>()
    if (pulls.size >= maxQueuesPerClient) pulls.clear()
    this.#lastPulls.set(client, pulls.set(`${group} ${topic} ${queue}`, ++this.#pullCount))
  }

  /** The connections for which `client` may be asking for the members of a group. */
  findAskers(client: Client, group: string): Client[] {
    return preferSameHost(this.#findMainConnections(client, group), client)
  }

  /** The connections for which `client` may be reading an offset. There is at least one. */
  findReaders(client: Client, group: string, topic: string): Client[] {
    const readers = this.#findMainConnections(client, group).filter(
      (one) => one !== client && mayPull(one, group, topic),
    )
    if (readers.length === 0) return [client]
    if (groupOfRetryTopic(topic) === undefined) client.access.requireSubscription(topic, group)
    return readers
  }

  findCommitter(client: Client, group: string, topic: string, queue: number): Client {
    const readers = this.findReaders(client, group, topic)
    if (readers.length === 1) return readers[0]!
    const key = `${group} ${topic} ${queue}`
    const lastPullOf = (one: Client): number => this.#lastPulls.get(one)?.get(key) ?? 0
    const pullers = readers.filter((one) => lastPullOf(one) > 0)
    const candidates = preferSameHost(pullers.length > 0 ? pullers : readers, client)
    return candidates.reduce((last, one) => (lastPullOf(one) > lastPullOf(last) ? one : last))
  }

  #findMainConnections(client: Client, group: string): Client[] {
    if (client.origin.isSecondPort !== true || client.id !== '') {
      this.#direct.add(client)
      return client.consumers.has(group) ? [client] : []
    }
    client.access.requireGroup(group)
    const mayRead = ({ access }: Client, topic: string): boolean =>
      isValid('topic', topic) && access.check('consume', topic) === undefined
    // A channel must not gain the rights of another client.
    const hasSameRights = (one: Client): boolean =>
      sharedTopicsOf(one, group).every((topic) => mayRead(one, topic) === mayRead(client, topic))
    return [...this.#clients.consumersOf(group)].filter(
      (one) =>
        !this.#direct.has(one) && !one.consumers.get(group)!.isBroadcast && hasSameRights(one),
    )
  }
}

/** A pull consumer need not announce its topics. */
function mayPull({ consumers, access }: Client, group: string, topic: string): boolean {
  const { consumeType, subscriptions } = consumers.get(group)!
  if (subscriptions.some((one) => one.topic === topic)) return true
  return (
    consumeType === 'CONSUME_ACTIVELY' &&
    groupOfRetryTopic(topic) === undefined &&
    access.check('consume', topic) === undefined
  )
}

/** Behind a load balancer, the two connections of a client may have different addresses. */
function preferSameHost(clients: Client[], { origin }: Client): Client[] {
  const near = clients.filter((one) => one.origin.remoteAddress === origin.remoteAddress)
  return near.length > 0 ? near : clients
}
