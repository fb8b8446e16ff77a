/** Finds out from the catalog whether a missing or forbidden undo table would stop every change. */
import type { MysqlSession } from '@settee/drivers/internal/mysql'
import type { Connection } from '@settee/drivers/internal/postgres'
import { systemRandom } from '@settee/kit/internal'
import { createUndoTable as createMysqlUndoTable } from './mysql/undo-table.ts'
import { queryRows } from './postgres/internal-query.ts'
import { createUndoTable } from './postgres/undo-table.ts'

const consequence = 'so every change in a global transaction fails'

/** The functions that take a name would need USAGE on the table's schema. */
const rightsSql = `
SELECT pg_catalog.quote_ident(current_user),
  (SELECT pg_catalog.string_agg(p, ', ') FROM pg_catalog.unnest('{SELECT,INSERT,UPDATE,DELETE}'::text[]) AS p
    WHERE NOT pg_catalog.has_table_privilege(c.oid, p)),
  (SELECT s.oid::regclass::text FROM pg_catalog.pg_depend d JOIN pg_catalog.pg_class s ON s.oid = d.objid
    WHERE d.refobjid = c.oid AND d.deptype = 'a'
      AND CASE s.relkind WHEN 'S' THEN NOT pg_catalog.has_sequence_privilege(s.oid, 'USAGE, UPDATE') END LIMIT 1)
FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
WHERE ARRAY[n.nspname::text, c.relname::text] = pg_catalog.parse_ident($1)`

/** @returns the problem with its remedy, if there is one. */
export async function checkPostgresUndoTable(
  client: Connection,
  name: string,
): Promise<string | undefined> {
  const table = await createUndoTable(name).find(client)
  if (table === undefined)
    return `The table ${name} does not exist, ${consequence}. Create it with the SQL of postgresUndoLogDdl().`
  const [login, privileges, sequence] = (await queryRows(client, rightsSql, [table]))[0]!
  const grants = [
    ...(privileges ? [`GRANT ${privileges} ON ${table} TO ${login};`] : []),
    ...(sequence ? [`GRANT USAGE ON SEQUENCE ${sequence} TO ${login};`] : []),
  ]
  if (grants.length === 0) return undefined
  return `This login lacks rights on the undo table. If it is the application's login, run: ${grants.join(' ')}`
}

/** The server hides a table on which the user has no privilege. */
export async function checkMysqlUndoTable(
  session: MysqlSession,
  name: string,
): Promise<string | undefined> {
  const { database = '' } = await session.state()
  const table = createMysqlUndoTable({ name, database, random: systemRandom })
  if (await table.exists(session)) return undefined
  return `This user sees no table ${name}, ${consequence}. Create it with the SQL of mysqlUndoLogDdl(), and grant SELECT, INSERT, UPDATE and DELETE on it.`
}
