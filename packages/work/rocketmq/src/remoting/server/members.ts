/** Connects the clients of the listener with the members of consumer groups. */
import { checkCount, isSameSelection, parseFilter } from '@settee/mq/internal/broker'
import { checkText, isValid } from '@settee/mq/internal/protocol'
import type { ConsumerGroups } from '../groups/consumer-groups.ts'
import { Member, PullFilter } from '../groups/member.ts'
import { requestCodes } from '../protocol/codes.ts'
import type { ConsumerData, SubscriptionData } from '../protocol/heartbeat.ts'
import { groupOfRetryTopic } from '../queues.ts'
import type { ClientTable } from './client-table.ts'
import type { Client } from './client.ts'
import { refusal } from './refusals.ts'

type Expression = Pick<SubscriptionData, 'subString' | 'expressionType'>
type InlineFilter = Expression & { readonly filter: PullFilter }

const maxGroupsPerClient = 1000
const maxSeeksPerClient = 8192

export class Members {
  readonly #groups: ConsumerGroups
  readonly #clients: ClientTable
  readonly #members = new WeakMap<Client, Map<string, Member>>()
  readonly #seeks = new WeakMap<Client, Set<string>>()
  /** The result of each client's last search by time, by topic and queue. */
  readonly #searches = new WeakMap<Client, Map<string, number>>()
  /** The last filter that each member has sent with a pull, by topic. */
  readonly #inlineFilters = new WeakMap<Member, Map<string, InlineFilter>>()

  constructor(groups: ConsumerGroups, clients: ClientTable) {
    this.#groups = groups
    this.#clients = clients
    clients.onGroupChange = (group, client) => this.#onGroupChange(group, client)
    clients.onUnregister = (group, client) => {
      const member = this.#members.get(client)?.get(group)
      if (member !== undefined) groups.unregister(member)
    }
  }

  /** @throws SETTEE_MQ_BAD_OPTION, _FULL. */
  of(client: Client, group: string): Member {
    let members = this.#members.get(client)
    if (members === undefined) {
      const created = (members = new Map<string, Member>())
      this.#members.set(client, created)
      client.signal.addEventListener('abort', () => {
        for (const member of created.values()) this.#groups.leave(member)
      })
    }
    let member = members.get(group)
    if (member === undefined) {
      checkText('group', group)
      checkCount(members.size, maxGroupsPerClient, 'consumer groups for one connection')
      members.set(group, (member = new Member(client, group)))
    }
    return member
  }

  /** The requests that precede a seek name no group, so the next pull of the queue claims them. */
  onSeek(client: Client, topic: string, queue: number): void {
    const seeks = this.#seeks.get(client) ?? new Set()
    if (seeks.size < maxSeeksPerClient) this.#seeks.set(client, seeks.add(`${topic} ${queue}`))
  }

  takeSeek(client: Client, topic: string, queue: number): boolean {
    return this.#seeks.get(client)?.delete(`${topic} ${queue}`) ?? false
  }

  /** `resetOffsetByTimeStamp` of a push consumer commits the result of a search 10 s later. */
  onSearch(client: Client, topic: string, queue: number, offset: number): void {
    const searches = this.#searches.get(client) ?? new Map<string, number>()
    if (searches.size >= maxSeeksPerClient) searches.clear()
    this.#searches.set(client, searches.set(`${topic} ${queue}`, offset))
  }

  takeSearch(client: Client, topic: string, queue: number, offset: number): boolean {
    const searches = this.#searches.get(client)
    return searches?.get(`${topic} ${queue}`) === offset && searches.delete(`${topic} ${queue}`)
  }

