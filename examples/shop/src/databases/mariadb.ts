/** MariaDB or MySQL: one database per service, with a random name, dropped at the end. */
import { randomBytes } from 'node:crypto'
import { messageOf } from '@settee/kit'
import { mysqlUndoLogDdl } from '@settee/at/mysql'
import { createConnection, type Connection } from 'mysql2/promise'
import { mysqlBarrierDdl } from 'settee'
import { shopError } from '../errors.ts'
import type { DatabaseName } from '../contracts.ts'
import { withDatabase, type DatabaseEngine, type Row } from './engine.ts'

export async function openMariadb(
  serverUrl: string,
  names: readonly DatabaseName[],
): Promise<DatabaseEngine> {
  const suffix = randomBytes(4).toString('hex')
  const databaseOf = (name: DatabaseName): string => `settee_shop_${name}_${suffix}`
  const urlOf = (name: DatabaseName): string => withDatabase(serverUrl, databaseOf(name))
  for (const name of names) await run(serverUrl, `CREATE DATABASE ${databaseOf(name)}`)
  const [row] = await run(serverUrl, 'SELECT VERSION() AS version')
  const version = String(row!['version'])
  const [number] = version.split('-')
  return {
    description: version.includes('MariaDB') ? `MariaDB ${number}` : `MySQL ${number}`,
    dialect: 'mysql',
    ddl: [mysqlUndoLogDdl(), mysqlBarrierDdl()],
    urlOf,
    query: (name, sql) => run(urlOf(name), sql),
    async close() {
      for (const name of names) await run(serverUrl, `DROP DATABASE IF EXISTS ${databaseOf(name)}`)
    },
  }
}

/** Uses a new connection, because the server may have been killed since the last query. */
async function run(url: string, sql: string): Promise<readonly Row[]> {
  const connection = await connect(url)
  try {
    const [rows] = await connection.query(sql)
    return rows as Row[]
  } finally {
    await connection.end()
  }
}

async function connect(url: string): Promise<Connection> {
  try {
    const connection = await createConnection({
      uri: url,
      connectTimeout: 5000,
      multipleStatements: true,
    })
    connection.on('error', () => {})
    return connection
  } catch (error) {
    const { host } = new URL(url)
    throw shopError(
      'SHOP_BAD_DATABASE',
      `cannot connect to MariaDB at ${host}: ${messageOf(error) || 'no connection'}; ` +
        'check the address, user, password and database in --db',
      { cause: error },
    )
  }
}
