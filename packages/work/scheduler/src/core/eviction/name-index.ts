/**
 * Finds the stub of a durable firing by its call name. The index is derived from the pages, and is
 * rebuilt when a snapshot is read. It consists of 256 hash tables with linear probing, so that
 * growing one of them takes little time. A slot is two words: a part of the hash, and a page number.
 */
import { hash32 } from '@settee/kit/internal'
import type { NameHash, StubOf, StubPage } from './stub-page.ts'

const shardMask = 255
const minSlotCount = 4

export function hashCallName(name: string): NameHash {
  return [hash32(name, 11), hash32(name, 12), hash32(name, 13)]
}

class Shard {
  slots = new Int32Array(2 * minSlotCount)
  #count = 0

  get mask(): number {
    return this.slots.length / 2 - 1
  }

  add(tag: number, pageNumber: number): void {
    if (8 * ++this.#count > 3 * this.slots.length) this.#resize(2 * this.slots.length)
    this.#place(tag, pageNumber)
  }

  remove(tag: number, pageNumber: number): void {
    const { slots, mask } = this
    let hole = tag & mask
    while (slots[2 * hole] !== tag || slots[2 * hole + 1] !== pageNumber) hole = (hole + 1) & mask
    // Move back each later entry that a lookup would no longer reach.
    for (let slot = (hole + 1) & mask; slots[2 * slot + 1] !== 0; slot = (slot + 1) & mask) {
      if (((slot - slots[2 * slot]!) & mask) < ((slot - hole) & mask)) continue
      slots.copyWithin(2 * hole, 2 * slot, 2 * slot + 2)
      hole = slot
    }
    slots[2 * hole + 1] = 0
    if (16 * --this.#count < slots.length && mask >= minSlotCount) this.#resize(slots.length / 2)
  }

  #place(tag: number, pageNumber: number): void {
    const { slots, mask } = this
    let slot = tag & mask
    while (slots[2 * slot + 1] !== 0) slot = (slot + 1) & mask
    slots[2 * slot] = tag
    slots[2 * slot + 1] = pageNumber
  }

  #resize(wordCount: number): void {
    const { slots } = this
    this.slots = new Int32Array(wordCount)
    for (let i = 0; i < slots.length; i += 2)
      if (slots[i + 1] !== 0) this.#place(slots[i]!, slots[i + 1]!)
  }
}

export class NameIndex<Job extends { readonly name: string }> {
  readonly #shards: (Shard | undefined)[] = []
  /** By number. The number 0 marks an empty slot. */
  readonly #pages: (StubPage<Job> | undefined)[] = [undefined]
  readonly #freeNumbers: number[] = []

  find(hash: NameHash, job?: string): StubOf<Job> | undefined {
    const shard = this.#shards[hash[0] & shardMask]
    if (shard === undefined) return undefined
    const { slots, mask } = shard
    for (let slot = hash[1] & mask; slots[2 * slot + 1] !== 0; slot = (slot + 1) & mask) {
      if (slots[2 * slot] !== hash[1]) continue
      const stub = this.#pages[slots[2 * slot + 1]!]!.findByHash(hash)
      if (stub !== undefined && (job === undefined || stub.job.name === job)) return stub
    }
    return undefined
  }

  /** Adds the stubs of the page from the index `from` up to `to`. */
  add(page: StubPage<Job>, from: number, to: number): void {
    if (page.number === 0) {
      page.number = this.#freeNumbers.pop() ?? this.#pages.length
      this.#pages[page.number] = page
    }
    for (let i = from; i < to; i++) {
      const shard = (this.#shards[page.hashWordAt(i, 0) & shardMask] ??= new Shard())
      shard.add(page.hashWordAt(i, 1), page.number)
    }
  }

  /** Call this before those stubs leave the page. */
  remove(page: StubPage<Job>, from: number, to: number): void {
    for (let i = from; i < to; i++)
      this.#shards[page.hashWordAt(i, 0) & shardMask]!.remove(page.hashWordAt(i, 1), page.number)
    if (to - from < page.length) return
    this.#pages[page.number] = undefined
    this.#freeNumbers.push(page.number)
    page.number = 0
  }
}
