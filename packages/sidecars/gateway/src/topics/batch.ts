/** What crosses a link for a topic: the format of a batch, and the parts of a message that may cross. */
import { hash } from 'node:crypto'
import { messageOf, readTrace, Span, writeTrace } from '@settee/kit/internal'
import {
  flag,
  formatVersion,
  list,
  struct,
  text,
  uint,
  type Field,
} from '@settee/kit/internal/fields'
import { blankEnvelope, envelope, position } from '@settee/mq/internal/relay'
import { transferItems } from '@settee/mq/internal/relay'
import type { Envelope, Position, TransferItem } from '@settee/mq/internal/relay'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import type { SiteConfig } from '../config/model.ts'
import { gatewayError } from '../errors.ts'
import type { AuditEntry } from '../types.ts'

/** The name of the request, whose response is the importer's position. @format */
export const batchRequest = 'topics.batch'

/** Without items, it only asks for the position. */
export interface Batch {
  readonly format: number
  /** The name at the exporting site. */
  readonly topic: string
  readonly expected: Position
  readonly items: readonly TransferItem[]
}

const plainBatch: Field<Batch> = struct({
  format: formatVersion('a batch of messages', 1),
  topic: text,
  expected: position,
  items: transferItems,
})

/** The messages as they were sent, without their bodies, by their index in the batch. @format */
const originals = list(struct({ index: uint, message: envelope, hasBody: flag }))

/** A gateway of 0.4.0 replaces unusual messages in the items, and appends their originals. */
export const batchField: Field<Batch> = {
  write: (writer, batch) => plainBatch.write(writer, batch),
  read(reader) {
    const batch = plainBatch.read(reader)
    if ((reader as ByteReader).remaining === 0) return batch
    const items = [...batch.items]
    for (const { index, message, hasBody } of originals.read(reader)) {
      const item = items[index]
      if (item?.message === undefined) throw new Error(`it has no message ${index}`)
      items[index] = {
        ...item,
        message: hasBody ? { ...message, body: item.message.body } : message,
      }
    }
    return { ...batch, items }
  },
}

export function encode<Value>(field: Field<Value>, value: Value): Uint8Array {
  const writer = new ByteWriter()
  field.write(writer, value)
  return writer.bytes()
}

/** @throws SETTEE_GATEWAY_BAD_MESSAGE. */
export function decode<Value>(field: Field<Value>, bytes: Buffer): Value {
  try {
    return field.read(new ByteReader(bytes))
  } catch (cause) {
    const message = `a batch of messages or its response cannot be read: ${messageOf(cause)}`
    throw gatewayError('SETTEE_GATEWAY_BAD_MESSAGE', message, { cause })
  }
}

type Filter = Pick<SiteConfig, 'baggage' | 'headers'> & { readonly id: string }

const maxIdLength = 128

/** Returns undefined for a message that has come from that site, so that it never loops. */
export function toExported(message: Envelope, site: Filter): Envelope | undefined {
  return message.producer === producerOf(site) ? undefined : filter(message, site)
}

/** The id gets the site's id, so that it cannot equal a local id or idempotency key. */
export function toImported(message: Envelope, site: Filter, topic: string): Envelope {
  const isShort = message.id.length + site.id.length < maxIdLength
  const id = `${isShort ? message.id : hash('sha256', message.id)}@${site.id}`
  return { ...filter(message, site), topic, id, producer: producerOf(site) }
}

/** @format */
function producerOf({ id }: Filter): string {
  return `site:${id}`
}

function filter(message: Envelope, site: Filter): Envelope {
  const { id, tag, keys, orderKey, bornAt, isGzip, body } = message
  const properties = message.properties.filter(({ name }) => isListed(site.headers, name))
  const trace = message.trace.length === 0 ? [] : filterTrace(message.trace, site)
  return { ...blankEnvelope, id, tag, keys, orderKey, bornAt, isGzip, body, properties, trace }
}

/** Writes the headers anew, because several of them can contain baggage. */
function filterTrace(trace: Envelope['trace'], site: Filter): Envelope['trace'] {
  const { span, baggage = {} } = readTrace(Object.fromEntries(trace.map((h) => [h.name, h.value])))
  const entries = Object.entries(baggage).filter(([name]) => isListed(site.baggage, name))
  const context = {
    baggage: Object.fromEntries(entries),
    ...(span && { span: new Span(span.traceId, span.id, { isSampled: span.isSampled }) }),
  }
  return Object.entries(writeTrace(context, 'message')).map(([name, value]) => ({ name, value }))
}

function isListed(names: readonly string[], name: string): boolean {
  return names.some((one) => one.toLowerCase() === name.toLowerCase())
}

/** @param error absent if the messages of `items` have been stored. */
export function auditEntryOf(
  subject: Pick<AuditEntry, 'direction' | 'site' | 'resource' | 'durationMs'>,
  items: readonly TransferItem[],
  error?: unknown,
): AuditEntry {
  const entry = { ...subject, kind: 'messages', caller: '', method: '', traceId: '' } as const
  if (error === undefined) {
    const detail = `@${items[0]!.next - 1}-@${items.at(-1)!.next - 1}`
    const count = items.filter(({ message }) => message !== undefined).length
    return { ...entry, outcome: 'ok', code: '', detail, count }
  }
  const outcome = subject.direction === 'in' ? 'refused' : 'failed'
  const { code = '' } = error as { code?: string }
  return { ...entry, outcome, code, detail: messageOf(error) }
}
