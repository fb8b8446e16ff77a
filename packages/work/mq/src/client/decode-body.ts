/** Decodes the body of a received message. A process that only sends does not load this. */
import { mqError } from '../errors.ts'
import { decompress } from '../protocol/compression.ts'
import { maxBodyBytes, type Envelope } from '../protocol/message.ts'
import { readExact } from './exact-json.ts'
import type { Topic } from './topic.ts'

const utf8 = new TextDecoder('utf-8', { fatal: true })

/** @throws SETTEE_MQ_BAD_BODY, whose message contains nothing of the body. */
export function decodeBody({ name, format = 'json' }: Topic<unknown>, message: Envelope): unknown {
  const bytes = message.isGzip ? decompress(message.body, maxBodyBytes) : message.body
  try {
    return format === 'bytes' ? bytes : readExact(utf8.decode(bytes), message.producer)
  } catch {
    throw mqError(
      'SETTEE_MQ_BAD_BODY',
      `the body cannot be read as ${format}, the format of topic "${name}"`,
    )
  }
}
