/** Counts the messages that a group has committed ahead of its cursor. */
import { toCommit } from '../core/queue-progress.ts'
import type { Subscription } from '../core/subscription.ts'
import { queueAt } from '../core/topic-index.ts'
import type { Store } from './store.ts'

const maxTries = 3

/** Counts only the offsets from `from` up to `to`. Those of removed pages count as committed. */
export async function countAhead(
  store: Store,
  { topic, cursor, progress }: Subscription,
  from: number,
  to: number,
): Promise<number> {
  const offsets = progress?.offsets ?? []
  const [start, end] = [Math.max(cursor, from), Math.min(Math.max(...offsets), to)]
  if (end <= start) return 0
  let count = end - start
  for (let page = topic.pageFrom(start); page; page = topic.pageFrom(topic.endOf(page))) {
    if (page.offset >= end) break
    const loaded = await store.peek(page)
    const pageEnd = Math.min(topic.endOf(page), end)
    for (let offset = Math.max(start, page.offset); loaded && offset < pageEnd; offset++) {
      if (offset >= offsets[queueAt(topic, loaded, offset)]!) count--
    }
  }
  return count
}

/**
 * Stores the count after the group was moved. If commits keep interrupting it, the lag stays too
 * high until the cursor has caught up.
 */
export async function recountAhead(store: Store, subscription: Subscription): Promise<void> {
  for (let tries = 0; tries < maxTries; tries++) {
    const { id, cursor, progress } = subscription
    const aheadCount = await countAhead(store, subscription, 0, Infinity)
    if (aheadCount === 0 || !store.state.subscriptions.has(id)) return
    if (subscription.cursor !== cursor || subscription.progress!.offsets !== progress!.offsets)
      continue
    const commit = toCommit({ ...subscription.progress!, aheadCount })
    return void store.append('admitted', { id, cursor, work: [], commit })
  }
}
