/**
 * Clients of RocketMQ's remoting protocol may send more than `checkEnvelope` allows: any characters,
 * any number of properties, and an empty body in a batch. The queue stores such a message unchanged.
 */
import { badOption } from '../errors.ts'
import { checkHead, checkSize, isValid, maxBodyBytes, maxPropertyBytes } from './message.ts'
import { maxPropertyCount, type Envelope, type Property } from './message.ts'

/** The remoting protocol gives the list of properties a signed 16-bit length. */
export const maxListBytes = 32_767
const unprintable = /[\p{Cc}\p{Cs}]/gu

/**
 * Checks a message that another queue has stored.
 * @throws SETTEE_MQ_BAD_OPTION or SETTEE_MQ_TOO_LARGE, with `details.field`.
 */
export function checkImported(message: Envelope): void {
  const { tag, keys, properties, trace, body } = message
  checkHead(message)
  checkSize('body', body.length, maxBodyBytes, 'bytes')
  for (const { name, value } of trace) {
    if (!isValid('property', name + value))
      throw badOption('a trace header must have only printable characters', 'property')
  }
  const pairs = [...properties, ...trace]
  const text = tag + keys.join('') + pairs.map(({ name, value }) => name + value).join('')
  if (text.includes('\u0002') || pairs.some(({ name }) => name.includes('\u0001')))
    throw badOption("a tag, key or property contains one of RocketMQ's separators", 'property')
  checkSize('properties', Buffer.byteLength(text) + 2 * pairs.length, maxListBytes, 'bytes')
}

/**
 * Returns a message that `checkEnvelope` accepts. Forbidden characters become `_`, and the keys and
 * properties beyond the limits are left out.
 * @param reserve the share of the limits that stays free.
 */
export function toStrict(message: Envelope, reserve = 0): Envelope {
  let freeBytes = maxPropertyBytes * (1 - reserve)
  let freeCount = maxPropertyCount * (1 - reserve)
  const fits = (text: string): boolean => {
    const sizeBytes = Buffer.byteLength(text)
    if (sizeBytes > freeBytes) return false
    freeBytes -= sizeBytes
    return true
  }
  const clean = (text: string): string => text.replaceAll(unprintable, '_')
  const fit = (pairs: readonly Property[]): Property[] =>
    pairs
      .map(({ name, value }) => ({ name: clean(name), value: clean(value) }))
      .filter(({ name, value }) => freeCount >= 1 && fits(name + value) && freeCount-- > 0)
  const tag = clean(message.tag).replaceAll(/^\s|\||\s$/g, '_')
  return {
    ...message,
    tag: fits(tag) ? tag : '',
    trace: fit(message.trace),
    properties: fit(message.properties),
    keys: message.keys.map(clean).filter((key) => isValid('key', key) && fits(key)),
    body: message.body.length > 0 ? message.body : Buffer.from('_'),
  }
}
