/**
 * Decides whether a send with a known id is a repetition. Mostly it is not: a message object keeps
 * its id however often it is sent, a consumer can forward what it has received, and two containers
 * can generate the same ids. A send repeats a stored message only if it has the same content, group
 * and host, and one of these holds:
 *
 * - It also has the same queue and send time, and the first connection has closed. The Java client
 *   repeats an asynchronous send like this.
 * - The id was used once, and a moment ago that send could not be confirmed.
 *
 * Every other send is stored under an id with a suffix; see core/message-id.ts.
 */
import { createHash, hash, randomBytes } from 'node:crypto'
import { RecentIds } from '@settee/kit/internal'
import { digestContent, isIdTaken, nameOf, readRepeatable } from '@settee/mq/internal/broker'
import type { Store, Topic } from '@settee/mq/internal/broker'
import { addSuffix, chosenQueueOf, type Envelope } from '@settee/mq/internal/protocol'
import type { Send, SentMessage } from '../protocol/send.ts'
import { flagOf } from '../queues.ts'
import type { ClientTable } from './client-table.ts'
import { IdAges } from './id-ages.ts'

export interface IncomingMessage {
  readonly message: Envelope
  readonly send: Send
  readonly item: SentMessage
  /** Above 0 for a half message. */
  readonly checkAfterMs: number
}

/** Clients give up a send after at most three attempts of 3 s. */
const repeatWithinMs = 10_000
/** As many as one connection may have unanswered. */
const maxNotes = 65_536

export class MessageIds {
  readonly #store: Store
  readonly #clients: ClientTable
  readonly #ages = new IdAges()
  /** Until when the repetition of an unconfirmed message is expected, in queue time, by name. */
  readonly #unconfirmed = new RecentIds(maxNotes)
  /** The ids that a connection has reused or repeated, by {@link noteOf}. */
  readonly #notes = new RecentIds(maxNotes)

  constructor(store: Store, clients: ClientTable) {
    this.#store = store
    this.#clients = clients
  }

