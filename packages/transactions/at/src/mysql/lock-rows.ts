/**
 * Runs SELECT … FOR UPDATE, then finds the locked rows with a second query. The rows are locked by
 * then, so the second query finds all of them. It may also find rows that other sessions have
 * released meanwhile; waiting for the global locks of those extra rows is harmless.
 */
import { runInternal, type Change, type Execution } from './execution.ts'
import { imageColumns, imageOf, type Image } from './images.ts'
import type { LockPlan, NamedTableUse } from './plan.ts'
import type { Table } from './table.ts'

export async function runLock(
  execution: Execution,
  plan: LockPlan,
  tables: readonly (readonly [NamedTableUse, Table])[],
): Promise<Change> {
  execution.buffer()
  await execution.run(plan.text)
  if (tables.length === 0) return { undo: [] }
  const columns = tables.map(([use, table]) => imageColumns(table.primaryKey, use.alias))
  const { rows, fields } = await runInternal(execution, plan.rewrite(columns.join(', ')))
  const count = tables.reduce((sum, [, table]) => sum + table.primaryKey.length, 0)
  let start = fields.length - count
  const locked: Image[] = []
  for (const [, table] of tables) {
    const from = start
    start += table.primaryKey.length
    const end = start
    const keyRows = rows.map((row) => row.slice(from, end))
    const image = imageOf(table, table.primaryKey, keyRows)
    if (image.rows.length > 0) locked.push(image)
  }
  return { undo: [], locked }
}
