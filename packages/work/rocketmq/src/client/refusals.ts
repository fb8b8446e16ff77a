/** Errors, with remedies, for what RocketMQ rejects or would silently change. */
import { currentBusinessKey, readTrace, type SetteeError } from '@settee/kit/internal'
import { checkEnvelope, deadLetterTopicOf, mqError } from '@settee/mq/internal/protocol'
import type { Envelope, MqErrorCode } from '@settee/mq/internal/protocol'
import { codes, nameOfCode } from '../grpc/protocol/codes.ts'
import { toMessage, typeOf } from '../grpc/protocol/mapping.ts'
import type { Status } from '../grpc/protocol/messages.ts'
import { isReservedProperty } from '../grpc/protocol/reserved.ts'

export interface TopicRules {
  /** The message types that the topic accepts; undefined if the proxy does not check them. */
  readonly types: readonly string[] | undefined
  readonly maxBodyBytes: number
}

const maxDelayMs = 24 * 3_600_000
const maxOrderKeyBytes = 63

/**
 * The property names that RocketMQ rejects, plus the two names under which it stores the order key
 * and the trace.
 */
export function isReserved(name: string): boolean {
  return isReservedProperty(name) || name === '__SHARDINGKEY' || name === 'TRACE_CONTEXT'
}

/**
 * Adapts a message for RocketMQ, replacing a delay with a delivery time.
 * @throws SETTEE_MQ_UNSUPPORTED with `details.field`, SETTEE_MQ_TOO_LARGE.
 */
export function adaptMessage(message: Envelope, now: number): Envelope {
  const { orderKey, delayMs, properties, xid } = message
  const deliverAt = delayMs > 0 ? Math.ceil(now) + delayMs : message.deliverAt
  if (deliverAt - Math.ceil(now) > maxDelayMs) {
    throw unsupported(
      'delay',
      'delays a message by a day at most; for a longer delay, send it again from its handler',
    )
  }
  if (Buffer.byteLength(orderKey) > maxOrderKeyBytes) {
    throw unsupported('orderKey', `limits an orderKey to ${maxOrderKeyBytes} bytes`)
  }
  for (const { name, value } of properties) {
    if (isReserved(name))
      throw unsupported('property', `reserves the property name "${name}"; rename it`)
    if (name === '' || value === '') {
      throw unsupported(
        'property',
        `would drop the property "${name}", because its name or value is empty`,
      )
    }
  }
  // In RocketMQ the xid is an additional property, so check the limits again.
  if (xid !== '')
    checkEnvelope({
      ...message,
      trace: [],
      properties: toMessage(message).userProperties as Envelope['properties'],
    })
  return { ...message, keys: adaptKeys(message), deliverAt, delayMs: 0 }
}

/**
 * Drops a business key that contains spaces: it was added automatically, and the trace also carries
 * it.
 */
function adaptKeys({ keys, trace }: Envelope): readonly string[] {
  if (!keys.some(hasSpace)) return keys
  const businessKey = currentBusinessKey(
    readTrace(Object.fromEntries(trace.map(({ name, value }) => [name, value]))),
  )
  const userKeys = keys.filter((key) => key !== businessKey)
  if (!userKeys.some(hasSpace)) return userKeys
  throw unsupported('key', `would split the key "${userKeys.find(hasSpace)}" at its spaces`)
}

function hasSpace(key: string): boolean {
  return key.includes(' ')
}

/** @throws SETTEE_MQ_UNSUPPORTED, SETTEE_MQ_TOO_LARGE. */
export function checkRules(message: Envelope, { types, maxBodyBytes }: TopicRules): void {
  const { topic, body } = message
  const type = typeOf(message)
  if (types !== undefined && !types.includes(type)) {
    throw unsupported(
      'type',
      `does not accept a ${type} message for topic "${topic}", whose type is ${types.join(', ') || 'UNSPECIFIED'}; ` +
        `send it to another topic, or change the type: ${updateTopic(topic, type)}`,
    )
  }
  if (body.length <= maxBodyBytes) return
  throw mqError(
    'SETTEE_MQ_TOO_LARGE',
    `a body of ${body.length} bytes exceeds RocketMQ's maxMessageSize of ${maxBodyBytes}`,
    { details: { field: 'body', limit: maxBodyBytes } },
  )
}

const errorCodesByStatus: Readonly<Record<number, MqErrorCode>> = {
  [codes.INVALID_RECEIPT_HANDLE]: 'SETTEE_MQ_LEASE_LOST',
  [codes.TOPIC_NOT_FOUND]: 'SETTEE_MQ_NOT_FOUND',
  [codes.MESSAGE_BODY_TOO_LARGE]: 'SETTEE_MQ_TOO_LARGE',
  [codes.MESSAGE_PROPERTIES_TOO_LARGE]: 'SETTEE_MQ_TOO_LARGE',
  [codes.MESSAGE_PROPERTY_CONFLICT_WITH_TYPE]: 'SETTEE_MQ_UNSUPPORTED',
  [codes.NOT_IMPLEMENTED]: 'SETTEE_MQ_UNSUPPORTED',
  [codes.UNSUPPORTED]: 'SETTEE_MQ_UNSUPPORTED',
  [codes.TOO_MANY_REQUESTS]: 'SETTEE_MQ_BUSY',
  // Retryable: if the local clock is slightly ahead, a delay of a whole day becomes valid a moment
  // later.
  [codes.ILLEGAL_DELIVERY_TIME]: 'SETTEE_MQ_BUSY',
}

/** @param failureCode the error code that a server failure gets for this call. */
export function checkStatus(
  { code, message }: Status,
  failureCode: MqErrorCode = 'SETTEE_MQ_UNREACHABLE',
): void {
  if (code === codes.OK) return
  const isRefusal =
    code >= codes.BAD_REQUEST && code < codes.INTERNAL_ERROR && code !== codes.REQUEST_TIMEOUT
  const fix = code === codes.UNAUTHORIZED ? '; see --mq.access-key and --mq.access-secret' : ''
  throw mqError(
    errorCodesByStatus[code] ?? (isRefusal ? 'SETTEE_MQ_REFUSED' : failureCode),
    `RocketMQ returned ${nameOfCode(code)}: ${message.slice(0, 300)}${fix}`,
    { details: { status: code } },
  )
}

export function missingTopic(topic: string, type: string): SetteeError {
  const timing = topic.startsWith(deadLetterTopicOf('')) ? ' before the first dead letter' : ''
  return mqError(
    'SETTEE_MQ_NOT_FOUND',
    `RocketMQ has no topic "${topic}"${timing}; create it as NORMAL, FIFO or DELAY: ${updateTopic(topic, type)}`,
  )
}

export function missingGroup(group: string): SetteeError {
  return mqError(
    'SETTEE_MQ_NOT_FOUND',
    `RocketMQ has no group "${group}"; create it, with -o true for ordered messages: ${updateGroup(group)}`,
  )
}

/**
 * mqadmin resets omitted options to their defaults, so `extraOptions` must include every option
 * that matters.
 */
export function updateGroup(group: string, extraOptions = ''): string {
  return `mqadmin updateSubGroup -n NAMESRV -c CLUSTER -g ${group} ${extraOptions}`.trimEnd()
}

function updateTopic(topic: string, type: string): string {
  return `mqadmin updateTopic -n NAMESRV -c CLUSTER -t ${topic} -a +message.type=${type}`
}

export function unsupported(field: string, limitation: string): SetteeError {
  return mqError('SETTEE_MQ_UNSUPPORTED', `RocketMQ ${limitation}`, { details: { field } })
}
