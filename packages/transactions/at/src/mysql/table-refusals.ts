/** The reasons for which AT mode refuses every change to a table. */
import { refuse } from '@settee/drivers/internal'
import { textOf, type MysqlSession, type RawValue } from '@settee/drivers/internal/mysql'
import { inQuotes } from '../in-quotes.ts'
import { quoteName } from './column-types.ts'
import type { Visibility } from './privileges.ts'
import type { Refusal, UniqueKey } from './table.ts'
import { mysqlUndoLogDdl, type UndoTable } from './undo-table.ts'

export function createRefusal(subject: string, reason: string, remedy: string): Refusal {
  return Object.assign(refuse(subject, reason, remedy), { reason, remedy })
}

const changeOutsideRemedy = 'change the table outside of the global transaction'

export async function refusalOfUndoLog(
  session: MysqlSession,
  subject: string,
  undoTable: UndoTable,
): Promise<Refusal | undefined> {
  if (await undoTable.exists(session)) return undefined
  const ddl = mysqlUndoLogDdl(undoTable.name)
  const reason = `the table "${undoTable.name}" does not exist, or this user has no privileges on it`
  return createRefusal(subject, reason, `grant the privileges, or create the table with:\n${ddl}`)
}

export function refusalOfKind(
  subject: string,
  kind: string,
  engine: string,
  isTransactional: boolean,
): Refusal | undefined {
  if (/VIEW/.test(kind))
    return createRefusal(subject, 'it is a view', 'change the underlying tables')
  if (kind === 'SEQUENCE') return createRefusal(subject, 'it is a sequence', changeOutsideRemedy)
  if (kind === 'SYSTEM VERSIONED') {
    return createRefusal(
      subject,
      'its history would keep the undone changes',
      'use a table without system versioning',
    )
  }
  if (kind !== 'BASE TABLE') return createRefusal(subject, `it is a ${kind}`, changeOutsideRemedy)
  if (isTransactional) return undefined
  const reason = `its engine ${engine} does not support transactions`
  return createRefusal(subject, reason, 'convert it to InnoDB')
}

export function refusalOfDefinition(
  subject: string,
  definition: string | undefined,
): Refusal | undefined {
  if (definition === undefined) {
    return createRefusal(subject, 'SHOW CREATE TABLE does not find it', 'try again')
  }
  return isTemporary(definition) ? refuseTemporary(subject) : undefined
}

export function isTemporary(definition: string): boolean {
  return definition.startsWith('CREATE TEMPORARY')
}

export function refuseTemporary(subject: string): Refusal {
  return createRefusal(
    subject,
    'a temporary table is visible to only one session',
    'use a permanent table',
  )
}

/** @param row the catalog's row of a column whose type is not known, if there is one. */
export function refusalOfColumn(
  subject: string,
  row: readonly RawValue[] | undefined,
): Refusal | undefined {
  if (row === undefined) return undefined
  const [name, , type] = row.map(textOf)
  return createRefusal(
    subject,
    `its column ${inQuotes(name)} has the unsupported type ${type}`,
    changeOutsideRemedy,
  )
}

export function refusalOfHiddenTriggers(
  subject: string,
  schema: string,
  { seesTriggers }: Visibility,
): Refusal | undefined {
  if (seesTriggers) return undefined
  const reason = 'this user may not list its triggers, which would also fire during the undo'
  return createRefusal(
    subject,
    reason,
    `grant the user the TRIGGER privilege on ${quoteName(schema)}.*`,
  )
}

export function refusalOfKey(subject: string, key: UniqueKey | undefined): Refusal | undefined {
  if (key === undefined || key.columns.length < key.parts.length) {
    return createRefusal(
      subject,
      'it has no primary key, which a rollback needs to find the rows',
      'add a primary key',
    )
  }
  const primaryKey = key.columns
  const generatedColumn = primaryKey.find(({ isGenerated }) => isGenerated)
  if (generatedColumn !== undefined) {
    const reason = `its primary key column "${generatedColumn.name}" is a generated column`
    return createRefusal(subject, reason, 'use an ordinary column as the primary key')
  }
  const prefix = key.parts.find(({ length }) => length !== undefined)
  if (prefix !== undefined) {
    const reason = `its primary key covers only a prefix of column ${inQuotes(prefix.column!.name)}`
    return createRefusal(subject, reason, 'use the whole column in the key')
  }
  const floatColumn = primaryKey.find(({ type }) => type.kind === 'float' || type.kind === 'double')
  if (floatColumn !== undefined) {
    const reason = `its primary key column "${floatColumn.name}" is a floating-point number`
    return createRefusal(subject, reason, 'use a DECIMAL or integer type for the key')
  }
  if (primaryKey[0]!.type.kind !== 'timestamp') return undefined
  const reason = `its primary key begins with the TIMESTAMP column "${primaryKey[0]!.name}"`
  return createRefusal(subject, reason, 'use DATETIME, or put another column first')
}
