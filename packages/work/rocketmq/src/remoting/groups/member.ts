/** One connection's consumer in one group, and what it has read from each queue. */
import { hash53, type Task } from '@settee/kit/internal'
import { pullerSuffix } from '@settee/mq/internal/broker'
import type { Policy, Puller, Selection, Subscription } from '@settee/mq/internal/broker'
import { retryTopicOf } from '../queues.ts'
import { StartOffsets } from './start-offsets.ts'

/** The connection of a member. */
export interface MemberClient {
  /** Empty before its first heartbeat. */
  readonly id: string
  readonly address: string
  readonly access: {
    requireGroup(group: string): void
    requireSubscription(topic: string, group: string): void
  }
}

/** What a member's last heartbeat says. */
export interface Announcement {
  readonly isBroadcast: boolean
  readonly isPush: boolean
  /** Whether a new group starts at a time that only the client knows. */
  readonly startsAtTime: boolean
  /** By topic. */
  readonly filters: ReadonlyMap<string, PullFilter>
}

export class PullFilter {
  readonly selection: Selection
  readonly #tagHashes: ReadonlySet<number>

  constructor(selection: Selection) {
    this.selection = selection
    this.#tagHashes = new Set(selection.tags.map(hash53))
  }

  /** False if no message with this tag hash matches. */
  mayMatch(tag: number): boolean {
    return this.#tagHashes.size === 0 || this.#tagHashes.has(tag)
  }
}

export class Member implements Puller {
  readonly client: MemberClient
  readonly group: string
  announcement: Announcement | undefined
  /** By topic. */
  readonly readers = new Map<string, TopicReader>()
  readonly starts = new StartOffsets()
  hasLeft = false
  /** Whether it has shut down, and not just lost its connection. */
  hasUnregistered = false
  /** Whether a pull had a commit or lacked a filter. That shows a push consumer before its heartbeat. */
  pullsAsPush = false

  constructor(client: MemberClient, group: string) {
    this.client = client
    this.group = group
  }

  get name(): string {
    return (this.client.id || this.client.address) + pullerSuffix
  }

  /** Whether it pulls the group's retry queue, as every clustering push consumer does. */
  get hasRetryQueue(): boolean {
    return this.announcement?.filters.has(retryTopicOf(this.group)) ?? false
  }

  mayConsume(topic: string): boolean {
    try {
      this.client.access.requireSubscription(topic, this.group)
      return true
    } catch {
      return false
    }
  }

  readerOf(topic: string): TopicReader {
    let reader = this.readers.get(topic)
    if (reader === undefined) this.readers.set(topic, (reader = new TopicReader(this, topic)))
    return reader
  }
}

export class TopicReader {
  readonly member: Member
  readonly topic: string
  /** The topic to which its offsets belong. A topic that is created again has another id. */
  topicId: number | undefined
  /** The queues that it has used. */
  readonly queues = new Map<number, QueueReader>()
  /** The subscription that it has joined, with the filter and the policy of that moment. */
  joined: { subscription: Subscription; filter: PullFilter; policy: Policy } | undefined
  /** The filter of its last pull. */
  filter: PullFilter | undefined
  /** Whether it was told that the group has no offset, so that its first pull is the start. */
  choosesStart = false
  /** When it last pulled, in queue time. */
  pulledMs = 0
  /** The running read of read-ahead.ts, and how many offsets the last one covered. */
  readingAhead: Promise<void> | undefined
  aheadLength = 0

  constructor(member: Member, topic: string) {
    this.member = member
    this.topic = topic
  }

  /** Forgets the offsets of a deleted topic. The client still has them, so its next ones are in doubt. */
  onTopicReplaced(): void {
    const used = [...this.queues.values()].filter((one) => one.next > 0 || one.hasObsoleteOffset)
    this.queues.clear()
    this.choosesStart = false
    for (const { queue } of used) {
      const reader = this.queueOf(queue)
      reader.moveCount = -1
      reader.hasObsoleteOffset = true
    }
  }

  queueOf(queue: number): QueueReader {
    let reader = this.queues.get(queue)
    if (reader === undefined) this.queues.set(queue, (reader = new QueueReader(this, queue)))
    return reader
  }
}

/** An offset that a reader was told or has sent, and the state of its subscription at that time. */
interface Position {
  readonly offset: number
  readonly finishedEnd: number
  readonly moveCount: number
}

/**
 * The protocol does not say why a client pulls or commits an offset. This class infers it from the
 * earlier requests of the connection, so that a late commit and a seek are told apart.
 */
