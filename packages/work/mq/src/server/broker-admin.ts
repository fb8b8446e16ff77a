/** Operator actions on topics and groups. Each method resolves when its change is on disk. */
import { heldFromName } from '../core/attributes.ts'
import type { Content } from '../core/records.ts'
import { checkRange, type Policy, type Subscription } from '../core/subscription.ts'
import type { Topic } from '../core/topic.ts'
import { mqError } from '../errors.ts'
import type { DispatchLoop } from './dispatch-loop.ts'
import { stalledProblem } from './dispatcher.ts'
import { recountAhead } from './recount-ahead.ts'
import type { RetentionManager } from './retention-manager.ts'
import type { Store } from './store.ts'

/** The members of the broker that operator actions use. */
interface AdminHost {
  readonly store: Store
  readonly retention: RetentionManager
  readonly leftovers: { onUse(subscription: Subscription): void }
  topicOf(name: string): Topic
  subscriptionOf(topic: string, group: string): Subscription
  appendSubscription(
    topic: string,
    group: string,
    change: Partial<Policy>,
    startsAtEnd: boolean,
  ): Subscription
}

export class BrokerAdmin {
  readonly #broker: AdminHost
  readonly #loop: DispatchLoop

  constructor(broker: AdminHost, loop: DispatchLoop) {
    this.#broker = broker
    this.#loop = loop
  }

  /**
   * Removes a topic and its messages. Throws SETTEE_MQ_REFUSED while any message may still be
   * needed.
   */
  async removeTopic(name: string): Promise<void> {
    const { id, subscriptions, heldBytes } = this.#broker.topicOf(name)
    if (subscriptions.size > 0 || heldBytes > 0) {
      throw mqError(
        'SETTEE_MQ_REFUSED',
        `topic "${name}" cannot be removed: it still has groups, or delayed or half messages`,
      )
    }
    this.#broker.store.append('topicRemoved', { topicId: id })
    await this.#broker.store.durable()
  }

  /** Serves the waiting receives of groups that may no longer be paused. */
  wake(subscriptions: Iterable<Subscription>): void {
    for (const subscription of subscriptions) this.#loop.wake(subscription)
  }

  /** Creates a subscription, or changes the given fields of its policy. */
  async subscribe(
    topic: string,
    group: string,
    policy: Partial<Policy>,
    startsAtEnd = false,
  ): Promise<void> {
    this.#broker.appendSubscription(topic, group, policy, startsAtEnd)
    await this.#broker.store.durable()
  }

  /**
   * Removes a subscription with all its progress. A consumer that is still running creates the
   * subscription again.
   */
  async unsubscribe(topic: string, group: string): Promise<void> {
    this.appendUnsubscribe(this.#broker.subscriptionOf(topic, group))
    await this.#broker.store.durable()
  }

  /** Like {@link unsubscribe}, without waiting for the flush. */
  appendUnsubscribe(subscription: Subscription): void {
    this.#broker.store.append('unsubscribed', { id: subscription.id })
    this.#loop.dispatcher.forget(subscription)
    this.#broker.retention.forget(stalledProblem(subscription))
  }

  /**
   * Moves a group's position in a topic. `replayed` redelivers every message from `offset` on, and
   * leaves unfinished messages before `offset` unfinished. `skipped` stops the delivery of every
   * message before `offset`, but keeps dead letters.
   */
  async seek(
    topic: string,
    group: string,
    action: 'replayed' | 'skipped',
    offset: number,
  ): Promise<void> {
    const subscription = this.#broker.subscriptionOf(topic, group)
    checkRange('offset', offset, 0, subscription.topic.end)
    this.#broker.leftovers.onUse(subscription)
    if (action === 'replayed') this.#broker.store.setAttribute(subscription.id, heldFromName, '')
    this.#broker.store.append(action, { id: subscription.id, offset })
    this.#broker.retention.forget(stalledProblem(subscription))
    this.#loop.wake(subscription)
    if (subscription.progress !== undefined) await recountAhead(this.#broker.store, subscription)
    await this.#broker.store.durable()
  }

  /** Makes messages that wait for newer code dead letters, without waiting for the flush. */
  giveUp(subscription: Subscription, offsets: readonly number[]): void {
    const { id, leases } = subscription
    for (const offset of offsets) {
      const { reason } = leases.open.get(offset)!
      this.#broker.store.append('settled', { id, offset, kind: 'dead', afterMs: 0, reason })
    }
  }

  /**
   * Redrives or discards the selected dead letters, or all dead letters if none are selected. A
   * redrive (`revived`) resets the attempt count. Returns the number of affected dead letters.
   */
  async endDead(
    topic: string,
    group: string,
    action: Content<'deadEnded'>['how'],
    selectedOffsets?: readonly number[],
  ): Promise<number> {
    const subscription = this.#broker.subscriptionOf(topic, group)
    const { dead } = subscription.leases
    const offsets = [...new Set(selectedOffsets ?? dead.keys())].filter((offset) =>
      dead.has(offset),
    )
    offsets.sort((one, other) => one - other)
    this.#broker.store.append('deadEnded', { id: subscription.id, offsets, how: action })
    this.#loop.wake(subscription)
    await this.#broker.store.durable()
    return offsets.length
  }
}
