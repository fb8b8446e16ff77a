/** Rarer ways to use `pg`: inside of a global transaction as without AT mode, or refused. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, before, beforeEach, test } from 'node:test'
import { until } from '@settee/test-support/until'
import pg from 'pg'
import Cursor from 'pg-cursor'
import { currentContext } from '@settee/kit'
import { BranchStatus } from '@settee/tx/internal/resource'
import { createPostgresDriver, createPostgresResource } from './postgres-resource.ts'
import {
  createFixture,
  isRefused,
  waitingLocksSql,
  type Fixture,
} from '../../test/support/postgres/fixture.ts'
import { shareTestPostgres, type TestPostgres } from '@settee/test-support/postgres'

const fill = `DROP SCHEMA IF EXISTS other CASCADE; DROP TABLE IF EXISTS t;
CREATE TABLE t (id int PRIMARY KEY, v int, code int UNIQUE); INSERT INTO t VALUES (1, 1, 1), (2, 2, 2)`
const change = 'UPDATE t SET v = v + 1 WHERE id = 1 RETURNING v'
const inClause = `WITH c AS (${change}) SELECT * FROM c`

let server: TestPostgres
let fixture: Fixture
before(async () => {
  server = await shareTestPostgres()
  fixture = await createFixture(server, '', { lockWaitMs: 60_000 })
})
after(() => server.stop())
beforeEach(async () => {
  fixture.coordinator.clear()
  await fixture.plain.query(fill)
})

/** Sends the queries on one new connection, and returns the outcome of each. */
async function send(pool: pg.Pool, queries: readonly unknown[]): Promise<unknown[]> {
  const client = await pool.connect()
  const summarize = (results: pg.QueryResult): unknown =>
    [results].flat().map(({ command, rowCount, oid, rows }) => ({ command, rowCount, oid, rows }))
  const answers: unknown[] = []
  for (const query of queries)
    answers.push(await client.query(query as string).then(summarize, String))
  client.release(true)
  return answers
}

const uses: Readonly<Record<string, readonly unknown[]>> = {
  'counts and commands': ['BEGIN', 'INSERT INTO t VALUES (3)', 'DELETE FROM t', 'COMMIT'],
  'several statements': [`${change}; SELECT FROM t; ${change}`],
  'statements after a COMMIT': [`BEGIN; ${change}; COMMIT; SELECT 1`, change],
  'two transactions in a string': [`BEGIN; ${change}; ROLLBACK; BEGIN; ${change}; COMMIT`],
  'an end without a begin': ['COMMIT', 'SAVEPOINT a', change],
  'several statements with values': [{ text: `${change}; SELECT $1`, values: [1] }],
  'a parameter without a value': ['UPDATE t SET v = $1', change],
  'values that are no list': [
    { text: 'SELECT $1', values: 'x' },
    { text: change, values: 'x' },
    change,
  ],
  'a query without a text': [{}, change],
  'a name again, without its text and with another': [
    { name: 'n', text: change },
    { name: 'n' },
    { name: 'n', text: 'DELETE FROM t' },
  ],
  'WITH clauses that write': [
    'WITH c AS (INSERT INTO t VALUES (3), (4)) SELECT 1 WHERE false',
    'WITH RECURSIVE r (n) AS (SELECT 3 UNION SELECT 4 FROM r), c (a) AS MATERIALIZED (DELETE FROM t USING r WHERE id = n RETURNING id) SELECT c.* FROM c ORDER BY 1',
    `WITH c AS (${change}) SELECT FROM c`,
  ],
  'old and new rows by other names': [
    'UPDATE t SET v = 7 RETURNING WITH (OLD AS a, NEW AS b) a.v, b.v AS w',
  ],
  'no rows': [
    'SELECT v FROM t WHERE false FOR UPDATE',
    'WITH c AS (DELETE FROM t WHERE false) SELECT 1',
  ],
}

