/** A real MySQL or MariaDB server for integration tests, with connections that end with it. */
import { mysqlFlavour, startMysqlFamily } from '@settee/databases/mysql-flavour'
import { shareMysql, shareMysqlFamily, type SharedServer } from '@settee/databases/shared'
import { createConnection, type Connection, type ConnectionOptions } from 'mysql2/promise'
import { outsideTransactions } from '@settee/drivers/internal/guard'

export const isMariadb: boolean = mysqlFlavour() === 'mariadb'

export interface TestMysql {
  readonly host: string
  readonly port: number
  /** Has every right on every database. */
  readonly user: string
  readonly password: string
  /** Creates an empty database of this name; one that exists is dropped before. */
  createDatabase(name: string): Promise<void>
  /** A connection of `mysql2/promise`; {@link TestMysql.stop} closes it. */
  connect(options?: ConnectionOptions): Promise<Connection>
  /** Ends the server and removes its files. Harmless when it has ended. */
  stop(): Promise<void>
}

export interface TestMysqlOptions {
  /** More arguments for the server, such as `--sql-mode=ANSI_QUOTES`. */
  readonly args?: readonly string[]
}

/** Starts a private server, for tests that use its global settings, users or process list. */
export async function startTestMysql(options: TestMysqlOptions = {}): Promise<TestMysql> {
  const args = ['--innodb-lock-wait-timeout=5', ...(options.args ?? [])]
  return withConnections(await startMysqlFamily({ args }))
}

/** Uses the server of the test run; database names must be unique in the run. */
export async function shareTestMysql(): Promise<TestMysql> {
  return withConnections(await shareMysqlFamily())
}

/** As {@link shareTestMysql}, for tests of what only MySQL has. */
export async function shareTestMysqlOnly(): Promise<TestMysql> {
  return withConnections(await shareMysql())
}

export async function withConnections(server: SharedServer): Promise<TestMysql> {
  const { host, port, user, password } = server
  const connections = new Set<Connection>()

  async function connect(own: ConnectionOptions = {}): Promise<Connection> {
    // Unless a test wraps it, the connection stands for another program, also inside a transaction.
    const connection = outsideTransactions(
      await createConnection({ host, port, user, password, ...own }),
    )
    connection.on('error', () => {})
    connections.add(connection)
    return connection
  }
  const administration = await connect()

  return {
    host,
    port,
    user,
    password,
    connect,
    async createDatabase(name) {
      await administration.query('DROP DATABASE IF EXISTS ??', [name])
      await administration.query('CREATE DATABASE ?? CHARACTER SET utf8mb4', [name])
    },
    async stop() {
      for (const connection of connections) connection.destroy()
      await server.stop()
    },
  }
}
