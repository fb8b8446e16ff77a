/** How queues, flags and physical offsets of the remoting protocol map onto Settee's messages. */
import { hash } from 'node:crypto'
import { topicIdRange, type QueueLayout, type QueueState } from '@settee/mq/internal/broker'
import { chosenQueueOf, defaultQueueCount, flagHeader, isValid } from '@settee/mq/internal/protocol'
import { orderOf, queueHeader, queueOrderKeys } from '@settee/mq/internal/protocol'
import type { Envelope, Property } from '@settee/mq/internal/protocol'

/** What a send says about the place of its message. */
export interface Placement {
  /** A negative number leaves the choice to the server. */
  readonly queueId: number
  readonly queueCount: number
  readonly flag: number
  /** The property `__SHARDINGKEY` (Java) or `SHARDING_KEY` (Go); empty if there is none. */
  readonly shardingKey: string
  /** Whether the topic's queues are order keys for the consumers of other protocols. */
  readonly isOrderedTopic: boolean
}

const retryPrefix = '%RETRY%'
/** A physical offset is the id of the topic (23 bits), followed by the offset in it. @format */
const offsetBits = 40n
/** Stands for the offset of a half or delayed message, which has none yet. */
export const noOffset: number = 2 ** 40 - 1

/** The retry queue of a group is not stored as a topic. It is a view of the group's tasks. */
export function retryTopicOf(group: string): string {
  return retryPrefix + group
}

/** Returns undefined for an ordinary topic. */
export function groupOfRetryTopic(topic: string): string | undefined {
  return topic.startsWith(retryPrefix) ? topic.slice(retryPrefix.length) : undefined
}

export function queueCountOf({ topics }: QueueState, topic: string): number {
  return topic.startsWith(retryPrefix) ? 1 : (topics.get(topic)?.queues.count ?? defaultQueueCount)
}

/**
 * Adds the order key, queue and flag to a message. Set its delay first, because a delayed message
 * cannot have an order key.
 */
export function placeMessage(message: Envelope, placement: Placement): Envelope {
  const { queueId, queueCount, flag } = placement
  const orderKey = message.deliverAt + message.delayMs > 0 ? '' : orderKeyOf(placement)
  const trace: Property[] = []
  if (orderKey === '' && queueId >= 0)
    trace.push({ name: queueHeader, value: String(queueId % queueCount) })
  if (flag !== 0) trace.push({ name: flagHeader, value: String(flag) })
  trace.push(...message.trace)
  return { ...message, orderKey, trace }
}

function orderKeyOf({ queueId, queueCount, shardingKey, isOrderedTopic }: Placement): string {
  if (shardingKey === '')
    return isOrderedTopic && queueId >= 0 ? queueOrderKeys[queueId % queueCount]! : ''
  return isValid('orderKey', shardingKey) ? shardingKey : hash('md5', shardingKey)
}

export function queueOf(queues: QueueLayout, message: Envelope, offset: number): number {
  return queues.select(orderOf(message.orderKey), chosenQueueOf(message), offset)
}

export function flagOf({ trace }: Envelope): number {
  for (const { name, value } of trace) if (name === flagHeader) return Number(value) | 0
  return 0
}

/** The upper 32 bits of a physical offset. The lower 32 bits are `offset >>> 0`. */
export function physicalOffsetHigh(topicId: number, offset: number): number {
  return (topicId % topicIdRange) * 256 + (Math.floor(offset / 2 ** 32) % 256)
}

/**
 * Both parts wrap around, so the state supplies their upper bits.
 * @param decimal a physical offset as a client sends it.
 */
export function parsePhysicalOffset(
  decimal: string,
  state: QueueState,
): { topicId: number; offset: number } | undefined {
  if (!/^\d{1,19}$/.test(decimal)) return undefined
  const packed = BigInt(decimal)
  const topic = state.topicByShortId(Number(packed >> offsetBits))
  if (topic === undefined) return undefined
  const range = 1n << offsetBits
  const low = packed % range
  const wrapCount = (BigInt(Math.max(topic.end - 1, 0)) - low) / range
  return { topicId: topic.id, offset: Number(low + wrapCount * range) }
}
