/** The members of producer and consumer groups, which clients announce in their heartbeats. */
import { checkText, isValid, mqError } from '@settee/mq/internal/protocol'
import { requestCodes, responseCodes } from '../protocol/codes.ts'
import type { Command, Frame } from '../protocol/frame.ts'
import { decodeHeartbeat, type ConsumerData } from '../protocol/heartbeat.ts'
import type { Client, RequestApi } from './client.ts'

/** Limits the groups of each kind that one connection may announce. */
const maxGroupsPerClient = 1000
const maxProducerGroupLength = 255
const noClients: ReadonlySet<Client> = new Set()
const success: Command = { code: responseCodes.SUCCESS }

export class ClientTable implements RequestApi {
  /** Called for each consumer of each heartbeat, also if it is then refused. */
  onConsumer: (consumer: ConsumerData) => void = () => {}
  /** Throws to keep a consumer out of its group. It is called for each consumer of each heartbeat. */
  admitConsumer: (client: Client, consumer: ConsumerData) => void = () => {}
  /** Called after a client has joined or left a consumer group, or has changed its subscriptions. */
  onGroupChange: (group: string, client: Client) => void = () => {}
  /** Called when a client shuts a consumer down, before that leaves its group. */
  onUnregister: (group: string, client: Client) => void = () => {}
  readonly #consumers = new Map<string, Set<Client>>()
  readonly #producers = new Map<string, Set<Client>>()
  readonly #byReplyId = new Map<string, Set<Client>>()

  readonly handlers = {
    [requestCodes.heartbeat]: (request: Frame, client: Client): Command =>
      this.#onHeartbeat(request, client),
    [requestCodes.leave]: ({ fields }: Frame, client: Client): Command => {
      if (fields.producerGroup) this.#removeProducer(client, fields.producerGroup)
      if (fields.consumerGroup) {
        this.onUnregister(fields.consumerGroup, client)
        this.#removeConsumer(client, fields.consumerGroup)
      }
      return success
    },
  }

  /** One id can have several connections, such as a broken one and its successor. */
  consumersOf(group: string): ReadonlySet<Client> {
    return this.#consumers.get(group) ?? noClients
  }

  producersOf(group: string): ReadonlySet<Client> {
    return this.#producers.get(group) ?? noClients
  }

  /** The connections that get a client's replies. Another service cannot join them by using its id. */
  connectionsOf(replyId: string): Client[] {
    const all = [...(this.#byReplyId.get(replyId) ?? noClients)]
    return all.filter(({ access }) => access.caller?.name === all[0]!.access.caller?.name)
  }

  setReplyId(client: Client, replyId: string): void {
    if (replyId === client.replyId || !client.isOpen) return
    removeMember(this.#byReplyId, client.replyId, client)
    client.replyId = replyId
    addMember(this.#byReplyId, replyId, client)
  }

  addProducer(client: Client, group: string): void {
    const { producerGroups } = client
    if (producerGroups.has(group) || group === '' || !client.isOpen) return
    if (group.length > maxProducerGroupLength || !isValid('client', group)) return
    if (producerGroups.size >= maxGroupsPerClient) throw tooManyGroups()
    producerGroups.add(group)
    addMember(this.#producers, group, client)
  }

  /** Removes a client whose connection has closed. */
  remove(client: Client): void {
    removeMember(this.#byReplyId, client.replyId, client)
    for (const group of client.producerGroups) this.#removeProducer(client, group)
    for (const group of client.consumers.keys()) this.#removeConsumer(client, group)
  }

  /** A refused group does not keep the client's other groups from working. */
  #onHeartbeat(request: Frame, client: Client): Command {
    const { clientId, producerGroups, consumers } = decodeHeartbeat(request)
    checkText('client', clientId)
    if (Math.max(producerGroups.length, consumers.length) > maxGroupsPerClient)
      throw tooManyGroups()
    client.id = clientId
    this.setReplyId(client, clientId)
    for (const group of producerGroups) this.addProducer(client, group)
    const errors: unknown[] = []
    for (const consumer of consumers) {
      this.onConsumer(consumer)
      try {
        this.#addConsumer(client, consumer)
      } catch (error) {
        this.#removeConsumer(client, consumer.groupName)
        errors.push(error)
      }
    }
    if (errors.length > 0) throw errors[0]
    return success
  }

  #addConsumer(client: Client, consumer: ConsumerData): void {
    const { groupName: group } = consumer
    const previous = client.consumers.get(group)
    checkText('group', group)
    if (previous === undefined && client.consumers.size >= maxGroupsPerClient) throw tooManyGroups()
    client.access.requireGroup(group)
    this.admitConsumer(client, consumer)
    client.consumers.set(group, consumer)
    addMember(this.#consumers, group, client)
    if (
      previous === undefined ||
      describeSubscriptions(previous) !== describeSubscriptions(consumer)
    )
      this.onGroupChange(group, client)
  }

  #removeConsumer(client: Client, group: string): void {
    if (!client.consumers.delete(group)) return
    removeMember(this.#consumers, group, client)
    this.onGroupChange(group, client)
  }

  #removeProducer(client: Client, group: string): void {
    if (client.producerGroups.delete(group)) removeMember(this.#producers, group, client)
  }
}

/** Omits `subVersion`, which a client changes at every rebalance. */
function describeSubscriptions({ subscriptions, consumeType, isBroadcast }: ConsumerData): string {
  const lines = subscriptions.map((one) => `${one.topic} ${one.expressionType} ${one.subString}`)
  return [consumeType, isBroadcast, ...lines.toSorted()].join('\n')
}

function addMember(groups: Map<string, Set<Client>>, group: string, client: Client): void {
  groups.set(group, (groups.get(group) ?? new Set<Client>()).add(client))
}

function removeMember(groups: Map<string, Set<Client>>, group: string, client: Client): void {
  const members = groups.get(group)
  members?.delete(client)
  if (members?.size === 0) groups.delete(group)
}

function tooManyGroups(): Error {
  const message = `one connection may have at most ${maxGroupsPerClient} groups of each kind`
  return mqError('SETTEE_MQ_FULL', message)
}
