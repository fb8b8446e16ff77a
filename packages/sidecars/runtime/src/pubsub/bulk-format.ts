/** The requests and responses of a bulk subscription, in HTTP and gRPC. */
import { randomUUID } from 'node:crypto'
import { asJsonText } from '../protocol/json.ts'
import { binaryType, cloudEventType, formatEvent, textOf } from './cloud-event.ts'
import { toVerdict, type Delivery, type Verdict } from './delivery.ts'
import { toEventFields } from './grpc-event.ts'
import { bulkEventRequest, bulkEventResponse } from './messages.ts'
import { readAnyCase } from './any-case.ts'

const missing: Verdict = { status: 'RETRY', reason: 'the response has no status for this entry' }

export class BulkRequest {
  readonly #entries
  readonly #envelope
  readonly #isRaw: boolean

  /** @param deliveries of one topic and route. */
  constructor(deliveries: readonly Delivery[], isRaw: boolean) {
    const { event, path } = deliveries[0]!
    const pubsubName = textOf(event, 'pubsubname')
    const contentType = isRaw ? binaryType : cloudEventType
    this.#isRaw = isRaw
    // Publishers choose the ids of events, so two events may have the same one.
    this.#entries = deliveries.map((one) => ({ ...one, entryId: randomUUID(), contentType }))
    this.#envelope = {
      id: randomUUID(),
      type: 'com.dapr.event.sent.bulk',
      topic: textOf(event, 'topic'),
      metadata: { pubsubName },
      pubsubName,
      path,
    }
  }

  toJson(): string {
    const entries = this.#entries.map(({ entryId, contentType, metadata, event }) => {
      const json = this.#isRaw ? `"${event.data.toString('base64')}"` : formatEvent(event)
      return `${JSON.stringify({ entryId, contentType, metadata }).slice(0, -1)},"event":${json}}`
    })
    const { id, type, topic, metadata, pubsubName: pubsubname } = this.#envelope
    const head = JSON.stringify({ id, type, topic, metadata, pubsubname }).slice(0, -1)
    return `${head},"entries":[${entries.join(',')}]}`
  }

  toProtobuf(): Buffer {
    const entries = this.#entries.map((entry) => ({
      entryId: entry.entryId,
      contentType: entry.contentType,
      metadata: entry.metadata,
      ...(this.#isRaw ? { data: entry.event.data } : { cloudEvent: toEventFields(entry) }),
    }))
    return bulkEventRequest.encode({ ...this.#envelope, entries })
  }

  readJson(body: Buffer): Verdict[] {
    const statuses = readAnyCase(JSON.parse(asJsonText(body) ?? '{}'), 'statuses')
    return this.#match(
      (Array.isArray(statuses) ? statuses : []).map((one: unknown) => ({
        entryId: readAnyCase(one, 'entryId'),
        status: String(readAnyCase(one, 'status')),
      })),
    )
  }

  readProtobuf(response: Buffer): Verdict[] {
    return this.#match(bulkEventResponse.decode(response).statuses)
  }

  /** As in Dapr, an entry without a status is retried. */
  #match(statuses: readonly { entryId: unknown; status: number | string }[]): Verdict[] {
    const verdicts = new Map(statuses.map(({ entryId, status }) => [entryId, toVerdict(status)]))
    return this.#entries.map(({ entryId }) => verdicts.get(entryId) ?? missing)
  }
}
