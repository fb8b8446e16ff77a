/**
 * The proof row of a branch in `settee_barrier`. Its `name` is `xa XID BRANCH`, and its `attempt`
 * is `committed` or `rolled back`. No value contains a character that is special to SQL.
 *
 * A branch with an alias has a second row, keyed by the alias, whose `name` is `xa GID`. While the
 * branch is prepared, that row maps the alias to the branch, even if the coordinator no longer
 * knows the branch.
 */
import { hash } from 'node:crypto'
import { refuseNewerMarker } from '@settee/kit/internal'
import { mysqlBarrierDdl, postgresBarrierDdl } from '@settee/tx/internal/client'
import { badOption, txError } from '@settee/tx/internal/resource'
import type { Ending, XaBranch } from './database.ts'
import { encodeGid } from './identifier.ts'

/**
 * Distinguishes proof rows from the barrier's rows in the same table. XA mode must delete only
 * proof rows.
 */
export const isProofRowSql = "name LIKE 'xa %'"

/**
 * Never change this formula: with different ids, committed branches would have no proof after an
 * upgrade.
 */
export function rowIdOf({ xid, branchId }: XaBranch): string {
  return hash('sha256', `xa ${xid} ${branchId}`)
}

/** @param now the time of the database, as SQL. */
export function insertRow(table: string, branch: XaBranch, ending: Ending, now: string): string {
  const name = `xa ${branch.xid.replaceAll(/[^\w.:-]/g, '_')} ${branch.branchId}`
  const values = `'${rowIdOf(branch)}', '${name}', '${ending}', ${now}`
  return `INSERT INTO ${table} (id, name, attempt, created_at) VALUES (${values})`
}

/** The transaction whose outcome a row proves; undefined for the row of an alias. */
export function xidOfRow(name: string): string | undefined {
  return /^xa (\S+) \d+$/.exec(name)?.[1]
}

export function aliasRowIdOf(alias: string): string {
  return hash('sha256', `xa ${alias}`)
}

/** SQL to append to {@link insertRow} for a branch that is being prepared. */
export function aliasRowSql(branch: XaBranch, now: string): string {
  if (branch.alias === undefined) return ''
  return `, ('${aliasRowIdOf(branch.alias)}', 'xa ${encodeGid(branch)}', 'alias', ${now})`
}

export function selectRow(table: string, branch: XaBranch): string {
  return `SELECT attempt FROM ${table} WHERE id = '${rowIdOf(branch)}'`
}

/**
 * Throws for an unreadable row, because such a row must be mistaken neither for an outcome nor for
 * a missing row.
 */
export function parseEnding([row]: readonly (readonly unknown[])[]): Ending | undefined {
  if (row === undefined) return undefined
  const ending = String(row[0]).trimEnd()
  if (ending === 'committed' || ending === 'rolled back') return ending
  refuseNewerMarker('the row of an XA branch in settee_barrier', ending)
  throw badOption(
    `the row of an XA branch in settee_barrier has the state "${ending}"; expected "committed" or "rolled back"`,
  )
}

export function tableMissing(dialect: 'postgres' | 'mysql'): Error {
  const ddl = dialect === 'mysql' ? mysqlBarrierDdl() : postgresBarrierDdl()
  const message = `XA keeps its proof in the table settee_barrier; create it with:\n${ddl}`
  return txError('SETTEE_TX_BARRIER_MISSING', message)
}
