/** The entries that are not known to be durable, with their effects. */
import { Queue } from '@settee/kit/internal'
import type { Effect } from '@settee/scheduler/internal/histories'

export interface Batch {
  readonly entries: readonly string[]
  readonly effects: readonly Effect[]
  /** It needs a request of its own, because an attempt's outcome is meant for small entries. */
  readonly isLarge: boolean
  /** It has a value that is too large for the reserve of the control plane. */
  readonly needsRoom: boolean
}

export const emptyBatch: Batch = { entries: [], effects: [], isLarge: false, needsRoom: false }

/** A larger value is stored in a request of its own, so that a refusal can stop its step. */
export const largeLength = 16_384
const maxBatchLength = 2 ** 18
const maxBatchEntries = 1000

export class Unsaved {
  /** The number of durable entries. */
  savedCount = 0
  lastSaved: string | undefined
  /** The characters of all entries, saved or not. */
  totalLength = 0
  readonly #queue = new Queue<{ readonly text: string; readonly effect: Effect | undefined }>()
  #batch: Batch | undefined

  get isEmpty(): boolean {
    return (this.#batch?.entries.length ?? 0) + this.#queue.length === 0
  }

  /** Whether {@link nextBatch} has returned all that is left. */
  get isLastBatch(): boolean {
    return this.#queue.length === 0
  }

  push(text: string, effect?: Effect): void {
    this.#queue.push({ text, effect })
    this.totalLength += text.length
  }

  /** For entries that were read from the control plane, when nothing is unsaved. */
  addSaved(text: string): void {
    this.savedCount++
    this.lastSaved = text
    this.totalLength += text.length
  }

  /** Returns the same batch until it is confirmed. */
  nextBatch(): Batch {
    if (this.#batch !== undefined) return this.#batch
    const batch = {
      entries: [] as string[],
      effects: [] as Effect[],
      isLarge: false,
      needsRoom: false,
    }
    for (let length = 0; this.#queue.length > 0 && batch.entries.length < maxBatchEntries;) {
      const { text, effect } = this.#queue.peek()!
      const addedLength = text.length + lengthOf(effect)
      if (length > 0 && length + addedLength > maxBatchLength) break
      this.#queue.shift()
      length += addedLength
      batch.entries.push(text)
      if (effect !== undefined) batch.effects.push(effect)
      batch.isLarge ||= addedLength > 2 * largeLength
      // The control plane refuses a start for which it has no room, and the code gets that error.
      batch.needsRoom ||= (effect?.kind === 'start' ? text.length : addedLength) > 2 * largeLength
    }
    return (this.#batch = batch)
  }

  confirmBatch(): void {
    const { entries } = this.#batch!
    this.savedCount += entries.length
    this.lastSaved = entries.at(-1) ?? this.lastSaved
    this.#batch = undefined
  }
}

function lengthOf(effect: Effect | undefined): number {
  if (effect === undefined) return 0
  return (effect.kind === 'signal' ? effect.text : effect.payload).length
}
