/**
 * The consumer side of the remoting protocol, without sockets: members, pulls, offsets, locks and
 * retries. A member of a clustering group reads the same subscription as consumers of the other
 * protocols. A broadcast consumer only reads the topic, and leaves nothing in the queue.
 */
import { firstOffsetOf, hasKeptOffsets, MessageCache } from '@settee/mq/internal/broker'
import { parseFilter, siteGroupPrefix, toCommit } from '@settee/mq/internal/broker'
import type { Broker, Subscription, Topic } from '@settee/mq/internal/broker'
import { badOption } from '@settee/mq/internal/protocol'
import { defaultDelayLevels, parseDelayLevels, type DelayLevels } from '../protocol/delay-levels.ts'
import { groupOfRetryTopic } from '../queues.ts'
import { applyCommit, settleResets, type CommitTerms } from './commit-request.ts'
import { Committer, isOutdated } from './committer.ts'
import { HeldPulls } from './held-pulls.ts'
import type { Announcement, Member, PullFilter, QueueReader, TopicReader } from './member.ts'
import type { PullRequest, PullResult } from './pull-result.ts'
import { QueueLocks } from './queue-locks.ts'
import { QueuePull, resultOf, type PullContext } from './queue-pull.ts'
import { Reconnects } from './reconnects.ts'
import { RetryPull } from './retry-pull.ts'
import { RetryQueue } from './retry-queue.ts'
import { sendBack, type SendBack } from './send-back.ts'

/** A member that does not announce a topic counts as its consumer for this long after a pull. */
const idleMs = 60_000
const warnEveryMs = 60_000
/** A larger new message is read from the disk, which then costs little beside its size. */
const maxCachedBytes = 64 * 1024
const ticksPerCacheGeneration = 10

export class ConsumerGroups implements PullContext {
  readonly broker: Broker
  readonly committer: Committer
  readonly heldPulls: HeldPulls
  readonly locks: QueueLocks
  readonly reconnects: Reconnects
  readonly cache = new MessageCache()
  readonly #log: (message: string) => void
  readonly #delayLevels: DelayLevels
  readonly #members = new Set<Member>()
  /** By group. */
  readonly #retryQueues = new Map<string, RetryQueue>()
  readonly #nextWarningMs = new Map<string, number>()
  #tickCount = 0

  constructor(broker: Broker, log: (message: string) => void, delayLevels = defaultDelayLevels) {
    this.broker = broker
    this.committer = new Committer(broker)
    this.heldPulls = new HeldPulls(broker)
    this.locks = new QueueLocks(broker)
    this.reconnects = new Reconnects(broker)
    this.#log = log
    this.#delayLevels = parseDelayLevels(delayLevels)
    broker.pullers.onPublish(this.heldPulls.onPublish)
    broker.pullers.onAppend = (topic, offset, sent, sizeBytes) => {
      if (sizeBytes > maxCachedBytes || !this.heldPulls.isFollowed(topic)) return
      const message = { ...sent, body: Buffer.from(sent.body) }
      this.cache.add(topic, offset, message, sizeBytes)
    }
  }

  get members(): ReadonlySet<Member> {
    return this.#members
  }