for (const [name, queries] of Object.entries(uses)) {
  test(`as without AT mode, and undone: ${name}`, async () => {
    const { coordinator, plain, pool } = fixture
    const earlier = await fixture.dump('t')
    const bare = [await send(plain, queries), await fixture.dump('t')]
    await plain.query(fill)
    const { xid, result } = await coordinator.run(() => send(pool, queries))
    assert.deepEqual([result, await fixture.dump('t')], bare)
    await coordinator.rollback(xid)
    assert.deepEqual(await fixture.dump('t'), earlier)
  })
}

test('a change after the end of a transaction in the same string is refused', async () => {
  const earlier = await fixture.dump('t')
  const texts = [`BEGIN; ${change}; COMMIT; DELETE FROM t`, 'BEGIN', `ROLLBACK; ${change}`]
  const { result } = await fixture.coordinator.run(() => send(fixture.pool, texts))
  for (const answer of [result[0], result[2]])
    assert.match(String(answer), /not belong to any branch/)
  assert.deepEqual(await fixture.dump('t'), earlier)
})

test('several statements wait for a global lock together, by a pool and by a client', async () => {
  const { coordinator, pool } = fixture
  const text = `${change}; ${change}`
  for (const run of [() => pool.query(text), () => send(pool, [text])]) {
    const holder = await coordinator.run(() => pool.query(change))
    const waiter = coordinator.run<unknown>(run)
    await until(() => coordinator.waitingCount === 1)
    await coordinator.rollback(holder.xid)
    await coordinator.commit((await waiter).xid)
  }
  assert.deepEqual((await pool.query('SELECT v FROM t WHERE id = 1')).rows, [{ v: 5 }])
})

test('a statement that fails after its wait for a global lock reports its own error', async () => {
  const { coordinator, pool } = fixture
  const holder = await coordinator.run(() => pool.query(change))
  const waiter = coordinator.run(() => pool.query('UPDATE t SET v = 1 / (v - 1)'))
  await until(() => coordinator.waitingCount === 1)
  await Promise.all([assert.rejects(waiter, { code: '22012' }), coordinator.rollback(holder.xid)])
})

test('a WITH clause that writes detects changes to its table', async () => {
  const { coordinator, plain, pool } = fixture
  await coordinator.run(async () => {
    // The first statement detects that the table was recreated; the second uses the cached
    // metadata.
    await send(pool, [inClause, inClause])
    for (const other of ['ADD more int', 'ALTER more TYPE int8']) {
      await plain.query(`ALTER TABLE t ${other}`)
      const inLocal = pool.transaction((client) => client.query(inClause))
      await assert.rejects(inLocal, isRefused(/altered meanwhile/))
      await pool.query(inClause)
    }
    await plain.query('ALTER TABLE t DROP more')
    await assert.rejects(pool.query(inClause), { code: '42703' })
    await pool.query(inClause)
    await plain.query(
      `CREATE FUNCTION prune() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN DELETE FROM t WHERE id < 0; RETURN NULL; END';
       CREATE TRIGGER g AFTER UPDATE ON t FOR EACH ROW EXECUTE FUNCTION prune()`,
    )
    await assert.rejects(pool.query(inClause), isRefused(/trigger/))
  })
})

test('a session with a lossy output format is refused, whichever table a name resolves to', async () => {
  const { coordinator, plain, pool } = fixture
  await plain.query(
    'CREATE SCHEMA other; CREATE TABLE other.t (LIKE t INCLUDING ALL); INSERT INTO other.t TABLE t',
  )
  const lossy = 'SET search_path = other; SET extra_float_digits = -5'
  const { result } = await coordinator.run(() => send(pool, [inClause, inClause, lossy, inClause]))
  assert.match(String(result.at(-1)), /in a lossy format/)
})

