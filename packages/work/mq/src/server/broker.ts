/**
 * The data path of the embedded queue, without sockets. Settee's own protocol, the RocketMQ
 * protocol and the admin API all call it. Each method resolves when its result is on disk, even if
 * it changed nothing, because an identical earlier request may still be waiting for its flush.
 */
import { maxRetryAfterMs, type AttemptNote, type Logger, type Task } from '@settee/kit/internal'
import { weightOf } from '../core/entry.ts'
import { parseFilter } from '../core/filter/parse.ts'
import { checkWritable, findOperatorAttempts, groupOptionsOf } from '../core/operator-options.ts'
import { siteGroupPrefix } from '../core/position.ts'
import type { Content } from '../core/records.ts'
import { describeSelection, isSameSelection, selectionOf } from '../core/selection.ts'
import { endOf, nameOf, topicIdRange, type QueueState } from '../core/state.ts'
import { checkPolicy, checkRange, defaultPolicy, leaseLost } from '../core/subscription.ts'
import type { Policy, Subscription } from '../core/subscription.ts'
import type { Topic } from '../core/topic.ts'
import { mqMessages } from '../message-catalog.ts'
import { badOption, mqError } from '../errors.ts'
import { maxLeaseOrDelayMs, maxReceiveCount } from '../protocol/engine.ts'
import type { Delivery, Outcome, ReceiveRequest, Stored } from '../protocol/engine.ts'
import { checkEnvelope, checkText, deadLetterTopicOf, latestTime } from '../protocol/message.ts'
import type { Envelope } from '../protocol/message.ts'
import type { MessageNotes } from './attempt-notes.ts'
import { BroadcastReader } from './broadcast-reader.ts'
import { BrokerAdmin } from './broker-admin.ts'
import { DeadLetterForwarder } from './dead-letter-forwarder.ts'
import { DispatchLoop } from './dispatch-loop.ts'
import type { Dispatcher, Receiver } from './dispatcher.ts'
import { Expiries } from './expiries.ts'
import { Exporter } from './exporter.ts'
import { adoptRules } from './group-rules.ts'
import { Leftovers } from './leftovers/leftovers.ts'
import { admitSubscription, admitTopic } from './leftovers/name-limits.ts'
import { restoreOffsets } from './kept-offsets.ts'
import { NewGroups } from './new-groups.ts'
import { noteWidening, reportPassedMessages } from './passed-messages.ts'
import { Pullers } from './pullers.ts'
import { answerRepetition, isIdKnown, isIdTaken, toStored } from './duplicates.ts'
import { checkCapacity, isBusy } from './capacity.ts'
import { stopping, Store, type StoreOptions } from './store.ts'
import { RetentionManager } from './retention-manager.ts'

export interface BrokerOptions extends StoreOptions {
  readonly log: Logger
  /** Returns the free disk space. Default: unlimited. */
  readonly readFreeBytes?: () => Promise<number>
  /** Whether access rules restrict who consumes a topic. Default: never. */
  readonly isProtected?: (topic: string, group: string) => boolean
}

const maxWaitMs = 60_000

