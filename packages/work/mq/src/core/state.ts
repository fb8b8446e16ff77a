/** The in-memory state of the queue. Only records change it; see apply.ts. */
import { InternalRecentIds } from '@settee/kit/internal'
import type { Envelope } from '../protocol/message.ts'
import {
  Attributes,
  failureMarkPrefix,
  heldFromName,
  onDeadLetterName,
  wholeQueue,
  type Attribute,
} from './attributes.ts'
import { DelayTable } from './delay-table.ts'
import { Halves } from './halves.ts'
import { History } from './history.ts'
import { IdTable } from './id-table.ts'
import { maxPrefixLength } from './message-id.ts'
import type { StoredPosition } from './position.ts'
import type { Subscription } from './subscription.ts'
import type { Topic } from './topic.ts'
import type { Page } from './topic-index.ts'

export type { Half } from './halves.ts'

/** Remoting clients see a topic's id modulo this. No two topics have the same remainder. */
export const topicIdRange: number = 2 ** 23

/** @format */
const anyReuseKey = 'reused'

export class QueueState {
  readonly topics = new Map<string, Topic>()
  readonly topicsById = new Map<number, Topic>()
  readonly subscriptions = new Map<number, Subscription>()
  readonly delayed = new DelayTable()
  /** By {@link nameOf}. */
  readonly halves: Halves = new Halves()
  /**
   * Recently used message names and outcomes. A message name maps to the message's offset, or to
   * `-1 - row` if the message was delayed. An outcome key (see {@link endOf}) maps to 1 if the
   * message was committed, and to 0 if it was rolled back or recalled.
   */
  readonly recent: InternalRecentIds
  /** By {@link nameOf}. */
  readonly ids: IdTable = new IdTable()
  /** The positions of transfers between sites, by their keys. */
  readonly positions = new Map<string, StoredPosition>()
  readonly attributes: Attributes = new Attributes()
  readonly history = new History()
  /** The number of entries in a page. */
  readonly pageLength: number
  /** The last id given to a topic or subscription. Ids are never reused. */
  lastId = 0
  /** The queue time of the last record. */
  steadyMs = 0
  /** Messages in earlier segments have been removed. */
  firstSegment = 1
  /** When each segment from `firstSegment` on was last written, in ms since the Unix epoch. */
  segmentTimes: number[] = []
  /** Full pages that have not been written to the log yet. */
  readonly unwritten = new Map<Page, Topic>()
  /** Incremented when messages that all groups had finished may be needed again. */
  revivalCount = 0
  /** Saves a look-up for each send if no id was reused. Undefined until it is first needed. */
  #hasReusedIds: boolean | undefined

  constructor(recentIdCount: number, pageLength: number) {
    this.recent = new InternalRecentIds(recentIdCount)
    this.pageLength = pageLength
  }

  /** The open and dead tasks of all subscriptions. */
  get taskCount(): number {
    return this.subscriptions.values().reduce((sum, { leases }) => sum + leases.size, 0)
  }

  /** Whether the topic has recently got a message with this id and a suffix. */
  isReused(topic: Topic, id: string): boolean {
    this.#hasReusedIds ??= this.recent.find(anyReuseKey) !== undefined
    return this.#hasReusedIds && this.recent.find(reuseKeyOf(topic, id)) !== undefined
  }

  markReused(topic: Topic, id: string): void {
    this.recent.set(reuseKeyOf(topic, id), 1)
    this.recent.set(anyReuseKey, 1)
    this.#hasReusedIds = true
  }

  addTopic(topic: Topic): void {
    this.topics.set(topic.name, topic)
    this.topicsById.set(topic.id, topic)
  }

  addSubscription(subscription: Subscription): void {
    this.subscriptions.set(subscription.id, subscription)
    subscription.topic.subscriptions.set(subscription.group, subscription)
  }

  /** Ignores an attribute of a topic or subscription that has been removed. */
  applyAttribute(attribute: Attribute): void {
    const { id, name, value } = attribute
    const subscription = this.subscriptions.get(id)
    if (id === wholeQueue || this.topicsById.has(id) || subscription)
      this.attributes.apply(attribute)
    if (
      name === onDeadLetterName &&
      subscription &&
      subscription.leases.holdsKeys !== (value === 'hold')
    )
      subscription.leases.holdsKeys = value === 'hold'
    if (name.startsWith(failureMarkPrefix))
      subscription?.onFailureMark(Number(name.slice(failureMarkPrefix.length)), value)
    if (subscription === undefined || name !== heldFromName) return
    subscription.heldFrom = Number(value)
    this.revivalCount++
  }

  /** Finds a topic by its id modulo {@link topicIdRange}. */
  topicByShortId(shortId: number): Topic | undefined {
    for (let id = shortId; id <= this.lastId; id += topicIdRange)
      if (this.topicsById.has(id)) return this.topicsById.get(id)
    return undefined
  }

  subscriptionOf(topic: string, group: string): Subscription | undefined {
    return this.topics.get(topic)?.subscriptions.get(group)
  }

  /**
   * Rebuilds the heaps. This is needed when an item was taken from a heap, but the record for that
   * item could not be appended.
   */
  reindex(): void {
    this.delayed.reindex()
    for (const { leases, notices } of this.subscriptions.values()) {
      leases.reindex()
      notices.reindex()
    }
  }
}

/** The key that identifies a message across all topics. */
export function nameOf(
  topic: Topic,
  id: string,
  originTopic: Envelope['originTopic'] = '',
): string {
  return `${topic.id} ${originTopic} ${id}`
}

/** The key under which the outcome of a half or delayed message is remembered. */
export function endOf(name: string): string {
  return `end ${name}`
}

/** @format */
function reuseKeyOf(topic: Topic, id: string): string {
  return `reused ${topic.id} ${id.slice(0, maxPrefixLength)}`
}