  /** Whether the message can be stored under the id of its sender. */
  isUnused(topic: Topic, { id, bornAt }: Envelope): boolean {
    if (this.#ages.isOld(id, bornAt) || this.#isReused(topic, id)) return false
    return !this.#isKnown(topic, id)
  }

  /** Call this for a stored message whose sender gets an error, or no response. */
  onUnconfirmed(topic: Topic, { id }: Envelope): void {
    this.#unconfirmed.set(nameOf(topic, id), this.#store.steadyMs + repeatWithinMs)
  }

  /** Reads the stored messages that have the same id, content and sender. */
  async readCandidates(topic: Topic, incoming: IncomingMessage): Promise<Envelope[]> {
    const { message, send, item, checkAfterMs } = incoming
    // A client adds MAX_OFFSET to each message that it receives.
    if (send.isOneWay || item.system.has('MAX_OFFSET')) return []
    // Reading waits for the disk, which would slow a producer that sends one object all the time.
    if (this.#notes.get(noteOf('reused', topic, message)) !== undefined) return []
    const ids = [message.id, ...listSuffixedIds(message), formerSuffixedIdOf(incoming)]
    const stored = await Promise.all(
      ids.map((id) => readRepeatable(this.#store, topic, id, checkAfterMs > 0)),
    )
    return stored.filter((one): one is Envelope => one !== undefined && isAlike(one, message))
  }

  /**
   * Returns the stored message that the send repeats, or else the message under a free id. Append the
   * result without waiting.
   */
  choose(topic: Topic, incoming: IncomingMessage, candidates: readonly Envelope[]): Envelope {
    const { message } = incoming
    const original = this.#findRepeated(topic, incoming, candidates)
    if (original !== undefined && this.#canStandFor(topic, original, incoming)) {
      this.#unconfirmed.set(nameOf(topic, original.id), -1)
      this.#notes.set(noteOf('repeated', topic, { ...message, id: original.id }), 1)
      return original
    }
    this.#notes.set(noteOf('reused', topic, message), 1)
    const id = listSuffixedIds(message).find((one) => !this.#isKnown(topic, one))
    return { ...message, id: id ?? addSuffix(message.id, randomBytes(8).toString('hex')) }
  }

  #findRepeated(
    topic: Topic,
    { message, send }: IncomingMessage,
    candidates: readonly Envelope[],
  ): Envelope | undefined {
    const first = candidates.find(({ id }) => id === message.id)
    const expectedUntilMs = this.#unconfirmed.get(nameOf(topic, message.id)) ?? -1
    const isExpected = this.#store.steadyMs <= expectedUntilMs && !this.#isReused(topic, message.id)
    // A synchronous send is repeated with a new time, on the next queue.
    if (first && isExpected && (first.bornAt < message.bornAt || isSameRequest(first, message)))
      return first
    // Of several equal requests, it is unknown how many have been confirmed.
    const [same, ...others] = candidates.filter((one) => isSameRequest(one, message))
    if (same === undefined || others.length > 0 || same.producer === message.producer)
      return undefined
    if (this.#notes.get(noteOf('repeated', topic, { ...message, id: same.id }))) return undefined
    const isConnected = [...this.#clients.producersOf(send.producerGroup)].some(
      (client) => client.producerNameOf(send.producerGroup) === same.producer,
    )
    return isConnected ? undefined : same
  }

  /** A check may roll a half message back, whatever the local transaction after this send does. */
  #canStandFor(topic: Topic, { id }: Envelope, { checkAfterMs }: IncomingMessage): boolean {
    const { state, steadyMs } = this.#store
    const name = nameOf(topic, id)
    if (checkAfterMs === 0) return isIdTaken(state, name)
    return steadyMs < (state.halves.get(name)?.checkAtMs ?? 0)
  }

  #isReused(topic: Topic, id: string): boolean {
    return this.#store.state.isReused(topic, id)
  }

  /** A recalled id counts too, because its handle must not recall another message. */
  #isKnown(topic: Topic, id: string): boolean {
    const { recent, halves } = this.#store.state
    const name = nameOf(topic, id)
    return recent.find(name) !== undefined || halves.has(name)
  }
}

function noteOf(kind: 'reused' | 'repeated', topic: Topic, { producer, id }: Envelope): string {
  return `${kind} ${producer} ${nameOf(topic, id)}`
}

/** The ids for a request and for a second equal one, by which they are found after a restart. */
function listSuffixedIds(message: Envelope): string[] {
  const { id, bornAt } = message
  const request = [bornAt, chosenQueueOf(message), flagOf(message)]
  const digest = hash('sha256', `${request.join()} ${digestContent(message)}`)
  return [addSuffix(id, digest), addSuffix(id, digest.slice(32))]
}

/** The id under which release 0.3.0 has stored this send, if its id was taken. */
function formerSuffixedIdOf({ message, item }: IncomingMessage): string {
  const digest = createHash('sha256')
    .update(`${item.flag} ${message.delayMs > 0 ? message.bornAt : 0} ${item.propertyText}`)
    .update(item.body)
  return addSuffix(message.id, digest.digest('hex'))
}

function isSameRequest(stored: Envelope, message: Envelope): boolean {
  return stored.bornAt === message.bornAt && chosenQueueOf(stored) === chosenQueueOf(message)
}

function isAlike(stored: Envelope, message: Envelope): boolean {
  const senderOf = ({ producer }: Envelope): string => producer.replace(/:\d+$/, '')
  // A delay is stored as a time, so it is known to be the same only in the same request.
  const hasSameTime =
    message.delayMs > 0
      ? stored.deliverAt > 0 && stored.bornAt === message.bornAt
      : stored.deliverAt === message.deliverAt
  return (
    hasSameTime &&
    senderOf(stored) === senderOf(message) &&
    flagOf(stored) === flagOf(message) &&
    digestContent(stored) === digestContent(message)
  )
}
