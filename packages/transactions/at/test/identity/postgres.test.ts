/** Phase two finds the PostgreSQL database of a branch, and a login that may write to it. */
import assert from 'node:assert/strict'
import { after, before, test, type TestContext } from 'node:test'
import { at, atDriver, postgresUndoLogDdl } from '@settee/at/postgres'
import { uniqueDatabaseName } from '@settee/databases/shared'
import { startPostgresPair, type PostgresPair } from '@settee/databases/standby'
import { onCleanUp } from '@settee/test-support/owner'
import { connectTo, startRelay } from '@settee/test-support/relay'
import { postgresBarrierDdl, type Tx } from '@settee/tx'
import { xa } from '@settee/xa/postgres'
import pg from 'pg'
import postgres from 'postgres'
import {
  expectIdle,
  loseBranch,
  resourceId,
  testRestores,
  testRouting,
  type Pair,
} from './cases.ts'
import { own, schema, startServices, type Pool } from './services.ts'

type Server = PostgresPair['primary']
type Address = Pick<Server, 'host' | 'port' | 'user' | 'password'> & { readonly database: string }

function databaseOf({ host, port, user, password }: Server, database = 'postgres') {
  const address: Address = { host, port, user, password, database }
  async function run(text: string, values: unknown[] = []): Promise<unknown> {
    const client = new pg.Client(address)
    await client.connect()
    const result = await client
      .query({ text, values, rowMode: 'array' })
      .finally(() => client.end())
    return result.rows?.[0]?.[0]
  }
  return { address, run }
}

const tables = `${postgresUndoLogDdl()}; ${postgresBarrierDdl()}; ${schema}`
const createPool = (options: pg.PoolConfig): pg.Pool => new pg.Pool(options).on('error', () => {})

/** The standby is promoted while the primary runs. It is then a clone with all the same ids. */
let servers: PostgresPair
before(async () => {
  servers = await startPostgresPair({
    isSynchronous: false,
    args: ['--max-prepared-transactions=9'],
  })
  await databaseOf(servers.primary).run(tables)
  await databaseOf(servers.primary, 'template1').run(tables)
  await servers.holdBack()
  await databaseOf(servers.standby).run('SELECT pg_promote()')
})
after(() => servers.stop())

async function createDatabase() {
  const name = uniqueDatabaseName('identity')
  await databaseOf(servers.primary).run(`CREATE DATABASE ${name}`)
  return databaseOf(servers.primary, name)
}

type Open = (tx: Tx, address: Address) => Pool | Promise<Pool>

const drivers = {
  'pg.Pool': (tx, address) => at(tx, createPool(address), { resourceId }),
  async 'pg.Client'(tx, address) {
    const client = at(tx, new pg.Client(address), { resourceId })
    await client.connect()
    return client
  },
  postgres(tx, address) {
    const sql = at(tx, postgres(address), { resourceId })
    return { query: (text) => sql.unsafe(text), end: () => sql.end() }
  },
} satisfies Record<string, Open>

const pairOf =
  (open: Open, isOneServer = false) =>
  async (t: TestContext): Promise<Pair> => {
    const prepare = async (server: Server) => {
      const database = isOneServer ? await createDatabase() : databaseOf(server)
      await loseBranch(database)
      return { ...database, open: async (tx: Tx) => own(t, await open(tx, database.address)) }
    }
    const [right, wrong] = [await prepare(servers.primary), await prepare(servers.standby)]
    async function copy(): Promise<void> {
      for (const table of ['account', 'undo_log']) {
        const row = await right.run(`SELECT t::text FROM ${table} t`)
        await wrong.run(`DELETE FROM ${table}`)
        await wrong.run(`INSERT INTO ${table} SELECT ($1::${table}).*`, [row])
      }
    }
    return { right, wrong, copy }
  }

for (const [name, open] of Object.entries(drivers)) {
  testRouting(name, pairOf(open))
  testRestores(name, pairOf(open))
}
testRouting('databases from one template', pairOf(drivers['pg.Pool'], true))
testRouting(
  'XA',
  pairOf((tx, address) => xa(tx, createPool(address), { resourceId })),
)

