/** Resumes groups and opens topics. Unlike `mqadmin`, this keeps their other options. */
import type { ApiHandlers } from '@settee/boot/internal'
import { wholeQueue } from '../core/attributes.ts'
import { defaultTopicOptions, topicOptionsName, topicOptionsOf } from '../core/operator-options.ts'
import { groupOptionsOf, groupOptionsPrefix } from '../core/operator-options.ts'
import { mqError } from '../errors.ts'
import { nameTopic } from '../protocol/topic-name.ts'
import type { Broker } from '../server/broker.ts'
import type { pauseMethods } from './pause-api.ts'

export function pauseHandlers(broker: Broker): ApiHandlers<typeof pauseMethods> {
  const { state, store } = broker
  return {
    async resume({ group }, { describe }) {
      const options = groupOptionsOf(state, group)
      const subscriptions = [...state.subscriptions.values()].filter((one) => one.group === group)
      if (options === undefined && subscriptions.length === 0)
        throw mqError('SETTEE_MQ_NOT_FOUND', `group "${group}" does not exist`)
      const isChanged = options?.isPaused === true
      if (isChanged) {
        const value = JSON.stringify({ ...options, isPaused: false })
        store.setAttribute(wholeQueue, groupOptionsPrefix + group, value)
        broker.admin.wake(subscriptions)
      }
      await store.durable()
      describe(
        isChanged
          ? { message: `resumed group "${group}"`, before: 'paused', after: 'active' }
          : { message: `group "${group}" was not paused` },
      )
      return { isChanged }
    },
    async open({ topic }, { describe }) {
      const { id, subscriptions } = broker.topicOf(topic)
      const options = topicOptionsOf(state, topic)
      const { perm } = defaultTopicOptions
      const isChanged = options.perm !== perm
      if (isChanged) {
        store.setAttribute(id, topicOptionsName, JSON.stringify({ ...options, perm }))
        broker.admin.wake(subscriptions.values())
      }
      await store.durable()
      describe(
        isChanged
          ? {
              message: `opened ${nameTopic(topic)}`,
              before: `perm ${options.perm}`,
              after: `perm ${perm}`,
            }
          : { message: `${nameTopic(topic)} was already open` },
      )
      return { isChanged }
    },
  }
}
