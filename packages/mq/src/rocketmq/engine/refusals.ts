/** What RocketMQ refuses, or would change without a word, and what to do about it. */
import { currentBusinessKey, readTrace, type SetteeError } from '@settee/kit'
import { mqError, type MqErrorCode } from '../../errors.ts'
import { checkEnvelope, deadLetterTopicOf, type Envelope } from '../../protocol/message.ts'
import { codes, nameOfCode } from '../protocol/codes.ts'
import { toMessage, typeOf } from '../protocol/mapping.ts'
import type { Status } from '../protocol/messages.ts'
import { isReservedProperty } from '../protocol/reserved.ts'

export interface TopicRules {
  /** Of the messages that it takes; undefined when the proxy does not look. */
  readonly types: readonly string[] | undefined
  readonly maxBodyBytes: number
}

const maxDelayMs = 24 * 3_600_000
const maxOrderKeyBytes = 63

/** Beside those that it refuses, RocketMQ keeps order key and trace among the properties. */
export function isReserved(name: string): boolean {
  return isReservedProperty(name) || name === '__SHARDINGKEY' || name === 'TRACE_CONTEXT'
}

/**
 * The message as RocketMQ can take it, with a time in place of a delay.
 * @throws SETTEE_MQ_UNSUPPORTED with `details.field`, SETTEE_MQ_TOO_LARGE.
 */
export function fitMessage(message: Envelope, now: number): Envelope {
  const { orderKey, delayMs, properties, xid } = message
  const deliverAt = delayMs > 0 ? Math.ceil(now) + delayMs : message.deliverAt
  if (deliverAt - Math.ceil(now) > maxDelayMs) {
    throw unsupported('delay', 'delays a message by a day at most; let its handler send it on')
  }
  if (Buffer.byteLength(orderKey) > maxOrderKeyBytes) {
    throw unsupported('orderKey', `takes an orderKey of ${maxOrderKeyBytes} bytes at most`)
  }
  for (const { name, value } of properties) {
    if (isReserved(name))
      throw unsupported('property', `keeps the property ${name} for itself; rename it`)
    if (name === '' || value === '') {
      throw unsupported(
        'property',
        `would lose the property "${name}", for its name or value is empty`,
      )
    }
  }
  // The xid is one more property there.
  if (xid !== '')
    checkEnvelope({
      ...message,
      trace: [],
      properties: toMessage(message).userProperties as Envelope['properties'],
    })
  return { ...message, keys: fitKeys(message), deliverAt, delayMs: 0 }
}

/** The business key is among the keys without being asked for, and travels in the trace too. */
function fitKeys({ keys, trace }: Envelope): readonly string[] {
  if (!keys.some(hasSpace)) return keys
  const businessKey = currentBusinessKey(
    readTrace(Object.fromEntries(trace.map(({ name, value }) => [name, value]))),
  )
  const own = keys.filter((key) => key !== businessKey)
  if (!own.some(hasSpace)) return own
  throw unsupported('key', `would split the key "${own.find(hasSpace)}" at its spaces`)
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
      `takes no ${type} message for ${topic}, whose type is ${types.join(', ') || 'UNSPECIFIED'}; ` +
        `send it to another topic, or change the type: ${updateTopic(topic, type)}`,
    )
  }
  if (body.length <= maxBodyBytes) return
  throw mqError(
    'SETTEE_MQ_TOO_LARGE',
    `a body of ${body.length} bytes is over the ${maxBodyBytes} of RocketMQ's maxMessageSize`,
    { details: { field: 'body', limit: maxBodyBytes } },
  )
}

const meanings: Readonly<Record<number, MqErrorCode>> = {
  [codes.INVALID_RECEIPT_HANDLE]: 'SETTEE_MQ_LEASE_LOST',
  [codes.TOPIC_NOT_FOUND]: 'SETTEE_MQ_NOT_FOUND',
  [codes.MESSAGE_BODY_TOO_LARGE]: 'SETTEE_MQ_TOO_LARGE',
  [codes.MESSAGE_PROPERTIES_TOO_LARGE]: 'SETTEE_MQ_TOO_LARGE',
  [codes.MESSAGE_PROPERTY_CONFLICT_WITH_TYPE]: 'SETTEE_MQ_UNSUPPORTED',
  [codes.NOT_IMPLEMENTED]: 'SETTEE_MQ_UNSUPPORTED',
  [codes.UNSUPPORTED]: 'SETTEE_MQ_UNSUPPORTED',
  [codes.TOO_MANY_REQUESTS]: 'SETTEE_MQ_BUSY',
  // A whole day by a clock that is a little ahead of the proxy's is right in a moment.
  [codes.ILLEGAL_DELIVERY_TIME]: 'SETTEE_MQ_BUSY',
}

/** @param lost what a failure of the server means for this call. */
export function checkStatus(
  { code, message }: Status,
  lost: MqErrorCode = 'SETTEE_MQ_UNREACHABLE',
): void {
  if (code === codes.OK) return
  const isRefusal =
    code >= codes.BAD_REQUEST && code < codes.INTERNAL_ERROR && code !== codes.REQUEST_TIMEOUT
  const fix = code === codes.UNAUTHORIZED ? '; see --mq.access-key and --mq.access-secret' : ''
  throw mqError(
    meanings[code] ?? (isRefusal ? 'SETTEE_MQ_REFUSED' : lost),
    `RocketMQ says ${nameOfCode(code)}: ${message.slice(0, 300)}${fix}`,
    { details: { status: code } },
  )
}

export function missingTopic(topic: string, type: string): SetteeError {
  const when = topic.startsWith(deadLetterTopicOf('')) ? ' before the first dead letter' : ''
  return mqError(
    'SETTEE_MQ_NOT_FOUND',
    `RocketMQ has no topic ${topic}${when}; make it, as NORMAL, FIFO or DELAY: ${updateTopic(topic, type)}`,
  )
}

export function missingGroup(group: string): SetteeError {
  return mqError(
    'SETTEE_MQ_NOT_FOUND',
    `RocketMQ has no group ${group}; make it, with -o true for ordered messages: ${updateGroup(group)}`,
  )
}

/** What the line leaves out is set back to its default, so `more` names all that matters. */
export function updateGroup(group: string, more = ''): string {
  return `mqadmin updateSubGroup -n NAMESRV -c CLUSTER -g ${group} ${more}`.trimEnd()
}

function updateTopic(topic: string, type: string): string {
  return `mqadmin updateTopic -n NAMESRV -c CLUSTER -t ${topic} -a +message.type=${type}`
}

export function unsupported(field: string, what: string): SetteeError {
  return mqError('SETTEE_MQ_UNSUPPORTED', `RocketMQ ${what}`, { details: { field } })
}
