/** `settee/mq`: the queue's client, with settings that can also connect it to RocketMQ. */
import '@settee/kit/internal/node-version'

export * from '@settee/mq'
export { queueSettings } from '@settee/rocketmq/internal/client'