test('a process whose address now leads elsewhere does not confirm its own branch', async (t) => {
  const right = databaseOf(servers.standby)
  await loseBranch(right)
  let target = servers.standby
  const relay = await startRelay(t, () => connectTo(target.port))
  const services = await startServices(t)
  const address = { ...right.address, port: relay.port }
  const { pool } = await services.start('stock', (tx) => own(t, at(tx, createPool(address))))
  const xid = await services.change(pool)
  target = servers.primary
  relay.cut()
  await services.manager.rollback(xid)
  await services.expectWaiting(xid)
  target = servers.standby
  relay.cut()
  await services.expectEnd(xid)
  await expectIdle(right, 1)
})

test('a branch without an undo log ends after a restart of server and service', async (t) => {
  const { right } = await pairOf(drivers['pg.Pool'])(t)
  const services = await startServices(t)
  const { tx, pool } = await services.start('stock', right.open)
  const xid = await services.change(pool)
  await tx.close()
  await loseBranch(right)
  await servers.primary.killAndRestart()
  await services.start('stock', right.open)
  await services.manager.rollback(xid)
  await services.expectEnd(xid)
})

test('a replica ends no branch until a failover, and then also those without an undo log', async (t) => {
  const pair = await startPostgresPair({ isSynchronous: false })
  onCleanUp(t, () => pair.stop())
  const [primary, standby] = [databaseOf(pair.primary), databaseOf(pair.standby)]
  // The three resource ids share the locks of their database, so each branch needs its own row.
  await primary.run(`${tables}, (2, 1), (3, 1)`)
  let target = pair.primary
  const relay = await startRelay(t, () => connectTo(target.port))
  const services = await startServices(t)
  const start = (id: string, port: number) =>
    services.start(id, (tx) =>
      own(t, at(tx, createPool({ ...primary.address, port }), { resourceId: id })),
    )
  const abandon = async (id: string, accountId: number): Promise<string> => {
    const { tx, pool } = await start(id, pair.primary.port)
    const xid = await services.change(pool, accountId)
    await tx.close()
    await start(id, pair.standby.port)
    await services.manager.rollback(xid)
    await services.expectWaiting(xid, 'database.unusable')
    return xid
  }
  const neverCommitted = await abandon('one', 1)
  await loseBranch(primary)
  const replicated = await abandon('two', 2)
  await pair.holdBack()
  await primary.run('UPDATE account SET balance = 2')
  const lost = await services.change((await start('three', relay.port)).pool, 3)
  await pair.failOver()
  target = pair.standby
  await services.manager.rollback(lost)
  for (const xid of [neverCommitted, replicated, lost]) await services.expectEnd(xid)
  assert.equal(await standby.run("SELECT string_agg(balance::text, ',') FROM account"), '1,1,1')
})

/** Neither login may create anything, or read the id of the server. */
async function createLogins() {
  const database = await createDatabase()
  const [reader, writer] = ['reader', 'writer'].map((role) => ({
    ...database.address,
    user: `${role}_${database.address.database}`,
    password: 'old',
  })) as [Address, Address]
  await database.run(`REVOKE EXECUTE ON FUNCTION pg_control_system FROM PUBLIC;
    CREATE ROLE ${reader.user} LOGIN PASSWORD 'old' IN ROLE pg_read_all_data;
    CREATE ROLE ${writer.user} LOGIN PASSWORD 'old' IN ROLE pg_read_all_data, pg_write_all_data`)
  const rotate = () => database.run(`ALTER ROLE ${writer.user} PASSWORD 'new'`)
  return { database, reader, writer, rotate }
}

