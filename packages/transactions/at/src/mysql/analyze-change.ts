/** Plans of UPDATE and DELETE. */
import { refuse } from '@settee/drivers/internal'
import type { DeleteStatement, Range, UpdateStatement } from '@settee/sql/internal/mysql'
import { callsIn, isRepeatable, readsColumn, refuseAssignments } from './expressions.ts'
import { findEqualities } from './named-keys.ts'
import type { DeletePlan, NamedTableUse, RowSource, UpdatePlan } from './plan.ts'
import { join, slice } from './sql-fragment.ts'
import { findByAlias, shareLocks, tablesOf, updateLockOf } from './table-references.ts'

type ChangeStatement = UpdateStatement | DeleteStatement

export function planUpdate(text: string, statement: UpdateStatement): UpdatePlan {
  const tables = statement.tables.items.flatMap(tablesOf)
  if (statement.isMultiTable && statement.limit !== undefined) throw refuseLimit('UPDATE')
  const assignedAt: UpdatePlan['assignedAt'] = (index) => {
    const { value } = statement.assignments.items[index]!
    if (!isRepeatable(value)) return undefined
    return slice(text, statement, value, { insertions: shareLocks(value) })
  }
  return {
    kind: 'UPDATE',
    text: slice(text, statement, statement),
    calls: callsIn(statement),
    tables,
    isMultiTable: statement.isMultiTable,
    rows: rowSourceOf(text, statement),
    head: slice(text, statement, { start: statement.start, end: statement.assignments.end }),
    condition: slice(text, statement, statement.where?.condition),
    order: slice(text, statement, statement.orderBy),
    columns: statement.assignments.items.map(({ column }) => ({
      table: column.table?.name,
      name: column.column.name,
    })),
    equalities: findEqualities(statement),
    assignedAt,
    finalValueOf(column) {
      const names = statement.assignments.items.map((one) => one.column.column.name.toLowerCase())
      const index = names.lastIndexOf(column.toLowerCase())
      if (index === -1 || statement.isMultiTable || statement.isIgnore) return undefined
      // An assignment sees the values of those to its left.
      const { value } = statement.assignments.items[index]!
      return readsColumn(value, names.slice(0, index)) ? undefined : assignedAt(index)
    },
  }
}

export function planDelete(text: string, statement: DeleteStatement): DeletePlan {
  const tables = statement.tables.items.flatMap(tablesOf)
  const isMultiTable = statement.form !== 'single'
  if (isMultiTable && statement.limit !== undefined) throw refuseLimit('DELETE')
  const end = Math.max(statement.tables.end, ...statement.targets.map((target) => target.end))
  return {
    kind: 'DELETE',
    text: slice(text, statement, statement),
    calls: callsIn(statement),
    tables,
    isMultiTable,
    rows: rowSourceOf(text, statement),
    head: slice(text, statement, { start: statement.start, end }),
    condition: slice(text, statement, statement.where?.condition),
    order: join(
      slice(text, statement, statement.orderBy),
      slice(text, statement, statement.returning),
    ),
    targets: isMultiTable ? statement.targets.map((target) => targetOf(target, tables)) : tables,
  }
}

function refuseLimit(kind: string): Error {
  return refuse(
    `LIMIT in a multi-table ${kind}`,
    'LIMIT counts joined rows, so a second evaluation may select different rows',
    'select the keys with SELECT … FOR UPDATE first',
  )
}

function rowSourceOf(text: string, statement: ChangeStatement): RowSource {
  const { where, orderBy, limit, tables } = statement
  refuseAssignments(statement.with, tables, where, orderBy)
  const insertions = [statement.with, tables, where].flatMap(shareLocks)
  const sliceWithLocks = (range: Range | undefined) => slice(text, statement, range, { insertions })
  return {
    with: sliceWithLocks(statement.with),
    from: sliceWithLocks(tables),
    tail: join(
      sliceWithLocks(where),
      sliceWithLocks(orderBy),
      slice(text, statement, limit, { isCount: true }),
    ),
    hasLimit: limit !== undefined,
    hasOrder: orderBy !== undefined,
    lock: updateLockOf(tables.items),
  }
}

function targetOf(
  target: DeleteStatement['targets'][number],
  tables: readonly NamedTableUse[],
): NamedTableUse {
  const use = findByAlias(tables, (one) => one, target.name.name)
  if (use !== undefined) return use
  throw refuse(
    `DELETE on table "${target.name.name}"`,
    'no table of the statement has this name',
    'use the name or alias of one of its tables',
  )
}
