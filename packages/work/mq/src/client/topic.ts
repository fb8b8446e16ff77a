/** The topic declaration that producers and consumers share, and the encoding of message bodies. */
import { writeValue } from '@settee/bolt/internal'
import {
  checkOptionNames,
  messageOf,
  checkQuietly,
  type StandardSchema,
} from '@settee/kit/internal'
import { badOption, mqError } from '../errors.ts'
import { checkText, maxBodyBytes } from '../protocol/message.ts'
import { toStoredTopic } from '../protocol/topic-name.ts'

/** Options of {@link topic}. */
export interface TopicOptions<Body> {
  /** Validates each body before it is sent and before it is handled. Default: no validation. */
  readonly schema?: StandardSchema<Body>
  /**
   * `json`, the default, is plain JSON for peers in any language. A body that contains a Date, Map,
   * bigint or bytes uses a format that only Settee reads; an HTTP target receives it as plain JSON.
   * From other languages, an integer beyond 2^53 arrives as a bigint, and a decimal with more
   * digits than a number holds arrives as a string. With `bytes`, bodies are Uint8Arrays.
   */
  readonly format?: 'json' | 'bytes'
}

/** Returned by {@link topic}. */
export interface Topic<Body> extends TopicOptions<Body> {
  readonly name: string
}

/**
 * Declares a topic and the type of its bodies, for producers and consumers. The embedded queue
 * creates the topic on first use.
 *
 * ```ts
 * export const orders = topic<OrderPaid>('orders')
 * export const mails = topic('mails', { schema: v.object({ to: v.string() }) })
 * ```
 *
 * @param name 1 to 127 letters, digits or `_ - . % |`. A dot is stored as `%2E`, because RocketMQ
 *   allows none, and counts as three characters.
 * @throws SETTEE_MQ_BAD_OPTION.
 */
export function topic<Body>(name: string, options: TopicOptions<Body> = {}): Topic<Body> {
  checkTopic({ name })
  checkOptionNames('topic()', options, { schema: true, format: true }, badOption)
  const { format = 'json' } = options
  if (!['json', 'bytes'].includes(format))
    throw badOption(`format must be "json" or "bytes", not "${format}"`)
  return { ...options, name }
}

/**
 * Rejects a topic name that is passed as a plain string. Other queue libraries accept a string, so
 * callers without type checking may pass one.
 * @returns the name under which the queue stores the topic.
 */
export function checkTopic(topicOrName: Topic<unknown> | string): string {
  if (typeof topicOrName === 'string')
    throw badOption(`pass topic('${topicOrName}') instead of the topic name`, 'topic')
  const { name } = topicOrName
  const stored = typeof name === 'string' ? toStoredTopic(name) : name
  checkText('topic', stored)
  return stored
}

/** Returns a copy, so later changes to `body` do not affect the message. */
export function encodeBody({ name, format }: Topic<unknown>, body: unknown): Uint8Array {
  try {
    if (format !== 'bytes') return Buffer.from(writeValue(body) ?? '')
    if (!(body instanceof Uint8Array)) throw new Error('it is not a Uint8Array')
    // An oversized body is not copied, because the size check rejects it later.
    return body.length > maxBodyBytes ? body : Buffer.from(body)
  } catch (cause) {
    throw mqError(
      'SETTEE_MQ_BAD_BODY',
      `a body for topic "${name}" cannot be sent: ${messageOf(cause)}`,
      {
        cause,
      },
    )
  }
}

/**
 * @throws SETTEE_MQ_BAD_BODY, which names fields but no values, because it appears in logs and
 *   alerts.
 */
export async function checkBody<Body>({ name, schema }: Topic<Body>, body: unknown): Promise<Body> {
  const result = await checkQuietly<Body>(schema!, body, 'body')
  if (result.problem === undefined) return result.value
  throw mqError(
    'SETTEE_MQ_BAD_BODY',
    `a message does not match the schema of topic "${name}": ${result.problem}`,
  )
}
