/**
 * Delays the removal of rows while an earlier state that refers to them may still be needed.
 *
 * - A running backup has read the journal before it reads the rows.
 * - `settee repair` may drop the records that follow a single server's newest snapshot. So a row
 *   stays until a snapshot covers the command that has made it unnecessary.
 *
 * The requests are kept in memory only. After a restart the state may refer to the rows again, so
 * their owner must decide anew, with `scan`.
 */
import type { Clock, Timer } from '@settee/kit/internal'
import type { RowContent, RowKey, RowStore, StoredRow } from './row-store.ts'

export interface DelayedRemovalOptions {
  readonly clock: Clock
  readonly isHeld: () => boolean
  /** Absent if no repair can go back to a snapshot. */
  readonly snapshots?: {
    readIndexes(): { readonly durableIndex: number; readonly snapshotIndex: number }
    request(): void
  }
  /** Called for the first of consecutive failures. The removal is retried. */
  readonly onFailed: (error: unknown) => void
}

interface Batch {
  /** Three numbers for each key. */
  readonly numbers: number[]
  /** The journal index at the newest request, and the monotonic time of the oldest, in ms. */
  index: number
  readonly sinceMs: number
}

const keysPerBatch = 500
/** Requests beyond this many batches are forgotten. They take 12 KB each. */
const maxBatches = 2000
const periodMs = 1000
/** If no snapshot was due for this long, one is requested. */
const snapshotDelayMs = 10 * 60_000

export class DelayedRemoval implements RowStore {
  readonly #store: RowStore
  readonly #options: DelayedRemovalOptions
  readonly #batches: Batch[] = []
  /** The batch that takes further keys. */
  #openBatch: Batch | undefined
  /** Defined until the run that it starts has ended. */
  #timer: Timer | undefined
  #isFailing = false
  #isStopped = false

  constructor(store: RowStore, options: DelayedRemovalOptions) {
    this.#store = store
    this.#options = options
  }

  get isFailing(): boolean {
    return this.#store.isFailing === true
  }

  put(rows: readonly StoredRow[]): Promise<void> {
    return this.#store.put(rows)
  }

  get(keys: readonly RowKey[]): Promise<RowContent[]> {
    return this.#store.get(keys)
  }

  scan(after: RowKey | undefined, limit: number): Promise<RowKey[]> {
    return this.#store.scan(after, limit)
  }

  async remove(keys: readonly RowKey[]): Promise<void> {
    const { clock, snapshots } = this.#options
    const index = snapshots?.readIndexes().durableIndex ?? 0
    for (const { owner, part, writeId } of keys) {
      if (this.#openBatch === undefined) {
        if (this.#batches.length === maxBatches) break
        this.#openBatch = { numbers: [], index, sinceMs: clock.monotonic() }
        this.#batches.push(this.#openBatch)
      }
      this.#openBatch.index = index
      if (this.#openBatch.numbers.push(owner, part, writeId) === 3 * keysPerBatch)
        this.#openBatch = undefined
    }
    this.#schedule()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #schedule(): void {
    if (this.#isStopped || this.#batches.length === 0) return
    this.#timer ??= this.#options.clock.after(periodMs, () => void this.#removeDueBatches())
  }

  async #removeDueBatches(): Promise<void> {
    try {
      for (let [batch] = this.#batches; batch && this.#isDue(batch); [batch] = this.#batches) {
        if (batch === this.#openBatch) this.#openBatch = undefined
        await this.#store.remove(readKeys(batch.numbers))
        this.#batches.shift()
        this.#isFailing = false
      }
    } catch (error) {
      if (!this.#isFailing && !this.#isStopped) this.#options.onFailed(error)
      this.#isFailing = true
    }
    this.#timer = undefined
    this.#schedule()
  }

  #isDue(batch: Batch): boolean {
    const { clock, isHeld, snapshots } = this.#options
    if (this.#isStopped || isHeld()) return false
    if (snapshots === undefined || snapshots.readIndexes().snapshotIndex >= batch.index) return true
    if (clock.monotonic() - batch.sinceMs < snapshotDelayMs) return false
    // Further keys would raise the index beyond that of the requested snapshot.
    if (batch === this.#openBatch) this.#openBatch = undefined
    snapshots.request()
    return false
  }
}

function readKeys(numbers: readonly number[]): RowKey[] {
  return Array.from({ length: numbers.length / 3 }, (_, index) => ({
    owner: numbers[3 * index]!,
    part: numbers[3 * index + 1]!,
    writeId: numbers[3 * index + 2]!,
  }))
}
