/** AT mode's own connections, and the internal queries that it sends. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, before, test } from 'node:test'
import {
  createPhaseTwoPool,
  createSpareConnection,
  inOwnTransaction,
  limitPool,
  openLike,
  openSeparateSql,
  quoteIdentifier,
  sqlState,
  withConnection,
  type Connection,
  type JsRoot,
  type PgPool,
  type PgSingle,
  type PhaseTwoPool,
} from '@settee/drivers/internal/postgres'
import { startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import pg from 'pg'
import postgres from 'postgres'
import { createManualClock } from '@settee/kit'
import { txError } from '@settee/tx/internal/resource'
import { createPlanner } from './planner.ts'
import { TableCache } from './catalog/table-cache.ts'
import { createFixture, type Fixture } from '../../test/support/postgres/fixture.ts'
import { shareTestPostgres, type TestPostgres } from '@settee/test-support/postgres'
import { createUndoTable, postgresUndoLogDdl } from './undo-table.ts'
import { RoutineCache } from './catalog/routines.ts'

const schema = `CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (LIKE a INCLUDING ALL);
CREATE TABLE c (LIKE a INCLUDING ALL); CREATE FUNCTION pay() RETURNS void LANGUAGE sql AS 'DELETE FROM c'`
const clock = createManualClock()
const limit = { clock, firstAnswerMs: 1e9, furtherAnswerMs: 1e9 }

let server: TestPostgres
let fixture: Fixture
before(async () => {
  server = await shareTestPostgres()
  fixture = await createFixture(server, schema)
})
after(() => server.stop())

const openPool = (options: pg.PoolConfig): pg.Pool =>
  server.openPool(fixture.address.database!, options)
const heldSockets = (): number =>
  process.getActiveResourcesInfo().filter((name) => name === 'TCPSocketWrap').length
const pidOf = async (one: Connection): Promise<number> =>
  Number((await one.query({ text: 'SELECT pg_backend_pid() AS pid' })).rows[0].pid)
const ended = (pid: number): Promise<boolean> =>
  until(
    async () =>
      (await fixture.plain.query(`SELECT FROM pg_stat_activity WHERE pid = ${pid}`)).rowCount === 0,
  )

/** The number of queries that `work` sends to the server. */
async function tripsOf(work: (client: Connection) => unknown): Promise<number> {
  let count = 0
  const query: PgPool['query'] = (one) => {
    count++
    return (fixture.plain as PgPool).query(one)
  }
  await work({ query })
  return count
}

const singles: Readonly<Record<string, () => PgSingle>> = {
  pg: () => new pg.Client(fixture.address) as unknown as PgSingle,
  postgres: () => openSeparateSql(postgres(fixture.address as {}) as unknown as JsRoot, limit),
}

for (const [name, open] of Object.entries(singles)) {
  test(`a spare connection of ${name} has one user at a time, and is replaced when it is broken or lost`, async () => {
    const spare = createSpareConnection(open, {})
    await spare.end()
    const first = await spare.connect()
    const waiting = spare.connect()
    const pid = await pidOf(first)
    assert.equal(await Promise.race([waiting, Promise.resolve('waits')]), 'waits')
    const held = heldSockets()
    first.release()
    assert.equal(heldSockets(), held - 1)
    const second = await waiting
    assert.deepEqual([heldSockets(), await pidOf(second)], [held, pid])
    second.release(true)
    const pool = limitPool(spare, limit)
    const next = await pidOf(pool)
    await ended(pid)
    assert.equal(await pidOf(pool), next)
    await fixture.plain.query(`SELECT pg_terminate_backend(${next}, 60000)`)
    await ended(next)
    const last = pidOf(pool)
    // An idle connection does not keep the process alive, so the test must.
    await Promise.all([spare.end(), last.then(ended)])
  })
}

/** Each function opens the connections of phase two as one form of `at()` or `xa()` does. */
const sources: Readonly<Record<string, (address: object) => PhaseTwoPool>> = {
  'a pg client': (address) => createSpareConnection(() => new pg.Client(address) as never, {}),
  postgres: (address) =>
    createSpareConnection(() => openSeparateSql(postgres(address) as never, limit), {}),
  'a pg pool': (address) => createPhaseTwoPool(new pg.Pool(address), 60_000),
  'XA mode': (address) => openLike(new pg.Pool(address), 60_000, 4),
}