for (const [name, open] of Object.entries<Open>(drivers)) {
  test(`${name}: a rollback passes over pools and processes that only read`, async (t) => {
    const { database, reader, writer } = await createLogins()
    const services = await startServices(t)
    const start = (login: Address) =>
      services.start('stock', async (tx) => own(t, await open(tx, login)))
    const { tx, pool } = await start(database.address)
    const xid = await services.change(pool)
    await tx.close()
    // This login gets as far as the undo of the table.
    if (name !== 'pg.Client') await database.run(`GRANT ALL ON undo_log TO ${reader.user}`)
    await start(reader)
    const second = await start(reader)
    await services.manager.rollback(xid)
    await services.expectWaiting(xid, 'database.unusable')
    own(t, await open(second.tx, writer))
    await services.expectEnd(xid)
    await expectIdle(database, 1)
  })
}

test('atDriver rolls back as the writer, with the password that was last accepted', async (t) => {
  const { database, reader, writer, rotate } = await createLogins()
  const services = await startServices(t)
  const { pool: driver } = await services.start('stock', (tx) => atDriver(tx, pg))
  const open = (login: Address) => own(t, new driver.Pool(login))
  await services.manager.run({ name: 'look' }, () => open(reader).query('SELECT 1'))
  const xid = await services.change(open(writer))
  await rotate()
  await open({ ...writer, password: 'new' }).query('SELECT 1')
  await assert.rejects(open(writer).query('SELECT 1'), { code: '28P01' })
  await services.manager.rollback(xid)
  await services.expectEnd(xid)
  await expectIdle(database, 1)
})

for (const wrap of [at as typeof xa, xa]) {
  test(`${wrap.name}: phase two follows a password that is changed on the pool`, async (t) => {
    const { database, writer, rotate } = await createLogins()
    const services = await startServices(t)
    const pool = own(t, createPool({ ...writer, maxUses: 1 }))
    await services.start('stock', (tx) => wrap(tx, pool))
    const xid = await services.change(pool)
    await rotate()
    await services.manager.rollback(xid)
    await services.expectWaiting(xid, 'database.notConnected')
    pool.options.password = 'new'
    await services.expectEnd(xid)
    await expectIdle(database, 1)
  })
}

test('pools on one database share locks, and keep their own options', async (t) => {
  const database = await createDatabase()
  await database.run(postgresUndoLogDdl('other_log'))
  const services = await startServices(t)
  const { host, port, user, password, database: name } = database.address
  const connectionString = `postgres://${user}:${password}@localhost/${name}?host=${host}&port=${port}`
  const open = (tx: Tx) => ({
    other: own(t, at(tx, createPool({ connectionString }), { undoLogTable: 'other_log' })),
    impatient: own(t, at(tx, createPool(database.address), { lockWaitMs: 0 })),
  })
  const { tx, pool } = await services.start('stock', open)
  assert.throws(() => at(tx, pool.other), { code: 'SETTEE_TX_BAD_OPTION' })
  const xid = await services.change(pool.other)
  await assert.rejects(services.change(pool.impatient), { code: 'SETTEE_TX_LOCK_CONFLICT' })
  await tx.close()
  await services.start('stock', open)
  await services.manager.rollback(xid)
  await services.expectEnd(xid)
  await expectIdle(database, 1)
})

test('a pool shares locks with its former id, but not with other databases of that id', async (t) => {
  const services = await startServices(t)
  const start = async ({ host, port, user, password }: Server, options = {}) => {
    const connectionString = `postgres://${user}:${password}@localhost/postgres?host=${host}&port=${port}`
    const pool = own(t, createPool({ connectionString }))
    await services.start('stock', (tx) => at(tx, pool, { lockWaitMs: 0, ...options }))
    return pool
  }
  const present = await start(servers.primary)
  const former = await start(servers.primary, {
    resourceId: 'jdbc:postgresql://localhost:5432/postgres',
  })
  for (const [holder, waiter] of [
    [present, former],
    [former, present],
  ] as const) {
    const xid = await services.change(holder)
    await assert.rejects(services.change(waiter), { code: 'SETTEE_TX_LOCK_CONFLICT' })
    await services.manager.rollback(xid)
    await services.expectEnd(xid)
  }
  await services.change(present)
  await services.change(await start(servers.standby))
})
