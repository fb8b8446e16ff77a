/** Statements that write or lock only tables of the option `outsideTables` (../outside-tables.ts). */
import { columnsNamed } from './constraints.ts'
import type { AtEnvironment } from './environment.ts'
import type { KeyColumns } from './foreign-keys.ts'
import type { ChangePlan } from './plan.ts'
import { affects, updateOf } from './row-effects.ts'
import type { Table } from './table.ts'

export function isOutsideTable({ outsideTables }: AtEnvironment, { sql }: Table): boolean {
  return outsideTables.hasQualified(sql)
}

/** Whether the statement may concern a foreign key to or from a table that takes part in global transactions. */
export function concernsInsideRows(
  { outsideTables }: AtEnvironment,
  plan: ChangePlan,
  table: Table,
): boolean {
  if (plan.kind === 'LOCK') return false
  const isInside = ({ sql }: KeyColumns): boolean => !outsideTables.hasQualified(sql)
  const outward = table.foreignKeys.filter(({ parent }) => isInside(parent)).map((key) => key.child)
  const inward = table.references.filter(({ child }) => isInside(child)).map((key) => key.parent)
  if (plan.kind === 'DELETE') return inward.length > 0
  if (plan.kind === 'INSERT') {
    const mayReplace = plan.isReplace || plan.onDuplicate !== undefined
    return outward.length > 0 || (mayReplace && inward.length > 0)
  }
  const names = plan.columns.map(({ name }) => name)
  const effect = updateOf(table, names)
  const columns = [...effect.columns, ...columnsNamed(names, table.primaryKey)]
  return [...outward, ...inward].some((end) => affects(table, { ...effect, columns }, end.columns))
}
