/** Dapr's rules for the events of a state transaction: one for each upsert, with projections. */
import { asJsonText } from '../protocol/json.ts'
import { jsonType, setText, toBuffer, type CloudEvent } from '../pubsub/cloud-event.ts'
import type { Write } from '../state/interface.ts'

export interface OutboxEvent {
  readonly event: CloudEvent
  readonly partitionKey: string | undefined
}

const projectionName = 'outbox.projection'
/** Metadata cannot set these attributes. */
const fixedNames = ['data', 'data_base64', 'topic', 'pubsubname', 'expiration']
/** Metadata that is not an attribute. As in Dapr, only `cloudevent.id` sets the id. */
const optionNames = [projectionName, 'contentType', 'id']

function isProjection({ value, metadata }: Write): boolean {
  return value !== undefined && /^(?:true|t|yes|y|on|1)$/i.test(metadata?.[projectionName] ?? '')
}

/**
 * A projection is not stored. It replaces the data in the event of the upsert with the same key.
 * @param valueForm `json` if the values are the JSON text of an HTTP request.
 */
export function splitProjections(
  all: readonly Write[],
  valueForm: 'json' | 'bytes',
): { readonly writes: readonly Write[]; readonly events: readonly OutboxEvent[] } {
  const projections = new Map(all.filter(isProjection).map((one) => [one.key, one]))
  const writes = all.filter((one) => !isProjection(one))
  const events = writes
    .filter(({ value }) => value !== undefined)
    .map((write) => toEvent(write, projections.get(write.key) ?? write, valueForm))
  return { writes, events }
}

function toEvent(write: Write, shown: Write, valueForm: 'json' | 'bytes'): OutboxEvent {
  let data = toBuffer(shown.value!)
  let contentType = shown.metadata?.['contentType'] ?? ''
  const json = valueForm === 'json' && !/json/i.test(contentType) ? asJsonText(data) : undefined
  if (json?.startsWith('"')) data = Buffer.from(JSON.parse(json) as string)
  else if (json !== undefined) contentType ||= jsonType
  const event = { attributes: new Map<string, string>(), data }
  setText(event, 'datacontenttype', contentType || 'text/plain')
  const overrides = Object.entries(shown.metadata ?? {}).filter(([name]) =>
    name.startsWith('cloudevent.'),
  )
  for (const [name, value] of [...Object.entries(write.metadata ?? {}), ...overrides]) {
    const attribute = name.replace(/^cloudevent\./, '')
    if (value !== '' && !optionNames.includes(name) && !fixedNames.includes(attribute))
      setText(event, attribute, value)
  }
  return { event, partitionKey: write.metadata?.['partitionKey'] || undefined }
}
