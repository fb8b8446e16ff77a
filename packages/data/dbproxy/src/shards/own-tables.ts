/**
 * Finds and creates the tables that Settee keeps on a shard.
 *
 * On PostgreSQL they are in the schema `settee_shard`, where migration tools do not look. A table
 * that exists in the default schema stays there. So do all if that schema is not `public`, because
 * other applications may share the database. On MySQL they are in the shard's database, because
 * its user may be unable to create another one.
 */
import { isSetteeError, messageOf } from '@settee/kit/internal'
import { mysqlBarrierDdl, postgresBarrierDdl } from '@settee/tx/internal/client'
import type { DialectName, Server } from '../engine/ports.ts'
import { dbproxyError } from '../errors.ts'
import { closeShardTable } from './private-tables.ts'

/** @format */
export const ownSchema = 'settee_shard'

export interface OwnTable {
  /** A new table's name starts with `settee_shard_`, by which the engine hides and protects it. */
  readonly name: string
  /** `CREATE TABLE IF NOT EXISTS` with the unqualified name. On PostgreSQL, indexes may follow. */
  ddl(dialect: DialectName): string
}

/** Holds the proof rows of XA branches. */
export const barrierTable: OwnTable = {
  name: 'settee_barrier',
  ddl: (dialect) => (dialect === 'mysql' ? mysqlBarrierDdl() : postgresBarrierDdl()),
}

const namesByServer = new WeakMap<Server, Map<string, Promise<string>>>()

/**
 * Returns the qualified and quoted name of the table on a primary, and creates the table if it is
 * missing. Uses a connection of its own, and only on the first call. On MySQL, a snapshot that is
 * older than the table cannot read it.
 * @throws SETTEE_DBPROXY_BAD_OPTION if the login may not create it, SETTEE_DBPROXY_UNAVAILABLE.
 */
export function openOwnTable(
  dialect: DialectName,
  server: Server,
  table: OwnTable,
): Promise<string> {
  const names = namesByServer.get(server) ?? new Map<string, Promise<string>>()
  namesByServer.set(server, names)
  let name = names.get(table.name)
  if (name === undefined) {
    name = findOrCreate(dialect, server, table)
    names.set(table.name, name)
    name.catch(() => names.delete(table.name))
  }
  return name
}

/** Makes {@link openOwnTable} look again, because a table may have been moved or dropped. */
export function forgetOwnTables(server: Server): void {
  namesByServer.delete(server)
}

/**
 * PostgreSQL: moves Settee's tables out of the default schema, if a client is about to drop it.
 * Waits for the prepared branches that have written to them.
 * @param words the words of the client's statement, in lower case.
 */
export async function keepOwnTables(server: Server, words: readonly string[]): Promise<void> {
  const schemas = await server.runQuery(
    'SELECT pg_catalog.unnest(pg_catalog.current_schemas(false))',
  )
  if (!schemas.some(([name]) => words.includes(name!.toLowerCase()))) return
  await server.runQuery(
    exclusively(`FOR item IN SELECT relname ${defaultTablesSql} LOOP
      ${createSchemaCode} EXECUTE pg_catalog.format('ALTER TABLE %I SET SCHEMA ${ownSchema}', item);
      END LOOP;`),
  )
  await restoreOwnViews(server)
}

/** PostgreSQL: creates the views of the shared tables again, after their schema was replaced. */
export async function restoreOwnViews(server: Server): Promise<void> {
  const code = sharedNames.map(
    (name) => `IF pg_catalog.to_regclass('${name}') IS NULL
      AND pg_catalog.to_regclass('${ownSchema}.${name}') IS NOT NULL
      AND ${mayCreateSql} THEN ${createViewCode(name)} END IF;`,
  )
  await server.runQuery(exclusively(code.join('\n')))
  forgetOwnTables(server)
}

/** Returns the qualified and quoted name, or undefined if the table does not exist. */
async function findOwnTable(
  dialect: DialectName,
  server: Server,
  name: string,
): Promise<string | undefined> {
  const [row] = await server.runQuery(
    dialect === 'postgres'
      ? findSql(name)
      : `SELECT CONCAT('\`', REPLACE(TABLE_SCHEMA, '\`', '\`\`'), '\`.${name}')
          FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = '${name}'`,
  )
  return row?.[0] ?? undefined
}

