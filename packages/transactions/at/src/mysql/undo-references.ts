/** Keeps an undo from changing rows that it has not recorded, and from leaving orphans. */
import type { MysqlSession } from '@settee/drivers/internal/mysql'
import { txMessageCatalog } from '@settee/tx/internal/resource'
import type { Row } from '../undo/undo-log.ts'
import { quoteName } from './column-types.ts'
import { columnsNamed } from './constraints.ts'
import { idOfKey, joinChildren, referenceCondition, type ForeignKey } from './foreign-keys.ts'
import { changedColumns, inChunks, keyCondition, readRowsByKey, valuesCondition } from './images.ts'
import { affects } from './row-effects.ts'
import type { Table } from './table.ts'
import { triggerColumns } from './triggers.ts'
import type { RowChange } from './undo-rows.ts'

/** A query that finds a row if a foreign key prevents the undo, and the reason to report then. */
export interface ReferenceCheck {
  /** A locking read, which also sees rows that were committed after the transaction's snapshot. */
  readonly sql: string
  readonly reason: string
}

/** @returns the reason of the first check that fails. */
export async function runChecks(
  session: MysqlSession,
  checks: readonly ReferenceCheck[],
): Promise<string | undefined> {
  for (const { sql, reason } of checks) {
    const { rows } = await session.run(sql)
    if (rows.length > 0) return reason
  }
  return undefined
}

/** The checks to run before `changes` while foreign keys are on: no action may reach a child. */
export function buildCascadeChecks(
  table: Table,
  changes: readonly RowChange[],
): readonly ReferenceCheck[] {
  return table.references.flatMap((reference) => {
    const { child, parent, onDelete, onUpdate } = reference
    const cascading = changes.filter(
      ({ to }) => (to === undefined ? onDelete : onUpdate) !== undefined,
    )
    const rows = rowsThatChange(table, cascading, parent.columns, 'from')
    if (rows.length === 0) return []
    // Rows of the same statement may reference each other.
    const isOther = child.sql === table.sql ? ` AND NOT ${keyCondition(table, rows, 'c')}` : ''
    const sql = `SELECT 1 FROM ${joinChildren(reference)} WHERE ${keyCondition(table, rows, 'p')}${isOther} LIMIT 1 FOR UPDATE`
    return [{ sql, reason: txMessageCatalog.format('at.rowsReferenced', { table: child.sql }) }]
  })
}

/**
 * The checks that replace the server's while foreign keys are off. Call this before `changes`, and
 * run the checks when all rows of the statement are restored.
 * @param violatedKeys the ids of the keys that are not checked.
 */
export async function buildOrphanChecks(
  session: MysqlSession,
  table: Table,
  changes: readonly RowChange[],
  violatedKeys: readonly string[],
): Promise<readonly ReferenceCheck[]> {
  const isChecked = (key: ForeignKey): boolean => !violatedKeys.includes(idOfKey(key))
  const checks: ReferenceCheck[] = []
  for (const key of table.foreignKeys.filter(isChecked)) {
    const rows = rowsThatChange(table, changes, key.child.columns, 'to')
    const reason = txMessageCatalog.format('at.parentMissing', { table: key.parent.sql })
    for (const chunk of inChunks(rows))
      checks.push({ sql: buildOrphanQuery(key, keyCondition(table, chunk, 'c')), reason })
  }
  for (const key of table.references.filter(isChecked)) {
    const rows = rowsThatChange(table, changes, key.parent.columns, 'from')
    // An image lacks generated columns, and may lack the unchanged columns of the key.
    const columns = columnsNamed(key.parent.columns, table.columns)
    const parents = await readRowsByKey(session, table, [...table.primaryKey, ...columns], rows)
    const values = [...parents.values()].filter(({ fields }) =>
      fields.every(({ value }) => value !== null),
    )
    const targets = key.child.columns.map((name) => `c.${quoteName(name)}`)
    const reason = txMessageCatalog.format('at.rowsReferenced', { table: key.child.sql })
    for (const chunk of inChunks(values))
      checks.push({ sql: buildOrphanQuery(key, valuesCondition(columns, chunk, targets)), reason })
  }
  return checks
}

/** Finds a row `c` that meets the condition and lacks its parent. */
export function buildOrphanQuery(
  key: ForeignKey,
  condition: string,
  lock = 'LOCK IN SHARE MODE',
): string {
  const { child, parent } = key
  const hasValue = child.columns.map((name) => `c.${quoteName(name)} IS NOT NULL`).join(' AND ')
  return (
    `SELECT 1 FROM ${child.sql} AS c LEFT JOIN ${parent.sql} AS p ON ${referenceCondition(key)} ` +
    `WHERE ${condition} AND ${hasValue} AND p.${quoteName(parent.columns[0]!)} IS NULL ` +
    `LIMIT 1 ${lock}`
  )
}

/** One state of the rows that may gain or lose a value in the named columns. */
export function rowsThatChange(
  table: Table,
  changes: readonly RowChange[],
  names: readonly string[],
  state: keyof RowChange,
): readonly Row[] {
  return changes
    .filter(
      ({ from, to }) =>
        !from ||
        !to ||
        affects(
          table,
          {
            event: 'UPDATE',
            columns: [...changedColumns(table, from, to), ...triggerColumns(table, 'UPDATE')],
          },
          names,
        ),
    )
    .flatMap((change) => change[state] ?? [])
}
