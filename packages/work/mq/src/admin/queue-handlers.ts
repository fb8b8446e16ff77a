/** The handler that sets the number of a topic's queues. */
import type { AdminHandlers } from '@settee/boot/internal'
import { several } from '@settee/kit/internal'
import type { mqApi } from '../api.ts'
import { nameTopic } from '../protocol/topic-name.ts'
import type { Broker } from '../server/broker.ts'
import { pinQueueCount, setQueueCount } from '../server/topic-queues.ts'

export function queueHandlers(
  broker: Broker,
): Pick<AdminHandlers<typeof mqApi.methods>, 'setQueues'> {
  return {
    async setQueues({ topic, count }, { describe }) {
      const previousCount = broker.state.topics.get(topic)?.queues.count ?? null
      await setQueueCount(broker, topic, count)
      pinQueueCount(broker.store, topic)
      await broker.store.durable()
      const queues = several(count, 'queue')
      describe(
        previousCount === null
          ? { message: `created ${nameTopic(topic)} with ${queues}` }
          : {
              message: `gave ${nameTopic(topic)} ${queues}`,
              before: `${previousCount}`,
              after: `${count}`,
            },
      )
      return { queueCount: count, previousCount }
    },
  }
}
