import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { describe, test } from 'node:test'
import { currentContext, isSetteeError } from '@settee/kit'
import mysql from 'mysql2'
import * as promise from 'mysql2/promise'
import { interceptModule, interceptMysql } from './intercept.ts'
import {
  connectionOf,
  emittedEvents,
  settled,
  streamed,
  callbackOutcome,
} from '../../test/support/mysql/observe.ts'
import {
  insert,
  inside,
  lossMessage,
  lossMoments,
  useShop,
  xid,
} from '../../test/support/mysql/shop.ts'

const shop = useShop()
const { recorder } = shop

describe('mysql2: connections', () => {
  test('a connection released in a transaction is rolled back before its next use', async () => {
    const { target: pool } = shop.intercept(shop.mysqlPool({ connectionLimit: 1 }))
    const connection = await inside(() => connectionOf(pool))
    await inside(() => callbackOutcome((done) => connection.query('BEGIN', done)))
    await inside(() => callbackOutcome((done) => connection.query(insert, ['x', 1], done)))
    const next = pool.promise().query('SELECT COUNT(*) AS count FROM stock')
    connection.release()
    assert.deepEqual((await next)[0], [{ count: 3 }])
    assert.equal(recorder.log.at(-1), 'release')
  })

  test('where that fails the connection is replaced', async () => {
    const { target: pool } = shop.intercept(shop.mysqlPool({ connectionLimit: 1 }))
    const connection = await inside(() => connectionOf(pool))
    await inside(() => callbackOutcome((done) => connection.query('BEGIN', done)))
    await inside(() => callbackOutcome((done) => connection.query(insert, ['x', 1], done)))
    recorder.release = () => Promise.reject(new Error('no'))
    const next = pool.promise().query('SELECT COUNT(*) AS count FROM stock')
    pool.releaseConnection(connection)
    assert.deepEqual((await next)[0], [{ count: 3 }])
  })

  test('each statement runs in the context of its caller, regardless of which call opened the connection', async () => {
    const { target: pool } = shop.intercept(shop.mysqlPool({ connectionLimit: 1 }))
    const seen: unknown[] = []
    recorder.before = (call) => seen.push([call.xid, currentContext().xid])
    const held = await inside(() => connectionOf(pool), 'first')
    const waiting = inside(() => pool.promise().query('SELECT 1'), 'second')
    const outside = pool.promise().query('SELECT 2')
    inside(() => held.release(), 'third')
    await Promise.all([waiting, outside])
    assert.deepEqual(seen, [['second', 'second']])
    const store = new AsyncLocalStorage<string>()
    const inCallback = await store.run('mine', () =>
      inside(
        () =>
          new Promise((resolve) => {
            pool.query('SELECT 1', () => resolve([store.getStore(), currentContext().xid]))
          }),
      ),
    )
    assert.deepEqual(inCallback, ['mine', xid])
    const context = await new Promise((resolve) => {
      pool.query('SELECT 1').on('end', () => resolve(currentContext().xid))
    })
    assert.equal(context, undefined)
  })

  for (const [moment, arrange] of lossMoments) {
    test(`a connection killed ${moment} gives errors, does not hang, and the pool keeps working`, async () => {
      const { target: pool } = shop.intercept(shop.mysqlPool({ connectionLimit: 1 }))
      arrange(shop)
      for (const run of [
        () => settled(pool.promise().query('SELECT 1')),
        () => settled(pool.promise().execute('SELECT 1')),
        () => emittedEvents(pool.query('SELECT 1')),
        () => streamed(pool.query('SELECT 1').stream()),
      ]) {
        const failed = JSON.stringify(await inside(run))
        assert.match(failed, lossMessage)
      }
      recorder.clear()
      await inside(() => pool.promise().query('SELECT 1'))
    })
  }

  test('what waits behind a lost connection fails, and so does what comes later', async () => {
    const { target: connection } = shop.intercept(await shop.mysqlConnection())
    recorder.before = async (_, session) => {
      await shop.kill()
      await assert.rejects(session.run('SELECT 1'))
    }
    const outcomes = await inside(() =>
      Promise.all([
        callbackOutcome((done) => connection.query('SELECT 1', done)),
        callbackOutcome((done) => connection.query('SELECT 2', done)),
        callbackOutcome((done) => connection.execute('SELECT 3', done)),
        callbackOutcome((done) => connection.ping(done as () => void)),
      ]),
    )
    for (const [error] of outcomes) assert.match(JSON.stringify(error), lossMessage)
    const [error] = await inside(() =>
      callbackOutcome((done) => connection.query('SELECT 4', done)),
    )
    assert.match(JSON.stringify(error), lossMessage)
  })

  test('`destroy` in the middle fails the statement; `end` waits for it', async () => {
    const { target: destroyed } = shop.intercept(await shop.mysqlConnection())
    recorder.before = (_, session) => {
      const sleeping = session.run('SELECT SLEEP(5)')
      destroyed.destroy()
      return sleeping
    }
    const startedMs = performance.now()
    const [error] = await inside(() => callbackOutcome((done) => destroyed.query('SELECT 1', done)))
    assert.equal((error as { code: string }).code, 'PROTOCOL_CONNECTION_LOST')
    assert.ok(performance.now() - startedMs < 4000)
    recorder.clear()
    const { target: ended } = shop.intercept(await shop.mysqlConnection())
    recorder.before = (_, session) => session.run('SELECT SLEEP(0.02)')
    const first = inside(() => callbackOutcome((done) => ended.query('SELECT 1 AS one', done)))
    const end = callbackOutcome((done) => ended.end(done as () => void))
    assert.deepEqual((await first).slice(0, 2), [null, [{ one: 1 }]])
    await end
  })

  test('a failed login fails the queued statements too', async () => {
    const login = { ...shop.options, password: 'wrong' }
    const ask = (connection: mysql.Connection): Promise<unknown[]> =>
      Promise.all([
        callbackOutcome((done) => connection.query('SELECT 1', done)),
        callbackOutcome((done) => connection.query('SELECT 2', done)),
      ])
    const { target } = shop.intercept(mysql.createConnection(login))
    assert.deepEqual(await inside(() => ask(target)), await ask(mysql.createConnection(login)))
  })

  test('a connection that finds no server reports that, rather than a closed connection', async () => {
    const { target } = shop.intercept(mysql.createConnection({ ...shop.options, port: 1 }))
    recorder.before = (_, session) => session.state()
    await assert.rejects(
      inside(() => target.promise().query('SELECT 1')),
      { code: 'ECONNREFUSED' },
    )
  })

  test('a reset of the session ends the local transaction', async () => {
    const { target: connection } = shop.intercept(await shop.mysqlConnection())
    await inside(() => callbackOutcome((done) => connection.query('BEGIN', done)))
    await connection.promise().query('SELECT 1')
    const seen = recorder.calls.length
    await connection.promise().reset()
    await connection.promise().query('SELECT 1')
    assert.deepEqual([seen, recorder.calls.length], [2, 2])
  })

  test('every caller of a full pool is served, despite refusals and errors in between', async () => {
    const { target: pool } = shop.intercept(shop.mysqlPool({ connectionLimit: 2 }))
    recorder.before = (call) => {
      if (call.values[0] === 3) throw new Error('refused')
    }
    const runs = Array.from({ length: 60 }, (_, index) => {
      const kind = index % 6
      const sql = kind === 4 ? 'SELECT ?, nope' : 'SELECT ?'
      const run = () =>
        kind % 2 === 0 ? pool.promise().query(sql, [kind]) : pool.promise().execute(sql, [kind])
      return settled(kind === 5 ? run() : inside(run))
    })
    await Promise.all(runs)
    const both = await Promise.all([connectionOf(pool), connectionOf(pool)])
    for (const connection of both) connection.release()
  })
})

