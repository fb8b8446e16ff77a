/**
 * The locks of orderly consumers. A client trusts a lock for 30 s without asking, so the holders
 * are stored with the group's offsets: after a restart or a failover each holder keeps its queues,
 * and goes on at once.
 */
import { checkShare, progressOf, toCommit } from '@settee/mq/internal/broker'
import type { Broker, Subscription } from '@settee/mq/internal/broker'

interface Lock {
  readonly clientId: string
  /** In queue time. */
  readonly untilMs: number
}

/** As in RocketMQ. Clients renew their locks every 20 s. */
const lockMs = 60_000

export class QueueLocks {
  readonly #broker: Broker
  /** By {@link keyOf}, and then by queue. */
  readonly #locks = new Map<string, (Lock | undefined)[]>()
  #isRestored = false

  constructor(broker: Broker) {
    this.#broker = broker
  }

  holderOf(group: string, topic: string, queue: number): string | undefined {
    this.#restore()
    const lock = this.#locks.get(keyOf(group, topic))?.[queue]
    return lock && lock.untilMs > this.#broker.store.steadyMs ? lock.clientId : undefined
  }

  /** Whether the group consumes the topic in order. */
  hasAny({ group, topic }: Subscription): boolean {
    for (let queue = 0; queue < topic.queues.count; queue++)
      if (this.holderOf(group, topic.name, queue) !== undefined) return true
    return false
  }

  /**
   * Takes or renews a lock. Wait for `store.durable()` before telling the client.
   * @throws SETTEE_MQ_FULL.
   */
  lock(group: string, topic: string, queue: number, clientId: string): boolean {
    if ((this.holderOf(group, topic, queue) ?? clientId) !== clientId) return false
    const { steadyMs, limits } = this.#broker.store
    const key = keyOf(group, topic)
    if (!this.#locks.has(key)) {
      this.#checkShare(group, 2 * limits.maxSubscriptions)
      this.#locks.set(key, [])
    }
    this.#locks.get(key)![queue] = { clientId, untilMs: steadyMs + lockMs }
    this.save(this.#broker.state.subscriptionOf(topic, group))
    return true
  }

  unlock(group: string, topic: string, queue: number, clientId: string): void {
    if (this.holderOf(group, topic, queue) !== clientId) return
    this.#locks.get(keyOf(group, topic))![queue] = undefined
    this.save(this.#broker.state.subscriptionOf(topic, group))
  }

  /** Stores the holders if they have changed. A client locks a queue before its group exists. */
  save(subscription: Subscription | undefined): void {
    if (subscription === undefined) return
    const { id, cursor, group, topic } = subscription
    const progress = progressOf(subscription)
    const lockHolders = progress.offsets.map(
      (_, queue) => this.holderOf(group, topic.name, queue) ?? '',
    )
    const isSame = lockHolders.every((holder, queue) => holder === progress.lockHolders[queue])
    if (isSame && subscription.progress !== undefined) return
    const commit = toCommit({ ...progress, lockHolders })
    this.#broker.store.append('admitted', { id, cursor, work: [], commit })
  }

  /** Forgets the locks that have expired. */
  review(): void {
    this.#restore()
    const { steadyMs } = this.#broker.store
    for (const [key, locks] of this.#locks) {
      if (locks.some((lock) => lock !== undefined && lock.untilMs > steadyMs)) continue
      this.#locks.delete(key)
      // Otherwise each restart would give the queues to their last holders again.
      const [group, topic] = key.split(' ') as [string, string]
      this.save(this.#broker.state.subscriptionOf(topic, group))
    }
  }

  #checkShare(group: string, limit: number): void {
    const shared = {
      limit,
      total: this.#locks.size,
      unit: 'topics with locked queues',
      setting: '--mq.max-topics',
      describeOwner: () => `group "${group}"`,
      describeRemedy: () => 'stop the consumers that it does not need',
    }
    const prefix = keyOf(group, '')
    checkShare(
      shared,
      group,
      () => [...this.#locks.keys()].filter((key) => key.startsWith(prefix)).length,
    )
  }

  /** It runs at first use, because on a follower the store opens long after this object is made. */
  #restore(): void {
    if (this.#isRestored) return
    this.#isRestored = true
    const untilMs = this.#broker.store.steadyMs + lockMs
    for (const { group, topic, progress } of this.#broker.state.subscriptions.values()) {
      const locks = progress?.lockHolders.map((clientId) =>
        clientId === '' ? undefined : { clientId, untilMs },
      )
      if (locks?.some(Boolean)) this.#locks.set(keyOf(group, topic.name), locks)
    }
  }
}

function keyOf(group: string, topic: string): string {
  return `${group} ${topic}`
}