export class Broker {
  readonly store: Store
  readonly state: QueueState
  readonly retention: RetentionManager
  readonly leftovers: Leftovers
  readonly admin: BrokerAdmin
  readonly expiries: Expiries
  readonly exporter: Exporter
  readonly pullers: Pullers
  readonly broadcasts: BroadcastReader
  readonly newGroups: NewGroups = new NewGroups(this, (text) => this.#log.warn(text))
  readonly #log: Logger
  readonly #isProtected: (topic: string, group: string) => boolean
  readonly #forwarder: DeadLetterForwarder
  readonly #dispatcher: Dispatcher
  readonly #loop: DispatchLoop

  constructor(options: BrokerOptions) {
    const { log, readFreeBytes = async () => Infinity } = options
    this.store = new Store(options)
    this.state = this.store.state
    this.retention = new RetentionManager(this.store, log, readFreeBytes)
    this.leftovers = new Leftovers(this, log)
    this.#log = log
    this.#isProtected = options.isProtected ?? (() => false)
    const wake = (subscription: Subscription): void => this.#loop.wake(subscription)
    this.#forwarder = new DeadLetterForwarder(this, wake, this.#isProtected)
    this.#loop = new DispatchLoop(this.store, this.retention, log, () => {
      this.leftovers.tick()
      this.newGroups.review()
      this.#forwarder.forwardAll()
      this.expiries.tick()
      reportPassedMessages(this)
    })
    this.#loop.listAwake = (topic) => this.leftovers.listAwake(topic)
    this.#dispatcher = this.#loop.dispatcher
    this.admin = new BrokerAdmin(this, this.#loop)
    this.pullers = new Pullers(this, this.#loop, (topic) => this.#forwarder.onReceive(topic))
    this.expiries = new Expiries(this, log)
    this.exporter = new Exporter(this, this.#loop)
    this.broadcasts = new BroadcastReader(this, this.#loop)
  }

  async start(): Promise<void> {
    await this.store.open()
    for (const { leases } of this.state.subscriptions.values()) leases.shorten(this.store.steadyMs)
    this.#loop.start()
  }

  async stop(): Promise<void> {
    this.#loop.stop()
    this.retention.stop()
    this.endReceives()
    await this.store.close()
  }

  // ---- producers -------------------------------------------------------------------------------

  /** Whether so many bytes are unflushed that sends are rejected. */
  get isBusy(): boolean {
    return isBusy(this.store)
  }

  /**
   * Stores a message. A message with a known id is not stored again, and gets the result of the
   * first if its content is the same.
   * @param checkAfterMs above 0 makes it a half message, which waits for {@link endHalf}.
   * @throws SETTEE_MQ_BAD_OPTION, _TOO_LARGE, _FULL, _BUSY, _CONFLICT: it is not stored;
   *   _UNCONFIRMED.
   */
  async send(message: Envelope, checkAfterMs = 0): Promise<Stored> {
    checkEnvelope(message)
    const topic = this.openTopic(message.topic)
    const name = nameOf(topic, message.id, message.originTopic)
    const repetition = answerRepetition(this.store, topic, name, message)
    if (repetition !== undefined) return repetition
    this.appendNew(topic, { message: resolveDelay(message, this.store.clock.now()), checkAfterMs })
    const location = this.state.recent.find(name) ?? 0
    await this.store.durable()
    return toStored(location, message.id)
  }

  /**
   * Whether a send with this id would be a duplicate.
   * @throws SETTEE_MQ_CONFLICT if the id belongs to other content.
   */
  async hasId(topicName: string, id: string, contentHash?: number): Promise<boolean> {
    const topic = this.state.topics.get(topicName)
    if (topic === undefined || !isIdKnown(this.state, topic, id, contentHash)) return false
    await this.store.durable()
    return true
  }

  /** Cancels a delayed message. Returns false if it is neither pending nor already recalled. */
  async recall(topicName: string, recallHandle: string): Promise<boolean> {
    const { delayed, topics, recent } = this.state
    const { row, id } = parseRecallHandle(recallHandle)
    const topic = topics.get(topicName)
    if (topic === undefined) return false
    if (delayed.holds(row, topic.id, id)) this.store.append('recalled', { row, id })
    const isRecalled = recent.find(endOf(nameOf(topic, id))) === 0
    await this.store.durable()
    return isRecalled
  }

  /**
   * Commits or rolls back a half message.
   * @throws SETTEE_MQ_NOT_FOUND; SETTEE_MQ_REFUSED if it already has the opposite outcome.
   */
  async endHalf(topicName: string, id: string, isCommit: boolean): Promise<void> {
    const topic = this.topicOf(topicName)
    const name = nameOf(topic, id)
    if (this.state.halves.has(name)) this.store.append('halfEnded', { name, isCommit })
    this.#loop.wakeTopic(topic)
    const outcomeFlag = this.state.recent.find(endOf(name))
    await this.store.durable()
    if (outcomeFlag === Number(isCommit)) return
    throw outcomeFlag === undefined
      ? mqError('SETTEE_MQ_NOT_FOUND', `topic "${topicName}" has no half message ${id}`)
      : mqError(
          'SETTEE_MQ_REFUSED',
          `half message ${id} was already ${isCommit ? 'rolled back' : 'committed'}`,
        )
  }

  // ---- consumers -------------------------------------------------------------------------------

  /**
   * Leases messages, and creates the topic and group if needed. After `signal` aborts, it leases
   * and returns nothing.
   * @throws SETTEE_MQ_BAD_OPTION, _BAD_FILTER, _UNSUPPORTED, _CONFLICT, _FULL, _BUSY, _CLOSED.
   */
  async receive(
    request: ReceiveRequest,
    receiver: Receiver,
    signal: AbortSignal,
  ): Promise<readonly Delivery[]> {
    if (!this.#loop.isRunning) throw stopping()
    checkText('client', receiver.consumer)
    checkRange('maxCount', request.maxCount, 1, maxReceiveCount)
    checkRange('leaseMs', request.leaseMs, 1, maxLeaseOrDelayMs)
    checkRange('waitMs', request.waitMs, 0, maxWaitMs)
    const subscription = this.#join(request, receiver.consumer)
    adoptRules(this.store, subscription, request.own?.onDeadLetter)
    this.#dispatcher.notices.join(
      subscription,
      receiver.consumer,
      request.own?.hasOnFailure === true,
    )
    this.newGroups.onReceive(subscription, request)
    this.leftovers.onUse(subscription, 'other')
    this.#forwarder.onReceive(request.topic)
    const deliveries = await this.#dispatcher.receive(subscription, request, receiver, signal)
    if (deliveries.length === 0) await this.store.durable()
    return deliveries
  }

  /**
   * Records an outcome; the receipt does not change. Throws SETTEE_MQ_LEASE_LOST, _BAD_OPTION,
   * _FULL, _UNCONFIRMED.
   * @param isOwnClient whether the consumer uses Settee's own protocol. It receives further messages
   *   before this call returns, so an acknowledgement waits for the next flush instead of starting one.
   */
  async settle(
    topic: string,
    group: string,
    receipt: string,
    outcome: Outcome,
    isOwnClient = false,
  ): Promise<void> {
    const isPause = isOwnClient && (outcome.kind === 'retry' || outcome.kind === 'dead')
    checkRange('afterMs', outcome.afterMs, 0, isPause ? maxRetryAfterMs : maxLeaseOrDelayMs)
    const subscription = this.state.subscriptionOf(topic, group)
    if (subscription === undefined) throw leaseLost(topic, group)
    const mayLinger = isOwnClient && outcome.kind === 'ack'
    this.#dispatcher.settle(subscription, receipt, outcome, mayLinger)
    await this.store.durable(mayLinger)
  }

  /** Keeps a handler's log lines and progress for operators. Throws SETTEE_MQ_LEASE_LOST. */
  note(topic: string, group: string, receipt: string, note: AttemptNote): void {
    const subscription = this.subscriptionOf(topic, group)
    const { offset } = subscription.holderOf(receipt, false)!
    this.#dispatcher.notes.add(subscription, offset, receipt, note)
  }

  findNotes(subscription: Subscription, offset: number): MessageNotes | undefined {
    return this.#dispatcher.notes.find(subscription, offset)
  }

  /** The tasks whose bodies the schemas of all running consumers have rejected. */
  listUnknownBodies(subscription: Subscription): readonly Task[] {
    const { unknownBodies } = this.#dispatcher
    if (!unknownBodies.has(subscription)) return []
    return unknownBodies.rejectedByAll(subscription, this.runningOf(subscription))
  }

  /**
   * Handles a lost connection: ends the consumer's receives, and shortens its leases to their grace
   * period.
   */
  leave(consumer: string): void {
    this.#dispatcher.leave(consumer)
    this.exporter.leave(consumer)
    for (const subscription of this.state.subscriptions.values()) {
      subscription.leases.shorten(this.store.steadyMs, consumer)
      subscription.notices.shorten(this.store.steadyMs, consumer)
      this.#loop.arm(subscription.leases.nextDueMs)
    }
  }

  /** Ends the waiting receives without messages, so that their consumers are checked again. */
  endReceives(): void {
    this.#forwarder.forgetRequests()
    this.#dispatcher.dismiss(() => true)
  }

  /** The consumers that are waiting for or holding messages of `subscription`. */
  consumersOf(subscription: Subscription): Set<string> {
    return this.#dispatcher.consumersOf(subscription)
  }

  /** Like {@link consumersOf}, but includes consumers that are between two receives. */
  runningOf(subscription: Subscription): Set<string> {
    return this.#dispatcher.runningOf(subscription)
  }

  /** Returns any running consumer of the subscription. */
  findRunning(subscription: Subscription): string | undefined {
    return this.#dispatcher.runningOf(subscription).values().next().value
  }

  /** Returns a running consumer that would miss messages if its group changed to `tags`. */
  findTagConflict(subscription: Subscription, tags: readonly string[]): string | undefined {
    if (this.#dispatcher.rollouts.areAskedFor(subscription, { tags })) return undefined
    return this.findRunning(subscription)
  }

  /** When the handler of a leased task exceeded its timeout, in queue time. */
  overdueSince(task: Task): number | undefined {
    return this.#dispatcher.overdueSince(task)
  }

  // ---- topics and subscriptions ----------------------------------------------------------------

  /** @throws SETTEE_MQ_NOT_FOUND. */
  topicOf(name: string): Topic {
    const topic = this.state.topics.get(name)
    if (topic === undefined)
      throw mqError('SETTEE_MQ_NOT_FOUND', mqMessages.format('mq.topicNotFound', { name }))
    return topic
  }

  /** @throws SETTEE_MQ_NOT_FOUND. */
  subscriptionOf(topic: string, group: string): Subscription {
    const subscription = this.topicOf(topic).subscriptions.get(group)
    if (subscription !== undefined) return subscription
    throw mqError('SETTEE_MQ_NOT_FOUND', mqMessages.format('mq.groupNotFound', { topic, group }))
  }

  /** Returns a topic, and creates it if needed. Throws SETTEE_MQ_BAD_OPTION, _FULL. */
  openTopic(name: string): Topic {
    const { topics } = this.state
    if (!topics.has(name)) {
      checkText('topic', name)
      admitTopic(this, name)
      // Use up the ids that remoting clients would confuse with that of an older topic.
      while (this.state.topicByShortId((this.state.lastId + 1) % topicIdRange)) {
        this.store.append('topicAdded', { name: `%SKIPPED%${this.state.lastId}` })
        this.store.append('topicRemoved', { topicId: this.state.lastId })
      }
      this.store.append('topicAdded', { name })
    }
    return topics.get(name)!
  }

  // ---- state changes ---------------------------------------------------------------------------

  /** Appends a message without waiting for the flush. Returns false for a duplicate. */
  appendMessage(topic: Topic, name: string, message: Envelope, checkAfterMs: number): boolean {
    const { store } = this
    if (isIdTaken(this.state, name)) return false
    const content = { message: resolveDelay(message, store.clock.now()), checkAfterMs }
    this.appendNew(topic, content)
    return true
  }

  /** Like {@link appendMessage}, but also if the id is known. */
  appendNew(topic: Topic, content: Content<'message'>): void {
    checkWritable(this.state, topic.name)
    checkCapacity(this, topic, content)
    const { end } = topic
    const sizeBytes = weightOf(this.store.append('message', content))
    if (topic.end > end) this.pullers.onAppend?.(topic, end, content.message, sizeBytes)
    this.retention.onStored(topic, sizeBytes)
    this.#loop.wakeTopic(topic)
  }

  #join(request: ReceiveRequest, consumer: string): Subscription {
    const { topic, group, filter, startsAtEnd } = request
    const maxAttempts =
      request.maxAttempts && (findOperatorAttempts(this.state, group) ?? request.maxAttempts)
    if (group.startsWith(siteGroupPrefix))
      throw badOption(`the group "${group}" is reserved for a gateway; use another name`, 'group')
    const existingSubscription = this.state.subscriptionOf(topic, group)
    if (filter !== undefined && !existingSubscription?.policy.filters?.includes(filter))
      parseFilter(filter)
    const selection = selectionOf(request)
    if (existingSubscription === undefined) {
      this.newGroups.admit(request, consumer)
      const policy = { ...selection, ...(maxAttempts > 0 && { maxAttempts }) }
      const subscription = this.appendSubscription(topic, group, policy, startsAtEnd)
      this.newGroups.watch(subscription, request, consumer)
      return subscription
    }
    this.pullers.refuseIfPulled(existingSubscription)
    this.#dispatcher.rollouts.join(existingSubscription, consumer, selection)
    if (maxAttempts === 0 || maxAttempts === existingSubscription.policy.maxAttempts)
      return existingSubscription
    return this.appendSubscription(topic, group, { maxAttempts }, false)
  }

  /**
   * Creates or changes a subscription without waiting for the flush. New tags replace the group's
   * filters.
   */
  appendSubscription(
    topic: string,
    group: string,
    change: Partial<Policy>,
    startsAtEnd: boolean,
  ): Subscription {
    const { store, state } = this
    const existing = state.subscriptionOf(topic, group)
    const previousPolicy = existing?.policy
    const base = previousPolicy ?? { ...defaultPolicy, ...groupOptionsOf(state, group)?.policy }
    const policy = { ...base, ...change }
    if (change.tags !== undefined && change.filters === undefined) delete policy.filters
    checkText('group', group)
    checkPolicy(policy)
    if (existing === undefined) admitSubscription(this, group)
    else noteWidening(store, existing, policy)
    store.append('subscribed', { topicId: this.openTopic(topic).id, group, policy, startsAtEnd })
    const subscription = state.subscriptionOf(topic, group)!
    if (previousPolicy === undefined) restoreOffsets(store, subscription)
    // Whoever waits for the group's dead letters now also needs the right on this topic.
    if (previousPolicy === undefined && this.#isProtected(topic, group))
      this.#dispatcher.dismiss((one) => one.topic.name === deadLetterTopicOf(group))
    if (previousPolicy === undefined || !isSameSelection(previousPolicy, policy)) {
      this.#dispatcher.rollouts.forget(subscription)
      this.#log.info(
        `group "${group}" now receives ${describeSelection(policy)} of topic "${topic}"`,
      )
    }
    return subscription
  }
}

/** @throws SETTEE_MQ_BAD_OPTION. */
export function parseRecallHandle(recallHandle: string): { row: number; id: string } {
  const [, row, id] = /^(\d{1,10}):([!-~]{1,128})$/.exec(recallHandle) ?? []
  if (id !== undefined) return { row: Number(row), id }
  throw badOption('the recallHandle was not issued by this queue', 'recallHandle')
}

function resolveDelay(message: Envelope, now: number): Envelope {
  if (message.delayMs === 0) return message
  return {
    ...message,
    delayMs: 0,
    deliverAt: Math.min(Math.ceil(now + message.delayMs), latestTime),
  }
}
