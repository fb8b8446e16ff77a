/** The rows that one run of a statement has touched. */
import type { PgResult } from '@settee/drivers/internal/postgres'
import type { LockableRecords } from '../../lock-keys.ts'
import { columnIndexes, type Table } from '../catalog/table.ts'
import type { RawRow } from '../internal-query.ts'
import { pick } from '../matching-rows.ts'
import type { Target } from '../plan.ts'
import type { WriteCount } from '../write-counts.ts'

/** A row that a statement touched. `existed` is set when the previous values are not known. */
export interface TouchedRow {
  readonly before: RawRow | undefined
  readonly after: RawRow | undefined
  readonly existed?: boolean
}

/** What a statement did to the rows of one table, which is never a partition. */
export interface TouchedTable {
  readonly table: Table
  /** Absent if the rows were not read from the statement's own result. */
  readonly target?: Target | undefined
  readonly rows: readonly TouchedRow[]
}

/** The result of one run of a statement. */
export interface Run {
  readonly result: PgResult
  readonly touched: readonly TouchedTable[]
  /** The rows that SELECT … FOR UPDATE returned. */
  readonly locked?: readonly LockableRecords[]
  /** The role that the session had set. */
  readonly role?: string | undefined
  /** The server's counts, if they were read. */
  readonly writes?: readonly WriteCount[]
  /** True if cascades or triggers took part, so that the rows can only be restored together. */
  readonly isIndirect?: boolean
}

/** Puts the values of a partition's row into the order of the partitioned table's columns. */
export function toRootRow(table: Table, row: RawRow): RawRow {
  if (table.root === undefined) return row
  const names = table.root.columns.map(({ name }) => name)
  return pick(row, columnIndexes(table, names))
}

export function differsAt({ before, after }: TouchedRow, indexes: readonly number[]): boolean {
  return before === undefined || after === undefined || indexes.some((i) => before[i] !== after[i])
}

export function isUpdated({ before, after }: TouchedRow): boolean {
  return before !== undefined && after !== undefined
}

/** All existing states of the rows, before and after. */
export function statesOf(rows: readonly TouchedRow[]): RawRow[] {
  return rows.flatMap(({ before, after }) => [before, after]).filter((row) => row !== undefined)
}
