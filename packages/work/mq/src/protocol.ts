/** Messages, their limits and the interface of a queue, for `@settee/rocketmq`. It loads no server code. */
export { addSuffix, maxPrefixLength, removeSuffix, sentIdOf } from './core/message-id.ts'
export { chosenQueueOf, defaultQueueCount, flagHeader, idHeader } from './core/queue-id.ts'
export { isPlacementHeader, keysHeader, maxQueueCount, orderOf } from './core/queue-id.ts'
export { producerGroupHeader, producerGroupOf, queueHeader } from './core/queue-id.ts'
export { contentHeader, queueOrderKeys } from './core/queue-id.ts'
export { badOption, mqError, type MqErrorCode } from './errors.ts'
export { mqMessages } from './message-catalog.ts'
export { decompress } from './protocol/compression.ts'
export { ack, defaultBackoff, defaultMaxAttempts, maxLeaseOrDelayMs } from './protocol/engine.ts'
export { cutReason, maxReasonLength, maxReceiveCount, release } from './protocol/engine.ts'
export type { Delivery, Engine, Outcome, ReceiveRequest, Stored } from './protocol/engine.ts'
export { maxListBytes } from './protocol/lenient-message.ts'
export {
  blankEnvelope,
  checkEnvelope,
  checkHead,
  checkSize,
  checkText,
} from './protocol/message.ts'
export { deadLetterTopicOf, isValid, latestTime, maxBodyBytes } from './protocol/message.ts'
export type { Envelope, Property } from './protocol/message.ts'
export { toStoredTopic } from './protocol/topic-name.ts'
