/**
 * Messages that a pull is likely to ask for soon: those that were just stored, and those that were
 * read ahead. A trip to the disk costs more than all other work for a small pull.
 */
import { ByteReader } from '@settee/wire/internal'
import { decodeRecord, type Content } from '../core/records.ts'
import type { Topic } from '../core/topic.ts'
import type { Envelope } from '../protocol/message.ts'
import { BufferedRecord } from './read-buffers.ts'

/**
 * A new message stays for all groups. A record was read ahead for one reader, and is decoded only
 * when that reader takes it, so that the garbage collector does not have to move its fields.
 */
type Cached = Envelope | BufferedRecord
/** The messages of consecutive offsets. */
type Block = (Cached | undefined)[]

/** The cache holds two generations, and drops the older one when the newer is full. */
const maxGenerationBytes = 8 * 2 ** 20
/** The memory of a message beyond the size of its record. */
const overheadBytes = 512
const blockLength = 64
const emptyBlock: Block = Array.from({ length: blockLength }, () => undefined)

export class MessageCache {
  readonly freeBuffers: Buffer[] = []
  #newer = new Generation()
  #older = new Generation()

  add(topic: Topic, offset: number, cached: Cached, sizeBytes: number): void {
    if (this.#newer.sizeBytes >= maxGenerationBytes) this.age()
    this.#newer.open(topic, offset)[offset % blockLength] = cached
    this.#newer.sizeBytes += sizeBytes + overheadBytes
  }

  take(topic: Topic, offset: number): Envelope | undefined {
    const cached = this.#take(topic, offset)
    if (!(cached instanceof BufferedRecord)) return cached
    const message = decodeMessage(Buffer.from(cached.bytes))
    cached.release()
    return message
  }

  /** Returns a record that was read ahead, and leaves it in the cache. */
  findRecord(topic: Topic, offset: number): BufferedRecord | undefined {
    const cached = this.#newer.get(topic, offset) ?? this.#older.get(topic, offset)
    return cached instanceof BufferedRecord ? cached : undefined
  }

  /** The caller then holds the record that it has found. */
  removeRecord(topic: Topic, offset: number): void {
    this.#take(topic, offset)
  }

  /** Drops the older generation. Call it now and then, so that an idle cache becomes empty. */
  age(): void {
    this.#older = this.#newer
    this.#newer = new Generation()
    this.freeBuffers.length = 0
  }

  #take(topic: Topic, offset: number): Cached | undefined {
    return this.#newer.take(topic, offset) ?? this.#older.take(topic, offset)
  }
}

class Generation {
  sizeBytes = 0
  readonly #blocks = new Map<Topic, Map<number, Block>>()
  /** Most calls are for the block of the previous one. */
  #last: { topic: Topic; index: number; block: Block } | undefined

  open(topic: Topic, offset: number): Block {
    const found = this.#find(topic, offset)
    if (found !== undefined) return found
    const block = emptyBlock.slice()
    const blocks = this.#blocks.get(topic) ?? new Map<number, Block>()
    this.#blocks.set(topic, blocks.set(Math.floor(offset / blockLength), block))
    this.sizeBytes += 8 * blockLength
    return block
  }

  get(topic: Topic, offset: number): Cached | undefined {
    return this.#find(topic, offset)?.[offset % blockLength]
  }

  take(topic: Topic, offset: number): Cached | undefined {
    const block = this.#find(topic, offset)
    const cached = block?.[offset % blockLength]
    if (cached instanceof BufferedRecord) {
      block![offset % blockLength] = undefined
      this.sizeBytes -= cached.bytes.length + overheadBytes
    }
    return cached
  }

  #find(topic: Topic, offset: number): Block | undefined {
    const index = Math.floor(offset / blockLength)
    if (this.#last?.index === index && this.#last.topic === topic) return this.#last.block
    const block = this.#blocks.get(topic)?.get(index)
    if (block !== undefined) this.#last = { topic, index, block }
    return block
  }
}

/** @param bytes a `message` or `copy` record. */
export function decodeMessage(bytes: Uint8Array): Envelope {
  return (decodeRecord(new ByteReader(bytes)).content as Content<'message'>).message
}
