// Needs its own process: it changes variables and the umask.
import { createConnection } from 'mysql2/promise'
import { startMariadb } from '../src/mariadb.ts'
import { checkServer } from './support/server.ts'

checkServer({
  file: 'mariadb.ts',
  start: startMariadb,
  async query({ url }, sql) {
    const connection = await createConnection(url)
    const [rows] = await connection.query({ sql, rowsAsArray: true })
    await connection.end()
    return Array.isArray(rows) ? (rows as unknown[][])[0]?.[0] : undefined
  },
  timeZone: 'SELECT @@system_time_zone',
  badArguments: ['--nonsense'],
  complaint: /^MariaDB cannot run here: .*nonsense/,
})
