/**
 * Merges sorted streams in batches, and reads more only from shards whose buffered rows are used
 * up.
 */
import type { SortKey } from '../core/select-plans.ts'
import { settleAll, sizeOf, tooLarge } from './links.ts'
import type { LinkReader } from './ports.ts'
import type { RowMeter } from './row-meter.ts'
import type { Row, Sorter } from './sorter.ts'

/** The maximum number of values in one ranking query. A larger batch is merged in pieces. */
const maxBatchRows = 4000
const readAheadBytes = 64 * 1024

interface Stream {
  readonly reader: LinkReader<unknown, unknown>
  rows: readonly Row[]
  isDone: boolean
}

export class Merger {
  readonly #streams: readonly Stream[]
  readonly #createMeter: () => RowMeter
  /** A row of the last group that `next` has returned. */
  #lastGroupRow: Row | undefined

  constructor(
    readers: readonly LinkReader<unknown, unknown>[],
    createMeter: () => RowMeter = () => sizeOf,
  ) {
    this.#createMeter = createMeter
    this.#streams = readers.map((reader) => ({ reader, rows: [], isDone: false }))
  }

  /**
   * Returns all rows, unordered. If they exceed `maxBytes`, returns undefined and keeps them for
   * `next`.
   */
  async takeAll(
    maxBytes: number,
    measure: RowMeter = this.#createMeter(),
  ): Promise<Row[] | undefined> {
    let bytes = 0
    for (const stream of this.#streams) {
      while (!stream.isDone) {
        bytes += measure(await readNextBatch(stream))
        if (bytes > maxBytes) return undefined
      }
    }
    return this.bufferedRows
  }

  get bufferedRows(): Row[] {
    return this.#streams.flatMap(({ rows }) => rows)
  }

  /** Returns the next rows in any order, or an empty array at the end. */
  async nextUnordered(): Promise<readonly Row[]> {
    for (const stream of this.#streams) {
      const rows = stream.isDone ? [] : await stream.reader.read()
      if (rows.length > 0) return rows
      stream.isDone = true
    }
    return []
  }

  /**
   * Returns the next rows in sort order, or an empty array at the end.
   * @param maxGroupBytes if set, rows with equal keys are returned in the same batch.
   */
  async next(
    sorter: Sorter,
    keys: readonly SortKey[],
    maxGroupBytes?: number,
  ): Promise<readonly Row[]> {
    const streams = this.#streams
    for (let rowsPerStream = Math.ceil(maxBatchRows / streams.length); ; rowsPerStream *= 2) {
      const needsRows = ({ rows, isDone }: Stream): boolean =>
        !isDone && rows.length < (maxGroupBytes ? rowsPerStream : 1)
      await settleAll(streams.filter(needsRows).map(readAhead))
      const leadingRows = streams.map(({ rows }) => rows.slice(0, rowsPerStream))
      const rows = leadingRows.flat()
      const compare = await this.#comparerOf(sorter, rows, keys)
      const firstIndexes = leadingRows.map((_, at) =>
        leadingRows.slice(0, at).reduce((sum, { length }) => sum + length, 0),
      )
      // Rows can be emitted only up to the last buffered row of each shard that has more rows to
      // send.
      const lastIndexes = streams.flatMap(({ isDone, rows: { length } }, at) =>
        isDone && length <= rowsPerStream ? [] : firstIndexes[at]! + leadingRows[at]!.length - 1,
      )
      const [boundary] = lastIndexes.toSorted(compare)
      const canEmit = (at: number): boolean =>
        boundary === undefined || compare(at, boundary) < (maxGroupBytes ? 0 : 1)
      const emittableIndexes = rows.map((_, at) => at).filter(canEmit)
      if (emittableIndexes.length > 0 || boundary === undefined) {
        for (const [index, stream] of streams.entries()) {
          const left = leadingRows[index]!.filter((_, at) => !canEmit(firstIndexes[index]! + at))
          stream.rows = [...left, ...stream.rows.slice(rowsPerStream)]
        }
        const batch = emittableIndexes.toSorted(compare).map((at) => rows[at]!)
        if (maxGroupBytes) this.#lastGroupRow = batch.at(-1)
        return batch
      }
      const measure = this.#createMeter()
      if (measure(rows) > maxGroupBytes!)
        throw tooLarge('the values of one group', 'narrow the query')
    }
  }

  /** Refuses a row whose group may have been returned, because the group would appear twice. */
  async #comparerOf(
    sorter: Sorter,
    rows: readonly Row[],
    keys: readonly SortKey[],
  ): Promise<(one: number, other: number) => number> {
    const last = this.#lastGroupRow
    if (last === undefined || rows.length === 0) return sorter.comparerOf(rows, keys)
    const compare = await sorter.comparerOf([...rows, last], keys)
    if (rows.some((_, at) => compare(at, rows.length) <= 0))
      throw tooLarge('the groups that a shard sorts inexactly', 'raise max_sort_length')
    return compare
  }
}

/**
 * Reads ahead, so that a short result is buffered completely and is merged in one step.
 */
async function readAhead(stream: Stream): Promise<void> {
  for (let bytes = 0; !stream.isDone && bytes < readAheadBytes;)
    bytes += sizeOf(await readNextBatch(stream))
}

async function readNextBatch(stream: Stream): Promise<readonly Row[]> {
  const rows = await stream.reader.read()
  stream.isDone = rows.length === 0
  stream.rows = stream.rows.concat(rows)
  return rows
}
