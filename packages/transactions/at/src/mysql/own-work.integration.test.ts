// Needs its own process: it counts the open sockets.
/** AT mode's own connections, and the internal queries that it sends. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBytes } from 'node:crypto'
import {
  createOwnConnections,
  interceptMysql,
  withSession,
  type MysqlSession,
  type OwnConnections,
  type OwnSession,
} from '@settee/drivers/internal/mysql'
import { createManualClock, systemRandom } from '@settee/kit'
import { startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { undoContext } from '../undo/undo-context.ts'
import { readReferences } from './foreign-keys.ts'
import { StockDatabase } from '../../test/support/mysql/stock.ts'
import { runInOneRoundTrip } from './compound-statement.ts'
import { RoutineCache } from './routines.ts'
import { createUndoTable, mysqlUndoLogDdl } from './undo-table.ts'

const shop = new StockDatabase()
const clock = createManualClock()

function openOwn(driver: 'mysqlPool' | 'mariadbPool' = 'mysqlPool', options = {}): OwnConnections {
  const source = interceptMysql(shop[driver](options), () => assert.fail('no transaction is open'))
  const own = createOwnConnections(source, 2500, {
    clock,
    firstAnswerMs: 1e9,
    furtherAnswerMs: 1e9,
  })
  shop.atEnd(() => own.close())
  return own
}

/** A session that records its round trips. */
async function openSession(): Promise<{ session: OwnSession; trips: string[] }> {
  const lent = await openOwn().connect()
  shop.atEnd(() => lent.release())
  const trips: string[] = []
  const run: OwnSession['run'] = (sql, values) => {
    trips.push(sql)
    return lent.run(sql, values)
  }
  return { session: { ...lent, run }, trips }
}

const idOf = async (session: MysqlSession): Promise<string> =>
  String((await session.run('SELECT CONNECTION_ID()')).rows)
const heldSockets = (): number =>
  process.getActiveResourcesInfo().filter((name) => name === 'TCPSocketWrap').length

for (const driver of ['mysqlPool', 'mariadbPool'] as const) {
  test(`with a ${driver}, phase two opens at most four connections, and keeps one`, async () => {
    const own = openOwn(driver)
    await withSession(own, idOf)
    const four = await Promise.all([own.connect(), own.connect(), own.connect(), own.connect()])
    const [id, fifth] = [await idOf(four[0]), own.connect()]
    four[0].release()
    assert.equal(await idOf(await fifth), id)
    const held = heldSockets()
    ;(await fifth).release()
    assert.equal(heldSockets(), held - 1)
    const again = own.connect()
    assert.equal(heldSockets(), held)
    for (const one of four.slice(1)) one.release()
    await until(() => four[2].isClosed && four[3].isClosed)
    assert.equal(four[1].isClosed, false)
    own.close()
    ;(await again).release()
    await until(() => four.every(({ isClosed }) => isClosed))
  })

  test(`with a ${driver}, a phase-two connection is reused until it fails or is lost`, async () => {
    const own = openOwn(driver)
    const id = await withSession(own, idOf)
    assert.equal(await withSession(own, idOf), id)
    await assert.rejects(withSession(own, (session) => session.run('SELECT nothing')))
    const next = await own.connect()
    assert.notEqual(await idOf(next), id)
    next.release()
    next.destroy()
    await until(() => next.isClosed)
    const sql =
      "SELECT @@innodb_lock_wait_timeout, @@time_zone, @@sql_mode LIKE '%STRICT%', BINARY NULL"
    const { rows } = await withSession(own, (session) => session.run(sql))
    assert.deepEqual(rows, [['3', '+00:00', '1', null]])
  })

  test(`with a ${driver}, a loss that is not yet noticed repeats a START, but not a write`, async (t) => {
    const relay = await startRelay(t, shop.server.port)
    const own = openOwn(driver, { port: relay.port })
    async function runWithLoss(sql: string, how: 'end' | 'resetAndDestroy'): Promise<string> {
      let count = 0
      relay.cutWhen((bytes) => bytes.includes(sql) && count++ === 0, how)
      return withSession(own, async (session) => {
        await session.run(sql)
        await session.run('ROLLBACK')
        return idOf(session)
      })
    }
    for (const how of ['end', 'resetAndDestroy'] as const) {
      const id = await withSession(own, idOf)
      assert.notEqual(await runWithLoss('START TRANSACTION', how), id)
    }
    await assert.rejects(runWithLoss('DELETE FROM undo_log', 'end'), { fatal: true })
  })
}

