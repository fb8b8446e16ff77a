/**
 * Updates the state by removing the messages whose bytes are lost. It uses only record kinds that
 * every release can read. Reports each lost message and the groups that had not finished it.
 */
import type { RecordPlace } from '@settee/journal/internal'
import { ByteReader } from '@settee/wire/internal'
import type { LostMessage } from '../api.ts'
import { bytesOf, copyToView, entryBytes, entryOf, missingPlace, readEntry } from '../core/entry.ts'
import { writeEntry, writePlace, type Entry } from '../core/entry.ts'
import { decodeRecord, type Content, type LogRecord } from '../core/records.ts'
import type { Topic } from '../core/topic.ts'
import type { Page } from '../core/topic-index.ts'
import { mqMessages } from '../message-catalog.ts'
import type { Store } from './store.ts'

/** Bytes of a segment that no longer hold their records. */
export interface Hole {
  readonly segment: number
  readonly start: number
  readonly end: number
  /** The damaged bytes of the first record. */
  readonly remains: Uint8Array
}

const lostReason = mqMessages.format('mq.quarantined')

/** Tries to decode a damaged record. No checksum confirms the result. */
export function decodeDamagedRecord(remains: Uint8Array): LogRecord | undefined {
  try {
    const reader = new ByteReader(remains)
    const record = decodeRecord(reader)
    return reader.remaining === 0 ? record : undefined
  } catch {
    return undefined
  }
}

export class Losses {
  readonly lost: LostMessage[] = []
  readonly #store: Store
  readonly #holes: readonly Hole[]
  readonly #isDryRun: boolean

  /** @param holes need not cover segments before the first, which are already removed. */
  constructor(store: Store, holes: readonly Hole[], isDryRun: boolean) {
    this.#store = store
    this.#holes = holes
    this.#isDryRun = isDryRun
  }

