/** Decides whether the changes of a transaction concern the rows that another has read. */
import { isPlaceholder } from '../protocol/branch-location.ts'
import { anyName, readChangedColumns, type ReadRows } from '../protocol/reads.ts'
import { BranchStatus, BranchType } from '../protocol/status.ts'
import type { Transaction } from './transaction.ts'

/** The columns that a transaction has updated in a table; see `ChangedColumns`. */
export type ColumnSet = ReadonlySet<string>

const allColumns: ColumnSet = new Set([anyName])

interface Summary {
  /** The `order` of the last branch that it includes. */
  order: number
  /** By table. The resources are not told apart, because several ids may name one database. */
  readonly columns: Map<string, Set<string>>
  hasUnknownChanges: boolean
}

const summaries = new WeakMap<Transaction, Summary>()

/** Reads each branch only once, because a transaction can have thousands. */
export function changedColumnsOf(transaction: Transaction, table: string): ColumnSet {
  const summary = summaries.getOrInsertComputed(transaction, () => ({
    order: 0,
    columns: new Map(),
    hasUnknownChanges: false,
  }))
  const { branches } = transaction
  const firstNewIndex = branches.findLastIndex(({ order }) => order <= summary.order) + 1
  for (const { type, status, applicationData, order } of branches.slice(firstNewIndex)) {
    summary.order = order
    if (type !== BranchType.AT || status === BranchStatus.PhaseOne_Failed) continue
    const changes = readChangedColumns(applicationData)
    if (changes === undefined) summary.hasUnknownChanges ||= !isPlaceholder(applicationData)
    for (const [name, columns] of Object.entries(changes ?? {})) {
      const known = summary.columns.getOrInsertComputed(name, () => new Set())
      for (const column of columns) known.add(column)
    }
  }
  return (summary.hasUnknownChanges ? undefined : summary.columns.get(table)) ?? allColumns
}

/** Whether `lockedTable`, as lock keys name it, is the table of a read. */
export function isReadTable({ table }: ReadRows, lockedTable: string): boolean {
  return table === lockedTable || table === anyName || lockedTable.endsWith(`.${table}`)
}

/** Whether a change of these columns can have kept a row out of the read's result. */
export function mayHideRows({ conditionColumns }: ReadRows, changed: ColumnSet): boolean {
  if (conditionColumns === undefined || changed.size === 0) return false
  return changed.has(anyName) || conditionColumns.some((one) => one === anyName || changed.has(one))
}
