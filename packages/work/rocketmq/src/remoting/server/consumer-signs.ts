/**
 * A consumer that is refused, or that rarely pulls, is no member of its group. It still waits for
 * the group's messages, so its requests must keep the group from counting as retired.
 */
import type { Broker } from '@settee/mq/internal/broker'
import { requestCodes } from '../protocol/codes.ts'
import type { Frame } from '../protocol/frame.ts'
import type { ConsumerData } from '../protocol/heartbeat.ts'

const consumerCodes: ReadonlySet<number> = new Set([
  requestCodes.pull,
  requestCodes.litePull,
  requestCodes.readOffset,
  requestCodes.writeOffset,
  requestCodes.members,
])

/** A pull consumer that assigns its own queues may name no topic. */
export function noteHeartbeat({ leftovers }: Broker, consumer: ConsumerData): void {
  if (consumer.isBroadcast) return
  const topics = consumer.subscriptions.map(({ topic }) => topic)
  leftovers.onAnnounced(consumer.groupName, topics.length > 0 ? topics : undefined)
}

/** It reads only the header, because the client may have no valid key. */
export function noteRefusal({ leftovers }: Broker, { code, fields }: Frame): void {
  const { consumerGroup, topic } = fields
  if (consumerGroup === undefined || !consumerCodes.has(code)) return
  leftovers.onAnnounced(consumerGroup, topic === undefined ? undefined : [topic])
}
