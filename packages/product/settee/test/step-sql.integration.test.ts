import { after } from 'node:test'
import { uniqueDatabaseName } from '@settee/databases/shared'
import { shareTestMysql } from '@settee/test-support/mysql'
import { createPool } from 'mysql2/promise'
import { barrier, mysqlBarrierDdl } from '../src/index.ts'
import { createPayments, testStepSql } from './support/step-sql-cases.ts'

const server = await shareTestMysql()
const database = uniqueDatabaseName('steps')
await server.createDatabase(database)
const { host, port, user, password } = server
const pool = createPool({ host, port, user, password, database })
after(() => pool.end().then(() => server.stop()))
await pool.query(mysqlBarrierDdl())
await pool.query(createPayments)

const select = async (sql: string) => (await pool.query(sql))[0]
testStepSql(barrier(pool), (db, sql) => db.query(sql), select)
