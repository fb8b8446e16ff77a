/**
 * Decodes the three forms of a send, and converts its messages to envelopes. A batch's body is a
 * list of:
 *
 *     int32 size, int32 0, int32 0, int32 flag, int32 + body, int16 + properties
 */
import { hash, randomUUID } from 'node:crypto'
import { badOption, checkHead, checkSize, decompress, idHeader } from '@settee/mq/internal/protocol'
import { isValid, keysHeader, latestTime, maxBodyBytes } from '@settee/mq/internal/protocol'
import { maxListBytes, maxPrefixLength, mqError, removeSuffix } from '@settee/mq/internal/protocol'
import type { Envelope } from '@settee/mq/internal/protocol'
import { ByteReader } from '@settee/wire/internal'
import { requestCodes, sysFlags } from './codes.ts'
import { delayOfLevel, type DelayLevels } from './delay-levels.ts'
import { frameFlags, readInteger, readText, type Frame } from './frame.ts'
import { decodeProperties, encodeProperties, encodeProperty } from './properties.ts'
import type { DecodedProperties } from './properties.ts'

export interface Send {
  readonly producerGroup: string
  readonly topic: string
  readonly queueId: number
  readonly bornAt: number
  /** These two are set in a consumer's send to the retry topic of its group. */
  readonly reconsumeTimes: number
  readonly maxReconsumeTimes: number | undefined
  readonly isBatch: boolean
  readonly isOneWay: boolean
  readonly items: readonly SentMessage[]
}

export interface SentMessage extends DecodedProperties {
  readonly flag: number
  /** Decompressed. */
  readonly body: Uint8Array
  /** The properties as they were sent. */
  readonly propertyText: string
}

const shortNames = {
  producerGroup: 'a',
  topic: 'b',
  queueId: 'e',
  sysFlag: 'f',
  bornTimestamp: 'g',
  flag: 'h',
  properties: 'i',
  reconsumeTimes: 'j',
  maxReconsumeTimes: 'l',
  batch: 'm',
}
const longNames = Object.fromEntries(
  Object.keys(shortNames).map((name) => [name, name]),
) as typeof shortNames

/** More messages than the Java client can fit into its 4 MiB. */
const maxBatchCount = 65_536
/** A list of this many characters fits its limit, whatever a delivery adds. */
const maxShortListLength = 4096
const noKeys: readonly string[] = []

/** @throws SETTEE_MQ_BAD_OPTION, _BAD_BODY, _TOO_LARGE. */
export function decodeSend({ code, flag, fields, body: sentBody }: Frame): Send {
  const isLongForm = code === requestCodes.sendLongForm || code === requestCodes.replyLongForm
  const names = isLongForm ? longNames : shortNames
  const isBatch = code === requestCodes.sendBatch || fields[names.batch] === 'true'
  const isCompressed = (readInteger(fields, names.sysFlag, 0) & sysFlags.compressed) !== 0
  const body = isCompressed ? decompress(sentBody, maxBodyBytes) : sentBody
  const maximum = fields[names.maxReconsumeTimes]
  return {
    producerGroup: fields[names.producerGroup] ?? '',
    topic: readText(fields, names.topic),
    queueId: readInteger(fields, names.queueId, -1),
    bornAt: Math.min(Math.max(readInteger(fields, names.bornTimestamp, 0), 0), latestTime),
    reconsumeTimes: readInteger(fields, names.reconsumeTimes, 0),
    maxReconsumeTimes:
      maximum === undefined ? undefined : readInteger(fields, names.maxReconsumeTimes),
    isBatch,
    isOneWay: (flag & frameFlags.oneWay) !== 0,
    items: isBatch
      ? decodeBatch(body)
      : [toItem(readInteger(fields, names.flag, 0), body, fields[names.properties] ?? '')],
  }
}

function toItem(flag: number, body: Uint8Array, propertyText: string): SentMessage {
  const { system, properties, trace, xid } = decodeProperties(propertyText.toWellFormed())
  return { system, properties, trace, xid, flag, body, propertyText }
}

