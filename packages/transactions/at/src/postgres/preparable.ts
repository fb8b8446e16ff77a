/**
 * Decides which of the application's statements may be prepared. A prepared statement keeps the
 * types of its parameters, the values of its literals and, after five runs, its plan.
 *
 * - It must use only one table. It returns all columns of that table, so the server rejects it
 *   after any change that could affect a parameter's type.
 * - It must find its row by a unique key, so that the best plan is the same for all values.
 */
import type { StatementNode } from '@settee/sql/internal/postgres'
import type { Table } from './catalog/table.ts'
import type { Marker } from './catalog/table-version.ts'
import { callsOf } from './function-calls.ts'
import { equalitiesOf, repeatableFunctions } from './lock-first/keyed-form.ts'
import { relationsOf, type LockPlan, type WritePlan } from './plan.ts'

/** A string that may be a date or a time, whose value depends on the clock or the session. */
const unstableLiteral = /\b(?:now|today|tomorrow|yesterday|allballs)\b|\d\D+\d|\d{4}|\\/i

/** These join further rows, or take a parameter's type from the field of a composite type. */
const excludedKeys = /^(?:(?:with|using|from)Clause|indirection|RowExpr|CurrentOfExpr)$/

/** The columns that the condition compares with a constant; undefined if it is never prepared. */
export function lookupColumnsOf({ kind, node }: StatementNode): readonly string[] | undefined {
  if (kind === 'InsertStmt') return isStable(node) ? [] : undefined
  if (kind !== 'UpdateStmt' && kind !== 'DeleteStmt' && kind !== 'SelectStmt') return undefined
  let checked: object = node
  if (kind === 'SelectStmt') {
    const { fromClause = [], lockingClause: _, ...rest } = node
    if (fromClause.length !== 1 || !('RangeVar' in fromClause[0]!)) return undefined
    checked = rest
  }
  return isStable(checked) ? equalitiesOf(node.whereClause).map(([name]) => name) : undefined
}

/** The signature of a function that is not built in can change. */
function isStable(node: object): boolean {
  return (
    !hasUnstablePart(node) &&
    callsOf(node).every((one) => one.isIndirect || repeatableFunctions.has(one.name))
  )
}

function hasUnstablePart(node: unknown): boolean {
  if (typeof node !== 'object' || node === null) return false
  return Object.entries(node).some(([key, value]: [string, { sval?: { sval?: string } }]) =>
    key === 'A_Const'
      ? unstableLiteral.test(value.sval?.sval ?? '')
      : excludedKeys.test(key) || hasUnstablePart(value),
  )
}

/** The server would not notice a new table of the same name earlier in the search_path. */
const shadowablePlans = new WeakSet<WritePlan | LockPlan>()

export function noteSearchPath(plan: WritePlan | LockPlan, marker: Marker | undefined): void {
  if (marker?.isFirstInPath === false && relationsOf(plan)[0]!.schema === undefined)
    shadowablePlans.add(plan)
}

export function mayPrepare(plan: WritePlan | LockPlan, table: Table): boolean {
  const { lookupColumns } = plan
  if (lookupColumns === undefined || table.isView || shadowablePlans.has(plan)) return false
  if (plan.kind === 'WRITE' && (plan.verb === 'INSERT' || plan.verb === 'UPSERT')) return true
  const { columns, primaryKey, valueKeys } = table
  if (primaryKey.length > 0 && primaryKey.every(({ name }) => lookupColumns.includes(name)))
    return true
  return valueKeys.some(
    ({ kind, parts, predicate }) =>
      kind === 'unique' &&
      predicate === undefined &&
      parts.length > 0 &&
      parts.every(
        ({ source }) => typeof source === 'number' && lookupColumns.includes(columns[source]!.name),
      ),
  )
}
