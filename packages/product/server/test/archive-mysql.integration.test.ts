import { after } from 'node:test'
import { shareMysqlFamily, uniqueDatabaseName } from '@settee/databases/shared'
import mysql from 'mysql2/promise'
import { testArchiveInDatabase } from './support/archive-database.ts'

const server = await shareMysqlFamily()
const database = uniqueDatabaseName('archive')
const connection = await mysql.createConnection({ uri: server.url, rowsAsArray: true })
after(() => connection.end().then(() => server.stop()))
for (const text of [`CREATE DATABASE ${database}`, `USE ${database}`]) await connection.query(text)

testArchiveInDatabase({
  url: new URL(`/${database}`, server.url).href,
  isPostgres: false,
  sql: async (text) => (await connection.query(text))[0] as unknown[][],
})
