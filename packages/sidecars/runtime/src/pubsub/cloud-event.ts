/**
 * CloudEvents 1.0. Applications see an event as one JSON object. The queue stores it in binary mode,
 * with the data as the body and the attributes as properties, so that other consumers get plain data.
 */
import { isUtf8 } from 'node:buffer'
import { isValid } from '@settee/mq/internal/relay'
import { badRequest } from '../errors.ts'
import { asJsonText, splitJsonObject } from '../protocol/json.ts'

/** How the JSON object holds the data. With `none`, it has no data field. @format */
type DataForm = 'json' | 'text' | 'base64' | 'empty' | 'none'

export interface CloudEvent {
  /** The JSON text of each attribute, so that numbers keep their digits. */
  readonly attributes: Map<string, string>
  readonly data: Buffer
  /** Undefined means that the content type decides. */
  readonly form?: DataForm | undefined
}

/** The names of a message's properties. @format */
const textPrefix = 'ce_'
const jsonPrefix = 'ce-json_'
const formProperty = 'ce-data'
const typeProperty = 'content-type'
/** The queue refuses an empty body. */
const placeholder = Buffer.from('null')
const noData = Buffer.alloc(0)

export const cloudEventType = 'application/cloudevents+json'
export const jsonType = 'application/json'
export const binaryType = 'application/octet-stream'

export function mediaTypeOf(contentType: string): string {
  return contentType.split(';', 1)[0]!.trim().toLowerCase()
}

export function toBuffer({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length)
}

/** Returns an empty string if the attribute is absent or is not text. */
export function textOf({ attributes }: CloudEvent, name: string): string {
  const json = attributes.get(name)
  return json?.startsWith('"') ? (JSON.parse(json) as string) : ''
}

export function setText({ attributes }: CloudEvent, name: string, value: string): void {
  attributes.set(name, JSON.stringify(value))
}

export function isEventProperty(name: string): boolean {
  return /^(?:ce_|ce-json_|ce-data$|content-type$)/i.test(name)
}

/** @throws SETTEE_RUNTIME_BAD_REQUEST, because Node's decoder skips invalid characters. */
export function readBase64(name: string, value: unknown): Buffer {
  const bytes = Buffer.from(typeof value === 'string' ? value : '', 'base64')
  if (bytes.toString('base64') === value) return bytes
  throw badRequest(`${name} must be a string in base64`, 'ERR_PUBSUB_EVENTS_SER')
}

/** Reads an event that is one JSON object. @throws SETTEE_RUNTIME_BAD_REQUEST. */
export function parseEvent(bytes: Uint8Array): CloudEvent {
  const attributes = splitJsonObject(asJsonText(bytes) ?? '')
  if (attributes === undefined)
    throw badRequest('a CloudEvent must be a JSON object', 'ERR_PUBSUB_CLOUD_EVENTS_SER')
  for (const [name, json] of attributes) if (json === 'null') attributes.delete(name)
  const [json, base64] = [attributes.get('data'), attributes.get('data_base64')]
  for (const name of ['data', 'data_base64', 'topic', 'pubsubname']) attributes.delete(name)
  const event: CloudEvent = { attributes, data: noData, form: 'none' }
  if (json === undefined && base64 === undefined) return event
  if (textOf(event, 'datacontenttype') === '')
    setText(event, 'datacontenttype', base64 === undefined ? jsonType : binaryType)
  if (base64 !== undefined)
    return { attributes, data: readBase64('data_base64', JSON.parse(base64)), form: 'base64' }
  return json!.startsWith('"') && !mediaTypeOf(textOf(event, 'datacontenttype')).endsWith('json')
    ? { attributes, data: Buffer.from(JSON.parse(json!) as string), form: 'text' }
    : { attributes, data: Buffer.from(json!), form: 'json' }
}

/** Writes an event as one JSON object. */
export function formatEvent(event: CloudEvent): string {
  return `{${formatFields(event).join(',')}}`
}

/** The bytes that Dapr gives to its broker, in which the fields are sorted by name. */
export function toBrokerBytes(event: CloudEvent): Buffer {
  return Buffer.from(`{${formatFields(event).toSorted().join(',')}}`)
}

function formatFields(event: CloudEvent): string[] {
  const { attributes, data, form = findForm(event) } = event
  const fields = Array.from(attributes, ([name, json]) => `${JSON.stringify(name)}:${json}`)
  const json = form === 'json' ? asJsonText(data) : undefined
  if (json !== undefined) fields.push(`"data":${json}`)
  else if (form === 'base64' || !isUtf8(data))
    fields.push(`"data_base64":"${data.toString('base64')}"`)
  else if (form !== 'none') fields.push(`"data":${JSON.stringify(data.toString())}`)
  return fields
}

function findForm(event: CloudEvent): DataForm {
  const type = mediaTypeOf(textOf(event, 'datacontenttype'))
  if (type === jsonType) return 'json'
  return type === binaryType ? 'base64' : 'text'
}

/** Adds the attributes to `properties`, and returns the body of the message. */
export function storeEvent(event: CloudEvent, properties: Record<string, string>): Buffer {
  const { attributes, data, form } = event
  for (const [name, json] of attributes) {
    const text = textOf(event, name)
    // RocketMQ refuses a blank value.
    if (text.trim() !== '' && isValid('property', text))
      properties[name === 'datacontenttype' ? typeProperty : textPrefix + name] = text
    else properties[jsonPrefix + name] = toPrintableJson(json)
  }
  if (data.length === 0) properties[formProperty] = form === 'none' ? form : 'empty'
  else if (form !== undefined) properties[formProperty] = form
  return data.length === 0 ? placeholder : data
}

/** In valid JSON, tabs and line breaks are only white space, and other controls are in strings. */
function toPrintableJson(json: string): string {
  const escape = (one: string): string => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`
  return json.replaceAll(/[\t\r\n]/g, ' ').replaceAll(/\p{Cc}/gu, escape)
}

/** The reverse of {@link storeEvent}. A message of another producer has no attributes. */
export function loadEvent(body: Buffer, properties: Readonly<Record<string, string>>): CloudEvent {
  const attributes = new Map<string, string>()
  for (const [name, value] of Object.entries(properties)) {
    if (name === typeProperty) attributes.set('datacontenttype', JSON.stringify(value))
    else if (name.startsWith(textPrefix))
      attributes.set(name.slice(textPrefix.length), JSON.stringify(value))
    else if (name.startsWith(jsonPrefix))
      attributes.set(
        name.slice(jsonPrefix.length),
        asJsonText(Buffer.from(value)) ?? JSON.stringify(value),
      )
  }
  const form = properties[formProperty] as DataForm | undefined
  return { attributes, data: form === 'empty' || form === 'none' ? noData : body, form }
}
