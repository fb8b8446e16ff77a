/** Stores the messages of another site, each in one record with the position after it. */
import { isSamePosition, noPosition, type Position, type StoredPosition } from '../core/position.ts'
import { nameOf } from '../core/state.ts'
import { checkRange } from '../core/subscription.ts'
import type { Topic } from '../core/topic.ts'
import { badOption } from '../errors.ts'
import { checkImported } from '../protocol/lenient-message.ts'
import { checkText, type Envelope } from '../protocol/message.ts'
import type { ImportRequest, TransferItem } from '../protocol/transfer.ts'
import type { Broker } from './broker.ts'
import { familyOf } from './leftovers/name-families.ts'
import { checkShare } from './shares.ts'
import { countTransfers, transferLimitOf } from './transfer-limit.ts'

type Host = Pick<Broker, 'store' | 'state' | 'openTopic' | 'appendNew'>

export function importKeyOf(source: string): string {
  return `in ${source}`
}

/**
 * Stores the items if `expected` is the current position, up to the first one that is refused.
 * Returns the position when it is on disk.
 * @throws the error of the first item: SETTEE_MQ_BAD_OPTION, _TOO_LARGE, _FULL, _BUSY.
 */
export async function importMessages(broker: Host, request: ImportRequest): Promise<Position> {
  const { store, state } = broker
  const { positions } = state
  const { source, expected, items } = request
  checkText('client', source)
  const key = importKeyOf(source)
  const topic = broker.openTopic(request.topic)
  const repeats = await findRepeats(broker, topic, request)
  const advance = (serial: number, { next, mark }: Omit<Position, 'serial'>) => {
    checkRange('the length of a mark', mark.length, 1, 64)
    if (!positions.has(key)) {
      const family = familyOf(topic.name)
      checkShare(transferLimitOf(store), family, () => countTransfers(store).of(family))
    }
    return { format: 1, key, topic: topic.name, serial, next, mark }
  }
  const other = findOtherName(positions, key, request) ?? findRestored(positions, key, request)
  if (other !== undefined) store.append('tick', { position: advance(other.serial, other) })
  if (isSamePosition(expected, positions.get(key) ?? noPosition)) {
    for (const [i, item] of items.entries()) {
      try {
        const { message } = item
        const position = advance(expected.serial + i + 1, item)
        if (message === undefined || repeats.has(item)) store.append('tick', { position })
        else broker.appendNew(topic, { message: check(topic, message), checkAfterMs: 0, position })
      } catch (error) {
        if (i === 0) throw error
        break
      }
    }
  }
  const position = positions.get(key) ?? noPosition
  await store.durable()
  return position
}

/** Finds the position that the same export has reached under another name of its site. */
function findOtherName(
  positions: ReadonlyMap<string, StoredPosition>,
  key: string,
  { topic, expected, marks }: ImportRequest,
): StoredPosition | undefined {
  const own = positions.get(key)
  const offered = new Set(marks)
  let furthest: StoredPosition | undefined
  for (const one of positions.values()) {
    if (one.next <= ((furthest ?? own)?.next ?? 0) || !one.key.startsWith(importKeyOf(''))) continue
    // An import into another topic may belong to a second export of the same messages.
    const hasBatch = (own === undefined || one.topic === topic) && offered.has(one.mark)
    if (hasBatch || one.mark === expected.mark) furthest = one
  }
  return furthest
}

/**
 * Finds the position of a source that was renamed after the backup from which this queue is restored.
 * Its sender has confirmed more than any position here, and checks the mark before it goes back.
 */
function findRestored(
  positions: ReadonlyMap<string, StoredPosition>,
  key: string,
  request: ImportRequest,
): StoredPosition | undefined {
  if (positions.has(key) || request.expected.next === 0) return undefined
  return listFormerSources(positions, request).toSorted((a, b) => b.next - a.next)[0]
}

/** The imports of a topic of the same name into the same local topic, under other names of sites. */
function listFormerSources(
  positions: ReadonlyMap<string, StoredPosition>,
  { topic, source }: ImportRequest,
): StoredPosition[] {
  const [key, suffix] = [importKeyOf(source), source.slice(source.indexOf('/'))]
  return [...positions.values()].filter(
    (one) => one.topic === topic && one.key !== key && one.key.endsWith(suffix),
  )
}

/** An imported id ends with `@SITE`. Returns the ids that the message has under each of `sites`. */
function listIds(id: string, sites: readonly string[]): string[] {
  const at = id.lastIndexOf('@')
  return at < 0 ? [id] : [id, ...sites.map((site) => `${id.slice(0, at)}@${site}`)]
}

function check(topic: Topic, message: Envelope): Envelope {
  checkImported(message)
  const { deliverAt, delayMs, xid, originTopic } = message
  if (message.topic === topic.name && deliverAt + delayMs === 0 && xid + originTopic === '')
    return message
  throw badOption(`an imported message must be an ordinary message of topic "${topic.name}"`)
}

/**
 * Finds the messages that are already stored, because the exporting queue has been restored or its
 * group replayed, or because they have come under another name of its site. A known id is not enough, because a new message may reuse it.
 */
async function findRepeats(
  { store, state }: Host,
  topic: Topic,
  request: ImportRequest,
): Promise<Set<TransferItem>> {
  const repeats = new Set<TransferItem>()
  if (request.items.length === 0) return repeats
  const sites = listFormerSources(state.positions, request).map(({ key }) =>
    key.slice(importKeyOf('').length, key.indexOf('/')),
  )
  for (const item of request.items) {
    const { message } = item
    if (message === undefined) continue
    for (const id of listIds(message.id, sites)) {
      const offset = state.recent.find(nameOf(topic, id))
      if (offset === undefined || offset < 0) continue
      await store.durable()
      const [stored] = await store.messagesAt(topic, [offset])
      if (stored instanceof Error || stored?.id !== id) continue
      if (stored.bornAt === message.bornAt && Buffer.compare(stored.body, message.body) === 0)
        repeats.add(item)
    }
  }
  return repeats
}
