/**
 * A generated column holds what its expression gave in the time zone of the row's last writer. The
 * undo computes it anew, and no image has it, so a trial undo compares it separately.
 */
import { refuse } from '@settee/drivers/internal'
import type { MysqlSession } from '@settee/drivers/internal/mysql'
import { inQuotes } from '../in-quotes.ts'
import { sourcesOf } from './constraints.ts'
import type { AffectedRows } from './dependent-rows.ts'
import { changedColumns, readRowsByKey } from './images.ts'
import { zonedColumns } from './time-zones.ts'
import { isBookkeeping } from './triggers.ts'

/** @returns a function that throws SETTEE_TX_UNSUPPORTED_SQL if the rows have other values then. */
export async function rememberGeneratedValues(
  session: MysqlSession,
  affected: readonly Pick<AffectedRows, 'table' | 'rows'>[],
): Promise<() => Promise<void>> {
  const checks: (() => Promise<void>)[] = []
  for (const { table, rows } of affected) {
    const columns = zonedColumns(table).filter(
      (column) => !sourcesOf([column], table.columns).some((one) => isBookkeeping(table, one)),
    )
    if (columns.length === 0) continue
    const read = () => readRowsByKey(session, table, [...table.primaryKey, ...columns], rows)
    const before = await read()
    checks.push(async () => {
      for (const [key, row] of await read()) {
        const [column] = changedColumns(table, before.get(key) ?? row, row)
        if (column === undefined) continue
        throw refuse(
          `a change to table ${inQuotes(table.name)}`,
          `its generated column "${column.name}" was computed in another time zone, so an undo would change it`,
          'set time_zone to the zone in which the rows were written',
        )
      }
    })
  }
  return async () => {
    for (const check of checks) await check()
  }
}
