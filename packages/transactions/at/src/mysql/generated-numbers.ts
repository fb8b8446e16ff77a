/**
 * Finds the AUTO_INCREMENT values of the rows of INSERT … SELECT under
 * `innodb_autoinc_lock_mode = 2`, which is MySQL's default. The server reports only the first
 * value, and the later values may be interleaved with those of other sessions.
 *
 * The session sees all rows that it has inserted, and none of them has a value below the first. If
 * it sees exactly as many rows from the first value on as it inserted, those rows are its own. If
 * it sees more, its own rows are those that another connection cannot see yet.
 */
import { withSession } from '@settee/drivers/internal/mysql'
import { quoteName } from './column-types.ts'
import type { Execution } from './execution.ts'
import type { Column, Table } from './table.ts'

export async function mayInterleave({ session }: Execution): Promise<boolean> {
  const { rows } = await session.run('SELECT @@innodb_autoinc_lock_mode')
  return Number(rows[0]![0]) >= 2
}

export interface InsertedIdRange {
  readonly first: bigint
  readonly count: number
}

/**
 * @returns the values as SQL; undefined if they cannot be separated from those of other sessions.
 */
export async function findGeneratedIds(
  { environment, session }: Execution,
  table: Table,
  column: Column,
  { first, count }: InsertedIdRange,
): Promise<readonly string[] | undefined> {
  const name = quoteName(column.name)
  const select = `SELECT ${name} FROM ${table.sql} WHERE ${name} >= ${first}`
  const limit = count + environment.limits.maxRows
  const { rows } = await session.run(`${select} ORDER BY ${name} LIMIT ${limit}`)
  const visibleIds = rows.map(([id]) => String(id))
  if (visibleIds.length === count) return visibleIds
  if (visibleIds.length < count) return undefined
  const committedResult = await withSession(environment.lookAhead!, (otherSession) =>
    otherSession.run(`${select} AND ${name} <= ${visibleIds.at(-1)}`),
  )
  const committedIds = new Set(committedResult.rows.map(([id]) => String(id)))
  const insertedIds = visibleIds.filter((id) => !committedIds.has(id))
  // If the limit was reached, a row that was deleted meanwhile could be mistaken for an inserted
  // row.
  return insertedIds.length === count && visibleIds.length < limit ? insertedIds : undefined
}
