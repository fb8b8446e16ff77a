/** The records that this node has seen end, and that the table may still lack. Its size is bounded. */
import type { RecordCodec } from '../record-codec.ts'
import { addGap, type Head, type Period } from './head.ts'

export interface Waiting<Item> {
  readonly item: Item
  /** The journal index of the command that ended it. */
  readonly index: number
  readonly sizeBytes: number
}

/** Records up to a journal index that this node cannot write. Another node may have written them. */
export interface Loss extends Period {
  readonly index: number
  /** A record that ended at `to` is lost for certain. A snapshot only may lack earlier ones. */
  readonly isCertain: boolean
}

export class Backlog<Item> {
  loss: Loss | undefined
  /** The number of records that have ever left the backlog, so a record's position never changes. */
  start = 0
  sizeBytes = 0
  readonly #codec: RecordCodec<Item>
  readonly #maxBytes: number
  #records: (Waiting<Item> | undefined)[] = []
  #first = 0

  constructor(codec: RecordCodec<Item>, maxBytes: number) {
    this.#codec = codec
    this.#maxBytes = maxBytes
  }

  get end(): number {
    return this.start + this.#records.length - this.#first
  }

  get isEmpty(): boolean {
    return this.start === this.end && this.loss === undefined
  }

  /** Beyond the limit the oldest records are lost. The newest stays, however large it is. */
  push(record: Waiting<Item>): void {
    this.#records.push(record)
    this.sizeBytes += record.sizeBytes
    while (this.sizeBytes > this.#maxBytes && this.end - this.start > 1) {
      const { item, index } = this.at(this.start)!
      const endedAt = this.#codec.endedAtOf(item)
      this.noteLoss({ from: endedAt, to: endedAt, index, isCertain: true })
      this.releaseTo(this.start + 1)
    }
  }

  noteLoss(loss: Loss): void {
    const { from, to, isCertain } = this.loss ?? loss
    this.loss = {
      from: Math.min(from, loss.from),
      to: Math.max(to, loss.to),
      index: loss.index,
      isCertain: isCertain || loss.isCertain,
    }
  }

  at(position: number): Waiting<Item> | undefined {
    return this.#records[this.#first + position - this.start]
  }

  items(): Item[] {
    return this.#records.slice(this.#first).map((record) => record!.item)
  }

  releaseTo(position: number): void {
    for (; this.start < position; this.start++) {
      this.sizeBytes -= this.#records[this.#first]!.sizeBytes
      this.#records[this.#first++] = undefined
    }
    if (this.#first * 2 < this.#records.length) return
    this.#records = this.#records.slice(this.#first)
    this.#first = 0
  }

  /**
   * Releases what another node has written. The time is compared too, because journal indexes are
   * used again after a restore. A record in a gap stays, so that this node writes it.
   */
  releaseWritten(head: Head): void {
    if (this.loss !== undefined && findGap(this.loss, head) === undefined) this.loss = undefined
    let position = this.start
    for (; position < this.end; position++) {
      const { item, index } = this.at(position)!
      const endedAt = this.#codec.endedAtOf(item)
      if (index > head.index || endedAt > head.reachedAt) break
      if (head.gaps.some(({ from, to }) => endedAt >= from && endedAt <= to)) break
    }
    this.releaseTo(position)
  }
}

/** Returns the gaps of the head, with the part of a loss that no node has written. */
export function gapsWith(head: Head, loss: Loss | undefined): Period[] {
  const gap = loss && findGap(loss, head)
  return gap === undefined ? head.gaps : addGap(head.gaps, gap)
}

function findGap({ from, to, index, isCertain }: Loss, head: Head): Period | undefined {
  if (to <= head.reachedAt && !(isCertain && index > head.index)) return undefined
  return { from: Math.min(Math.max(from, head.reachedAt), to), to }
}
