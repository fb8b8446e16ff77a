/** Reads the rows of firings, and fills in the histories of those that are in memory. */
import type { RowContent, RowKey } from '@settee/journal/internal/tables'
import { Queue } from '@settee/kit/internal'
import type { Field } from '@settee/kit/internal/fields'
import { segment, type Segment } from '../../core/eviction/head.ts'
import { fillHistory } from '../../core/eviction/stored-rows.ts'
import type { RowRef } from '../../core/eviction/stub-page.ts'
import type { Firing, StoredRows } from '../../core/state.ts'
import type { Failures, RowProblem } from './failures.ts'
import { rowKeyOf, type EvictionPorts, type RowOwner } from './ports.ts'
import { decodeRow, headRow, joinSegments, type HeadRow, type Part } from './row-format.ts'

interface Request extends PromiseWithResolvers<RowContent> {
  readonly key: RowKey
  readonly length: number
}

const maxRunningReads = 4
const maxBatchCount = 64
const maxBatchLength = 2 ** 20

export class RowReader {
  readonly #ports: EvictionPorts
  readonly #failures: Failures
  readonly #onLoaded: (firing: Firing) => void
  /** The parts of each history that this process has loaded. */
  readonly #loadedParts = new WeakMap<StoredRows, readonly Part[]>()
  readonly #loads = new Map<StoredRows, Promise<RowProblem | undefined>>()
  /** Head rows go first, so that a long history does not delay the short ones. */
  readonly #requests = { heads: new Queue<Request>(), parts: new Queue<Request>() }
  #runningCount = 0
  /** A key of the last read, if that has failed. */
  #failedKey: RowKey | undefined

  /**
   * @param onLoaded is called at the moment that {@link isLoaded} becomes true. Any later, a new run
   * could take the slot of a run that the dispatcher has not queued yet.
   */
  constructor(ports: EvictionPorts, failures: Failures, onLoaded: (firing: Firing) => void) {
    this.#ports = ports
    this.#failures = failures
    this.#onLoaded = onLoaded
  }

  /** Repeats a failed read, so that its incident ends even if no work asks for a row. */
  sweep(): void {
    if (this.#failedKey === undefined || this.#runningCount > 0) return
    const request = { ...Promise.withResolvers<RowContent>(), key: this.#failedKey, length: 0 }
    request.promise.catch(() => {})
    void this.#readBatch([request])
  }

  isLoaded({ history }: Firing): boolean {
    return history?.rows === undefined || this.#loadedParts.has(history.rows)
  }

  /** Empty unless the firing is loaded. */
  partsOf({ history }: Firing): readonly Part[] {
    return (history?.rows && this.#loadedParts.get(history.rows)) ?? []
  }

  /** Throws SETTEE_JOB_BUSY if the table cannot be read, like the other methods. */
  readHead(owner: RowOwner, ref: RowRef): Promise<HeadRow | RowProblem> {
    return this.#read(headRow, owner, ref, 0)
  }

  /** Returns the whole history that a head row describes. */
  async readHistory(owner: RowOwner, { parts, rest }: HeadRow): Promise<Segment | RowProblem> {
    const segments = await Promise.all(
      parts.map((part) => this.#read(segment, owner, part, part.length)),
    )
    const problem = segments.find((one) => typeof one === 'string')
    return problem ?? joinSegments([...(segments as Segment[]), rest])
  }

  /**
   * Replaces the placeholders of a firing, or returns what is wrong with its rows.
   * @param row the head row, if it has been read already.
   */
  load(firing: Firing, row?: HeadRow): Promise<RowProblem | undefined> {
    if (this.isLoaded(firing)) return Promise.resolve(undefined)
    const rows = firing.history!.rows!
    if (row?.parts.length === 0) return Promise.resolve(this.#fill(firing, rows, row, row.rest))
    if (!this.#loads.has(rows)) {
      const load = this.#load(firing, rows, row).finally(() => this.#loads.delete(rows))
      this.#loads.set(rows, load)
    }
    return this.#loads.get(rows)!
  }

  async #load(firing: Firing, rows: StoredRows, known?: HeadRow): Promise<RowProblem | undefined> {
    const row = known ?? (await this.readHead(firing, rows))
    if (typeof row === 'string') return row
    const history = await this.readHistory(firing, row)
    return typeof history === 'string' ? history : this.#fill(firing, rows, row, history)
  }

  /** The firing may have been erased while its rows were read. */
  #fill(firing: Firing, rows: StoredRows, { parts }: HeadRow, history: Segment): undefined {
    if (firing.history!.rows === rows) fillHistory(firing, history)
    this.#loadedParts.set(rows, parts)
    this.#onLoaded(firing)
  }

  async #read<Value>(
    field: Field<Value>,
    owner: RowOwner,
    ref: RowRef,
    length: number,
  ): Promise<Value | RowProblem> {
    const request = { ...Promise.withResolvers<RowContent>(), key: rowKeyOf(owner, ref), length }
    const queue = this.#requests[length === 0 ? 'heads' : 'parts']
    queue.push(request)
    if (queue.length === 1) queueMicrotask(this.#startReads)
    const content = await request.promise
    return typeof content === 'string' ? content : (decodeRow(field, content, ref) ?? 'damaged')
  }

  readonly #startReads = (): void => {
    const { heads, parts } = this.#requests
    while (this.#runningCount < maxRunningReads && heads.length + parts.length > 0) {
      const queue = heads.length > 0 ? heads : parts
      const batch: Request[] = []
      for (let length = 0; queue.length > 0 && batch.length < maxBatchCount;) {
        batch.push(queue.shift()!)
        if ((length += batch.at(-1)!.length) >= maxBatchLength) break
      }
      void this.#readBatch(batch)
    }
  }

  async #readBatch(batch: readonly Request[]): Promise<void> {
    this.#runningCount++
    try {
      const keys = batch.map(({ key }) => key)
      const contents = await this.#failures.watch('read', this.#ports.store.get(keys))
      this.#failedKey = undefined
      for (const [i, { resolve }] of batch.entries()) resolve(contents[i]!)
    } catch (error) {
      this.#failedKey = batch[0]!.key
      for (const { reject } of batch) reject(error)
      // Otherwise each waiting batch would take as long to fail.
      for (const queue of Object.values(this.#requests))
        while (queue.length > 0) queue.shift()!.reject(error)
    }
    this.#runningCount--
    this.#startReads()
  }
}
