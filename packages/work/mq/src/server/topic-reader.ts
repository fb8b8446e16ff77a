/**
 * Reads a topic by offset, without a lease and without a group. Such a read holds no retention, and
 * returns only what is on disk, so that an offset names the same message for ever.
 */
import type { Entry } from '../core/entry.ts'
import type { Topic } from '../core/topic.ts'
import { entryAt, queueAt, type Page } from '../core/topic-index.ts'
import type { Envelope } from '../protocol/message.ts'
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
  const scan = new Scan(store, request, end)
  await store.durable()
  const { firstSegment } = store.state
  for (let count = 0; count < maxScannedPages && !scan.isComplete; count++) {
    const page = topic.pageFrom(scan.next)
    if (page === undefined || page.offset >= end) scan.next = end
    else if (page.entries !== undefined) scan.add(topic, page)
    else await store.withPage(page, () => scan.add(topic, page))
  }
  const contents = scan.entries.length === 0 ? [] : await store.read(scan.entries)
  const items: ReadItem[] = []
  for (const [i, content] of contents.entries()) {
    if (content instanceof Error) {
      // Retention may have moved or removed the message after its page was read.
      if (firstSegment !== store.state.firstSegment) return readTopic(store, topic, request)
      if (!isLost(content)) throw content
    }
    const message = content instanceof Error ? content : content.message
    items.push({ offset: scan.offsets[i]!, entry: scan.entries[i]!, message })
  }
  return { items, next: scan.next, end }
}

/** Collects the entries that a request asks for. */
class Scan {
  readonly offsets: number[] = []
  readonly entries: Entry[] = []
  next: number
  readonly #store: Store
  readonly #request: ReadRequest
  readonly #end: number
  #remainingBytes: number

  constructor(store: Store, request: ReadRequest, end: number) {
    this.#store = store
    this.#request = request
    this.#end = end
    this.next = request.offset
    this.#remainingBytes = Math.min(request.maxBytes ?? Infinity, store.limits.maxReceiveBytes)
  }

  get isComplete(): boolean {
    if (this.next >= this.#end) return true
    const { length } = this.offsets
    return length >= this.#request.maxCount || (this.#remainingBytes <= 0 && length > 0)
  }

  add(topic: Topic, page: Page): void {
    const { queue, accepts } = this.#request
    const pageEnd = topic.endOf(page)
    for (this.next = Math.max(this.next, page.offset); this.next < pageEnd; this.next++) {
      if (this.isComplete) return
      if (queue !== undefined && queueAt(page, this.next) !== queue) continue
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
