/**
 * Converts between Settee's envelope and RocketMQ's message. RocketMQ has no fields for trace and
 * transaction, so they are sent as user properties (as OpenTelemetry agents do) and recognized by
 * name.
 */
import { hash } from 'node:crypto'
import { isPlacementHeader, latestTime } from '@settee/mq/internal/protocol'
import type { Delivery, Envelope, Property } from '@settee/mq/internal/protocol'
import type { Decoded, Draft } from '@settee/protobuf/internal/schema'
import type { systemProperties, wireMessage } from './messages.ts'

/**
 * The property for the xid. Seata's name TX_XID is not used, because it would make Seata consumers
 * join a transaction that has ended.
 */
export const xidName = 'settee-xid'
const traceNamePattern =
  /^(?:traceparent$|tracestate$|baggage$|new_rpc_trace_context$|rpc_req_baggage\.)/

/**
 * The protocol has no `delayMs`, so convert it to `deliverAt` first.
 * @param extraFields fields that only one direction has, such as the receipt.
 */
export function toMessage(
  envelope: Envelope,
  namespace = '',
  extraFields?: Draft<typeof systemProperties>,
): Draft<typeof wireMessage> {
  const { id, orderKey, deliverAt, trace, xid, originTopic } = envelope
  const userProperties = [
    ...envelope.properties,
    ...trace.filter(({ name }) => !isPlacementHeader(name)),
  ]
  if (xid !== '') userProperties.push({ name: xidName, value: xid })
  return {
    topic: { namespace, name: envelope.topic },
    userProperties,
    systemProperties: {
      tag: envelope.tag || undefined,
      keys: envelope.keys,
      messageId: id,
      bodyEncoding: envelope.isGzip ? 'GZIP' : 'IDENTITY',
      messageType: typeOf(envelope),
      bornTimestamp: envelope.bornAt,
      bornHost: envelope.producer,
      deliveryTimestamp: deliverAt || undefined,
      messageGroup: orderKey || undefined,
      traceContext: trace.find(isTraceParent)?.value,
      deadLetterQueue: originTopic === '' ? undefined : { topic: originTopic, messageId: id },
      ...extraFields,
    },
    body: envelope.body,
  }
}

/**
 * Every client expects a digest on received messages. MD5 is the only digest that all clients
 * format the same way.
 */
export function digestOf(body: Uint8Array): { type: 'MD5'; checksum: string } {
  return { type: 'MD5', checksum: hash('md5', body).toUpperCase() }
}

/** The type of RocketMQ topic that accepts this message. */
export function typeOf({ orderKey, deliverAt, delayMs }: Envelope): 'NORMAL' | 'FIFO' | 'DELAY' {
  if (orderKey !== '') return 'FIFO'
  return deliverAt + delayMs > 0 ? 'DELAY' : 'NORMAL'
}

/** Does not validate the message or decompress its body. */
export function toEnvelope(
  message: Decoded<typeof wireMessage>,
  topic = message.topic.name,
): Envelope {
  const system = message.systemProperties
  const properties: Property[] = []
  const trace: Property[] = []
  let xid = ''
  for (const property of message.userProperties) {
    if (property.name === xidName) xid = property.value
    else if (isTraceProperty(property.name)) trace.push(property)
    else properties.push(property)
  }
  if (system.traceContext !== '' && !trace.some(isTraceParent)) {
    trace.push({ name: 'traceparent', value: system.traceContext })
  }
  return {
    topic,
    id: system.messageId,
    tag: system.tag,
    keys: system.keys,
    orderKey: system.messageGroup,
    deliverAt: Math.max(system.deliveryTimestamp, 0),
    delayMs: 0,
    properties,
    trace,
    xid,
    producer: system.bornHost,
    bornAt: Math.min(Math.max(system.bornTimestamp, 0), latestTime),
    originTopic: system.deadLetterQueue.topic,
    isGzip: system.bodyEncoding === 'GZIP',
    body: message.body,
  }
}

/** Converts a received message. */
export function toDelivery(message: Decoded<typeof wireMessage>): Delivery {
  const { queueOffset, storeTimestamp, deliveryAttempt, receiptHandle } = message.systemProperties
  return {
    message: toEnvelope(message),
    offset: queueOffset,
    storedAt: storeTimestamp,
    attempt: deliveryAttempt,
    receipt: receiptHandle,
  }
}

export function isTraceProperty(name: string): boolean {
  return traceNamePattern.test(name)
}

function isTraceParent({ name }: Property): boolean {
  return name === 'traceparent'
}
