/**
 * Compares the current rows with the images of a step, and decides what to write:
 *
 * ```
 * now = after  → restore     now = before → nothing to do     else → dirty, or the operator's choice
 * ```
 */
import { partialReason, type DirtyImages } from '../../dirty-report.ts'
import type { Row } from '../../undo/undo-log.ts'
import { toUndoValue } from '../column-values.ts'
import type { Cells } from '../matching-rows.ts'
import {
  completeCells,
  differences,
  RestoreError,
  rowIdOf,
  storedCells,
  triggerValueOf,
  type RowWrite,
  type Undo,
} from './context.ts'
import { findCurrentRows } from './current-rows.ts'
import type { RowChange, Step } from './steps.ts'

export interface Comparison {
  readonly writes: readonly RowWrite[]
  /** The rows that another writer has changed. Empty if the operator has chosen. */
  readonly dirty: readonly DirtyImages[]
}

/** The operator has chosen a state that the undo log has only in part. */
export class PartialImageError extends RestoreError {}

/**
 * @param settled the ids of the rows that keep their current state or their after image. The undo
 *   of earlier statements skips them, because the operator did not choose their before image.
 */
export async function compareRows(
  undo: Undo,
  step: Step,
  settled: Set<string>,
): Promise<Comparison> {
  const { choice } = undo
  const rows = step.rows.filter((row) => isChanged(row) && !isSettled(row, settled))
  const afterIds = new Set(rows.flatMap((row) => (row.after ? [rowIdOf(row, row.after)] : [])))
  const current = await lockCurrentRows(undo, rows)
  // The key of a deleted row may belong to another row of the same step.
  for (const [row, now] of current) {
    if (row.after === undefined && afterIds.has(rowIdOf(row, now))) current.delete(row)
  }
  const writes: RowWrite[] = []
  const dirty: DirtyImages[] = []
  for (const row of rows) {
    const now = current.get(row)
    if (hasState(undo, row, now, row.after)) writes.push(writeOf(row, now, row.before))
    else if (hasState(undo, row, now, row.before) && (now || !mayBeHidden(row, step))) continue
    else if (choice === undefined || isUnseen(undo, row, now)) dirty.push(describeRow(row, now))
    else {
      if (choice !== 'before') settle(row, settled)
      if (choice !== 'now' && (now ?? row[choice])) writes.push(writeOf(row, now, row[choice]))
    }
  }
  return { writes, dirty }
}

export function lockCurrentRows(
  { client }: Undo,
  rows: readonly RowChange[],
): Promise<Map<RowChange, Cells>> {
  return findCurrentRows(
    client,
    rows,
    ({ key, before, after }) => after ?? (key.length > 0 ? before : undefined),
  )
}

/** A missing row cannot be locked, so another writer may have inserted it since the preview. */
function isUnseen({ lockedIds }: Undo, row: RowChange, now: Cells | undefined): boolean {
  return now !== undefined && lockedIds?.has(rowIdOf(row, now)) === false
}

/** Whether a row that is not found may exist: with other values, in a detached partition, or behind a policy. */
function mayBeHidden({ table, key }: RowChange, { session }: Step): boolean {
  return (
    key.length === 0 || table.isPartitioned || (table.hasRowSecurity && session?.role !== undefined)
  )
}

export function settle(row: RowChange, settled: Set<string>): void {
  settled.add(rowIdOf(row, (row.before ?? row.after)!))
}

function isSettled(row: RowChange, settled: Set<string>): boolean {
  if (settled.size === 0 || !settled.has(rowIdOf(row, (row.after ?? row.before)!))) return false
  // Earlier statements know the row by its earlier key.
  settle(row, settled)
  return true
}

function isChanged({ before, after }: RowChange): boolean {
  return before === undefined || after === undefined || differences(after, before).length > 0
}

function hasState(
  { triggerValues }: Undo,
  { table }: RowChange,
  now: Cells | undefined,
  state: Cells | undefined,
): boolean {
  if (now === undefined || state === undefined) return now === state
  return differences(now, state).every((i) => triggerValues.has(triggerValueOf(table, i, now[i])))
}

function writeOf(row: RowChange, now: Cells | undefined, state: Cells | undefined): RowWrite {
  const { table, key } = row
  if (now === undefined && isPartial(row)) throw new PartialImageError(partialReason)
  return { table, key, from: now, to: state && storedCells(table, completeCells(state, now)) }
}

/** Whether the images have only some of the columns, as those of an UPDATE do. */
function isPartial({ table, before, after }: RowChange): boolean {
  if (before === undefined || after === undefined) return false
  return table.columns.some(({ isGenerated }, i) => !isGenerated && before[i] === undefined)
}

function describeRow(row: RowChange, now: Cells | undefined): DirtyImages {
  const { table, key, record, before, after } = row
  const image = (before ?? after)!
  const toRow = (cells: Cells | undefined): Row | undefined =>
    cells && {
      fields: table.columns.flatMap(({ name, jdbcType, typeName }, i) => {
        if (image[i] === undefined) return []
        const value = toUndoValue(typeName, cells[i]!)
        return [{ name, jdbcType, isPrimaryKey: key.includes(i), value }]
      }),
    }
  const states = { before: toRow(before), after: toRow(after), now: toRow(now) }
  return { statement: record, tableSql: table.sql, isPartial: isPartial(row), ...states }
}
