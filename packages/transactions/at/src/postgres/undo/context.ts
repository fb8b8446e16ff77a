/** What the parts of an undo share. */
import { sqlState, type Connection } from '@settee/drivers/internal/postgres'
import type { RepairChoice } from '@settee/tx/internal/resource'
import type { Table } from '../catalog/table.ts'
import type { AtEnvironment } from '../environment.ts'
import type { Cells } from '../matching-rows.ts'

export interface Undo {
  readonly environment: Pick<AtEnvironment, 'tables' | 'roles'>
  readonly client: Connection
  /**
   * The values that triggers have set during the rollback of this global transaction, in the form
   * of {@link triggerValueOf}. They are not the work of another writer.
   */
  readonly triggerValues: Set<string>
  /** The operator's choice for dirty rows. */
  readonly choice?: RepairChoice | undefined
  /** The rows that existed when they were compared with the operator's report, by {@link rowIdOf}. */
  readonly lockedIds?: ReadonlySet<string> | undefined
  /** True in phase one, which only finds out whether the undo would succeed. */
  readonly isTrial?: boolean
}

/**
 * Whether the user's triggers fire: `on`, or off through session_replication_role (`replica`, which
 * also turns off foreign keys), or off through ALTER TABLE (`disabled`).
 */
export type TriggerMode = 'on' | 'replica' | 'disabled'

export interface Attempt extends Undo {
  readonly mode: TriggerMode
  /** Whether triggers may leave other values in any column, and not only in times and counters. */
  readonly acceptsTriggerValues: boolean
}

/** A write that the undo must make. A state is undefined where the row does not exist. */
export interface RowWrite {
  readonly table: Table
  /** The indexes of the columns that identify the row; empty for a table without a key. */
  readonly key: readonly number[]
  readonly from: Cells | undefined
  readonly to: Cells | undefined
}

export function triggerValueOf(table: Table, index: number, text: Cells[number]): string {
  return JSON.stringify([table.name, table.columns[index]!.name, text])
}

/** Identifies a row in one of its states. */
export function rowIdOf({ table, key }: Pick<RowWrite, 'table' | 'key'>, row: Cells): string {
  return JSON.stringify([
    table.oid,
    key.length > 0 ? key.map((i) => row[i]) : storedCells(table, row),
  ])
}

/** The row without the values of generated columns. */
export function storedCells({ columns }: Table, row: Cells): Cells {
  return columns.map(({ isGenerated }, i) => (isGenerated ? undefined : row[i]))
}

/** The indexes of the known values of `expected` that `row` does not have. */
export function differences(row: Cells, expected: Cells): number[] {
  return [...expected.keys()].filter((i) => expected[i] !== undefined && expected[i] !== row[i])
}

/** `row`, with its unknown values taken from `base`. */
export function completeCells(row: Cells, base: Cells | undefined): Cells {
  return row.map((cell, i) => (cell === undefined ? base?.[i] : cell))
}

/** The rows cannot be restored in the way that was tried. The message is the reason. */
export class RestoreError extends Error {}

/**
 * Whether a retry cannot succeed: a constraint rejects the rows (class 23), a value no longer fits
 * its type (class 22), a privilege was revoked, or a column is GENERATED ALWAYS.
 */
export function isPermanentFailure(error: unknown): boolean {
  return /^(2[23]...|42501|428C9)$/.test(sqlState(error) ?? '')
}