test('an upsert that gives a row another key is refused', async () => {
  const sql = 'INSERT INTO t VALUES (7, 7, 1) ON CONFLICT (code) DO UPDATE SET id = excluded.id'
  await assert.rejects(
    fixture.coordinator.run(() => fixture.pool.query(sql)),
    isRefused(/its primary key has changed/),
  )
})

test('the undo of a dropped table can only be discarded', async () => {
  const { coordinator, plain, pool, resource } = fixture
  const { xid } = await coordinator.run(() => pool.query(change))
  const { branchId } = coordinator.branchesOf(xid)[0]!
  await plain.query('DROP TABLE t')
  assert.equal(
    await resource.rollbackBranch(xid, branchId, 'before'),
    BranchStatus.PhaseTwo_RollbackFailed_Unretryable,
  )
  assert.equal(
    await resource.rollbackBranch(xid, branchId, 'now'),
    BranchStatus.PhaseTwo_Rollbacked,
  )
})

test('events, callbacks and drain come in the context of their query', async () => {
  const client = await fixture.pool.connect()
  const seen: unknown[] = []
  const note = (): void => void seen.push(currentContext().xid)
  const { xid } = await fixture.coordinator.run(async () => {
    for (const text of ['SELECT 1', change]) {
      client.query(new pg.Query(text)).on('row', note)
      await once(client.once('drain', note), 'drain')
      client.query(text, note)
      await once(client, 'drain')
    }
  })
  client.release()
  assert.deepEqual(
    seen,
    Array.from({ length: 6 }, () => xid),
  )
})

test('the client of a transaction that has ended refuses each form of a query', async () => {
  const client = await fixture.pool.transaction(async (one) => one)
  const errors = [
    await new Promise((resolve) => client.query(change, resolve)),
    ...(await once(client.query(new pg.Query(change)), 'error')),
  ]
  for (const error of errors) assert.match(String(error), /after its pool.transaction had ended/)
})

test('on a pipelining connection queries from outside and inside keep their order', async () => {
  const { coordinator } = fixture
  const { pool } = createPostgresResource({
    pool: server.openPool(fixture.address.database!, { pipeline: true } as pg.PoolConfig),
    port: coordinator,
    respectGlobalLocks: false,
  })
  assert.throws(() => createPostgresResource({ pool, port: coordinator }), /already/)
  const client = await pool.connect()
  const xid = coordinator.begin()
  const next = async (): Promise<unknown> => (await client.query(change)).rows[0].v
  const answers = [next(), coordinator.within(xid, next), next(), coordinator.within(xid, next)]
  assert.deepEqual(await Promise.all(answers), [2, 3, 4, 5])
  assert.equal(coordinator.branchesOf(xid).length, 2)
  client.release()
})

test('modules inside of the module have AT mode, and a client of another kind is refused', () => {
  class Foreign {
    query = (): string => 'sent'
  }
  const { Client, Pool } = pg
  const other = {
    Client: Foreign as unknown as typeof Client,
    Pool,
    native: null,
    default: { Pool },
  }
  const given = { Client, Pool, default: pg, native: other, other }
  const module = createPostgresDriver({ module: given, port: fixture.coordinator })
  assert.notEqual(module.default.Client, Client)
  assert.equal(module.default, module.default)
  assert.equal(module.other, other)
  assert.equal(module.native.native, null)
  assert.equal(module.native.default, other.default)
  class Own extends module.Client {}
  assert.equal(new Own().constructor, Own)
  assert.equal(new module.Client().constructor, module.Client)
  assert.equal(Reflect.get(new module.Pool(), 'Client'), module.Client)
  assert.equal(Reflect.get(new module.Pool({ Client: Own }), 'Client'), Own)
  const send = (): unknown => new module.native.Client().query(change)
  assert.equal(send(), 'sent')
  assert.throws(
    () => fixture.coordinator.within('x', send),
    isRefused(/other than the JavaScript Client of pg 8/),
  )
})