  async remove(): Promise<LostMessage[]> {
    const { state } = this.#store
    // Handle delayed and half messages first. If one of these messages is published in the
    // meantime, it is then still found in its topic's pages.
    this.#removeUnpublished()
    const segments = [...new Set(this.#holes.map(({ segment }) => segment))]
    for (const topic of state.topics.values()) {
      for (const page of topic.pages.values()) {
        const isInPageRange = (one: number) =>
          page.oldestSegment <= one && one <= page.newestSegment
        if (segments.some(isInPageRange) || this.#holeAt(page.place))
          await this.#removeFromPage(topic, page)
      }
    }
    await this.#store.durable()
    return this.lost
  }

  #holeAt(place: RecordPlace | undefined): Hole | undefined {
    if (place === undefined) return undefined
    const { position } = place
    return this.#holes.find(
      ({ segment, start, end }) => segment === place.segment && start <= position && position < end,
    )
  }

  #removeUnpublished(): void {
    const { delayed, halves, topicsById } = this.#store.state
    for (const segment of new Set(this.#holes.map((hole) => hole.segment))) {
      for (const row of delayed.rowsIn(segment)) {
        const entry = delayed.entryAt(row)!
        if (!this.#holeAt(entry)) continue
        this.#recordLoss(topicsById.get(delayed.topicIdAt(row))!, entry, { state: 'delayed' })
        if (!this.#isDryRun) this.#store.append('recalled', { row, id: '' })
      }
    }
    for (const [name, { topic, entry, id }] of halves) {
      if (!this.#holeAt(entry)) continue
      this.#recordLoss(topic, entry, { state: 'half', id })
      if (!this.#isDryRun) this.#store.append('halfEnded', { name, isCommit: false })
    }
  }

  async #removeFromPage(topic: Topic, page: Page): Promise<void> {
    const store = this.#store
    const { place } = page
    const hole = this.#holeAt(place)
    const salvagedEntries =
      hole && page.entries === undefined && (await this.#salvage(topic, page, hole))
    const remove = (entries: DataView): void => {
      if (!store.state.topicsById.has(topic.id) || !topic.pages.has(page.offset)) return
      const view = copyToView(bytesOf(entries, (topic.endOf(page) - page.offset) * entryBytes))
      const offsets = []
      for (let at = 0; at < view.byteLength; at += entryBytes) {
        const [entry, offset] = [readEntry(view, at), page.offset + at / entryBytes]
        if (!this.#holeAt(entry) && !(salvagedEntries && entry.segment === 0)) continue
        const groups = groupsWaitingFor(topic, offset, entry)
        if (groups.length > 0 || entry.segment > 0) {
          this.#recordLoss(topic, entry, { state: 'stored', offset, groups })
        }
        writePlace(view, at, missingPlace)
        offsets.push(offset)
      }
      if (this.#isDryRun || (offsets.length === 0 && hole === undefined)) return
      store.append('page', { topicId: topic.id, offset: page.offset, entries: bytesOf(view) })
      for (const offset of offsets) endTasks(store, topic, offset)
    }
    if (salvagedEntries) remove(page.entries ?? salvagedEntries)
    else await store.withPage(page, () => remove(page.entries!))
  }

  /**
   * Recovers those entries of a damaged page that match the messages they point to. All other
   * entries are filled with zeros.
   */
  async #salvage(topic: Topic, page: Page, { start, remains }: Hole): Promise<DataView> {
    const sizeBytes = topic.pageLength * entryBytes
    const view = copyToView(new Uint8Array(0), sizeBytes)
    const end = page.place!.sizeBytes
    // The entries are the last field of the record.
    if (start !== page.place!.position || end > remains.length) return view
    const damagedEntries = copyToView(remains.subarray(end - sizeBytes, end))
    for (let at = 0; at < sizeBytes; at += entryBytes) {
      const entry = readEntry(damagedEntries, at)
      const isInRange = page.oldestSegment <= entry.segment && entry.segment <= page.newestSegment
      if (!isInRange || entry.position + entry.sizeBytes > 2 * this.#store.limits.segmentBytes)
        continue
      const [content] = await this.#store.read([entry])
      if (content instanceof Error || content!.message?.topic !== topic.name) continue
      const publishedAt =
        entry.at >= 0 && entry.at <= page.newestAt ? Math.floor(entry.at) : page.newestAt
      writeEntry(view, at, entryOf(content!.message, entry, publishedAt))
    }
    return view
  }

  #recordLoss(
    topic: Topic,
    entry: Entry,
    knownFields: Pick<LostMessage, 'state'> & Partial<LostMessage>,
  ): void {
    const hole = this.#holeAt(entry)
    const record = hole?.start === entry.position ? decodeDamagedRecord(hole.remains) : undefined
    const { message } = (record?.content ?? {}) as Partial<Content<'message'>>
    const decodedFields = { id: message?.id ?? '', keys: [...(message?.keys ?? [])] }
    this.lost.push({
      topic: topic.name,
      offset: null,
      at: entry.at,
      groups: [],
      ...decodedFields,
      ...knownFields,
    })
  }
}

function groupsWaitingFor(topic: Topic, offset: number, entry: Entry): string[] {
  const { segment, tag, order, chosenQueue } = entry
  const queue = topic.queues.select(order, chosenQueue, offset)
  return [...topic.subscriptions.values()]
    .filter(
      (one) =>
        one.taskAt(offset) ??
        (segment === 0
          ? offset >= one.cursor
          : offset >= one.finishedEndOf(queue) && one.takes(tag)),
    )
    .map(({ group }) => group)
}

/**
 * Ends the tasks of a lost message. A task that is blocked by its order key becomes a dead letter
 * when it is unblocked.
 */
function endTasks(store: Store, topic: Topic, offset: number): void {
  for (const subscription of topic.subscriptions.values()) {
    const { id } = subscription
    const phase = subscription.taskAt(offset)?.phase
    // A consumer that holds the message read it before the damage, and will still report an
    // outcome.
    if (phase === undefined || phase === 'blocked' || phase === 'leased') continue
    if (phase !== 'dead') {
      store.append('settled', { id, offset, kind: 'dead', afterMs: 0, reason: lostReason })
    }
    store.append('deadEnded', { id, offsets: [offset], how: 'discarded' })
  }
}
