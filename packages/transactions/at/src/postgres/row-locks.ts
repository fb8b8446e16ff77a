/**
 * SELECT … FOR UPDATE, FOR NO KEY UPDATE, FOR SHARE and FOR KEY SHARE of any number of tables. The
 * rows of each table are added to the result, so that their global locks can be checked.
 *
 * ```
 * SELECT <user's columns>, mark, t.*, mark, u.* FROM t JOIN u … FOR UPDATE …
 * ```
 * SKIP LOCKED skips only rows that are locked in the database. The statement still waits for a row
 * that has only a global lock.
 */
import { refuse } from '@settee/drivers/internal'
import {
  withItemsOf,
  type Node,
  type RangeVar,
  type SelectStmt,
  type SqlText,
} from '@settee/sql/internal/postgres'
import { firstLocation } from './pinned-update.ts'
import { aliasOf, relationOf, type LockPlan, type PassPlan } from './plan.ts'
import { lookupColumnsOf } from './preparable.ts'
import { nullIfLossySql, markerColumnSql, versionOf } from './returning.ts'
import { expectAllowed } from './statement-kinds.ts'
import { callsOf } from './function-calls.ts'
import type { Analysis } from './write-target.ts'

export function planLock(
  { grammar }: Analysis,
  sql: SqlText,
  node: SelectStmt,
): LockPlan | PassPlan {
  const tables = lockedTables(node)
  const calls = callsOf(node)
  if (tables.length === 0) return { kind: 'PASS', calls }
  const from = sql.findLast('FROM', firstLocation(node.fromClause))
  const columns = tables.map(
    (table) => `${markerColumnSql(nullIfLossySql(versionOf(table)))}, ${aliasOf(table)}.* `,
  )
  const text =
    from === undefined
      ? sql.text
      : `${sql.text.slice(0, from.start)}${node.targetList === undefined ? '' : ','} ${columns.join(', ')}` +
        sql.text.slice(from.start, sql.end)
  const spliced = expectAllowed(grammar, text)
  const count = (node.targetList?.length ?? 0) + 2 * tables.length
  if (spliced.kind !== 'SelectStmt' || spliced.node.targetList?.length !== count) {
    throw refuse(
      'a SELECT … FOR UPDATE',
      'AT mode cannot locate its FROM clause',
      'quote names that are SQL keywords',
    )
  }
  const isNoWait = (node.lockingClause ?? []).some(
    (item) => 'LockingClause' in item && item.LockingClause.waitPolicy === 'LockWaitError',
  )
  const lookupColumns = lookupColumnsOf({ kind: 'SelectStmt', node })
  return { kind: 'LOCK', relations: tables.map(relationOf), calls, text, isNoWait, lookupColumns }
}

/**
 * Returns the tables whose rows the query locks. The list is empty if the query reads only
 * functions and WITH clauses, whose rows cannot be locked.
 */
function lockedTables(node: SelectStmt): readonly RangeVar[] {
  const clauseNames = withItemsOf(node.withClause).map(({ ctename }) => ctename)
  const isWithClause = (table: FromTable): boolean =>
    !('subquery' in table) && table.schemaname === undefined && clauseNames.includes(table.relname)
  const tables = (node.fromClause ?? []).flatMap(tablesOf).filter((table) => !isWithClause(table))
  const clauses = (node.lockingClause ?? []).flatMap((item) =>
    'LockingClause' in item ? [item.LockingClause.lockedRels ?? []] : [],
  )
  const names = clauses
    .flat()
    .map((item) => ('RangeVar' in item ? item.RangeVar.relname : undefined))
  const locksAll = clauses.some((relations) => relations.length === 0)
  const lockedItems = tables.filter((table) => locksAll || names.includes(nameOf(table)))
  const baseTables = lockedItems.flatMap((table) => ('subquery' in table ? [] : [table]))
  if (baseTables.length !== lockedItems.length) {
    throw refuse(
      'SELECT … FOR UPDATE of a subquery',
      'AT mode cannot determine which rows it locks',
      'name the tables with FOR UPDATE OF, or send the subquery as a separate statement',
    )
  }
  return baseTables
}

type FromTable = RangeVar | { readonly subquery: string | undefined }

/** The tables and subqueries below a FROM item; functions have no rows to lock. */
function tablesOf(item: Node): readonly FromTable[] {
  if ('RangeVar' in item) return [item.RangeVar]
  if ('RangeSubselect' in item) return [{ subquery: item.RangeSubselect.alias?.aliasname }]
  if (!('JoinExpr' in item)) return []
  return [item.JoinExpr.larg, item.JoinExpr.rarg].flatMap((side) =>
    side === undefined ? [] : tablesOf(side),
  )
}

function nameOf(table: FromTable): string | undefined {
  return 'subquery' in table ? table.subquery : (table.alias?.aliasname ?? table.relname)
}
