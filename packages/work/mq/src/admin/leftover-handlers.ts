/** The handlers that remove unused groups and topics, and close the incidents of releases. */
import type { ApiHandlers } from '@settee/boot/internal'
import { several } from '@settee/kit/internal'
import type { mqApi } from '../api.ts'
import { siteGroupPrefix } from '../core/position.ts'
import type { Subscription } from '../core/subscription.ts'
import type { Broker } from '../server/broker.ts'
import { isQuiet, ownerOf } from '../server/leftovers/name-limits.ts'
import { checkCount } from './check-count.ts'

export function leftoverHandlers(
  broker: Broker,
): Pick<ApiHandlers<typeof mqApi.methods>, 'prune' | 'dismiss'> {
  const { state, store, leftovers } = broker
  return {
    async prune({ family, idleMs = store.limits.retentionMs, maxCount, dryRun }, { describe }) {
      const isIdle = (one: Subscription): boolean =>
        leftovers.idle.idleMsOf(one) > idleMs &&
        one.policy.target === '' &&
        !one.group.startsWith(siteGroupPrefix)
      const topics = [...state.topics.values()].filter(
        (one) =>
          ownerOf(one).family === family &&
          isQuiet(broker, one, idleMs) &&
          one.subscriptions.values().every(isIdle),
      )
      const subscriptions = [...state.subscriptions.values()].filter(
        (one) => (ownerOf(one).family === family && isIdle(one)) || topics.includes(one.topic),
      )
      const groups = subscriptions.map(({ topic, group, lag, leases }) => ({
        topic: topic.name,
        group,
        count: lag + leases.dead.size,
      }))
      checkCount(groups.length + topics.length, maxCount)
      if (!dryRun) {
        for (const one of subscriptions) broker.admin.appendUnsubscribe(one)
        for (const { id } of topics) store.append('topicRemoved', { topicId: id })
      }
      await store.durable()
      describe({
        message: `removed ${several(groups.length, 'unused subscription')} and ${several(topics.length, 'topic')} of the family "${family}"`,
        before: `${groups.reduce((sum, { count }) => sum + count, 0)} unfinished`,
      })
      return { groups, topics: topics.map(({ name }) => name) }
    },
    async dismiss({ maxCount }, { describe }) {
      checkCount(leftovers.reports.list().length, maxCount)
      const count = leftovers.reports.dismiss()
      await store.durable()
      describe({ message: `dismissed ${several(count, 'report')} of released messages` })
      return { count }
    },
  }
}
