/**
 * Replays a log in which fillers have replaced lost records. Later records refer to messages by
 * offset and to groups by number, so they are valid only if the effect of every lost record is
 * known.
 *
 * - `exact`: the damaged bytes still decode as a message, which keeps its offset. Later records are
 *   checked against the result. Otherwise throws {@link UncertainError}.
 * - `cautious`: after the first filler, only messages and their commits, rollbacks and recalls are
 *   applied. No other message is lost, but groups receive again what they had finished since then.
 */
import type { RecordPlace } from '@settee/journal/internal'
import { isFiller } from '@settee/journal/internal/damage'
import { ByteReader } from '@settee/wire/internal'
import { applyRecord } from '../core/apply.ts'
import { copyToView, entryBytes, readEntry } from '../core/entry.ts'
import { decodeRecord, type Content, type LogRecord, type RecordKind } from '../core/records.ts'
import { endOf, nameOf, type QueueState } from '../core/state.ts'
import type { Topic } from '../core/topic.ts'
import { entryAt } from '../core/topic-index.ts'
import { decodeDamagedRecord, Losses, type Hole } from './losses.ts'
import type { Store } from './store.ts'

export class UncertainError extends Error {}

export class SalvageReplay {
  /** The earliest possible write time of the first lost record; undefined until one is found. */
  lostAt: number | undefined
  /**
   * Groups that subscribed after the first lost record to a topic that cannot be identified for
   * certain.
   */
  readonly unsubscribed = new Set<string>()
  readonly #store: Store
  readonly #state: QueueState
  readonly #holes: readonly Hole[]
  readonly #isExact: boolean
  #lastAt = 0
  /** Topics up to this id were created before the first lost record. */
  #lastCertainTopicId = 0
  /**
   * The records that retention had copied, and the number of segment drops that were not replayed.
   */
  #copies: RecordPlace[] = []
  #dropCount = 0

  constructor(store: Store, holes: readonly Hole[], mode: 'exact' | 'cautious') {
    this.#store = store
    this.#state = store.state
    this.#holes = holes
    this.#isExact = mode === 'exact'
  }

