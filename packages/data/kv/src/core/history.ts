/** The recent changes of a range, from which watches are served. */
import { countBefore } from '@settee/kit/internal'
import type { Interval } from '../protocol/keys.ts'
import { sizeOf, type Item, type ReplyOf } from '../protocol/messages.ts'

/** A reply ends with the transaction that exceeds this size. */
const replyBytes = 256 * 1024

export class History {
  /** All events after this revision are present. */
  oldestRevision = 0
  /** The size of all events that this object has been given. It is not replicated. */
  addedBytes = 0
  /** Called with each new event. It must not change the state. */
  onAdd: ((event: Item) => void) | undefined
  #events: (Item | undefined)[] = []
  #head = 0
  #sizeBytes = 0

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  add(event: Item): void {
    this.#events.push(event)
    this.#sizeBytes += sizeOf(event)
    this.addedBytes += sizeOf(event)
    this.onAdd?.(event)
  }

  /** Drops the oldest transactions, but never the one at `revision`. */
  trim(maxBytes: number, revision: number): void {
    for (; this.#head < this.#events.length; this.#head++) {
      const event = this.#events[this.#head]!
      const isStart = event.modifyRevision > this.oldestRevision
      if (isStart && (this.#sizeBytes <= maxBytes || event.modifyRevision === revision)) break
      this.oldestRevision = event.modifyRevision
      this.#sizeBytes -= sizeOf(event)
      this.#events[this.#head] = undefined
    }
    if (this.#head * 2 <= this.#events.length) return
    this.#events = this.#events.slice(this.#head)
    this.#head = 0
  }

  /** The revision with which the newest quarter of the history starts. */
  findRecentRevision(): number {
    const count = this.#events.length - this.#head
    return this.#events[this.#head + Math.floor(count * 0.75)]?.modifyRevision ?? 0
  }

  listAfter(revision: number): Item[] {
    return this.#events.slice(this.#findAfter(revision)) as Item[]
  }

  /** Do not change the history meanwhile. */
  *iterateAfter(revision: number): Generator<Item> {
    for (let at = this.#findAfter(revision); at < this.#events.length; at++) yield this.#events[at]!
  }

  /** Selects from the events after `after`, up to the range's current `revision`. */
  read({ start, end }: Interval, after: number, revision: number): ReplyOf<'events'> {
    const events: Item[] = []
    let sizeBytes = 0
    for (let at = this.#findAfter(after); at < this.#events.length; at++) {
      const event = this.#events[at]!
      if (sizeBytes > replyBytes && event.modifyRevision > events.at(-1)!.modifyRevision) {
        return { type: 'events', revision: event.modifyRevision - 1, events }
      }
      if (event.key < start || event.key >= end) continue
      events.push(event)
      sizeBytes += sizeOf(event)
    }
    return { type: 'events', revision, events }
  }

  #findAfter(revision: number): number {
    return countBefore(this.#events, (event) => (event?.modifyRevision ?? 0) <= revision)
  }
}
