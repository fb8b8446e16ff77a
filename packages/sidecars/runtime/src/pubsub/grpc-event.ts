/** Turns a delivery into the gRPC event of Dapr or Layotto. */
import { parseForStruct } from '../protocol/json-value.ts'
import { textOf } from './cloud-event.ts'
import type { Delivery } from './delivery.ts'
import { daprEvent, layottoEvent } from './messages.ts'

export type Dialect = 'dapr' | 'layotto'

const ownFields = ['id', 'source', 'type', 'specversion', 'datacontenttype']

export function encodeEvent(dialect: Dialect, delivery: Delivery): Buffer {
  const { event, path, metadata } = delivery
  const target = { topic: textOf(event, 'topic'), pubsubName: textOf(event, 'pubsubname') }
  const fields = { ...toEventFields(delivery), ...target }
  return dialect === 'layotto'
    ? layottoEvent.encode({ ...fields, metadata })
    : daprEvent.encode({ ...fields, path })
}

export function toEventFields({ event, metadata }: Delivery) {
  const [id, source, type, specVersion, contentType] = ownFields.map((name) => textOf(event, name))
  const extensions = Array.from(event.attributes)
    .filter(([name]) => !ownFields.includes(name))
    .map(([name, json]) => [name, parseForStruct(json)])
  // A stream has no headers for each event.
  const fields = {
    ...Object.fromEntries(extensions),
    setteeidempotencykey: metadata['settee-idempotency-key'],
    setteeattempt: metadata['settee-attempt'],
  }
  return { id, source, type, specVersion, contentType, data: event.data, extensions: { fields } }
}