  /** The request for the end names no group either. Returns Infinity if no member is starting. */
  startOf(client: Client, topic: string, queue: number): number {
    const members = [...(this.#members.get(client)?.values() ?? [])]
    return Math.min(...members.map(({ starts }) => starts.find(topic, queue) ?? Infinity))
  }

  /**
   * The ids among which `client` divides its queues. It lacks the members that would leave their
   * share unread, because they have none of its topics, or no right to one.
   */
  listIds(client: Client, group: string): string[] {
    const mayRead = ({ access }: Client, topic: string) => !access.check('consume', topic)
    const own = sharedTopicsOf(client, group).filter(
      (topic) => isValid('topic', topic) && mayRead(client, topic),
    )
    const others = [...this.#clients.consumersOf(group)].filter(
      (other) =>
        sharedTopicsOf(other, group).some((topic) => own.includes(topic)) &&
        own.every((topic) => mayRead(other, topic)),
    )
    return [...new Set([client, ...others].map(({ id }) => id))].toSorted()
  }

  /** Returns the same object for the same filter. Throws if the filter is not valid. */
  inlineFilterOf(member: Member, topic: string, expression: Expression): PullFilter {
    const filters = this.#inlineFilters.get(member) ?? new Map<string, InlineFilter>()
    const last = filters.get(topic)
    const { subString, expressionType } = expression
    if (last?.subString === subString && last.expressionType === expressionType)
      return reuseAnnounced(member, topic, last.filter)
    const filter = reuseAnnounced(member, topic, toFilter(expression))
    if (filters.size >= this.#groups.broker.store.limits.maxTopics) filters.clear()
    this.#inlineFilters.set(member, filters.set(topic, { subString, expressionType, filter }))
    return filter
  }

  #onGroupChange(group: string, client: Client): void {
    const consumer = client.consumers.get(group)
    if (consumer !== undefined) this.#announce(this.of(client, group), consumer)
    else {
      const member = this.#members.get(client)?.get(group)
      this.#members.get(client)?.delete(group)
      if (member !== undefined) this.#groups.leave(member)
    }
    if (consumer?.isBroadcast) return
    const notice = { code: requestCodes.membersChanged, fields: { consumerGroup: group } }
    for (const other of this.#clients.consumersOf(group)) other.notify(notice)
  }

  #announce(member: Member, consumer: ConsumerData): void {
    const filters = new Map<string, PullFilter>()
    const isPush = consumer.consumeType === 'CONSUME_PASSIVELY'
    for (const subscription of consumer.subscriptions) {
      const { topic, subString, subVersion } = subscription
      // `DefaultMQPullConsumer` announces all tags without a version, whatever its pulls ask for.
      if (!isPush && subString === '*' && subVersion === 0) continue
      try {
        filters.set(topic, reuseAnnounced(member, topic, toFilter(subscription)))
      } catch {
        // The pulls of this topic report the bad filter.
      }
    }
    this.#groups.announce(member, {
      isBroadcast: consumer.isBroadcast,
      isPush,
      startsAtTime: consumer.consumeFromWhere === 'CONSUME_FROM_TIMESTAMP',
      filters,
    })
  }
}

/** The topics whose queues a consumer divides with the other members of its group. */
export function sharedTopicsOf({ consumers }: Client, group: string): string[] {
  const { isBroadcast, subscriptions } = consumers.get(group)!
  const topics = isBroadcast ? [] : subscriptions.map(({ topic }) => topic)
  return topics.filter((topic) => groupOfRetryTopic(topic) === undefined)
}

/** Throws SETTEE_MQ_BAD_FILTER, or a refusal. */
function toFilter({ subString, expressionType }: Expression): PullFilter {
  if (expressionType === 'SQL92') {
    parseFilter(subString)
    return new PullFilter({ tags: [], filters: [subString] })
  }
  if (expressionType !== 'TAG')
    throw refusal('SUBSCRIPTION_PARSE_FAILED', 'the type of a filter must be TAG or SQL92')
  const tags = subString.trim() === '*' ? [] : subString.split('||').map(trimAsJava)
  return new PullFilter({ tags: [...new Set(tags.filter((tag) => tag !== ''))] })
}

/** Java removes control characters too, but keeps spaces beyond ASCII. */
function trimAsJava(text: string): string {
  let [start, end] = [0, text.length]
  while (start < end && text[start]! <= ' ') start++
  while (start < end && text[end - 1]! <= ' ') end--
  return text.slice(start, end)
}

/** A new object would end the member's waiting pulls. */
function reuseAnnounced(member: Member, topic: string, filter: PullFilter): PullFilter {
  const known = member.readers.get(topic)?.joined?.filter ?? member.announcement?.filters.get(topic)
  if (known === undefined || known === filter) return filter
  return isSameSelection(known.selection, filter.selection) ? known : filter
}
