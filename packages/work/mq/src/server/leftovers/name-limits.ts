/**
 * The limits on the numbers of topics and subscriptions. They are shared among families of names,
 * such as all groups `cache-POD`.
 *
 * Only an operator removes a topic. Its offsets would start at 0 again, so that a consumer which
 * keeps its own would skip messages.
 */
import { mqMessages } from '../../message-catalog.ts'
import type { Subscription } from '../../core/subscription.ts'
import type { Topic } from '../../core/topic.ts'
import { mqError } from '../../errors.ts'
import { capacityOf, describeRefusal, type SharedLimit } from '../shares.ts'
import type { Store } from '../store.ts'
import type { Leftovers } from './leftovers.ts'
import { familyOf, patternOf } from './name-families.ts'

interface Host {
  readonly store: Store
  readonly leftovers: Leftovers
  readonly broadcasts: { hasReader(topic: Topic): boolean }
  readonly admin: { appendUnsubscribe(subscription: Subscription): void }
}

export type Counted = 'topics' | 'subscriptions'

/** A limit this small is meant exactly, and has no reserve. */
const maxExactLimit = 2
/** Dormant groups do not count toward the limit, up to this multiple of it. */
const dormantFactor = 5
const maxEvictedAtOnce = 16

interface Owner {
  readonly family: string
  readonly pattern: string
}

/** Leaves out dormant groups: those without a consumer for the retention time, as of former pods. */
export function listCounted({ store, leftovers }: Host, unit: Counted): (Topic | Subscription)[] {
  const { state, limits } = store
  if (unit === 'topics' || limits.maxSubscriptions <= maxExactLimit)
    return [...state[unit].values()]
  let freeCount = dormantFactor * limits.maxSubscriptions
  return [...state.subscriptions.values()].filter(
    (one) => leftovers.idle.idleMsOf(one) <= limits.retentionMs || --freeCount < 0,
  )
}

export function countLimitOf(
  { limits }: Store,
  unit: Counted,
  total: number,
): Required<SharedLimit> {
  const limit = unit === 'topics' ? limits.maxTopics : limits.maxSubscriptions
  return {
    limit,
    reserve: limit > maxExactLimit ? limit : 0,
    total,
    unit,
    setting: '--mq.max-topics',
    describeOwner: (family) => `the family of ${unit === 'topics' ? unit : 'groups'} "${family}"`,
    describeRemedy: (family) => mqMessages.format('mq.pruneFamily', { family }),
  }
}

const owners = new WeakMap<Topic | Subscription, Owner>()

export function ownerOf(one: Topic | Subscription): Owner {
  if (!owners.has(one)) owners.set(one, guessOwner('group' in one ? one.group : one.name))
  return owners.get(one)!
}

function guessOwner(name: string): Owner {
  return { family: familyOf(name), pattern: patternOf(name) }
}

/** Whether a topic has had no message for `idleMs`, and nothing but its groups depends on it. */
export function isQuiet({ store, broadcasts }: Host, topic: Topic, idleMs: number): boolean {
  if (topic.heldBytes > 0 || broadcasts.hasReader(topic)) return false
  if (store.state.positions.values().some((one) => one.topic === topic.name)) return false
  return store.clock.now() - (topic.pageOf(topic.end - 1)?.newestAt ?? 0) >= idleMs
}

/** @throws SETTEE_MQ_FULL. */
export function admitTopic(broker: Host, name: string): void {
  const { state, limits } = broker.store
  if (state.topics.size < limits.maxTopics) return
  const refusal = findRefusal(broker, 'topics', [name])
  if (refusal !== undefined) throw mqError('SETTEE_MQ_FULL', refusal)
}

/**
 * At the limit, a new group replaces those of its pattern for which no message is kept any more.
 * @throws SETTEE_MQ_FULL.
 */
export function admitSubscription(broker: Host, group: string): void {
  const { state, limits } = broker.store
  const excess = state.subscriptions.size + 1 - limits.maxSubscriptions
  if (excess <= 0) return
  const pattern = patternOf(group)
  const replaced = state.subscriptions
    .values()
    .filter(
      (one) => ownerOf(one).pattern === pattern && one.group !== group && isRemovable(broker, one),
    )
  for (const one of replaced.take(Math.min(excess, maxEvictedAtOnce))) evict(broker, one)
  const refusal = findRefusal(broker, 'subscriptions', [group])
  if (refusal !== undefined) throw mqError('SETTEE_MQ_FULL', refusal)
}

/** Whether all these groups can be added, one after the other. */
export function hasRoomForGroups(broker: Host, groups: readonly string[]): boolean {
  return findRefusal(broker, 'subscriptions', groups) === undefined
}

/**
 * A family can span applications, as `GID` does, so its other patterns go on when it is refused.
 * They get only half of the reserve, because random names may each have a pattern of their own.
 */
function findRefusal(broker: Host, unit: Counted, names: readonly string[]): string | undefined {
  const all = listCounted(broker, unit).map(ownerOf)
  for (const owner of names.map(guessOwner)) {
    const shared = countLimitOf(broker.store, unit, all.length)
    const family = all.filter((one) => one.family === owner.family)
    const alike = family.filter((one) => one.pattern === owner.pattern)
    const half = { ...shared, reserve: shared.reserve / 2 }
    if (capacityOf(shared, family.length) === 0 && capacityOf(half, alike.length) === 0)
      return describeRefusal(shared, owner.family, family.length)
    all.push(owner)
  }
  return undefined
}

function isRemovable({ leftovers, store }: Host, subscription: Subscription): boolean {
  const isExpired = leftovers.idle.idleMsOf(subscription) > (store.limits.expiryMs || Infinity)
  if (subscription.heldFrom !== Infinity && !isExpired) return false
  return subscription.leases.size === 0 && leftovers.mayRelease(subscription)
}

function evict({ leftovers, admin }: Host, subscription: Subscription): void {
  const { topic, group, lag } = subscription
  leftovers.reports.add({ kind: 'evicted', topic: topic.name, group, count: lag })
  admin.appendUnsubscribe(subscription)
}
