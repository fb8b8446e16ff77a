import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type mysql from 'mysql2'
import { testApiCalls, type ApiCall } from '../../test/support/mysql/api-calls.ts'
import {
  connectionOf,
  emittedEvents,
  settled,
  streamed,
  callbackOutcome,
} from '../../test/support/mysql/observe.ts'
import { insert, insideToEnd, select, update, useShop } from '../../test/support/mysql/shop.ts'

const shop = useShop()

const calls: readonly ApiCall<mysql.PoolOptions, mysql.Pool, mysql.Connection>[] = [
  {
    name: 'pool.query with a callback',
    sees: [insert, select],
    run: async ({ pool }) => [
      await callbackOutcome((done) => pool.query(insert, ['x', 1], done)),
      await callbackOutcome((done) => pool.query(select, [1], done)),
    ],
  },
  {
    name: 'pool.query without a callback',
    sees: [insert, select],
    run: async ({ pool }) => [
      await emittedEvents(pool.query(insert, ['x', 1])),
      await emittedEvents(pool.query(select, [2])),
    ],
  },
  {
    name: 'pool.query as a stream',
    sees: ['SELECT * FROM stock'],
    run: ({ pool }) => streamed(pool.query('SELECT * FROM stock').stream()),
  },
  {
    name: 'pool.execute',
    sees: [insert, select],
    run: async ({ pool }) => [
      await callbackOutcome((done) => pool.execute(insert, ['x', 1], done)),
      await callbackOutcome((done) => pool.execute(select, [1], done)),
    ],
  },
  {
    name: 'pool.promise().query and execute',
    sees: [insert, update, select],
    run: async ({ pool }) => [
      await settled(pool.promise().query(insert, ['x', 1])),
      await settled(pool.promise().execute(update, ['a'])),
      await settled(pool.promise().query(select, [1])),
    ],
  },
  {
    name: 'a pool connection',
    sees: [insert, update, select],
    run: async ({ pool }) => {
      const connection = await connectionOf(pool)
      const results = [
        await callbackOutcome((done) => connection.query(insert, ['x', 1], done)),
        await callbackOutcome((done) => connection.execute(update, ['a'], done)),
        await emittedEvents(connection.query(select, [1])),
      ]
      connection.release()
      return results
    },
  },
  {
    name: 'a promise connection of a pool',
    sees: [insert, select],
    run: async ({ pool }) => {
      const connection = await pool.promise().getConnection()
      const results = [
        await settled(connection.query(insert, ['x', 1])),
        await settled(connection.execute(select, [1])),
      ]
      connection.release()
      return results
    },
  },
  {
    name: 'connection.query in all its forms',
    sees: [insert, insert, insert, 'SELECT 1 AS one', 'SELECT 2 AS two'],
    run: async ({ connection }) => [
      await callbackOutcome((done) => connection.query(insert, ['x', 1], done)),
      await callbackOutcome((done) => connection.query({ sql: insert, values: ['y', 2] }, done)),
      await callbackOutcome((done) => connection.query({ sql: insert }, ['z', 3], done)),
      await callbackOutcome((done) => connection.query('SELECT 1 AS one', done)),
      await emittedEvents(connection.query('SELECT 2 AS two')),
    ],
  },
  {
    name: 'options of one query',
    sees: [select, select, 'SELECT a.id, b.id FROM stock a JOIN stock b USING (id)'],
    run: async ({ connection }) => [
      await callbackOutcome((done) =>
        connection.query({ sql: select, rowsAsArray: true }, [1], done),
      ),
      await callbackOutcome((done) =>
        connection.query({ sql: select, typeCast: (field) => `<${field.string()}>` }, [1], done),
      ),
      await callbackOutcome((done) =>
        connection.query(
          { sql: 'SELECT a.id, b.id FROM stock a JOIN stock b USING (id)', nestTables: true },
          done,
        ),
      ),
    ],
  },
  {
    name: 'connection.execute in all its forms',
    sees: [insert, insert, 'SELECT 1 AS one', select],
    run: async ({ connection }) => [
      await callbackOutcome((done) => connection.execute(insert, ['x', 1], done)),
      await callbackOutcome((done) => connection.execute({ sql: insert, values: ['y', 2] }, done)),
      await callbackOutcome((done) => connection.execute('SELECT 1 AS one', done)),
      await emittedEvents(connection.execute(select, [1])),
    ],
  },
  {
    name: 'a prepared statement, run twice, closed and forgotten',
    sees: [insert, insert],
    run: async ({ connection }) => {
      const statement = await new Promise<mysql.PrepareStatementInfo>((resolve, reject) => {
        connection.prepare(insert, (error, prepared) => (error ? reject(error) : resolve(prepared)))
      })
      const results = [
        await callbackOutcome((done) => statement.execute(['x', 1], done)),
        await emittedEvents(
          (statement as unknown as { execute(v: unknown[]): unknown }).execute(['y', 2]),
        ),
      ]
      statement.close()
      connection.unprepare(insert)
      return results
    },
  },
  {
    name: 'a promise connection with a prepared statement',
    sees: [select],
    run: async ({ connection }) => {
      const statement = await connection.promise().prepare(select)
      const result = await settled(statement.execute([1]))
      await statement.close()
      return result
    },
  },
  {
    name: 'named placeholders',
    options: { namedPlaceholders: true },
    sees: [insert, select, select],
    run: async ({ pool, connection }) => [
      await callbackOutcome((done) =>
        pool.query(
          'INSERT INTO stock (sku, amount) VALUES (:sku, :amount)',
          { sku: 'x', amount: 1 },
          done,
        ),
      ),
      await callbackOutcome((done) =>
        connection.query('SELECT * FROM stock WHERE id = :id', { id: 1 } as never, done),
      ),
      await callbackOutcome((done) =>
        connection.execute('SELECT * FROM stock WHERE id = :id', { id: 1 } as never, done),
      ),
    ],
  },
  {
    name: 'lists, names and objects as values, which become text',
    sees: [
      'SELECT `sku` FROM stock WHERE id IN (1, 2)',
      "INSERT INTO stock (sku, amount) VALUES ('x', 1), ('y', 2)",
      "INSERT INTO stock SET `sku` = 'z', `amount` = 3",
    ],
    run: async ({ connection }) => [
      await callbackOutcome((done) =>
        connection.query('SELECT ?? FROM stock WHERE id IN (?)', ['sku', [1, 2]], done),
      ),
      await callbackOutcome((done) =>
        connection.query(
          'INSERT INTO stock (sku, amount) VALUES ?',
          [
            [
              ['x', 1],
              ['y', 2],
            ],
          ],
          done,
        ),
      ),
      await callbackOutcome((done) =>
        connection.query('INSERT INTO stock SET ?', { sku: 'z', amount: 3 }, done),
      ),
    ],
  },
  {
    name: 'several statements in one text',
    sees: ['SELECT 1 AS one; UPDATE stock SET amount = 0; SELECT 2 AS two'],
    run: async ({ connection }) => {
      const sql = 'SELECT 1 AS one; UPDATE stock SET amount = 0; SELECT 2 AS two'
      return [await callbackOutcome((done) => connection.query(sql, done))]
    },
  },
  {
    name: 'a local transaction by methods',
    sees: ['START TRANSACTION', insert, 'ROLLBACK', 'START TRANSACTION', insert, 'COMMIT'],
    run: async ({ connection }) => [
      await callbackOutcome((done) => connection.beginTransaction(done)),
      await callbackOutcome((done) => connection.query(insert, ['x', 1], done)),
      await callbackOutcome((done) => connection.rollback(done as () => void)),
      await settled(connection.promise().beginTransaction()),
      await settled(connection.promise().execute(insert, ['x', 1])),
      await settled(connection.promise().commit()),
    ],
  },
  {
    name: 'errors of the server, by callback, event, promise and stream',
    sees: ['SELECT nope', 'SELECT nope', 'SELECT nope', 'SELECT nope'],
    run: async ({ connection, pool }) => [
      await callbackOutcome((done) => connection.query('SELECT nope', done)),
      await emittedEvents(connection.query('SELECT nope')),
      await settled(pool.promise().query('SELECT nope')),
      await streamed(connection.query('SELECT nope').stream()),
      await callbackOutcome((done) => connection.execute('SELECT nope', done)),
      await settled(pool.promise().execute('SELECT nope')),
    ],
  },
  {
    name: 'a wrong value for execute',
    sees: [],
    run: async ({ connection, pool }) => [
      await settled(
        new Promise((resolve) => resolve(connection.execute(select, [undefined] as never))),
      ),
      await settled(pool.promise().execute(select, [undefined] as never)),
    ],
  },
  {
    name: 'a timeout of a query',
    sees: ['SELECT SLEEP(0.3)', 'SELECT 1 AS one'],
    run: async ({ connection }) =>
      Promise.all([
        callbackOutcome((done) =>
          connection.query({ sql: 'SELECT SLEEP(0.3)', timeout: 50 }, done),
        ),
        callbackOutcome((done) => connection.query('SELECT 1 AS one', done)),
      ]),
  },
  {
    name: 'a change of the user and a reset of the session',
    sees: ['SET @a = 1', 'SELECT @a', 'SELECT @a'],
    run: async ({ connection }) => [
      await callbackOutcome((done) => connection.query('SET @a = 1', done)),
      await callbackOutcome((done) => connection.changeUser({}, done as () => void)),
      await callbackOutcome((done) => connection.query('SELECT @a', done)),
      await settled(connection.promise().reset()),
      await callbackOutcome((done) => connection.query('SELECT @a', done)),
    ],
  },
  {
    name: 'a statement that is pipelined behind the query that the driver sends after a reset',
    options: { pipelining: true },
    sees: ['SELECT 1 AS one'],
    run: async ({ connection }) => [
      await settled(connection.promise().reset()),
      await callbackOutcome((done) => connection.query('SELECT 1 AS one', done)),
    ],
  },
  {
    name: 'commands that are no statements',
    sees: ['SELECT 1 AS one'],
    run: async ({ connection }) => [
      await callbackOutcome((done) => connection.ping((error) => done(error ?? null))),
      await callbackOutcome((done) => connection.query('SELECT 1 AS one', done)),
    ],
  },
]

describe("mysql2: every API call reaches AT mode, and has the driver's result", () => {
  testApiCalls(shop, calls, {
    open: async (options) => ({
      pool: shop.mysqlPool(options),
      connection: await shop.mysqlConnection(options as mysql.ConnectionOptions),
    }),
    query: (target, sql, values) => target.promise().query(sql, values),
  })

  test('a pool that resets its connections does so after the transaction has ended', async () => {
    const { target: pool } = shop.intercept(
      shop.mysqlPool({ connectionLimit: 1, resetOnRelease: true }),
    )
    await insideToEnd(async () => {
      const connection = await pool.promise().getConnection()
      await connection.query('SET @a = 1')
      connection.release()
    })
    const [rows] = await pool.promise().query('SELECT @a AS a')
    assert.deepEqual(rows, [{ a: null }])
    await insideToEnd(async () => {
      const connection = await pool.promise().getConnection()
      connection.release()
      await pool.promise().end()
    })
  })
})
