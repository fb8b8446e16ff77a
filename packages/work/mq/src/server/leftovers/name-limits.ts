/**
 * The limits on the numbers of topics and subscriptions. They are shared among families of names,
 * such as all groups `cache-POD`. The client cannot be the owner: RocketMQ's consumers state no
 * application, their addresses change with every pod, and release 0.3.0 stored no creator.
 */
import type { Subscription } from '../../core/subscription.ts'
import type { Topic } from '../../core/topic.ts'
import { capacityOf, checkShare, type SharedLimit } from '../shares.ts'
import type { Store } from '../store.ts'
import type { Leftovers } from './leftovers.ts'

interface Host {
  readonly store: Store
  readonly leftovers: Leftovers
  readonly broadcasts: { hasReader(topic: Topic): boolean }
  readonly admin: { appendUnsubscribe(subscription: Subscription): void }
}

export type Counted = 'topics' | 'subscriptions'

/** A limit this small is meant exactly, and has no reserve. */
const maxExactLimit = 2

/** The part of a name before its first word with a digit, or else before its last word. */
export function familyOf(name: string): string {
  const words = name.replace(/^%DLQ%/, '').split(/(?=[-_|%])/)
  const index = words.findIndex((word) => /\d/.test(word.replace(/^%2E/, '')))
  if (index !== 0) return words.slice(0, index).join('') || words[0]!
  return /^[\da-f]{8,}$|^\d/i.test(words[0]!) ? '0' : words[0]!.replace(/\d.*/, '')
}

export function countLimitOf({ state, limits }: Store, unit: Counted): SharedLimit {
  const limit = unit === 'topics' ? limits.maxTopics : limits.maxSubscriptions
  return {
    limit,
    reserve: limit > maxExactLimit ? limit : 0,
    total: state[unit].size,
    unit,
    setting: '--mq.max-topics',
    describeOwner: (family) => `the family of ${unit === 'topics' ? unit : 'groups'} "${family}"`,
    describeRemedy: (family) =>
      `list the unused ones with \`settee mq prune '${family}' --dry-run\` and then remove them`,
  }
}

const families = new WeakMap<Topic | Subscription, string>()

export function ownerOf(one: Topic | Subscription): string {
  if (!families.has(one)) families.set(one, familyOf('group' in one ? one.group : one.name))
  return families.get(one)!
}

/** Whether a topic has had no message for `idleMs`, and nothing but its groups depends on it. */
export function isQuiet({ store, broadcasts }: Host, topic: Topic, idleMs: number): boolean {
  if (topic.heldBytes > 0 || broadcasts.hasReader(topic)) return false
  if (store.state.positions.values().some((one) => one.topic === topic.name)) return false
  return store.clock.now() - (topic.pageOf(topic.end - 1)?.newestAt ?? 0) >= idleMs
}

/**
 * At the limit, a family's oldest topics make room, if their messages are past the retention time
 * and nobody has configured them. Only a producer displaces a topic that has retired groups.
 * @throws SETTEE_MQ_FULL.
 */
export function admitTopic(broker: Host, name: string, isForProducer: boolean): void {
  const { store, leftovers } = broker
  const { state, limits } = store
  const isUnused = (topic: Topic): boolean =>
    topic.end > 0 &&
    topic.queues.isDefault &&
    !state.attributes.values.has(topic.id) &&
    leftovers.mayEvict &&
    isQuiet(broker, topic, limits.retentionMs) &&
    topic.subscriptions.values().every((one) => isForProducer && isRemovable(broker, one))
  for (const topic of chooseEvicted(countLimitOf(store, 'topics'), name, state.topics, isUnused)) {
    const count = topic.subscriptions.size > 0 ? 0 : topic.end - topic.finishedCount
    if (count > 0) leftovers.reports.add({ kind: 'evicted', topic: topic.name, group: '*', count })
    for (const one of topic.subscriptions.values()) evict(broker, one)
    store.append('topicRemoved', { topicId: topic.id })
  }
}

/**
 * At the limit, a family's oldest groups make room, if they are retired, and released or expired.
 * @throws SETTEE_MQ_FULL.
 */
export function admitSubscription(broker: Host, group: string): void {
  const { store, leftovers } = broker
  const isUnused = (one: Subscription): boolean =>
    (one.heldFrom === Infinity ||
      leftovers.idle.idleMsOf(one) > (store.limits.expiryMs || Infinity)) &&
    isRemovable(broker, one)
  const shared = countLimitOf(store, 'subscriptions')
  for (const one of chooseEvicted(shared, group, store.state.subscriptions, isUnused))
    evict(broker, one)
}

/** Whether all these groups can be added, one after the other. */
export function hasRoomForGroups(store: Store, groups: readonly string[]): boolean {
  const shared = countLimitOf(store, 'subscriptions')
  const owners = Array.from(store.state.subscriptions.values(), ownerOf)
  return groups.map(familyOf).every((family) => {
    const owned = owners.filter((one) => one === family).length
    return capacityOf({ ...shared, total: owners.push(family) - 1 }, owned) > 0
  })
}

/** Returns as few as make room for `name`, or else throws. */
function chooseEvicted<Item extends Topic | Subscription>(
  shared: SharedLimit,
  name: string,
  all: ReadonlyMap<unknown, Item>,
  isUnused: (item: Item) => boolean,
): Item[] {
  if (shared.total < shared.limit) return []
  const family = familyOf(name)
  const owned = [...all.values()].filter((one) => ownerOf(one) === family)
  let count = 0
  const hasRoom = (): boolean =>
    capacityOf({ ...shared, total: shared.total - count }, owned.length - count) > 0
  while (count <= owned.length && !hasRoom()) count++
  const evicted = owned.values().filter(isUnused).take(count).toArray()
  if (evicted.length < count) checkShare(shared, family, () => owned.length)
  return evicted
}

function isRemovable({ leftovers }: Host, subscription: Subscription): boolean {
  return subscription.leases.size === 0 && leftovers.mayRelease(subscription)
}

function evict({ leftovers, admin }: Host, subscription: Subscription): void {
  const { topic, group, lag } = subscription
  leftovers.reports.add({ kind: 'evicted', topic: topic.name, group, count: lag })
  admin.appendUnsubscribe(subscription)
}