export class QueueReader {
  readonly parent: TopicReader
  readonly queue: number
  /** The subscription's `moveCount` when this reader last was at its position; -1 if in doubt. */
  moveCount: number | undefined
  /** Whether the client may still be at an offset of a deleted topic with the same name. */
  hasObsoleteOffset = false
  /** Whether it has followed a replay or a skip, and so may still hold commits from before. */
  wasMoved = false
  /** Where its last pull began, and where the next one is expected. */
  lastOffset = -1
  next = -1
  /** Its messages before this offset have been read ahead. */
  aheadEnd = 0
  /** Messages without a task before this offset were finished when it began, and are left out. */
  finishedEnd = 0
  /** Whether it has gone back on purpose, so that it gets finished messages too. */
  hasSought = false
  /** Whether its next lower commit moves the group back. */
  mayRewind = false
  /** Its last commit, if that counts only once the client has turned out to be a script. */
  postponedReset: (Position & { readonly subscription: Subscription }) | undefined
  /** Its last commit, or the offset that it was last told. */
  lastCommit = -1
  /** How far its commits have reached since it last went back; see {@link extend}. */
  committedEnd = 0
  /** The offsets after the last delivered and the last omitted message of consecutive pulls. */
  deliveredEnd = 0
  omittedEnd = 0
  /** The tasks whose messages it has received. A redrive makes a new task, which is not in here. */
  deliveredTasks = new WeakSet<Task>()
  /** The uncommitted messages that its SQL filter has left out. */
  readonly filtered = new Set<number>()
  /** The last answer until the next pull, and the same without that limit. */
  #answer: Position | undefined
  #lastAnswer: Position | undefined

  constructor(parent: TopicReader, queue: number) {
    this.parent = parent
    this.queue = queue
  }

  get hasPulled(): boolean {
    return this.lastOffset >= 0
  }

  /** Takes over what the client's previous connection knew. */
  resume(previous: QueueReader): void {
    if (this.hasPulled) return
    this.deliveredTasks = previous.deliveredTasks
    this.next = previous.next
    this.deliveredEnd = previous.deliveredEnd
    this.omittedEnd = previous.omittedEnd
    if (this.parent.member.announcement?.isPush) this.finishedEnd = previous.finishedEnd
    if (this.moveCount !== undefined && this.moveCount >= 0) return
    this.moveCount = previous.moveCount
    this.wasMoved = previous.wasMoved
    this.hasObsoleteOffset = previous.hasObsoleteOffset
  }

  /** A client commits every offset that it has read, also if it only watches the group. */
  repeatsAnswer(offset: number): boolean {
    return offset === this.#lastAnswer?.offset && offset === this.lastCommit
  }

  /** A client that starts at a task commits offsets among messages that were finished before. */
  skipFinished(offset: number): number {
    const answer = this.#lastAnswer
    if (answer === undefined || offset < Math.max(answer.offset, this.lastCommit)) return offset
    return Math.max(offset, answer.finishedEnd)
  }

  /** Records the answer to its question for the committed offset. */
  onAnswer(answer: Position): void {
    this.#answer = this.#lastAnswer = answer
    this.lastCommit = answer.offset
  }

  /** Whether it was told to start at `offset`, after the group's last replay or skip. */
  isAnsweredAt(offset: number, { moveCount }: Subscription): boolean {
    return this.#answer?.offset === offset && this.#answer.moveCount === moveCount
  }

  onPull(offset: number, followsSeek: boolean): void {
    const answer = this.#answer
    if (offset === answer?.offset) {
      this.finishedEnd = answer.finishedEnd
      this.hasSought = this.mayRewind = false
    } else if (
      offset < this.lastOffset ||
      offset < this.lastCommit ||
      (offset !== this.next && followsSeek) ||
      (this.lastOffset < 0 && this.parent.choosesStart)
    ) {
      this.finishedEnd = 0
      this.hasSought = this.mayRewind = true
    }
    if (offset !== this.next) {
      this.deliveredEnd = offset
      this.omittedEnd = this.aheadEnd = 0
    }
    this.#answer = undefined
    this.lastOffset = this.next = offset
  }

  /** Forgets its earlier requests, after an operator has moved the group. */
  onMoved(): void {
    this.wasMoved = true
    this.hasObsoleteOffset = false
    this.hasSought = this.mayRewind = false
    this.lastOffset = this.next = this.lastCommit = -1
    this.committedEnd = 0
    this.filtered.clear()
  }

  /**
   * A pull consumer commits only what it has received. If that is all it was sent, the commit also
   * covers the later messages that were left out.
   */
  extend(offset: number): number {
    return offset >= this.deliveredEnd ? Math.max(offset, this.omittedEnd) : offset
  }
}