function decodeBatch(bytes: Uint8Array): SentMessage[] {
  const reader = new ByteReader(bytes)
  const items: SentMessage[] = []
  try {
    do {
      reader.skip(12)
      items.push(toItem(reader.i32(), reader.raw(reader.i32()), reader.utf8(reader.u16())))
    } while (reader.remaining > 0 && items.length < maxBatchCount)
  } catch (cause) {
    throw mqError('SETTEE_MQ_BAD_BODY', `message ${items.length + 1} of the batch is cut off`, {
      cause,
    })
  }
  if (reader.remaining === 0) return items
  throw mqError('SETTEE_MQ_TOO_LARGE', `a batch may have at most ${maxBatchCount} messages`)
}

/**
 * The envelope has no queue yet; see `placeMessage`. It is not validated.
 * @throws SETTEE_MQ_BAD_OPTION for an invalid delay.
 */
export function toEnvelope(
  send: Send,
  item: SentMessage,
  producer: string,
  levels: DelayLevels,
): Envelope {
  const { system } = item
  const delayMs = readDelayMs(system, levels)
  // The Go client gives no id to the messages of a batch.
  const sentId = system.get('UNIQ_KEY') || randomUUID().replaceAll('-', '').toUpperCase()
  const id = isValid('id', sentId) ? sentId : hash('sha256', sentId)
  const keyText = system.get('KEYS')
  const keys = keyText ? keyText.split(' ') : noKeys
  let { trace } = item
  if (id.length > maxPrefixLength || removeSuffix(id) !== sentId)
    trace = [{ name: idHeader, value: sentId }, ...trace]
  if (keyText && (keys.includes('') || item.propertyText.length > maxShortListLength))
    trace = [{ name: keysHeader, value: keyText }, ...trace]
  return {
    topic: send.topic,
    id,
    tag: system.get('TAGS') ?? '',
    keys: keys.includes('') ? keys.filter(Boolean) : keys,
    orderKey: '',
    deliverAt: delayMs === undefined ? readDeliverAt(system) : 0,
    delayMs: delayMs ?? 0,
    properties: item.properties,
    trace,
    xid: item.xid,
    producer,
    bornAt: send.bornAt,
    originTopic: '',
    isGzip: false,
    body: item.body,
  }
}

/** @throws SETTEE_MQ_BAD_OPTION, _TOO_LARGE. */
export function checkSent(
  send: Send,
  { system, propertyText }: SentMessage,
  message: Envelope,
): void {
  const { topic, body } = message
  checkHead(message)
  if (body.length === 0 && !send.isBatch)
    throw badOption(`a message for topic "${topic}" has no body`, 'body')
  checkSize('body', body.length, maxBodyBytes, 'bytes')
  if (system.get('TIMER_DEL_UNIQKEY'))
    throw badOption('TIMER_DEL_UNIQKEY is not supported; use recallMessage', 'property')
  if (system.get('INNER_NUM')) throw badOption('inner batches are not supported', 'property')
  if (propertyText.length <= maxShortListLength) return
  const retried = encodeProperties(message) + encodeProperty('RETRY_TOPIC', topic)
  const sizeBytes = Math.max(Buffer.byteLength(propertyText), Buffer.byteLength(retried))
  checkSize('properties', sizeBytes, maxListBytes, 'bytes')
}

/** The precedence is RocketMQ's. */
function readDelayMs(system: SentMessage['system'], levels: DelayLevels): number | undefined {
  const level = readNumber(system, 'DELAY') ?? 0
  if (level > 0) return delayOfLevel(levels, level)
  const seconds = readNumber(system, 'TIMER_DELAY_SEC')
  return seconds === undefined ? readNumber(system, 'TIMER_DELAY_MS') : seconds * 1000
}

function readDeliverAt(system: SentMessage['system']): number {
  return readNumber(system, 'TIMER_DELIVER_MS') ?? readNumber(system, '__STARTDELIVERTIME') ?? 0
}

/**
 * A negative number is read as 0.
 * @throws SETTEE_MQ_BAD_OPTION.
 */
function readNumber(system: SentMessage['system'], name: string): number | undefined {
  const text = system.get(name)
  if (!text) return undefined
  if (/^[+-]?\d{1,19}$/.test(text)) return Math.max(Number(text), 0)
  const shownText = JSON.stringify(text.slice(0, 40))
  throw badOption(`the property ${name} must be a whole number, not ${shownText}`, 'delay')
}