  readonly warn = (key: string, message: string): void => {
    const { steadyMs } = this.broker.store
    if (steadyMs < (this.#nextWarningMs.get(key) ?? steadyMs)) return
    this.#nextWarningMs.set(key, steadyMs + warnEveryMs)
    this.#log(message)
  }

  /** Call this every second. */
  tick(): void {
    const { steadyMs } = this.broker.store
    if (++this.#tickCount % ticksPerCacheGeneration === 0) this.cache.age()
    this.committer.flushAll()
    for (const { readers, announcement, group } of this.#members) {
      if (announcement?.isBroadcast === false)
        this.broker.leftovers.onAnnounced(group, announcement.filters.keys())
      for (const reader of readers.values()) {
        const isIdle = steadyMs - reader.pulledMs >= idleMs
        if (isIdle && !announcement?.filters.has(reader.topic)) this.#leaveTopic(reader)
      }
    }
    this.heldPulls.review()
    this.reconnects.review(steadyMs)
    this.locks.review()
    for (const retryQueue of this.#retryQueues.values()) retryQueue.review()
  }

  stop(): void {
    for (const member of this.#members) this.leave(member)
  }

  // ---- members ---------------------------------------------------------------------------------

  /** Handles a heartbeat. A member joins the groups that exist, even if it gets no queue. */
  announce(member: Member, announcement: Announcement): void {
    const previous = member.announcement
    member.announcement = announcement
    member.hasUnregistered = false
    if (previous === undefined) this.reconnects.onJoin(member)
    settleResets(this, member)
    this.#members.add(member)
    if (announcement.isPush) {
      const { filters, isBroadcast } = announcement
      member.starts.onHeartbeat(filters.keys(), isBroadcast, this.broker.state)
    }
    for (const reader of member.readers.values()) {
      const isDropped =
        previous?.filters.has(reader.topic) && !announcement.filters.has(reader.topic)
      if (isDropped || announcement.isBroadcast) this.#leaveTopic(reader)
    }
    for (const [topic, filter] of announcement.isBroadcast ? [] : announcement.filters) {
      const subscription = this.broker.state.subscriptionOf(topic, member.group)
      try {
        if (subscription === undefined) continue
        member.client.access.requireSubscription(topic, member.group)
        this.#join(member.readerOf(topic), subscription, filter)
      } catch {
        // The member's pulls get this error. Its other topics must go on.
      }
    }
  }

  /** Call this when a client shuts a consumer down, also one that has sent no heartbeat. */
  unregister(member: Member): void {
    member.hasUnregistered = true
    settleResets(this, member)
  }

  /** Its locks stay, because the client may still be handling messages. */
  leave(member: Member): void {
    member.hasLeft = true
    this.#members.delete(member)
    this.reconnects.onLeave(member, this.broker.store.steadyMs)
    const retryQueue = this.#retryQueues.get(member.group)
    retryQueue?.leave(member)
    if (retryQueue?.readers.size === 0) this.#retryQueues.delete(member.group)
    for (const reader of member.readers.values()) this.#leaveTopic(reader)
    this.heldPulls.review()
  }

  // ---- offsets ---------------------------------------------------------------------------------

  /**
   * Returns undefined if the client must choose the start of a new group. As in RocketMQ, it may
   * not while the topic still has its first message.
   *
   * It also answers while another protocol has the group; see {@link distrustPosition}.
   */
  async readOffset(member: Member, topicName: string, queue: number): Promise<number | undefined> {
    if (this.#isRetryTopic(member, topicName)) {
      const start = this.#retryQueueOf(member).handOver(member)
      await this.broker.store.durable()
      return start
    }
    const { reader, topic } = this.#open(member, topicName)
    let subscription = topic.subscriptions.get(member.group)
    if (subscription === undefined) {
      const isYoung = topic.end === 0 || (topic.pages.has(0) && (await this.#hasFirst(topic)))
      subscription = topic.subscriptions.get(member.group)
      reader.choosesStart = !isYoung || member.announcement?.startsAtTime === true
      if (subscription === undefined && reader.choosesStart) {
        member.starts.open(topicName, queue)
        return undefined
      }
      subscription ??= this.#create(reader, member.announcement?.filters.get(topicName), 0)
    }
    reader.choosesStart = false
    member.starts.close(topicName, queue)
    const { moveCount } = subscription
    const offset = await this.committer.startOf(subscription, queue)
    const finishedEnd = subscription.finishedEndOf(queue)
    reader.queueOf(queue).onAnswer({ offset, finishedEnd, moveCount })
    await this.broker.store.durable()
    return offset
  }

  /**
   * Call this if {@link readOffset} has failed. Older Java clients take an error for "no offset" and
   * start at the end, so the next pull is sent to the group's position, as after a replay.
   */
  distrustPosition(member: Member, topic: string, queue: number): void {
    if (this.broker.state.subscriptionOf(topic, member.group) !== undefined)
      member.readerOf(topic).queueOf(queue).moveCount = -1
  }

  /** Resolves when the offset is on disk, or else with the reason why it does not count. */
  async commit(
    member: Member,
    topic: string,
    queue: number,
    offset: number,
    terms: CommitTerms = { isOneWay: true, followsSearch: false },
  ): Promise<string | undefined> {
    const problem = this.#isRetryTopic(member, topic)
      ? this.#retryQueueOf(member).commit(member, offset, terms.isOneWay)
      : await this.#commitQueue(member, topic, queue, offset, terms)
    await this.broker.store.durable()
    return problem
  }

  async #commitQueue(
    member: Member,
    topicName: string,
    queue: number,
    offset: number,
    terms: CommitTerms,
  ): Promise<string | undefined> {
    const { reader, topic } = this.#open(member, topicName)
    const queueReader = reader.queueOf(queue)
    // The Go client repeats the answer that its group has no offset.
    if (offset === -1 && terms.isOneWay && (reader.choosesStart || queueReader.hasPulled))
      return undefined
    if (offset < 0 || offset > topic.end) return 'the offset lies outside the topic'
    const filter = reader.filter ?? member.announcement?.filters.get(topicName)
    const subscription = topic.subscriptions.get(member.group) ?? this.#create(reader, filter, 0)
    this.broker.pullers.refuseIfLeased(subscription)
    this.broker.leftovers.onAnnounced(member.group, [topicName])
    return applyCommit(this, subscription, queueReader, offset, terms)
  }

  /** Stores the queue's last commit first, so that its next owner starts there. */
  unlock(group: string, topic: string, queue: number, clientId: string): void {
    const subscription = this.broker.state.subscriptionOf(topic, group)
    if (subscription !== undefined) this.committer.flushInBackground(subscription)
    this.locks.unlock(group, topic, queue, clientId)
  }

  // ---- messages --------------------------------------------------------------------------------

  async pull(member: Member, request: PullRequest): Promise<PullResult> {
    if (this.#isRetryTopic(member, request.topic))
      return new RetryPull(this.#retryQueueOf(member), member, request).run()
    const { offset, commitOffset, followsSeek } = request
    const { reader, topic } = this.#open(member, request.topic)
    const queueReader = reader.queueOf(request.queue)
    const subscription = this.#subscribe(reader, topic, request)
    const isOutside = offset < 0 || offset > topic.end
    reader.filter = request.filter
    reader.pulledMs = this.broker.store.steadyMs
    member.starts.close(request.topic, request.queue)
    if (subscription === undefined) {
      if (queueReader.hasObsoleteOffset) {
        queueReader.moveCount = undefined
        queueReader.onMoved()
        const first = firstOffsetOf(topic)
        if (offset > first && !followsSeek) return resultOf(topic, 'moved', first)
      }
      if (isOutside) return resultOf(topic, 'moved', offset < 0 ? firstOffsetOf(topic) : topic.end)
      this.broker.broadcasts.noteReader(topic)
    } else if (isOutside || isOutdated(subscription, queueReader)) {
      const start = await this.committer.startOf(subscription, request.queue)
      const isAtStart = offset === start || queueReader.isAnsweredAt(offset, subscription)
      if (isOutside || (!isAtStart && !followsSeek)) {
        await this.broker.store.durable()
        return resultOf(topic, 'moved', start)
      }
      this.#follow(subscription, queueReader)
      // Without this record a restart would move the client back once more.
      await this.broker.store.durable()
    }
    queueReader.onPull(offset, followsSeek)
    if (subscription !== undefined && commitOffset !== undefined)
      this.committer.add(subscription, queueReader, commitOffset)
    return new QueuePull(this, queueReader, request, topic).run()
  }

  /** Resolves when the retry or the dead letter is on disk. */
  async sendBack(member: Member, topic: string, request: SendBack): Promise<void> {
    member.client.access.requireSubscription(topic, member.group)
    const subscription = this.broker.subscriptionOf(topic, member.group)
    await sendBack(this.broker, subscription, member, request, this.#delayLevels)
    await this.broker.store.durable()
  }

  // ---- subscriptions ---------------------------------------------------------------------------

  #open(member: Member, topicName: string): { reader: TopicReader; topic: Topic } {
    member.client.access.requireSubscription(topicName, member.group)
    const topic = this.broker.openTopic(topicName)
    if (!member.hasLeft) this.#members.add(member)
    const { group, announcement } = member
    const reader = member.readerOf(topicName)
    if ((reader.topicId ?? topic.id) !== topic.id) {
      this.#leaveTopic(reader)
      reader.onTopicReplaced()
    }
    reader.topicId = topic.id
    const lacksGroup = !topic.subscriptions.has(group) && !announcement?.isBroadcast
    if (lacksGroup && hasKeptOffsets(this.broker.state, topic, group))
      this.#create(reader, announcement?.filters.get(topicName), 0)
    return { reader, topic }
  }

  #isRetryTopic(member: Member, topic: string): boolean {
    const group = groupOfRetryTopic(topic)
    if (group === undefined) return false
    if (group !== member.group)
      throw badOption(`only the group "${group}" can consume its retry topic`, 'topic')
    member.client.access.requireGroup(group)
    return true
  }

  #retryQueueOf(member: Member): RetryQueue {
    const { group } = member
    const retryQueue = this.#retryQueues.get(group) ?? new RetryQueue(this.broker, group)
    this.#retryQueues.set(group, retryQueue)
    this.#members.add(member)
    return retryQueue
  }

  async #hasFirst(topic: Topic): Promise<boolean> {
    return this.broker.store.entriesAt(topic, [0]).then(
      ([entry]) => entry !== undefined,
      () => true,
    )
  }

  /** Returns undefined if the member reads without a group. */
  #subscribe(reader: TopicReader, topic: Topic, request: PullRequest): Subscription | undefined {
    const { group, announcement } = reader.member
    const { filter, offset } = request
    let subscription = announcement?.isBroadcast ? undefined : topic.subscriptions.get(group)
    if (subscription === undefined) {
      const hasGroup = reader.choosesStart || (announcement?.isPush && !announcement.isBroadcast)
      this.#leaveTopic(reader)
      if (!hasGroup) return undefined
      const isFirstPull = reader.queueOf(request.queue).lastOffset < 0
      const start = reader.choosesStart && isFirstPull && offset <= topic.end ? offset : 0
      subscription = this.#create(reader, filter, start)
    }
    this.#join(reader, subscription, filter)
    this.broker.pullers.onPull(topic.name)
    return subscription
  }

  #create(reader: TopicReader, filter: PullFilter | undefined, start: number): Subscription {
    const { broker } = this
    const { group } = reader.member
    if (group.startsWith(siteGroupPrefix))
      throw badOption(`the group "${group}" is reserved for a gateway; use another name`, 'group')
    for (const expression of filter?.selection.filters ?? []) parseFilter(expression)
    const subscription = broker.appendSubscription(
      reader.topic,
      group,
      { ...filter?.selection },
      false,
    )
    broker.leftovers.onUse(subscription, 'remoting')
    if (start > subscription.cursor)
      broker.store.append('admitted', { id: subscription.id, cursor: start, work: [] })
    this.locks.save(subscription)
    for (const other of this.#members) {
      if (other.group === group && other.announcement !== undefined)
        this.announce(other, other.announcement)
    }
    return subscription
  }

  #join(reader: TopicReader, subscription: Subscription, filter: PullFilter): void {
    const { joined, member } = reader
    if (joined?.subscription !== subscription) this.#leaveTopic(reader)
    else if (joined.filter === filter && joined.policy === subscription.policy) return
    this.broker.pullers.join(subscription, member, filter.selection)
    reader.joined = { subscription, filter, policy: subscription.policy }
    // This also starts the progress, which remembers a replay until the consumers have followed.
    this.locks.save(subscription)
  }

  #leaveTopic(reader: TopicReader): void {
    if (reader.joined === undefined) return
    const { subscription } = reader.joined
    reader.joined = undefined
    this.committer.flushInBackground(subscription)
    this.broker.pullers.leave(subscription, reader.member)
    if (this.broker.state.subscriptions.has(subscription.id)) return
    for (const queueReader of reader.queues.values()) queueReader.moveCount = undefined
  }

  /** Records that a reader is at the position to which an operator has moved its queue. */
  #follow(subscription: Subscription, reader: QueueReader): void {
    const { id, cursor, progress, moveCount } = subscription
    if (progress?.movedQueues[reader.queue]) {
      const movedQueues = progress.movedQueues.with(reader.queue, false)
      const commit = toCommit({ ...progress, movedQueues })
      if (this.broker.state.subscriptions.has(id))
        this.broker.store.append('admitted', { id, cursor, work: [], commit })
    }
    reader.moveCount = moveCount
    reader.finishedEnd = Math.min(reader.finishedEnd, subscription.finishedEndOf(reader.queue))
    reader.onMoved()
  }
}
