/**
 * The messages of a topic by offset, as pages of index entries. A full page is written to the log
 * like a message, so memory holds only a few numbers for every 256 messages.
 *
 *     page 7 ─► in the log     page 8 ─► in the log, and cached     page 9: being filled
 */
import type { RecordPlace } from '@settee/journal/internal'
import { entryBytes, readEntry, readQueue, readSummary, weightOf, writeEntry } from './entry.ts'
import type { Entry, EntrySummary } from './entry.ts'
import { QueueLayout } from './queue-layout.ts'

export interface Page {
  /** The offset of the first entry. */
  readonly offset: number
  /** Undefined while the entries are only in the log. */
  entries: DataView | undefined
  /** Undefined until the page is full and written. */
  place: RecordPlace | undefined
  /** The range of segments that contains the page's messages. */
  oldestSegment: number
  newestSegment: number
  newestAt: number
  weightBytes: number
}

export class TopicIndex {
  readonly id: number
  readonly name: string
  readonly pageLength: number
  /** By offset, ascending. Pages without any retained message are removed. */
  readonly pages = new Map<number, Page>()
  readonly queues: QueueLayout = new QueueLayout()
  /** Offset of the next message. */
  end = 0
  /** The bytes of all messages ever published. */
  totalBytes = 0
  delayedCount = 0
  /** The bytes of the topic's delayed and half messages. */
  heldBytes = 0

  constructor(id: number, name: string, pageLength: number) {
    this.id = id
    this.name = name
    this.pageLength = pageLength
  }

  /** Returns the page that received the entry. */
  append(entry: Entry): Page {
    const offset = this.end++
    const page = this.pageOf(offset) ?? this.#openPage(offset)
    // A message from another site may name a queue that this topic does not have.
    const { chosenQueue = 0 } = entry
    const { count } = this.queues
    const placed = chosenQueue < count ? entry : { ...entry, chosenQueue: chosenQueue % count }
    writeEntry(page.entries!, (offset - page.offset) * entryBytes, placed)
    page.oldestSegment = Math.min(page.oldestSegment, entry.segment)
    page.newestSegment = Math.max(page.newestSegment, entry.segment)
    page.newestAt = Math.max(page.newestAt, entry.at)
    page.weightBytes += weightOf(entry)
    this.totalBytes += entry.sizeBytes
    return page
  }

  /** Whether it has never had a message. */
  get isUnused(): boolean {
    return this.end + this.heldBytes === 0
  }

  mayResize(queueCount: number): boolean {
    return queueCount >= this.queues.count || this.isUnused
  }

  pageOf(offset: number): Page | undefined {
    return this.pages.get(offset - (offset % this.pageLength))
  }

  /** The page that contains `offset`, or else the next retained page. */
  pageFrom(offset: number): Page | undefined {
    if (offset >= this.end) return undefined
    return this.pageOf(offset) ?? this.pages.values().find((page) => page.offset > offset)
  }

  /** The offset after the last entry of `page`. */
  endOf(page: Page): number {
    return Math.min(page.offset + this.pageLength, this.end)
  }

  isFull(page: Page): boolean {
    return page.offset + this.pageLength <= this.end
  }

  #openPage(offset: number): Page {
    const page: Page = {
      offset,
      entries: new DataView(new ArrayBuffer(this.pageLength * entryBytes)),
      place: undefined,
      oldestSegment: Infinity,
      newestSegment: 0,
      newestAt: 0,
      weightBytes: 0,
    }
    this.pages.set(offset, page)
    return page
  }
}

/** The page's entries must be in memory. */
export function entryAt(page: Page, offset: number): Entry {
  return readEntry(page.entries!, (offset - page.offset) * entryBytes)
}

/** The page's entries must be in memory. */
export function summaryAt(page: Page, offset: number): EntrySummary {
  return readSummary(page.entries!, (offset - page.offset) * entryBytes)
}

/** The page's entries must be in memory. */
export function queueAt(topic: TopicIndex, page: Page, offset: number): number {
  return readQueue(page.entries!, (offset - page.offset) * entryBytes, offset, topic.queues)
}

/** The first offset of `queue` from `from` on, or else `end`. Both must lie on the page. */
export function findInQueue(
  topic: TopicIndex,
  page: Page,
  queue: number,
  from: number,
  end: number,
): number {
  let offset = from
  while (offset < end && queueAt(topic, page, offset) !== queue) offset++
  return offset
}