for (const [name, open] of Object.entries(sources)) {
  test(`with ${name}, a loss that is not yet noticed repeats a BEGIN, but not a write`, async (t) => {
    // The relay ends a connection only when the client uses it, so no listener can see it earlier.
    const relay = await startRelay(t, server.port)
    const source = open({ ...fixture.address, port: relay.port })
    const pool = limitPool(source, limit)
    const cutOnce = (marker: string, how: 'end' | 'resetAndDestroy'): void => {
      let count = 0
      relay.cutWhen((bytes) => bytes.includes(marker) && count++ === 0, how)
    }
    for (const how of ['end', 'resetAndDestroy'] as const) {
      const pid = await pidOf(pool)
      cutOnce('BEGIN', how)
      assert.notEqual(await inOwnTransaction(pool, 1000, pidOf), pid)
    }
    await fixture.plain.query('CREATE TABLE payment (id int)')
    // The response is lost, after the server has committed.
    cutOnce('INSERT 0 1', 'end')
    await assert.rejects(pool.query({ text: 'INSERT INTO payment VALUES (1)' }))
    assert.equal((await fixture.plain.query('SELECT FROM payment')).rowCount, 1)
    await fixture.plain.query('DROP TABLE payment')
    await source.end()
  })
}

test("a lost connection of the application's pool is replaced by a separate one", async (t) => {
  const relay = await startRelay(t, server.port)
  const pool = new pg.Pool({ ...fixture.address, port: relay.port })
  const source = createPhaseTwoPool(pool, 60_000)
  const pids = await Promise.all([pidOf(pool), pidOf(pool)])
  let count = 0
  relay.cutWhen((bytes) => bytes.includes('BEGIN') && count++ === 0, 'end')
  const pid = await inOwnTransaction(limitPool(source, limit), 1000, pidOf)
  assert.equal(pids.includes(pid), false)
  assert.equal(pool.totalCount, 1)
  await Promise.all([source.end(), pool.end()])
})

test('a spare connection is replaced after an error, even before its socket has closed', async () => {
  const spare = createSpareConnection(singles['pg']!, {})
  const first = await spare.connect()
  const pid = await pidOf(first)
  first.release()
  const failed = once(first as unknown as pg.Client, 'error')
  const killed = fixture.plain.query(`SELECT pg_terminate_backend(${pid}, 60000)`)
  await failed
  assert.notEqual(await pidOf(limitPool(spare, limit)), pid)
  await killed
  await Promise.all([spare.end(), ended(pid)])
})

test('a spare connection of postgres does not affect the listening connection, and tries each host', async () => {
  const { host, port } = fixture.address
  const sql = postgres({ ...fixture.address, host: [host, host], port: [1, port] } as {})
  const { state } = await sql.listen('news', () => {})
  const single = openSeparateSql(sql as unknown as JsRoot, limit)
  await single.connect()
  const pid = await pidOf(single)
  await Promise.all([single.end(), sql.end()])
  assert.notEqual(pid, state.pid)
  await ended(state.pid)
})

test('a connection that cannot be opened reports the reason on every attempt', async () => {
  const own = txError('SETTEE_TX_BAD_OPTION', 'no address')
  const errors = [own, new Error('no route')]
  const open = (): never => {
    throw errors.shift()!
  }
  const pool = limitPool(createSpareConnection(open, {}), limit)
  await assert.rejects(pool.connect(), own)
  await assert.rejects(pool.connect(), /no connection to the database: no route/)
})

test('phase two takes a free connection of the pool, or else one that is set up like it', async () => {
  const pool = openPool({ max: 1 })
  const beside = createPhaseTwoPool(pool, 60_000)
  await beside.end()
  const limited = limitPool(beside, limit)
  assert.equal(await pidOf(pool), await pidOf(limited))
  const taken = await pool.connect()
  const [client, [recorded]] = await Promise.all([beside.connect(), once(pool, 'connect')])
  assert.equal(recorded, client)
  const [pid, held] = [await pidOf(client), heldSockets()]
  client.release()
  assert.equal(heldSockets(), held - 1)
  await Promise.all([
    once(recorded as unknown as pg.Client, 'error'),
    taken.query(`SELECT pg_terminate_backend(${pid})`),
  ])
  await pidOf(limited)
  await beside.end()
  await assert.rejects(beside.connect(), /after calling end/)
  taken.release()
})

