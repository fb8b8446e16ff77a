/**
 * A message as it travels and is stored, and its limits. These are RocketMQ's, so that what works
 * with the embedded queue works there. What a message does not have is empty or 0.
 */
import { bytes, flag, list, struct, text, uint, type Field } from '@settee/kit/fields'
import { badOption, mqError } from '../errors.ts'

export interface Envelope {
  readonly topic: string
  /** Made by the producer, and the same when it sends again. */
  readonly id: string
  readonly tag: string
  readonly keys: readonly string[]
  /** RocketMQ's message group. */
  readonly orderKey: string
  /** Not delivered before, in ms since the Unix epoch. */
  readonly deliverAt: number
  /** The same from the moment at which the queue stores it, by the clock of the queue. */
  readonly delayMs: number
  readonly properties: readonly Property[]
  /** The headers of trace and baggage; for RocketMQ's clients they are properties. */
  readonly trace: readonly Property[]
  /** The global transaction in which it was sent. */
  readonly xid: string
  readonly producer: string
  /** By the clock of the producer, in ms since the Unix epoch. */
  readonly bornAt: number
  /** Of a dead letter in the topic `%DLQ%GROUP`: where it was sent. */
  readonly originTopic: string
  /** Whether a client of RocketMQ has compressed the body. */
  readonly isGzip: boolean
  readonly body: Uint8Array
}

export interface Property {
  readonly name: string
  readonly value: string
}

export const maxBodyBytes = 4 * 2 ** 20
/** Of keys, properties and trace together. */
export const maxPropertyBytes = 16 * 1024
const maxPropertyCount = 128
/** The end of the year 9999. */
export const latestTime = 253_402_300_799_999

const properties = list(struct({ name: text, value: text }), maxPropertyCount)

export const envelope: Field<Envelope> = struct({
  topic: text,
  id: text,
  tag: text,
  keys: list(text, maxPropertyBytes),
  orderKey: text,
  deliverAt: uint,
  delayMs: uint,
  properties,
  trace: properties,
  xid: text,
  producer: text,
  bornAt: uint,
  originTopic: text,
  isGzip: flag,
  body: bytes,
})

/** To be spread below what a message has. */
export const blankEnvelope: Envelope = {
  topic: '',
  id: '',
  tag: '',
  keys: [],
  orderKey: '',
  deliverAt: 0,
  delayMs: 0,
  properties: [],
  trace: [],
  xid: '',
  producer: '',
  bornAt: 0,
  originTopic: '',
  isGzip: false,
  body: new Uint8Array(0),
}

const letters = 'letters, digits or _ - % |'
const printable = 'printable characters'
/** A lone surrogate would come back from the disk as another character. */
const rules = {
  topic: [/^[\w%|-]{1,127}$/, `1 to 127 ${letters}`],
  group: [/^[\w%|-]{1,120}$/, `1 to 120 ${letters}`],
  id: [/^[!-~]{1,128}$/, '1 to 128 characters of ASCII without spaces'],
  tag: [/^(?!\s)[^|\p{Cc}\p{Cs}]+(?<!\s)$/u, `${printable}, no | and no space at an end`],
  key: [/^(?!\s*$)[^\p{Cc}\p{Cs}]+$/u, printable],
  orderKey: [/^(?!\s*$)[^\p{Cc}\p{Cs}]{1,63}$/u, `1 to 63 ${printable}`],
  property: [/^[^\p{Cc}\p{Cs}]*$/u, printable],
  client: [/^[^\p{Cc}\p{Cs}]{0,300}$/u, `at most 300 ${printable}`],
} as const

export function isValid(field: keyof typeof rules, value: unknown): boolean {
  return typeof value === 'string' && rules[field][0].test(value)
}

/** @throws SETTEE_MQ_BAD_OPTION with `details.field`. */
export function checkText(field: keyof typeof rules, value: unknown): void {
  if (isValid(field, value)) return
  const found = typeof value === 'string' ? JSON.stringify(value.slice(0, 140)) : typeof value
  throw badOption(`${field} must be a text of ${rules[field][1]}, not ${found}`, field)
}

/** @throws SETTEE_MQ_BAD_OPTION or SETTEE_MQ_TOO_LARGE, with `details.field`. */
export function checkEnvelope(message: Envelope): void {
  const { topic, tag, orderKey, deliverAt, delayMs, body } = message
  checkText('topic', topic)
  checkText('id', message.id)
  checkText('client', message.producer + message.xid)
  if (message.originTopic !== '') checkText('topic', message.originTopic)
  if (tag !== '') checkText('tag', tag)
  if (orderKey !== '') checkText('orderKey', orderKey)
  const time = deliverAt + delayMs
  if (!Number.isInteger(time) || Math.min(deliverAt, delayMs) !== 0 || time > latestTime) {
    throw badOption('a message has delayMs or deliverAt, whole and before the year 10000', 'delay')
  }
  if (time > 0 && orderKey !== '') {
    throw badOption(
      'a message with an orderKey cannot be delayed: others would overtake it',
      'type',
    )
  }
  if (!Number.isSafeInteger(message.bornAt) || message.bornAt < 0) {
    throw badOption(`bornAt must be whole ms since 1970, not ${message.bornAt}`, 'bornAt')
  }
  if (body.length === 0) throw badOption(`a message of ${topic} has no body`, 'body')
  checkSize('body', body.length, maxBodyBytes, 'bytes')
  checkProperties(message)
}

function checkProperties({ tag, keys, properties: own, trace }: Envelope): void {
  checkSize('properties', own.length + trace.length, maxPropertyCount, 'entries')
  let all = tag
  for (const key of keys) {
    checkText('key', key)
    all += key
  }
  for (const { name, value } of [...own, ...trace]) {
    checkText('property', name)
    checkText('property', value)
    all += name + value
  }
  if (all.length * 3 <= maxPropertyBytes) return
  checkSize('properties', Buffer.byteLength(all), maxPropertyBytes, 'bytes')
}

function checkSize(field: string, size: number, limit: number, unit: string): void {
  if (size <= limit) return
  throw mqError(
    'SETTEE_MQ_TOO_LARGE',
    `${size} ${unit} are too many for the ${field} of a message, the limit is ${limit}; store ` +
      'the content elsewhere and send its address',
    { details: { field, limit } },
  )
}

/** Whoever consumes this topic takes over the dead letters of `group`, as with RocketMQ. */
export function deadLetterTopicOf(group: string): string {
  return `%DLQ%${group}`
}