test('the callbacks of connect and end come in the context of their call, later events in none', async () => {
  const { Client, Pool } = createPostgresDriver({ module: pg, port: fixture.coordinator })
  const contextOf = (xid: string, call: (done: () => void) => void): Promise<unknown> =>
    new Promise((resolve) =>
      fixture.coordinator.within(xid, () => call(() => resolve(currentContext().xid))),
    )
  const client = new Client(fixture.address)
  const pool = new Pool(fixture.address)
  const seen = [
    await contextOf('a', (done) => client.connect(done)),
    await contextOf('b', (done) => void client.once('notice', done).query('ROLLBACK')),
    await contextOf('c', (done) => client.query(new Cursor('SELECT 1')).read(9, done)),
    await contextOf('d', (done) => {
      const cursor = client.query(new Cursor('TABLE t'))
      cursor.read(1, () => cursor.close(done))
    }),
    await contextOf('e', (done) => client.end(done)),
    await contextOf('f', (done) => pool.query('SELECT 1 / 0', done)),
    await contextOf('g', (done) => pool.query('SELECT 1', () => pool.end(done))),
  ]
  assert.deepEqual(seen, ['a', undefined, 'c', 'd', 'e', 'f', 'g'])
  assert.equal(client.listenerCount('error'), 0)
})

test('a function that may write is refused in each place of a string', async () => {
  await fixture.plain.query("CREATE FUNCTION pay() RETURNS void LANGUAGE sql AS 'DELETE FROM t'")
  const texts = ['SELECT 1; SELECT pay()', `${change}; SELECT pay()`, 'BEGIN; COMMIT; SELECT pay()']
  const { result } = await fixture.coordinator.run(() => send(fixture.pool, texts))
  for (const answer of result) assert.match(String(answer), /volatile function "public.pay"/)
})

test('a resource gets the id that Java clients use, from the options of the pool', () => {
  const idOf = (config: pg.PoolConfig): string =>
    createPostgresResource({ pool: new pg.Pool(config), port: fixture.coordinator }).resource
      .resourceId
  assert.equal(idOf({ database: 'a' }), 'jdbc:postgresql://localhost:5432/a')
  assert.equal(idOf({ database: 'a', host: 'b', port: 1 }), 'jdbc:postgresql://b:1/a')
  assert.throws(() => idOf({}), /has no database name/)
})

test('a rollback that violates a deferred constraint needs an operator', async () => {
  const { coordinator, plain, pool, resource } = fixture
  await plain.query('ALTER TABLE t ADD FOREIGN KEY (v) REFERENCES t INITIALLY DEFERRED')
  const { xid } = await coordinator.run(() => pool.query('INSERT INTO t VALUES (3)'))
  await plain.query('UPDATE t SET v = 3 WHERE id = 1')
  assert.deepEqual(await coordinator.rollback(xid), [
    BranchStatus.PhaseTwo_RollbackFailed_Unretryable,
  ])
  // Neither a branch without a log nor its rollback marker has rows to list.
  for (let i = 0; i < 2; i++) {
    assert.deepEqual((await resource.describeBranch!(xid, 1)).rows, [])
    assert.equal(await resource.rollbackBranch(xid, 1), BranchStatus.PhaseTwo_Rollbacked)
  }
})

test('a rollback that arrives while phase one commits undoes its changes', async () => {
  const { coordinator, plain, pool } = fixture
  const earlier = await fixture.dump('t')
  const { xid } = await coordinator.run(() => pool.query(change))
  const late = await plain.connect()
  await late.query('CREATE TEMP TABLE kept AS TABLE undo_log; DELETE FROM undo_log')
  await late.query('BEGIN; INSERT INTO undo_log TABLE kept')
  const rollback = coordinator.rollback(xid)
  await until(async () => (await late.query(waitingLocksSql)).rowCount === 1)
  await late.query('COMMIT')
  late.release(true)
  await rollback
  assert.deepEqual(await fixture.dump('t'), earlier)
})
