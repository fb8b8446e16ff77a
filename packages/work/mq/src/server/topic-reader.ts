/**
 * Reads a topic by offset, without a lease and without a group. Such a read holds no retention, and
 * returns only what is on disk, so that an offset names the same message for ever.
 */
import type { Entry } from '../core/entry.ts'
import type { Topic } from '../core/topic.ts'
import { entryAt, findInQueue, type Page } from '../core/topic-index.ts'
import type { Envelope } from '../protocol/message.ts'
import type { MessageCache } from './message-cache.ts'
import { BufferedRecord, ReadBuffers } from './read-buffers.ts'
import { isLost, type Store } from './store.ts'

export interface ReadRequest {
  /** The first offset to look at. */
  readonly offset: number
  readonly maxCount: number
  /** Default: the limit of a receive. A result may always contain one message. */
  readonly maxBytes?: number | undefined
  /** Default: all queues. */
  readonly queue?: number | undefined
  /** Selects messages before their bodies are read. Default: all. */
  readonly accepts?: ((entry: Entry, offset: number) => boolean) | undefined
  readonly cache?: MessageCache | undefined
}

export interface ReadItem {
  readonly offset: number
  readonly entry: Entry
  /** An error if the message is damaged. */
  readonly message: Envelope | Error
}

export interface ReadResult {
  readonly items: readonly ReadItem[]
  /** Where the next read starts. It may be below `end` although there are no items. */
  readonly next: number
  /** The end of the topic when the read began. */
  readonly end: number
  /** Whether a message was not in the cache. */
  readonly isFromDisk: boolean
}

/** The most pages that one read looks at, because a filter may skip millions of messages. */
const maxScannedPages = 32

/** The offset of the first message that may still be stored. */
export function firstOffsetOf(topic: Topic): number {
  return topic.pageFrom(0)?.offset ?? topic.end
}

/** The offset of the first stored message from the time `at` on, or else the topic's end. */
export async function offsetAtTime(store: Store, topic: Topic, at: number): Promise<number> {
  // No binary search: timestamps need not increase, because the clock may be set back.
  for (const page of topic.pages.values().filter(({ newestAt }) => newestAt >= at)) {
    const loadedPage = await store.peek(page)
    for (let offset = page.offset; loadedPage && offset < topic.endOf(page); offset++) {
      const entry = entryAt(loadedPage, offset)
      if (entry.at >= at && entry.segment >= store.state.firstSegment) return offset
    }
  }
  return topic.end
}

/** Omits messages that retention has removed. Rejects after a disk error, or for a damaged page. */
export async function readTopic(
  store: Store,
  topic: Topic,
  request: ReadRequest,
): Promise<ReadResult> {
  const { end } = topic
  const maxBytes = Math.min(request.maxBytes ?? Infinity, store.limits.maxReceiveBytes)
  const scan = new Scan(store, topic, request, maxBytes)
  if (!store.isDurable) await store.durable()
  const { firstSegment } = store.state
  if (!scan.addLoaded(maxScannedPages)) await scan.load(maxScannedPages)
  const { offsets, entries, next } = scan
  const messages: (Envelope | Error | undefined)[] = []
  for (const offset of offsets) messages.push(request.cache?.take(topic, offset))
  const isFromDisk = messages.includes(undefined)
  if (isFromDisk) await readMissing(store, entries, messages)
  const items: ReadItem[] = []
  for (let i = 0; i < offsets.length; i++) {
    const message = messages[i]!
    if (message instanceof Error) {
      // Retention may have moved or removed the message after its page was read.
      if (firstSegment !== store.state.firstSegment) return readTopic(store, topic, request)
      if (!isLost(message)) throw message
    }
    items.push({ offset: offsets[i]!, entry: entries[i]!, message })
  }
  return { items, next, end, isFromDisk }
}

/**
 * Reads messages into a cache, and returns where the next read starts. It leaves out those that
 * cannot be read, so that the read which needs them reports the error.
 */
export async function cacheTopic(
  store: Store,
  topic: Topic,
  request: ReadRequest & { readonly cache: MessageCache; readonly maxBytes: number },
): Promise<number> {
  const scan = new Scan(store, topic, request, request.maxBytes)
  if (!store.isDurable) await store.durable()
  await scan.load(maxScannedPages)
  const buffers = new ReadBuffers(request.cache.freeBuffers, scan.entries.length)
  const records = await store.readRecords(scan.entries, buffers.allocate)
  for (let i = 0; i < records.length; i++) {
    const record = records[i]
    if (record !== undefined)
      request.cache.add(topic, scan.offsets[i]!, new BufferedRecord(record, buffers), record.length)
  }
  return scan.next
}

/** Fills the gaps in `messages`, which has one place for each entry. */
async function readMissing(
  store: Store,
  entries: readonly Entry[],
  messages: (Envelope | Error | undefined)[],
): Promise<void> {
  const contents = await store.read(entries.filter((_, i) => messages[i] === undefined))
  let position = 0
  for (let i = 0; i < messages.length; i++) {
    if (messages[i] !== undefined) continue
    const content = contents[position++]!
    messages[i] = content instanceof Error ? content : content.message
  }
}

/** Collects the entries that a request asks for. */
class Scan {
  readonly offsets: number[] = []
  readonly entries: Entry[] = []
  next: number
  readonly #topic: Topic
  readonly #request: ReadRequest
  readonly #end: number
  readonly #store: Store
  #remainingBytes: number
  #pageCount = 0

  constructor(store: Store, topic: Topic, request: ReadRequest, maxBytes: number) {
    this.#store = store
    this.#topic = topic
    this.#request = request
    this.#end = topic.end
    this.next = request.offset
    this.#remainingBytes = maxBytes
  }

  /** Returns false if it has stopped at a page that is not in memory. */
  addLoaded(maxPages: number): boolean {
    while (this.#pageCount < maxPages && !this.#isComplete) {
      const page = this.#topic.pageFrom(this.next)
      if (page === undefined || page.offset >= this.#end) this.next = this.#end
      else if (page.entries === undefined) return false
      else this.#add(page)
    }
    return true
  }

  async load(maxPages: number): Promise<void> {
    while (!this.addLoaded(maxPages)) {
      const page = this.#topic.pageFrom(this.next)!
      await this.#store.withPage(page, () => this.#add(page))
    }
  }

  get #isComplete(): boolean {
    if (this.next >= this.#end) return true
    const { length } = this.offsets
    return length >= this.#request.maxCount || (this.#remainingBytes <= 0 && length > 0)
  }

  #add(page: Page): void {
    const { queue, accepts } = this.#request
    const pageEnd = Math.min(this.#topic.endOf(page), this.#end)
    this.#pageCount++
    for (this.next = Math.max(this.next, page.offset); this.next < pageEnd; this.next++) {
      if (this.#isComplete) return
      if (queue !== undefined) this.next = findInQueue(this.#topic, page, queue, this.next, pageEnd)
      if (this.next === pageEnd) return
      const entry = entryAt(page, this.next)
      if (entry.segment < this.#store.state.firstSegment) continue
      if (accepts !== undefined && !accepts(entry, this.next)) continue
      this.#remainingBytes -= entry.sizeBytes
      if (this.#remainingBytes < 0 && this.offsets.length > 0) return
      this.offsets.push(this.next)
      this.entries.push(entry)
    }
  }
}
