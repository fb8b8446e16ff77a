/** A private PostgreSQL for generated schemas, because they need a role and server settings. */
import { at, postgresUndoLogDdl } from '@settee/at/postgres'
import { startPostgres } from '@settee/databases/postgres'
import pg from 'pg'
import type { Database, Session } from './database.ts'
import { sortRows } from './dump.ts'
import type { Row } from './schema.ts'

const types = { getTypeParser: () => String }

export async function openPostgres(): Promise<Database> {
  const settings = ['deadlock_timeout=20ms', 'autovacuum_naptime=10s']
  const server = await startPostgres({ args: settings.flatMap((setting) => ['-c', setting]) })
  const { host, port, user, password } = server
  const login = { host, port, user, password, database: 'postgres', types }
  const users = { superuser: user, owner: 'application' }
  const client = new pg.Client(login)
  await client.connect()
  await client.query(`CREATE ROLE application LOGIN PASSWORD '${password}';
    ALTER DATABASE postgres OWNER TO application`)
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
        DROP SCHEMA public CASCADE; SET ROLE ${users[schema.login]}; CREATE SCHEMA public;
        ${caseless}; ${postgresUndoLogDdl()};
        ${hasIcu ? sql : sql.replaceAll('varchar(9) COLLATE caseless', 'citext')}`)
      if (schema.hasCapture) {
        const { buildCaptureSql } = await import('../../src/postgres/capture/migration.ts')
        await client.query(await buildCaptureSql(client, { undoLogTable: 'undo_log' }))
      }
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
