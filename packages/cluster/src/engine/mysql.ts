/** MySQL and MariaDB through `mysql2`. */
import mysql, { type ResultSetHeader } from 'mysql2'
import type { Dialect, Row, Session } from './line.ts'

/** For the largest record. */
const leastPacketBytes = 10 * 2 ** 20

export const mysqlDialect: Dialect = {
  bytesType: 'LONGBLOB',
  tableOptions: 'ENGINE = InnoDB CHARACTER SET utf8mb4 COLLATE utf8mb4_bin',
  forShare: 'LOCK IN SHARE MODE',
  unlessThere: 'ON DUPLICATE KEY UPDATE cluster = cluster',
  createSession,
}

function createSession(url: URL): Session {
  const connection = mysql.createConnection(url.href)
  // The next query fails for it.
  connection.on('error', () => {})
  const client = connection.promise()
  return {
    async open() {
      await client.query('SET autocommit = 1, innodb_lock_wait_timeout = 1')
      const [rows] = await client.query(
        "SHOW VARIABLES WHERE variable_name IN ('read_only', 'wsrep_on', 'max_allowed_packet')",
      )
      const variables = new Map((rows as Row[]).map((row) => [row['Variable_name'], row['Value']]))
      if (variables.get('read_only') !== 'OFF') throw new Error(`${url.host} is no primary`)
      if (variables.get('wsrep_on') === 'ON') {
        throw new Error('Galera can lose commits; take one primary with replicas')
      }
      if (Number(variables.get('max_allowed_packet')) < leastPacketBytes) {
        throw new Error(`raise its max_allowed_packet to ${leastPacketBytes} or more`)
      }
    },
    async query(text, values) {
      const [result] = await client.execute(text, values as string[])
      return Array.isArray(result)
        ? { rows: result as Row[], count: 0 }
        : { rows: [], count: (result as ResultSetHeader).affectedRows }
    },
    destroy: () => connection.destroy(),
  }
}
