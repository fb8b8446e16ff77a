/** Phase two finds the MySQL or MariaDB database of a branch, and a login that may write to it. */
import assert from 'node:assert/strict'
import { after, before, test, type TestContext } from 'node:test'
import { at, atDriver, mysqlUndoLogDdl } from '@settee/at/mysql'
import { startMysqlFamily } from '@settee/databases/mysql-flavour'
import { uniqueDatabaseName } from '@settee/databases/shared'
import { isMariadb } from '@settee/test-support/mysql'
import { connectTo, startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { mysqlBarrierDdl, type Tx } from '@settee/tx'
import { xa } from '@settee/xa/mysql'
import * as mariadb from 'mariadb'
import mysql from 'mysql2/promise'
import { expectIdle, loseBranch, resourceId, testRestores, testRouting } from './cases.ts'
import { own, schema, startServices, type Pool } from './services.ts'

type Server = Awaited<ReturnType<typeof startMysqlFamily>>
type Address = Pick<Server, 'host' | 'port' | 'user' | 'password'> & { readonly database: string }
type Open = (tx: Tx, address: Address) => Pool | Promise<Pool>

let servers: [Server, Server]
before(async () => {
  const args = isMariadb
    ? ['--log-bin']
    : ['--log-bin', '--gtid-mode=ON', '--enforce-gtid-consistency']
  servers = await Promise.all([startMysqlFamily({ args }), startMysqlFamily({ args })])
})
after(() => Promise.all(servers.map((server) => server.stop())))

async function createDatabase({ host, port, user, password }: Server, database: string) {
  const address = { host, port, user, password, database }
  async function query(sql: string, values: unknown[] = [], name = database): Promise<unknown[][]> {
    const options = { host, port, user, password, database: name, multipleStatements: true }
    const connection = await mysql.createConnection({ ...options, rowsAsArray: true })
    const [rows] = await connection.query(sql, values).finally(() => connection.end())
    return rows as unknown[][]
  }
  await query(`CREATE DATABASE ${database}`, [], '')
  await query(`${mysqlUndoLogDdl()}; ${schema}; ${mysqlBarrierDdl()}`)
  return { address, query, run: async (sql: string) => (await query(sql))[0]?.[0] }
}

const pairOf = (open: Open) => async (t: TestContext) => {
  const name = uniqueDatabaseName('identity')
  const create = async (server: Server) => {
    const database = await createDatabase(server, name)
    return { ...database, open: async (tx: Tx) => own(t, await open(tx, database.address)) }
  }
  const [right, wrong] = await Promise.all([create(servers[0]), create(servers[1])])
  async function copy(): Promise<void> {
    for (const table of ['account', 'undo_log'])
      await wrong.query(`REPLACE ${table} VALUES ?`, [await right.query(`SELECT * FROM ${table}`)])
  }
  return { right, wrong, copy }
}

const forMariadb = { allowPublicKeyRetrieval: true, connectionLimit: 1 }
const drivers = {
  mysql2: (tx, address) => at(tx, mysql.createPool(address), { resourceId }),
  mariadb: (tx, address) =>
    atDriver(tx, mariadb, { resourceId }).createPool({ ...address, ...forMariadb }),
} satisfies Record<string, Open>

for (const [name, open] of Object.entries(drivers)) {
  testRouting(name, pairOf(open))
  testRestores(name, pairOf(open))
}
testRouting(
  'XA',
  pairOf((tx, address) => xa(tx, mysql.createPool(address), { resourceId })),
)

const connectors: Record<string, (tx: Tx, address: Address) => Promise<Pool>> = {
  mysql2: (tx, address) => atDriver(tx, mysql).createConnection(address),
  mariadb: (tx, address) => atDriver(tx, mariadb).createConnection({ ...address, ...forMariadb }),
}

for (const [name, connect] of Object.entries(connectors)) {
  test(`${name}: atDriver rolls back as the writer, with a valid password`, async (t) => {
    const database = await createDatabase(servers[0], uniqueDatabaseName('identity'))
    await database.run(`CREATE USER r_${name} IDENTIFIED BY 'old', w_${name} IDENTIFIED BY 'old';
      GRANT SELECT ON * TO r_${name}; GRANT SELECT, INSERT, UPDATE, DELETE, TRIGGER ON * TO w_${name}`)
    const services = await startServices(t)
    const { tx } = await services.start('stock', () => {})
    const open = async (role: string, password: string) =>
      own(t, await connect(tx, { ...database.address, user: `${role}_${name}`, password }))
    await open('r', 'old')
    const xid = await services.change(await open('w', 'old'))
    await database.run(`ALTER USER w_${name} IDENTIFIED BY 'new'`)
    await services.manager.rollback(xid)
    await services.expectWaiting(xid, 'database.unusable')
    await open('w', 'new')
    await assert.rejects(open('w', 'wrong'), { errno: 1045 })
    await services.expectEnd(xid)
    await expectIdle(database, 1)
  })
}

test('a branch without an undo log ends after a restart of server and service', async (t) => {
  const { right } = await pairOf(drivers.mysql2)(t)
  const services = await startServices(t)
  const { tx, pool } = await services.start('stock', right.open)
  const xid = await services.change(pool)
  await tx.close()
  await loseBranch(right)
  await servers[0].killAndRestart()
  await services.start('stock', right.open)
  await services.manager.rollback(xid)
  await services.expectEnd(xid)
})

test('another server ends a branch without an undo log only as a promoted replica', async (t) => {
  const { right, wrong } = await pairOf(drivers.mysql2)(t)
  await right.run(isMariadb ? 'RESET MASTER' : 'RESET BINARY LOGS AND GTIDS')
  let [target] = servers
  const relay = await startRelay(t, () => connectTo(target.port))
  await Promise.all(
    [right, wrong].map((one) =>
      one.run("SET sql_log_bin = 0; CREATE USER app IDENTIFIED BY 'app'; GRANT ALL ON *.* TO app"),
    ),
  )
  const address = { ...right.address, port: relay.port, user: 'app', password: 'app' }
  const services = await startServices(t)
  const { pool } = await services.start('stock', (tx) => own(t, drivers.mysql2(tx, address)))
  const xid = await services.change(pool)
  target = servers[1]
  relay.cut()
  await services.manager.rollback(xid)
  await services.expectWaiting(xid)

  const source = `MASTER_HOST = '${address.host}', MASTER_PORT = ${servers[0].port}, MASTER_USER = 'app', MASTER_PASSWORD = 'app'`
  const follow = isMariadb
    ? `CHANGE MASTER TO ${source}, MASTER_USE_GTID = slave_pos`
    : `CHANGE REPLICATION SOURCE TO ${source.replaceAll('MASTER', 'SOURCE')}, GET_SOURCE_PUBLIC_KEY = 1`
  await wrong.run('SET GLOBAL read_only = 1, GLOBAL server_id = 2')
  await services.expectWaiting(xid, 'database.unusable')
  await wrong.run(`${follow}; START REPLICA`)
  await until(async () => (await wrong.run('SELECT balance FROM account')) === 9)
  await loseBranch(right)
  await until(async () => (await wrong.run('SELECT balance FROM account')) === 1)
  await wrong.run('STOP REPLICA; SET GLOBAL read_only = 0')
  await services.expectEnd(xid)
})
