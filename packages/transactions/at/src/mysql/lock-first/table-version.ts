/**
 * A version of a table that SQL can compare, which it cannot do with SHOW CREATE TABLE. For InnoDB,
 * MariaDB reports as CREATE_TIME when the file with the table's definition last changed, and every
 * ALTER and RENAME changes that file.
 *
 * That time has whole seconds. So a version is used only if it is still current after more than a
 * second, and the table then matches its cached metadata. Any later change gives another version.
 */
import { bindNames, type MysqlSession } from '@settee/drivers/internal/mysql'
import { runInOneRoundTrip } from '../compound-statement.ts'
import type { AtEnvironment } from '../environment.ts'
import { bareNameOf } from '../table-meta.ts'
import type { Table } from '../table.ts'

interface Observation {
  readonly version: string | undefined
  readonly atMs: number
  readonly isConfirmed: boolean
}

const confirmAfterMs = 1100
const observations = new WeakMap<Table, Observation>()

/** On Windows, CREATE_TIME would survive a change. */
export function buildVersionQuery(table: Table): string {
  return bindNames(
    `SELECT UNIX_TIMESTAMP(CREATE_TIME) FROM information_schema.TABLES
WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? AND ENGINE = 'InnoDB'
AND CREATE_OPTIONS NOT LIKE '%partitioned%' AND LOWER(@@version_compile_os) LIKE '%linux%'`,
    [table.schema, bareNameOf(table)],
  )
}

/** Returns the version that belongs to the table's metadata, once it is confirmed. */
export async function findVersion(
  { clock, tables }: AtEnvironment,
  session: MysqlSession,
  table: Table,
): Promise<string | undefined> {
  const last = observations.get(table)
  if (last?.isConfirmed) return last.version
  if (last !== undefined && clock.monotonic() - last.atMs < confirmAfterMs) return undefined
  const check = tables.checkOf(table, false)
  let version: string | undefined
  try {
    const statements = [{ sql: buildVersionQuery(table) }, ...check.statements]
    const [rows, ...answers] = (await runInOneRoundTrip(session, statements)).answers
    check.verify(answers)
    version = rows![0]?.[0]?.toString()
  } catch (error) {
    // The ordinary path reports what is wrong with the table.
    if (session.isClosed) throw error
  }
  const isConfirmed = version !== undefined && version === last?.version
  observations.set(table, { version, atMs: clock.monotonic(), isConfirmed })
  return isConfirmed ? version : undefined
}

export function forgetVersion(table: Table): void {
  observations.delete(table)
}
