/** A MySQL or MariaDB primary with a semi-synchronous replica. */
import { sleep } from '@settee/kit'
import mysql, { type RowDataPacket } from 'mysql2/promise'
import { startMariadb } from './mariadb.ts'
import { mysqlFlavour, type MysqlFlavour } from './mysql-flavour.ts'
import { startMysql } from './mysql.ts'
import type { DatabaseServer, ServerOptions } from './server.ts'

export interface MysqlPair {
  /** Its commits wait for the standby. After a restart they no longer do. */
  readonly primary: DatabaseServer
  /**
   * It is `read_only` until it is promoted. Its administrator may have another password, so create
   * a user on the primary for a URL with both hosts.
   */
  readonly standby: DatabaseServer
  /**
   * Kills the primary, lets the standby apply all that it has received, and makes it writable. It
   * then commits without a standby of its own.
   */
  failOver(): Promise<void>
  stop(): Promise<void>
}

/** What differs between MySQL and MariaDB. */
interface Replication {
  start(options: ServerOptions): Promise<DatabaseServer>
  readonly args: readonly string[]
  /** The words for the two roles in the names of variables. */
  readonly source: string
  readonly replica: string
  /** Returns the statements that point the standby at the primary. */
  follow(primary: DatabaseServer, login: { user: string; password: string }): Promise<string[]>
  /** Returns a query that waits for the received transactions, and whose value is then 0. */
  waitForReceived(status: RowDataPacket): string
}

/** The longest wait for a replication state, and the polling interval, in ms. */
const maxWaitMs = 120_000
const pollMs = 10
/** After this time without an answer, the replication would become asynchronous. */
const semiSyncTimeoutMs = 3_600_000

const replications: Record<MysqlFlavour, Replication> = {
  mysql: {
    start: startMysql,
    args: [
      '--gtid-mode=ON',
      '--enforce-gtid-consistency',
      '--plugin-load-add=semisync_source.so',
      '--plugin-load-add=semisync_replica.so',
    ],
    source: 'source',
    replica: 'replica',
    follow: async ({ host, port }, login) => [
      `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '${host}', SOURCE_PORT = ${port},
        SOURCE_USER = '${login.user}', SOURCE_PASSWORD = '${login.password}',
        SOURCE_AUTO_POSITION = 1, GET_SOURCE_PUBLIC_KEY = 1`,
      'START REPLICA',
    ],
    waitForReceived: (status) =>
      `SELECT WAIT_FOR_EXECUTED_GTID_SET('${status['Retrieved_Gtid_Set']}', ${maxWaitMs / 1000})`,
  },
  mariadb: {
    start: startMariadb,
    args: ['--log-bin=binlog', '--relay-log=relay', '--rpl-semi-sync-master-wait-point=AFTER_SYNC'],
    source: 'master',
    replica: 'slave',
    async follow(primary, { user, password }) {
      const { host, port } = primary
      // The log begins with the creation of the administrator, which the standby must skip.
      const position = await readValue(primary, 'SELECT @@gtid_binlog_pos')
      return [
        'RESET MASTER',
        `SET GLOBAL gtid_slave_pos = '${position}'`,
        `CHANGE MASTER TO MASTER_HOST = '${host}', MASTER_PORT = ${port}, MASTER_USER = '${user}',
          MASTER_PASSWORD = '${password}', MASTER_USE_GTID = slave_pos`,
        'START REPLICA',
      ]
    },
    waitForReceived: (status) =>
      `SELECT MASTER_GTID_WAIT('${status['Gtid_IO_Pos']}', ${maxWaitMs / 1000})`,
  },
}

/**
 * Starts two servers of the run's flavour, and resolves when commits wait for the standby.
 * @throws SETTEE_DATABASE_NOT_STARTED.
 */
export async function startMysqlPair(options: ServerOptions = {}): Promise<MysqlPair> {
  const replication = replications[mysqlFlavour()]
  await using servers = new AsyncDisposableStack()
  const start = async (id: number): Promise<DatabaseServer> => {
    const args = [`--server-id=${id}`, ...replication.args, ...(options.args ?? [])]
    return servers.adopt(await replication.start({ ...options, args }), (one) => one.stop())
  }
  const [primary, standby] = [await start(1), await start(2)]
  await replicate(replication, primary, standby)
  const running = servers.move()
  return {
    primary,
    standby,
    async failOver() {
      await primary.kill()
      const status = await run(standby, 'STOP REPLICA IO_THREAD', 'SHOW REPLICA STATUS')
      if ((await readValue(standby, replication.waitForReceived(status!))) !== '0') {
        throw new Error(`the standby has not applied its relay log after ${maxWaitMs} ms`)
      }
      await run(standby, 'STOP REPLICA', 'RESET REPLICA ALL', 'SET GLOBAL read_only = OFF')
    },
    stop: () => running.disposeAsync(),
  }
}

async function replicate(
  replication: Replication,
  primary: DatabaseServer,
  standby: DatabaseServer,
): Promise<void> {
  const source = `rpl_semi_sync_${replication.source}`
  // MySQL limits the password of a replica to 32 characters.
  const login = { user: 'standby', password: primary.password.slice(0, 32) }
  await run(
    primary,
    'SET sql_log_bin = 0',
    `CREATE USER ${login.user} IDENTIFIED BY '${login.password}'`,
    `GRANT REPLICATION SLAVE ON *.* TO ${login.user}`,
    `SET GLOBAL ${source}_timeout = ${semiSyncTimeoutMs}, GLOBAL ${source}_enabled = ON`,
  )
  await run(
    standby,
    `SET GLOBAL read_only = ON, GLOBAL rpl_semi_sync_${replication.replica}_enabled = ON`,
    ...(await replication.follow(primary, login)),
  )
  const untilMs = performance.now() + maxWaitMs
  while ((await run(primary, `SHOW GLOBAL STATUS LIKE '${source}_clients'`))!['Value'] !== '1') {
    if (performance.now() > untilMs) {
      const status = await run(standby, 'SHOW REPLICA STATUS')
      throw new Error(`the standby does not replicate: ${status?.['Last_IO_Error']}`)
    }
    await sleep(pollMs)
  }
}

/** Returns the first row of the last statement. */
async function run(
  { url }: DatabaseServer,
  ...statements: string[]
): Promise<RowDataPacket | undefined> {
  const connection = await mysql.createConnection(url)
  try {
    let rows: RowDataPacket[] = []
    for (const text of statements) [rows] = await connection.query<RowDataPacket[]>(text)
    return rows[0]
  } finally {
    await connection.end()
  }
}

async function readValue(server: DatabaseServer, query: string): Promise<string> {
  return String(Object.values((await run(server, query))!)[0])
}
