/** Stores the notes of steps in the saga log, and reports when they are durable. */
import { writeValue } from '@settee/bolt/internal'
import { stepKeyOf, undoSuffix } from '@settee/durable/internal/text'
import { maxEntriesLength } from '@settee/scheduler/internal/durable'
import { noteSuffix, type Entry, type SagaLog } from '../core/saga-log.ts'

/** The share of a saga's log that notes may take, in characters: about 500 transactions. */
const maxNotesLength = 200_000

interface Waiter {
  readonly resolve: () => void
  /** The note is durable when this many entries are. */
  readonly count: number
}

export class SagaNotes {
  /** The length of all notes in the log. */
  length = 0
  readonly #sagaLog: SagaLog
  readonly #waiters = new Set<Waiter>()

  /** @param texts the stored form of the log's entries. */
  constructor(sagaLog: SagaLog, texts: readonly string[]) {
    this.#sagaLog = sagaLog
    if (sagaLog.notes.size === 0) return
    for (const [i, entry] of sagaLog.entries.entries())
      if ('note' in entry) this.length += texts[i]!.length + 1
  }

  list(key: string): readonly unknown[] {
    const own = this.#sagaLog.notes.get(key) ?? []
    return key.endsWith(undoSuffix) ? [...this.list(stepKeyOf(key)), ...own] : own
  }

  /** The last quarter of the log stays free for compensations. */
  roomBytes(savedLength: number): number {
    return Math.min(maxNotesLength - this.length, 0.75 * maxEntriesLength - savedLength)
  }

  add(key: string, note: unknown, at: number): Promise<void> {
    const entry: Entry = { is: 'end', key: key + noteSuffix, status: 'succeeded', note, at }
    this.length += writeValue(entry)!.length + 1
    this.#sagaLog.add(entry)
    const count = this.#sagaLog.entries.length
    return new Promise((resolve) => void this.#waiters.add({ count, resolve }))
  }

  onSaved(savedCount: number): void {
    for (const waiter of this.#waiters)
      if (waiter.count <= savedCount && this.#waiters.delete(waiter)) waiter.resolve()
  }
}