  readonly replay = (bytes: Uint8Array): void => {
    const place = { ...this.#store.journal.last, sizeBytes: bytes.length }
    if (isFiller(bytes)) return this.#replayFiller(place)
    const record = decodeRecord(new ByteReader(bytes))
    this.#lastAt = record.at
    if (record.kind === 'copy') this.#copies.push(place)
    if (this.lostAt === undefined) {
      if (record.kind === 'segmentDropped') this.#copies = []
      return applyRecord(this.#state, record, place)
    }
    if (!this.#isExact) return this.#replayCautiously(record, place)
    try {
      if (!this.#matchesState(record)) throw new Error('it contradicts the state')
      applyRecord(this.#state, record, place)
    } catch (cause) {
      throw new UncertainError('a later record does not fit', { cause })
    }
  }

  /**
   * Call this after a cautious replay. The state then still points into segments that retention has
   * removed, so the messages that were copied out of them are stored again as new messages.
   */
  async restoreCopies(segmentExists: (segment: number) => boolean): Promise<void> {
    const [store, state] = [this.#store, this.#state]
    const droppedSegments = Array.from(
      { length: this.#dropCount },
      (_, i) => state.firstSegment + i,
    )
    const removedSegments = droppedSegments.slice(
      0,
      droppedSegments.findLastIndex((one) => !segmentExists(one)) + 1,
    )
    if (removedSegments.length === 0) return
    const holes = removedSegments.map((segment) => ({
      segment,
      start: 0,
      end: Infinity,
      remains: Buffer.of(),
    }))
    // Collect these before the removal below, which rolls back half messages.
    const messagesToRestore = new Map<string, { place: RecordPlace; isCommitted: boolean }>()
    for (const place of this.#copies) {
      const [content] = await store.read([place])
      if (content instanceof Error) continue
      const { topic, id, originTopic } = content!.message
      const name = nameOf(this.#topicOf(topic, place), id, originTopic)
      const outcomeFlag = state.recent.find(endOf(name))
      if (outcomeFlag !== 0) messagesToRestore.set(name, { place, isCommitted: outcomeFlag === 1 })
    }
    await new Losses(store, holes, false).remove()
    for (const [name, { place, isCommitted }] of messagesToRestore) {
      const [content] = await store.read([place])
      if (content instanceof Error || state.halves.has(name)) continue
      const { message, checkAfterMs } = content!
      store.append('message', { message, checkAfterMs: isCommitted ? 0 : checkAfterMs })
      await store.durable()
    }
    for (const _ of removedSegments) store.append('segmentDropped', {})
  }

  #replayFiller(place: RecordPlace): void {
    // If no record came before, use the time from the snapshot.
    this.#lastAt ||= this.#state.segmentTimes.at(-1) ?? 0
    if (this.lostAt === undefined)
      [this.lostAt, this.#lastCertainTopicId] = [this.#lastAt, this.#state.lastId]
    const hole = this.#holes.find(
      ({ segment, start }) => segment === place.segment && start === place.position,
    )
    const record =
      hole?.remains.length === place.sizeBytes ? decodeDamagedRecord(hole.remains) : undefined
    const content = record?.content as Content<'message'>
    if (record?.kind === 'message' && this.#state.topics.has(content.message.topic)) {
      return this.#apply('message', content, place)
    }
    if (this.#isExact && record?.kind !== 'tick') throw new UncertainError('a record is unreadable')
  }

  /** Whether the offsets in a record still refer to the same messages in the replayed state. */
  #matchesState({ kind, content }: LogRecord): boolean {
    const { subscriptions, topicsById } = this.#state
    const hasMessage = (topic: Topic, offset: number, sizeBytes: number): boolean => {
      const page = topic.pageOf(offset)
      return offset < topic.end && (!page?.entries || entryAt(page, offset).sizeBytes === sizeBytes)
    }
    if (kind === 'admitted' || kind === 'committed') {
      const { id, cursor, work } = content as Content<'admitted'>
      const { topic } = subscriptions.get(id)!
      return (
        cursor <= topic.end && work.every((one) => hasMessage(topic, one.offset, one.sizeBytes))
      )
    }
    if (kind !== 'page') return true
    const { topicId, offset, entries } = content as Content<'page'>
    const view = copyToView(entries)
    const topic = topicsById.get(topicId)!
    return Array.from({ length: entries.length / entryBytes }).every((_, i) => {
      const { segment, sizeBytes } = readEntry(view, i * entryBytes)
      // An interrupted repair may already have removed a lost message from its page.
      if (segment === 0 && this.#isLost(topic, offset + i)) return true
      return hasMessage(topic, offset + i, sizeBytes)
    })
  }

  #isLost(topic: Topic, offset: number): boolean {
    const page = topic.pageOf(offset)
    if (offset >= topic.end || !page?.entries) return false
    const { segment, position } = entryAt(page, offset)
    return this.#holes.some((hole) => hole.segment === segment && hole.start === position)
  }

  #replayCautiously({ kind, content, steadyMs }: LogRecord, place: RecordPlace): void {
    const state = this.#state
    state.steadyMs = steadyMs
    this.#apply('tick', {}, place)
    if (kind === 'segmentDropped') this.#dropCount++
    else if (kind === 'topicAdded') this.#topicOf((content as Content<'topicAdded'>).name, place)
    else if (kind === 'message') {
      this.#topicOf((content as Content<'message'>).message.topic, place)
      this.#apply(kind, content as Content<'message'>, place)
    } else if (kind === 'queuesSet') {
      const fields = content as Content<'queuesSet'>
      if (this.#topicOf(fields.topic, place).mayResize(fields.count))
        this.#apply(kind, fields, place)
    } else if (kind === 'subscribed') {
      const fields = content as Content<'subscribed'>
      if (fields.topicId <= this.#lastCertainTopicId) this.#apply(kind, fields, place)
      else this.unsubscribed.add(fields.group)
    } else if (kind === 'due') {
      const { attributes = [] } = content as Content<'due'>
      const certain = attributes.filter(({ id }) => id <= this.#lastCertainTopicId)
      this.#apply(kind, { rows: [], attributes: certain }, place)
    } else if (kind === 'halfEnded') {
      const fields = content as Content<'halfEnded'>
      if (state.halves.has(fields.name)) this.#apply(kind, fields, place)
    } else if (kind === 'recalled') this.#recall(content as Content<'recalled'>, place)
  }

  /** Row numbers have shifted, so the message is found by its id. */
  #recall({ row, id }: Content<'recalled'>, place: RecordPlace): void {
    const { topics, recent, delayed } = this.#state
    const rows = [...topics.values()].flatMap((topic) => {
      const candidateRows = [row, -1 - (recent.find(nameOf(topic, id)) ?? 0)]
      return candidateRows.find((one) => delayed.holds(one, topic.id, id)) ?? []
    })
    if (rows.length === 1) this.#apply('recalled', { row: rows[0]!, id }, place)
  }

  #topicOf(name: string, place: RecordPlace): Topic {
    if (!this.#state.topics.has(name)) this.#apply('topicAdded', { name }, place)
    return this.#state.topics.get(name)!
  }

  #apply<Kind extends RecordKind>(kind: Kind, content: Content<Kind>, place: RecordPlace): void {
    const { steadyMs } = this.#state
    applyRecord(this.#state, { kind, content, at: this.#lastAt, steadyMs }, place)
  }
}
