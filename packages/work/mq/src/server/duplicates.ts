/** Detects sends whose id the queue already knows. */
import { createHash } from 'node:crypto'
import { entryBytes, mayContainTerms, termsOf } from '../core/entry.ts'
import { endOf, nameOf, type QueueState } from '../core/state.ts'
import type { Topic } from '../core/topic.ts'
import { mqError } from '../errors.ts'
import type { Envelope } from '../protocol/message.ts'
import type { Store } from './store.ts'

/** How many of the newest pages are searched for a delayed message that has become due. */
const maxSearchedPages = 1024

/**
 * Whether a send under this name would be a duplicate. The id of a recalled message is free again.
 */
export function isIdTaken({ recent, halves }: QueueState, name: string): boolean {
  const location = recent.find(name)
  if (location === undefined) return halves.has(name)
  return location >= 0 || recent.find(endOf(name)) !== 0 || halves.has(name)
}

/**
 * The sender of a committed transaction has already returned, and cannot learn that its message was
 * not stored. The confirm therefore fails if the id belongs to a different message, and the
 * coordinator reports that.
 * @param location the location of the first message, as stored in `state.recent`.
 * @throws SETTEE_MQ_CONFLICT.
 */
export async function refuseOtherContent(
  store: Store,
  topic: Topic,
  message: Envelope,
  location: number,
): Promise<void> {
  const originalMessage = await readOriginalMessage(store, topic, message.id, location)
  if (originalMessage?.id !== message.id) return
  const isSame =
    originalMessage.tag === message.tag &&
    originalMessage.orderKey === message.orderKey &&
    Buffer.compare(originalMessage.body, message.body) === 0
  if (isSame) return
  throw mqError(
    'SETTEE_MQ_CONFLICT',
    `topic "${topic.name}" has a different message with the id ${message.id}, so the message of transaction ` +
      `${message.xid} was not stored; send it with another id, and resolve the transaction`,
  )
}

/** Properties are sorted, because the Go client writes them in a random order. */
export function digestContent({ tag, keys, orderKey, properties, body }: Envelope): string {
  const pairs = properties.map(({ name, value }) => `${name}\u0001${value}`).toSorted()
  const head = JSON.stringify([tag, keys, orderKey, pairs])
  return createHash('sha256').update(head).update(body).digest('hex')
}

/**
 * Reads the message that a send with this id may repeat. A half message can repeat only an open half
 * message, and any other only one that was never a half message.
 */
export async function readRepeatable(
  store: Store,
  topic: Topic,
  id: string,
  isHalf: boolean,
): Promise<Envelope | undefined> {
  const { halves, recent } = store.state
  const name = nameOf(topic, id)
  if (!isIdTaken(store.state, name)) return undefined
  await store.durable()
  const half = halves.get(name)
  if (half !== undefined && isHalf) {
    const [content] = await store.read([half.entry])
    return content instanceof Error ? undefined : content!.message
  }
  const location = recent.find(name)
  if (half || isHalf || location === undefined || recent.find(endOf(name)) === 1) return undefined
  const message = await readOriginalMessage(store, topic, id, location)
  return message?.id === id ? message : undefined
}

/**
 * Reads the original message with this id. Returns undefined if that message is no longer stored.
 */
async function readOriginalMessage(
  store: Store,
  topic: Topic,
  id: string,
  location: number,
): Promise<Envelope | undefined> {
  if (location >= 0) {
    const [originalMessage] = location < topic.end ? await store.messagesAt(topic, [location]) : []
    return originalMessage instanceof Error ? undefined : originalMessage
  }
  const { delayed } = store.state
  if (!delayed.holds(-1 - location, topic.id, id)) return findDueMessage(store, topic, id)
  const [content] = await store.read([delayed.entryAt(-1 - location)!])
  return content instanceof Error ? undefined : content!.message
}

/**
 * Finds a delayed message that has become due by searching the pages. The search is needed because
 * the offset that such a message gets is not stored with its id.
 */
async function findDueMessage(
  store: Store,
  topic: Topic,
  id: string,
): Promise<Envelope | undefined> {
  const terms = termsOf([id])
  for (const page of [...topic.pages.values()].slice(-maxSearchedPages).toReversed()) {
    const length = topic.endOf(page) - page.offset
    const entries = (await store.peek(page))?.entries
    for (let i = length - 1; entries !== undefined && i >= 0; i--) {
      if (!mayContainTerms(entries, i * entryBytes, terms)) continue
      const [candidate] = await store.messagesAt(topic, [page.offset + i])
      if (!(candidate instanceof Error) && candidate?.id === id && candidate.originTopic === '')
        return candidate
    }
  }
  return undefined
}