test('statements share a round trip, or run one by one with the same results', async () => {
  const { session, trips } = await openSession()
  const statements = [{ sql: 'SELECT ?', values: [1] }, { sql: 'DO 0' }, { sql: 'SELECT 2' }]
  assert.deepEqual((await runInOneRoundTrip(session, [{ sql: 'DO 0' }])).rows, [])
  assert.deepEqual(trips, ['DO 0'])
  for (const [limit, tripCount] of [
    ['DEFAULT', 1],
    ['0', 3],
  ] as const) {
    await session.run(`SET sql_select_limit = ${limit}`)
    trips.length = 0
    assert.deepEqual((await runInOneRoundTrip(session, statements)).answers, [[['1']], [['2']]])
    assert.equal(trips.length, tripCount)
  }
})

test('functions are cached until they expire or the cache is full', async () => {
  const { session, trips } = await openSession()
  await shop.root.query(
    'CREATE FUNCTION Pay() RETURNS INT NO SQL BEGIN DELETE FROM stock; RETURN 1; END',
  )
  const cache = new RoutineCache({ ttlMs: 100, maxNames: 3, clock })
  const check = (...names: string[]): Promise<void> =>
    cache.check(
      session,
      names.map((name) => ({ schema: undefined, name })),
    )
  await check('row_count')
  assert.equal(trips.length, 0)
  await check('abs')
  await cache.check(session, [{ schema: 'other', name: 'pay' }])
  clock.advance(99)
  await check('abs')
  assert.equal(trips.length, 2)
  clock.advance(1)
  await check('abs')
  await check('sin', 'cos')
  await check('abs')
  assert.equal(trips.length, 6)

  // Another statement clears the cache while this statement waits for the server.
  await assert.rejects(check('abs', 'pay'), /function "shop.pay" /)
  const waiting = assert.rejects(check('pay', 'tan'), /function "shop.pay" /)
  clock.advance(100)
  await Promise.all([waiting, check('abs')])
})

test('foreign keys that change rows are known, each by itself and from any database', async () => {
  const { session } = await openSession()
  await shop.root.query(
    'CREATE TABLE p (a INT PRIMARY KEY, b INT, UNIQUE (a, b), FOREIGN KEY (b) REFERENCES p (a) ON DELETE CASCADE)',
  )
  await shop.root.query('CREATE DATABASE far')
  await shop.root.query(`CREATE TABLE far.p (x INT, y INT, FOREIGN KEY (x) REFERENCES shop.p (a),
    FOREIGN KEY (x, y) REFERENCES shop.p (a, b) ON UPDATE CASCADE,
    FOREIGN KEY (y) REFERENCES shop.p (a) ON DELETE SET NULL)`)
  const references = await readReferences(session, 'shop', 'p')
  assert.deepEqual(
    references.map(({ child, parent, onDelete, onUpdate }) => [
      child.sql,
      child.columns,
      parent.columns,
      onDelete,
      onUpdate,
    ]),
    [
      ['`far`.`p`', ['x'], ['a'], undefined, undefined],
      ['`far`.`p`', ['x', 'y'], ['a', 'b'], undefined, 'CASCADE'],
      ['`far`.`p`', ['y'], ['a'], 'SET NULL', undefined],
      ['`shop`.`p`', ['b'], ['a'], 'CASCADE', undefined],
    ],
  )
})

test('a log of many packets is joined again, and refused when a part is missing', async () => {
  await shop.root.query(mysqlUndoLogDdl())
  await shop.root.query('SET GLOBAL max_allowed_packet = 16384')
  const { session } = await openSession()
  await shop.root.query('SET GLOBAL max_allowed_packet = DEFAULT')
  const table = createUndoTable({
    name: 'shop.undo_log',
    database: undefined,
    random: systemRandom,
  })
  const branch = { xid: 'x', branchId: 2 ** 40 }
  const read = async () => (await table.select(session, branch))!.readLog()
  for (const [size, context] of [
    [100, /NONE$/],
    [15_000, /subId=\d+,\d+$/],
    [200_000, /subIds=/],
  ] as const) {
    await table.delete(session, [branch])
    const log = { context: undoContext, bytes: randomBytes(size) }
    for (const { sql, values } of await table.insertOf(session, branch, log))
      await session.run(sql, values)
    assert.deepEqual((await read()).bytes, log.bytes)
    assert.match((await read()).context, context)
  }
  for (const [ids, reason] of [
    ['0-0', /part 0 is missing/],
    ['2-1', /lists 0 parts/],
    ['0-100000', /lists 100001 parts/],
  ] as const) {
    await session.run('UPDATE undo_log SET context = ?', [`${undoContext}&subIds=${ids}`])
    await assert.rejects(read(), reason)
  }
})
