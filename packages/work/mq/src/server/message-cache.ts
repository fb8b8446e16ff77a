/**
 * Messages that a pull is likely to ask for soon: those that were just stored, and those that were
 * read ahead. A trip to the disk costs more than all other work for a small pull.
 */
import type { Topic } from '../core/topic.ts'
import type { Envelope } from '../protocol/message.ts'

interface Cached {
  readonly message: Envelope
  readonly sizeBytes: number
  /** Whether it was read ahead for one reader. A new message stays for all groups. */
  readonly isForOne: boolean
}

/** The cache holds two generations, and drops the older one when the newer is full. */
const maxGenerationBytes = 8 * 2 ** 20
/** The memory of a decoded message beyond the size of its record. */
const overheadBytes = 512

export class MessageCache {
  #newer = new Map<Topic, Map<number, Cached>>()
  #older = new Map<Topic, Map<number, Cached>>()
  #newerBytes = 0

  add(topic: Topic, offset: number, cached: Cached): void {
    if (this.#newerBytes >= maxGenerationBytes) this.age()
    let messages = this.#newer.get(topic)
    if (messages === undefined) this.#newer.set(topic, (messages = new Map()))
    messages.set(offset, cached)
    this.#newerBytes += cached.sizeBytes + overheadBytes
  }

  take(topic: Topic, offset: number): Envelope | undefined {
    const messages = this.#newer.get(topic)
    const cached = messages?.get(offset)
    if (cached === undefined) return this.#older.get(topic)?.get(offset)?.message
    if (cached.isForOne) {
      messages!.delete(offset)
      this.#newerBytes -= cached.sizeBytes + overheadBytes
    }
    return cached.message
  }

  /** Drops the older generation. Call it now and then, so that an idle cache becomes empty. */
  age(): void {
    this.#older = this.#newer
    this.#newer = new Map()
    this.#newerBytes = 0
  }
}