describe('mysql2: the objects that AT mode is installed on', () => {
  test('a wrapped module creates pools, connections and clusters with AT mode', async () => {
    const attached: (string | undefined)[] = []
    const attach = (target: Parameters<typeof interceptMysql>[0]): void => {
      attached.push(interceptMysql(target, recorder.connectAt).address?.database)
    }
    const wrapped = interceptModule(mysql, attach)
    const wrappedPromise = interceptModule(promise, attach)
    const connection = wrapped.createConnection(shop.options)
    const pool = wrapped.createPool(shop.options)
    const later = await wrappedPromise.createConnection(shop.options)
    const promisePool = wrappedPromise.createPool(shop.options)
    const cluster = wrapped.createPoolCluster()
    cluster.add('one', shop.options)
    const ofCluster = await new Promise<mysql.PoolConnection>((resolve, reject) => {
      cluster.getConnection('one', (error, one) => (error ? reject(error) : resolve(one)))
    })
    await inside(async () => {
      await callbackOutcome((done) => connection.query('SELECT 1', done))
      await pool.promise().query('SELECT 2')
      await later.query('SELECT 3')
      await promisePool.execute('SELECT 4')
      await callbackOutcome((done) => ofCluster.query('SELECT 5', done))
      ofCluster.release()
      await callbackOutcome((done) => cluster.of('*').query('SELECT 6', done))
      await callbackOutcome((done) => cluster.of('one').execute('SELECT 7', [], done))
    })
    assert.deepEqual(
      recorder.calls.map((call) => call.sql),
      [1, 2, 3, 4, 5, 6, 7].map((n) => `SELECT ${n}`),
    )
    assert.deepEqual(attached, ['shop', 'shop', 'shop', 'shop', 'shop'])
    assert.equal(wrapped.escape("a'"), "'a\\''")
    assert.equal(connection instanceof wrapped.Connection, true)
    connection.destroy()
    later.destroy()
    await Promise.all([
      callbackOutcome((done) => pool.end(done)),
      promisePool.end(),
      callbackOutcome((done) => cluster.end(done)),
    ])
  })

  test('anything else is refused with the reason', async () => {
    const { target: pool } = shop.intercept(shop.mysqlPool())
    const connection = await connectionOf(pool)
    const wrong: [unknown, RegExp][] = [
      [{}, /not a pool or connection/],
      [connection, /pass the pool/],
      [mysql.createPoolCluster(), /cluster/],
    ]
    for (const [target, reason] of wrong) {
      assert.throws(
        () => interceptMysql(target as mysql.Pool, recorder.connectAt),
        (error) => isSetteeError(error, 'SETTEE_TX_BAD_OPTION') && reason.test(error.message),
      )
    }
    connection.release()
  })
})
