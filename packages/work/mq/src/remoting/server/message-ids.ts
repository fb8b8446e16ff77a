/**
 * Decides whether a message with a known id is a repeated send. The queue stores an id once, but a
 * remoting client also reuses ids for different messages: a Java `Message` keeps its id when it is
 * changed and sent again, a consumer can forward what it has received, and two containers can
 * generate the same ids. Such a message is stored as `ID~HASH`; remoting consumers see only `ID`.
 */
import { createHash, randomBytes } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { nameOf } from '../../core/state.ts'
import type { Topic } from '../../core/topic.ts'
import type { Envelope } from '../../protocol/message.ts'
import { isIdTaken, readOriginalMessage } from '../../server/duplicates.ts'
import type { Store } from '../../server/store.ts'
import type { SentMessage } from '../protocol/send.ts'
import { flagOf } from '../queues.ts'

export interface IncomingMessage {
  readonly message: Envelope
  readonly item: SentMessage
  /** Above 0 for a half message. */
  readonly checkAfterMs: number
}

const suffixLength = 16
/** Leaves room for the suffix in the 128 characters of an id. */
const maxPrefixLength = 127 - suffixLength

/** Returns the id under which to store the message. If that is taken, the send is a repetition. */
export async function chooseId(
  store: Store,
  topic: Topic,
  incoming: IncomingMessage,
): Promise<string> {
  const { message, item, checkAfterMs } = incoming
  // A client adds MAX_OFFSET to each message that it receives.
  const isForwarded = item.system.has('MAX_OFFSET')
  const original = isForwarded ? undefined : await readOriginal(store, topic, incoming)
  if (original !== undefined && isSameContent(original, message)) return message.id
  const prefix = `${message.id.slice(0, maxPrefixLength)}~`
  const digest = createHash('sha256')
    .update(`${item.flag} ${message.delayMs > 0 ? message.bornAt : 0} ${item.propertyText}`)
    .update(item.body)
  const id = prefix + digest.digest('hex').slice(0, suffixLength)
  const name = nameOf(topic, id)
  // A half message that has ended cannot stand for the local transaction that follows this send.
  const hasEnded = checkAfterMs > 0 && isIdTaken(store.state, name) && !store.state.halves.has(name)
  return hasEnded ? prefix + randomBytes(suffixLength / 2).toString('hex') : id
}

/** Returns undefined if the original is gone, or if only one of the two is an open half message. */
async function readOriginal(
  store: Store,
  topic: Topic,
  { message: { id }, checkAfterMs }: IncomingMessage,
): Promise<Envelope | undefined> {
  const { halves, recent } = store.state
  const name = nameOf(topic, id)
  await store.durable()
  const half = halves.get(name)
  if (checkAfterMs === 0) {
    const location = half === undefined ? recent.find(name) : undefined
    return location === undefined ? undefined : readOriginalMessage(store, topic, id, location)
  }
  if (half === undefined) return undefined
  const [content] = await store.read([half.entry])
  return content instanceof Error || !halves.has(name) ? undefined : content!.message
}

/** The queue is not compared, because a client repeats a send on the next queue. */
function isSameContent(original: Envelope, message: Envelope): boolean {
  const hasSameTime =
    message.delayMs > 0
      ? original.deliverAt > 0 && original.bornAt === message.bornAt
      : original.deliverAt === message.deliverAt
  return (
    hasSameTime &&
    original.id === message.id &&
    original.tag === message.tag &&
    flagOf(original) === flagOf(message) &&
    isDeepStrictEqual(original.keys, message.keys) &&
    isDeepStrictEqual(listProperties(original), listProperties(message)) &&
    Buffer.compare(original.body, message.body) === 0
  )
}

/** Sorted, because the Go client writes properties in a random order. */
function listProperties({ properties }: Envelope): string[] {
  return properties.map(({ name, value }) => `${name}\n${value}`).toSorted()
}
