/**
 * The row of a branch in `settee_barrier`: its `name` is `xa XID BRANCH`, its `attempt` says
 * `committed` or `rolled back`. No value has a character that means something to SQL.
 *
 * A branch with an alias has a second row, found by the alias, whose `name` is `xa GID`. While it is
 * prepared, that alone says whose it is when the coordinator does not.
 */
import { hash } from 'node:crypto'
import { refuseNewerMarker } from '@settee/kit'
import { mysqlBarrierDdl, postgresBarrierDdl } from '@settee/tx'
import { badOption, txError } from '@settee/tx/resource'
import type { Ending, XaBranch } from './database.ts'
import { encodeGid } from './identifier.ts'

/** Tells them from the rows of barriers, which are not ours to delete. */
export const isOfBranch = "name LIKE 'xa %'"

/** Rows outlive versions: with another id, what is committed would have no proof. */
export function rowIdOf({ xid, branchId }: XaBranch): string {
  return hash('sha256', `xa ${xid} ${branchId}`)
}

/** @param now the time of the database, as SQL. */
export function insertRow(table: string, branch: XaBranch, ending: Ending, now: string): string {
  const name = `xa ${branch.xid.replaceAll(/[^\w.:-]/g, '_')} ${branch.branchId}`
  const values = `'${rowIdOf(branch)}', '${name}', '${ending}', ${now}`
  return `INSERT INTO ${table} (id, name, attempt, created_at) VALUES (${values})`
}

export function aliasRowIdOf(alias: string): string {
  return hash('sha256', `xa ${alias}`)
}

/** Goes behind {@link insertRow} of a branch that is being prepared. */
export function andAliasRow(branch: XaBranch, now: string): string {
  if (branch.alias === undefined) return ''
  return `, ('${aliasRowIdOf(branch.alias)}', 'xa ${encodeGid(branch)}', 'alias', ${now})`
}

export function selectRow(table: string, branch: XaBranch): string {
  return `SELECT attempt FROM ${table} WHERE id = '${rowIdOf(branch)}'`
}

/** What cannot be read passes neither for an ending nor for no row. */
export function endingIn([row]: readonly (readonly unknown[])[]): Ending | undefined {
  if (row === undefined) return undefined
  const ending = String(row[0]).trimEnd()
  if (ending === 'committed' || ending === 'rolled back') return ending
  refuseNewerMarker('the row of an XA branch in settee_barrier', ending)
  throw badOption(`the row of an XA branch in settee_barrier says "${ending}", which is no ending`)
}

export function tableMissing(dialect: 'postgres' | 'mysql'): Error {
  const ddl = dialect === 'mysql' ? mysqlBarrierDdl() : postgresBarrierDdl()
  const sentence = `XA keeps its proof in the table settee_barrier; create it with:\n${ddl}`
  return txError('SETTEE_TX_BARRIER_MISSING', sentence)
}
