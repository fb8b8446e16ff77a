/** All that the queue knows without reading from the disk. Records change it: see apply.ts. */
import { RecentIds } from '@settee/kit'
import type { Envelope } from '../protocol/message.ts'
import { DelayTable } from './delay-table.ts'
import type { Entry } from './entry.ts'
import { History } from './history.ts'
import type { Subscription } from './subscription.ts'
import type { Page, Topic } from './topic.ts'

/** A message of a transaction of RocketMQ's clients, until its producer says how that has ended. */
export interface Half {
  readonly topic: Topic
  readonly id: string
  entry: Entry
  /** From when its producers are asked, in steady ms. */
  readonly checkAtMs: number
}

export class QueueState {
  readonly topics = new Map<string, Topic>()
  readonly topicsById = new Map<number, Topic>()
  readonly subscriptions = new Map<number, Subscription>()
  readonly delayed = new DelayTable()
  /** By {@link nameOf}. */
  readonly halves = new Map<string, Half>()
  /** Of a message its offset, or -1 - its row if it was delayed; of an end, 1 for a commit. */
  readonly recent: RecentIds
  readonly history = new History()
  /** Entries of a page. */
  readonly pageLength: number
  /** Of topics and subscriptions; none is given twice. */
  lastId = 0
  /** Of the last record. */
  steadyMs = 0
  /** Messages in the segments before it are gone. */
  firstSegment = 1
  /** When each segment from there on was last written to, in ms since the Unix epoch. */
  segmentTimes: number[] = []
  /** Pages that are full and no records yet. */
  readonly unwritten = new Map<Page, Topic>()
  /** Grows when messages may be needed again that all groups had finished. */
  revivalCount = 0

  constructor(recentIdCount: number, pageLength: number) {
    this.recent = new RecentIds(recentIdCount)
    this.pageLength = pageLength
  }

  /** Of all subscriptions, open or dead. */
  get taskCount(): number {
    return this.subscriptions.values().reduce((sum, { leases }) => sum + leases.size, 0)
  }

  addTopic(topic: Topic): void {
    this.topics.set(topic.name, topic)
    this.topicsById.set(topic.id, topic)
  }

  addSubscription(subscription: Subscription): void {
    this.subscriptions.set(subscription.id, subscription)
    subscription.topic.subscriptions.set(subscription.group, subscription)
  }

  subscriptionOf(topic: string, group: string): Subscription | undefined {
    return this.topics.get(topic)?.subscriptions.get(group)
  }

  /** Makes the heaps again, after something was taken from them and could not be recorded. */
  reindex(): void {
    this.delayed.reindex()
    for (const { leases } of this.subscriptions.values()) leases.reindex()
  }
}

/** What tells a message from all others. */
export function nameOf(
  topic: Topic,
  id: string,
  originTopic: Envelope['originTopic'] = '',
): string {
  return `${topic.id} ${originTopic} ${id}`
}

/** Under this name it is remembered how a half or delayed message was ended. */
export function endOf(name: string): string {
  return `end ${name}`
}
