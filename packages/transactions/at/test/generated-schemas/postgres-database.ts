/** A private PostgreSQL for generated schemas, because they need a role and server settings. */
import { at, postgresUndoLogDdl } from '@settee/at/postgres'
import { startPostgres } from '@settee/databases/postgres'
import pg from 'pg'
import { buildCaptureSql } from '../../src/postgres/capture/migration.ts'
import type { Database, Session } from './database.ts'
import { sortRows } from './dump.ts'
import type { Row, Schema } from './schema.ts'

const types = { getTypeParser: () => String }

export async function openPostgres(): Promise<Database> {
  const settings = ['deadlock_timeout=20ms', 'autovacuum_naptime=5s']
  const server = await startPostgres({ args: settings.flatMap((setting) => ['-c', setting]) })
  const { host, port, user, password } = server
  const login = { host, port, user, password, database: 'postgres', types }
  const users = { superuser: user, owner: 'application', writer: 'writer' }
  const client = new pg.Client(login)
  await client.connect()
  await client.query(`CREATE ROLE application LOGIN PASSWORD '${password}';
    ALTER DATABASE postgres OWNER TO application; CREATE ROLE writer LOGIN PASSWORD '${password}'`)
  const hasIcu = (await client.query("SELECT FROM pg_collation WHERE collname = 'und-x-icu'"))
    .rowCount
  const caseless = hasIcu
    ? "CREATE COLLATION caseless (provider = icu, locale = '@colStrength=primary', deterministic = false)"
    : 'CREATE EXTENSION citext'
  return {
    dialect: 'postgres',
    plain: createSession(client),
    async install(schema, statements) {
      const sql = statements.join(';\n')
      await client.query(`RESET ROLE; DROP SCHEMA IF EXISTS settee_capture CASCADE;
        DROP SCHEMA public CASCADE; SET ROLE application; CREATE SCHEMA public;
        ${caseless}; ${postgresUndoLogDdl()};
        ${hasIcu ? sql : sql.replaceAll('varchar(9) COLLATE caseless', 'citext')}`)
      if (schema.hasCapture) await client.query(await buildCaptureSql(client))
      if (schema.login === 'writer') await client.query(formatGrants(schema))
    },
    openPool(tx, schema, options) {
      const pool = at(tx, new pg.Pool({ ...login, user: users[schema.login] }), options)
      // The server may stop before a connection of an ended pool has closed.
      pool.on('error', () => {})
      return {
        async connect() {
          const connection = await pool.connect()
          return { ...createSession(connection), [Symbol.dispose]: () => connection.release() }
        },
        end: () => pool.end(),
      }
    },
    async [Symbol.asyncDispose]() {
      await client.end()
      await server.stop()
    },
  }
}

function formatGrants({ hasCapture }: Schema): string {
  const right = 'SET ON PARAMETER session_replication_role'
  return `RESET ROLE; GRANT USAGE ON SCHEMA public TO writer;
    GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO writer;
    GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO writer;
    ${hasCapture ? `GRANT ${right} TO writer` : `REVOKE ${right} FROM writer`}`
}

function createSession(client: pg.ClientBase): Session {
  return {
    async run(sql) {
      const { rowCount, rows } = await client.query<Row>(sql)
      return { count: rowCount, rows: sortRows(rows) }
    },
    async readAll(queries) {
      return [await client.query<Row>(queries.join(';'))].flat().map(({ rows }) => rows)
    },
  }
}