test('a connection returns to the pool in its original state, even if a transaction was left open', async () => {
  const pool = openPool({ max: 1 })
  const pid = await pidOf(pool)
  for (const text of ['BEGIN', 'BEGIN; SELECT 1 / 0']) {
    await withConnection(pool, (client) => client.query({ text })).catch(() => {})
    const client = await pool.connect()
    assert.deepEqual([await pidOf(client), client.listenerCount('error')], [pid, 0])
    await assert.rejects(client.query('SAVEPOINT a'), { code: '25P01' })
    client.release()
  }
})

test('phase two commits synchronously, enforces foreign keys, and retries only for a privilege', async () => {
  const pool = openPool({
    max: 1,
    options: '-c synchronous_commit=off -c session_replication_role=replica',
  })
  const text =
    "SELECT current_setting('synchronous_commit') || ' ' || current_setting('session_replication_role') AS said"
  const { rows } = await inOwnTransaction(pool, 1000, (client) => client.query({ text }))
  assert.deepEqual(rows, [{ said: 'on origin' }])
  let attempts = 0
  await assert.rejects(
    inOwnTransaction(pool, 1000, (client) => client.query({ text: `SELECT ${++attempts} / 0` })),
  )
  assert.equal(attempts, 1)
})

test('plans are cached up to the size limit, and the version is queried once', async () => {
  const planOf = createPlanner(500_000)
  const long = `SELECT '${'x'.repeat(125_000)}'`
  assert.equal(await tripsOf((client) => planOf(client, long)), 1)
  assert.equal(await tripsOf((client) => planOf(client, 'SELECT 1')), 0)
  const { plain } = fixture
  assert.equal(await planOf(plain, 'SELECT 1'), await planOf(plain, 'SELECT 1'))
  assert.notEqual(await planOf(plain, long), await planOf(plain, long))
})

test('tables and functions are cached until they expire or the cache is full', async () => {
  const undoTable = createUndoTable('undo_log')
  await undoTable.find(fixture.plain)
  const tables = new TableCache({ ttlMs: 100, maxTables: 2, undoLogTable: '', undoTable, clock })
  const functions = new RoutineCache({ ttlMs: 100, maxNames: 3, clock })
  for (const ask of [
    (client: Connection, name: string) => tables.byName(client, name),
    async (client: Connection, name: string) =>
      functions.check(client, [{ schema: undefined, name, isRepeated: false }]),
  ]) {
    const trips: number[] = []
    for (const step of ['a', 99, 'a', 1, 'a', 'b', 'a', 'c', 'a']) {
      if (typeof step === 'number') clock.advance(step)
      else trips.push(await tripsOf((client) => ask(client, step)))
    }
    assert.deepEqual(trips, [1, 0, 1, 1, 0, 1, 1])
  }
  await assert.rejects(tables.byOid(fixture.plain, 1), /it was dropped/)
})

test('a volatile function is refused by its schema, a harmless one where it would run twice', async () => {
  const functions = new RoutineCache({ ttlMs: 100, maxNames: 9, clock })
  const check = async (name: string, schema?: string, isRepeated = false): Promise<void> => {
    const { refusal } = await functions.check(fixture.plain, [{ schema, name, isRepeated }])
    if (refusal !== undefined) throw refusal()
  }
  await check('pay', 'other')
  await check('random')
  await assert.rejects(check('pay', 'public'), /its writes cannot be undone/)
  await assert.rejects(check('random', undefined, true), /in the condition of an UPDATE/)
})

test('an undo table may have a schema, and come later', async () => {
  const { plain } = fixture
  const table = createUndoTable('app.undo')
  const defend = (): Promise<void> => table.insertRollbackMarker(plain, { xid: 'x', branchId: 1 })
  await assert.rejects(defend(), /"app.undo" does not exist/)
  await plain.query(`CREATE SCHEMA app; ${postgresUndoLogDdl('app.undo')}`)
  await defend()
  await assert.rejects(defend(), (error) => table.isDuplicateUndoRow(error))
  await assert.rejects(
    plain.query('INSERT INTO a VALUES (1), (1)'),
    (error) => !table.isDuplicateUndoRow(error),
  )
  await plain.query("SELECT 'app.ux_app_undo'::regclass, 'app.ix_app_undo_created'::regclass")
  assert.equal(await table.deleteOld(plain, -1, 10), 1)
})

test('only errors of the server have a state, and a name may have quotes', () => {
  const errors = ['23505', 'ECONNRESET', 23_505].map((code) =>
    Object.assign(new Error('x'), { code }),
  )
  assert.deepEqual([...errors, 'x'].map(sqlState), ['23505', undefined, undefined, undefined])
  assert.equal(quoteIdentifier('a"b'), '"a""b"')
})
