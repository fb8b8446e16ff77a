/** The errors for changes that cannot be undone. */
import { refuse } from '@settee/drivers/internal'
import { inQuotes } from '../../in-quotes.ts'
import { captureRemedy } from '../capture/names.ts'
import type { Obstacle, Table } from '../catalog/table.ts'
import type { AtEnvironment } from '../environment.ts'

export function refuseTable({ label }: Table, { reason, remedy }: Obstacle): Error {
  return refuse(`a change to table "${label}"`, reason, remedy)
}

export function refuseNewKey(table: Table, column: string): Error {
  return refuse(
    `an UPDATE of key column "${column}" of table ${inQuotes(table.name)}`,
    'a rollback cannot find the row once its primary key has changed',
    `insert a new row and delete the old one${table.isKeyDeferrable ? '' : `, or ${captureRemedy}`}`,
  )
}

/** @param kind the statement's verb. */
export function checkRowCount({ limits }: AtEnvironment, count: number, kind: string): void {
  if (count <= limits.maxRows) return
  throw refuse(
    `${kind} of more than ${limits.maxRows} rows`,
    'every changed row is recorded and locked until the global transaction ends',
    'change fewer rows at a time or raise maxRows',
  )
}

export function refuseUncounted(): Error {
  return refuse(
    'a statement with cascades, triggers or functions',
    'AT mode cannot tell which tables it writes while track_counts is off',
    'turn that setting of the server on',
  )
}

const alteredErrors = new WeakSet<object>()
const unrecordedErrors = new WeakSet<object>()
const rolledBackErrors = new WeakSet<object>()

export function refuseAltered(table: Table): Error {
  const reason = 'the table was altered meanwhile'
  const error = refuse(`a change to table ${inQuotes(table.name)}`, reason, 'try again')
  alteredErrors.add(error)
  return error
}

/** Whether the statement ran with stale metadata, so that another attempt can succeed. */
export function isAltered(error: unknown): boolean {
  return alteredErrors.has(error as object)
}

/** The error for a write that shows only after the statement has run. */
export function refuseUnrecorded(table: string, { reason, remedy }: Obstacle): Error {
  const error = refuse(`a statement that also writes table ${inQuotes(table)}`, reason, remedy)
  unrecordedErrors.add(error)
  return error
}

export function isUnrecorded(error: unknown): boolean {
  return unrecordedErrors.has(error as object)
}

export function markRolledBack(error: unknown): void {
  rolledBackErrors.add(error as object)
}

/** Whether a refused statement has left no changes, so that its transaction may continue. */
export function wasRolledBack(error: unknown): boolean {
  return rolledBackErrors.has(error as object)
}

/** The error for a locking read of a table whose rows have no lock keys. */
export function refuseUnlockable(table: Table): Error {
  const remedy = 'lock the rows of an ordinary table with a primary key'
  return refuseTable(table, table.obstacle ?? { ...table.imageObstacle!, remedy })
}
