import { DatabaseSync } from 'node:sqlite'
import { after, suite } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import pg from 'pg'
import { barrier, postgresBarrierDdl } from '../src/index.ts'
import { createPayments, testStepSql } from './support/step-sql-cases.ts'

const server = await sharePostgres()
const pool = new pg.Pool({ connectionString: server.url })
after(() => pool.end().then(() => server.stop()))
await pool.query(`${postgresBarrierDdl()} ${createPayments}`)

suite('PostgreSQL', () => {
  const select = async (sql: string) => (await pool.query<object>(sql)).rows
  testStepSql(barrier(pool), (db, sql) => db.query(sql), select)
})

suite('SQLite', () => {
  const database = new DatabaseSync(':memory:')
  database.exec(createPayments)
  const select = async (sql: string) => database.prepare(sql).all()
  testStepSql(barrier(database), (db, sql) => db.prepare(sql).all(), select)
})
