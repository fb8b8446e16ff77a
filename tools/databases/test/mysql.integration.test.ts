// Needs its own process: it changes variables and the umask.
import { createConnection } from 'mysql2/promise'
import { startMysql } from '../src/mysql.ts'
import { checkServer } from './support/server.ts'

checkServer({
  file: 'mysql.ts',
  start: startMysql,
  async query({ url }, sql) {
    const connection = await createConnection(url)
    const [rows] = await connection.query({ sql, rowsAsArray: true })
    await connection.end()
    return Array.isArray(rows) ? (rows as unknown[][])[0]?.[0] : undefined
  },
  timeZone: 'SELECT @@system_time_zone',
  badArguments: ['--nonsense'],
  complaint: /^MySQL cannot run here: .*nonsense/,
})
