/**
 * Moves a group's dead letters to the topic `%DLQ%GROUP` once that topic has a consumer group, as
 * RocketMQ users expect. That group's consumers then handle the dead letters, so no operator is
 * needed.
 */
import { nameOf } from '../core/state.ts'
import type { Subscription } from '../core/subscription.ts'
import type { Topic } from '../core/topic.ts'
import { deadLetterTopicOf, type Envelope } from '../protocol/message.ts'
import type { RetentionManager } from './retention-manager.ts'
import type { Store } from './store.ts'

const deadLetterPrefix = deadLetterTopicOf('')

/** The members of the broker that forwarding uses. */
interface ForwarderHost {
  readonly store: Store
  readonly retention: RetentionManager
  readonly leftovers: { mayRelease(subscription: Subscription): boolean }
  openTopic(name: string): Topic
  appendMessage(topic: Topic, name: string, message: Envelope, checkAfterMs: number): boolean
}

export class DeadLetterForwarder {
  readonly #broker: ForwarderHost
  readonly #wake: (subscription: Subscription) => void
  readonly #isProtected: (topic: string, group: string) => boolean
  /** The subscriptions whose dead letters a consumer has asked for, with the right to them. */
  #requested = new WeakSet<Subscription>()

  constructor(
    broker: ForwarderHost,
    wake: (subscription: Subscription) => void,
    isProtected: (topic: string, group: string) => boolean,
  ) {
    this.#isProtected = isProtected
    this.#broker = broker
    this.#wake = wake
  }

  /** Call this after a change of the access rules. */
  forgetRequests(): void {
    this.#requested = new WeakSet()
  }

  /** Call this for each receive that the access rules have allowed. */
  onReceive(topic: string): void {
    if (!topic.startsWith(deadLetterPrefix)) return
    const group = topic.slice(deadLetterPrefix.length)
    for (const one of this.#broker.store.state.subscriptions.values())
      if (one.group === group) this.#requested.add(one)
  }

  /** Starts a background job for each subscription that has dead letters to forward. */
  forwardAll(): void {
    const { store, retention } = this.#broker
    for (const subscription of store.state.subscriptions.values()) {
      if (subscription.leases.dead.size === 0 || !this.#isForwarded(subscription)) continue
      // This text is part of an incident id.
      const problemKey = `dead letters of ${subscription.group} in ${subscription.topic.name} cannot be handed on`
      retention.run(problemKey, () => this.#forwardDead(subscription))
    }
  }

  /**
   * Whether the group's dead-letter topic has a consumer group. For a protected topic or group that is not
   * enough, because anyone may have created that group before the subscription or the rule existed.
   */
  #isForwarded(subscription: Subscription): boolean {
    const { id, topic, group } = subscription
    if (this.#isProtected(topic.name, group) && !this.#requested.has(subscription)) return false
    const { subscriptions, topics } = this.#broker.store.state
    if (!subscriptions.has(id) || topic.name.startsWith(deadLetterPrefix)) return false
    // Retention would not keep them once such a group is released.
    const { leftovers } = this.#broker
    const readers = topics.get(deadLetterTopicOf(group))?.subscriptions.values()
    return readers?.some((one) => one.heldFrom !== Infinity && !leftovers.mayRelease(one)) ?? false
  }

  async #forwardDead(subscription: Subscription): Promise<void> {
    const { id, topic, group, leases, notices } = subscription
    const change = { topic: deadLetterTopicOf(group), originTopic: topic.name, deliverAt: 0 }
    for (const offset of leases.dead.keys()) {
      if (notices.open.has(offset)) continue
      await this.#broker.store.durable()
      const [message] = await this.#broker.store.messagesAt(topic, [offset])
      if (!this.#isForwarded(subscription)) return
      // An unreadable dead letter is not forwarded; an operator must handle it.
      if (message instanceof Error || !leases.dead.has(offset) || notices.open.has(offset)) continue
      // Append both records synchronously, so that no redrive can happen between them.
      const target = this.#broker.openTopic(change.topic)
      this.#broker.appendMessage(
        target,
        nameOf(target, message!.id, topic.name),
        { ...message!, ...change },
        0,
      )
      this.#broker.store.append('deadEnded', { id, offsets: [offset], how: 'forwarded' })
      this.#wake(subscription)
    }
  }
}
