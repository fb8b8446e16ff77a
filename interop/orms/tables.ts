/**
 * What a migration tool must do with the definitions of `@settee/at/orm`: change nothing in a database
 * that Settee's own DDL has made, and make the same tables in an empty one.
 */
import assert from 'node:assert/strict'
import { after, before, suite, test } from 'node:test'
import { mysqlUndoLogDdl } from '@settee/at/mysql'
import type { OrmDialect, SetteeTable } from '@settee/at/orm'
import { postgresUndoLogDdl } from '@settee/at/postgres'
import { shareMysql, uniqueDatabaseName } from '@settee/databases/shared'
import { withConnections } from '@settee/test-support/mysql'
import { shareTestPostgres } from '@settee/test-support/postgres'
import { shardDdls } from '../../packages/data/dbproxy/test/support/ddl.ts'
import { barrierDdls } from '../../packages/transactions/tx/test/support/barrier/ddl.ts'
import { createDatabase, type TestDatabase, type TestDatabases } from '../src/harness-databases.ts'

/** Brings a database to the definitions. @returns what it has changed; empty for nothing. */
export type Push = (dialect: OrmDialect, database: TestDatabase) => Promise<string>

const ddls: Readonly<Record<SetteeTable, (dialect: OrmDialect) => string>> = {
  undo_log: (dialect) => (dialect === 'mysql' ? mysqlUndoLogDdl() : postgresUndoLogDdl()),
  ...barrierDdls,
  ...shardDdls,
}

export const allTables = Object.keys(ddls) as SetteeTable[]

const catalogs = {
  postgres: [
    `SELECT table_name, column_name, data_type, character_maximum_length, datetime_precision,
      is_nullable, column_default FROM information_schema.columns WHERE table_schema = 'public'`,
    // Tools have names of their own for primary keys.
    `SELECT regexp_replace(indexdef, 'INDEX (\\w+_pkey|"PK_\\w+")', 'KEY') FROM pg_indexes
      WHERE schemaname = 'public'`,
  ],
  mysql: [
    `SELECT table_name, column_name, REPLACE(column_type, 'tinyint(1)', 'tinyint'), is_nullable, extra
      FROM information_schema.columns WHERE table_schema = DATABASE()`,
    `SELECT table_name, index_name, non_unique, seq_in_index, column_name
      FROM information_schema.statistics WHERE table_schema = DATABASE()`,
  ],
} as const

export function urlOf(
  dialect: OrmDialect,
  { user, password, host, port, name }: TestDatabase,
): string {
  const login = password === '' ? user : `${user}:${encodeURIComponent(password)}`
  return `${dialect === 'mysql' ? 'mysql' : 'postgresql'}://${login}@${host}:${port}/${name}`
}

async function describe(dialect: OrmDialect, database: TestDatabase): Promise<string[]> {
  const lines: string[] = []
  for (const sql of catalogs[dialect]) {
    for (const row of await database.query(sql)) lines.push(Object.values(row).join(' '))
  }
  return lines.toSorted()
}

export function testTables(tool: string, push: Push): void {
  suite(tool, () => {
    let servers: TestDatabases
    before(async () => {
      // MySQL itself: on MariaDB, drizzle-kit does not see the primary key of any table.
      const [mariadb, postgres] = await Promise.all([
        shareMysql().then(withConnections),
        shareTestPostgres(),
      ])
      servers = {
        mariadb,
        postgres,
        stop: async () => {
          await Promise.all([mariadb.stop(), postgres.stop()])
        },
      }
    })
    after(() => servers?.stop())

    for (const dialect of ['postgres', 'mysql'] as const) {
      test(`on ${dialect}: keeps Settee's tables as they are, and makes the same`, async () => {
        const kind = dialect === 'mysql' ? 'mariadb' : dialect
        const database = await createDatabase(servers, kind, uniqueDatabaseName('tables'))
        await database.query('DROP TABLE undo_log')
        for (const name of allTables) await database.query(ddls[name](dialect))
        const bySettee = await describe(dialect, database)
        assert.equal(await push(dialect, database), '')
        assert.deepEqual(await describe(dialect, database), bySettee)

        await database.query(`DROP TABLE ${allTables.join(', ')}`)
        assert.notEqual(await push(dialect, database), '')
        assert.deepEqual(await describe(dialect, database), bySettee)
      })
    }
  })
}
