/**
 * Counts buffered rows against `maxMergeBytes`. MySQL's weight strings can be many times as long as
 * their values, but only save work. So rows that do not fit lose them, and a server compares the texts.
 */
import type { Total } from '../core/plan-combination.ts'
import type { Dialect } from './dialect.ts'
import { sizeOf } from './links.ts'
import type { Row } from './sorter.ts'

/** Takes further rows of one buffer, and returns the size of their values. It may change all its rows. */
export type RowMeter = (rows: readonly Row[]) => number

/** The longest length prefix of a cell. */
const prefixBytes = 4

/** @param outputs the visible cells of partial rows, which only repeat a value. */
export function createRowMeter(
  { name, expose }: Dialect,
  maxBytes: number,
  outputs: readonly Total[] = [],
): RowMeter {
  const width = expose.length
  const isWeight = (at: number): boolean => name === 'mysql' && at % width === width - 1
  const repeatedCells = new Set(outputs.map(({ index }) => index * width))
  const batchesWithWeights: (readonly Row[])[] = []
  let totalBytes = 0
  return (rows) => {
    totalBytes += sizeOf(rows)
    batchesWithWeights.push(rows)
    if (totalBytes > maxBytes)
      for (const row of batchesWithWeights.splice(0).flat()) dropCells(row, isWeight)
    let bytes = sizeOf(rows)
    for (let at = 0; at < (rows[0]?.hidden.length ?? 0); at++) {
      if (!isWeight(at) && !repeatedCells.has(at)) continue
      for (const { hidden } of rows) bytes -= prefixBytes + (hidden[at]?.length ?? 0)
    }
    return bytes
  }
}

/**
 * For rows that are merged in batches once they reach the limit, and so keep their weight strings.
 * Values count eight times, because batches cost less than a single step with megabytes of rows.
 */
export function createBatchingMeter(dialect: Dialect, outputs?: readonly Total[]): RowMeter {
  const measure = createRowMeter(dialect, Infinity, outputs)
  return (rows) => Math.max(8 * measure(rows), sizeOf(rows))
}

function dropCells(row: Row, isDropped: (at: number) => boolean): void {
  let { sizeBytes } = row
  const hidden = row.hidden.map((cell, at) => {
    if (!isDropped(at)) return cell
    sizeBytes -= cell?.length ?? 0
    return null
  })
  if (sizeBytes === row.sizeBytes) return
  // A slice would keep the socket's whole chunk in memory.
  const visible: unknown = Buffer.isBuffer(row.row) ? Buffer.from(row.row) : row.row
  Object.assign(row, { row: visible, hidden, sizeBytes })
}