async function findOrCreate(
  dialect: DialectName,
  server: Server,
  table: OwnTable,
): Promise<string> {
  let name = await findOwnTable(dialect, server, table.name)
  if (name === undefined) {
    const ddl = table.ddl(dialect)
    // This also fails if another program creates the table at the same moment.
    const cause = await server.runQuery(dialect === 'postgres' ? createSql(table) : ddl).then(
      () => new Error('it is not visible after its creation'),
      (error: unknown) => error,
    )
    name = await findOwnTable(dialect, server, table.name)
    if (name === undefined) {
      if (isSetteeError(cause, 'SETTEE_DBPROXY_UNAVAILABLE')) throw cause
      throw dbproxyError(
        'SETTEE_DBPROXY_BAD_OPTION',
        `${server.name} has no table ${table.name}, and creating it failed (${messageOf(cause)}); ` +
          `grant the login its rights on the table after you create it there; run:\n${ddl}`,
        { cause },
      )
    }
  }
  // The unqualified name is that of the view, whose schema may have further tables of Settee.
  for (const one of dialect === 'postgres' ? [name, table.name] : [])
    await closeShardTable(one, (text) => server.runQuery(text))
  return name
}

/**
 * Applications and release 0.4.0 use these tables by their unqualified names. A view in the default
 * schema leads them to the same rows.
 */
const sharedNames = ['settee_barrier', 'settee_sequence']
const defaultTablesSql = `FROM pg_catalog.pg_class WHERE relkind = 'r' AND pg_catalog.pg_table_is_visible(oid)
  AND relname ~ '^(${sharedNames.join('|')}|${ownSchema}_.*)$'
  AND pg_catalog.to_regclass('${ownSchema}.' || relname) IS NULL`

const isPublicSql = "COALESCE(pg_catalog.current_schema(), 'public') = 'public'"
const mayCreateSql = "pg_catalog.has_schema_privilege(pg_catalog.current_schema(), 'CREATE')"

function findSql(name: string): string {
  return `SELECT pg_catalog.format('%I.%I', nspname, relname)
    FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
    WHERE relname = '${name}' AND relkind IN ('r', 'p')
      AND (nspname = ANY (pg_catalog.current_schemas(false)) OR nspname = '${ownSchema}'
        AND (${isPublicSql} OR pg_catalog.to_regclass('${name}') IS NOT NULL OR NOT ${mayCreateSql}))
    ORDER BY nspname = '${ownSchema}' LIMIT 1`
}

/** Runs PL/pgSQL while no other process creates or moves one of the tables. */
function exclusively(code: string): string {
  return `SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = 10000;
    DO $own$ DECLARE item text; BEGIN
      PERFORM pg_catalog.pg_advisory_xact_lock(1936028788, 3); ${code} END $own$`
}

const createSchemaCode = `IF NOT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = '${ownSchema}')
  THEN CREATE SCHEMA ${ownSchema}; GRANT USAGE ON SCHEMA ${ownSchema} TO PUBLIC; END IF;`

/**
 * The table is created in the default schema and then moved, so that it gets that schema's default
 * privileges. It stays there if the login may not create a schema.
 */
function createSql(table: OwnTable): string {
  const { name } = table
  const ddl = table.ddl('postgres').replace(/;?\s*$/, ';')
  return exclusively(`IF EXISTS (${findSql(name)}) THEN RETURN; END IF;
    IF ${mayCreateSql} THEN
      ${ddl}
      IF NOT ${isPublicSql} THEN RETURN; END IF;
      BEGIN
        ${createSchemaCode} ALTER TABLE ${name} SET SCHEMA ${ownSchema};
        ${sharedNames.includes(name) ? createViewCode(name) : ''}
      EXCEPTION WHEN insufficient_privilege THEN NULL; END;
    ELSE
      ${createSchemaCode} SET LOCAL search_path = ${ownSchema}; ${ddl}
    END IF;`)
}

/** The view gets the privileges of its table, and no others. */
function createViewCode(name: string): string {
  const grantee = "CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END"
  const grantsOf = (relation: string): string =>
    `FROM pg_catalog.pg_class, pg_catalog.aclexplode(relacl)
      WHERE oid = pg_catalog.to_regclass('${relation}') AND grantee <> relowner`
  return `CREATE VIEW ${name} AS SELECT * FROM ${ownSchema}.${name};
    FOR item IN SELECT 'REVOKE ALL ON ${name} FROM ' || ${grantee} ${grantsOf(name)}
      UNION ALL SELECT 'GRANT ' || privilege_type || ' ON ${name} TO ' || ${grantee}
        ${grantsOf(`${ownSchema}.${name}`)} ORDER BY 1 DESC
    LOOP EXECUTE item; END LOOP;`
}
