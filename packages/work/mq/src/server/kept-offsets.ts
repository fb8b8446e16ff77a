/**
 * The offsets of deleted groups, as attributes of their topics. They keep no message on disk. As in
 * RocketMQ, a group that returns continues there, instead of repeating or skipping messages.
 */
import type { QueueState } from '../core/state.ts'
import { toCommit } from '../core/queue-progress.ts'
import { progressOf, type Subscription } from '../core/subscription.ts'
import type { Topic } from '../core/topic.ts'
import { recountAhead } from './recount-ahead.ts'
import type { Store } from './store.ts'

/** Followed by the group's name. The value lists the offsets by queue, with commas. @format */
const prefix = 'offsets of '
const maxGroupsPerTopic = 100

/** An empty list removes the offsets. At the limit, the oldest group loses its own. */
export function keepOffsets(store: Store, topic: Topic, group: string, offsets: number[]): void {
  store.setAttribute(topic.id, prefix + group, offsets.join())
  const groups = [...store.state.attributes.withPrefix(topic.id, prefix).keys()]
  if (groups.length > maxGroupsPerTopic) store.setAttribute(topic.id, prefix + groups[0]!, '')
}

export function hasKeptOffsets({ attributes }: QueueState, topic: Topic, group: string): boolean {
  return attributes.get(topic.id, prefix + group) !== undefined
}

/** Call this for a new subscription. */
export function restoreOffsets(store: Store, subscription: Subscription): void {
  const { id, topic, group } = subscription
  const kept = store.state.attributes
    .get(topic.id, prefix + group)
    ?.split(',')
    .map(Number)
  if (kept === undefined) return
  const cursor = Math.max(Math.min(...kept), topic.pageFrom(0)?.offset ?? topic.end)
  const progress = progressOf(subscription)
  const offsets = progress.offsets.map((_, queue) => kept[queue] ?? 0)
  const commit = Math.max(...kept) > cursor ? toCommit({ ...progress, offsets }) : undefined
  store.append('admitted', { id, cursor, work: [], commit })
  keepOffsets(store, topic, group, [])
  // Without the count, the lag is only too high until the cursor has caught up.
  recountAhead(store, subscription).catch(() => {})
}
