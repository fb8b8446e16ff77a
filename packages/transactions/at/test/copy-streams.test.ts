/** `COPY … FROM STDIN` through the streams of pg-copy-streams and postgres.js. */
import assert from 'node:assert/strict'
import type { Writable } from 'node:stream'
import { finished, pipeline } from 'node:stream/promises'
import { after, before, suite, test } from 'node:test'
import { at, postgresUndoLogDdl } from '@settee/at/postgres'
import { uniqueDatabaseName } from '@settee/databases/shared'
import { createMemoryJournal } from '@settee/journal/internal'
import { shareTestPostgres, type TestPostgres } from '@settee/test-support/postgres'
import { until } from '@settee/test-support/until'
import { createTx, type Tx } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'
import pg from 'pg'
import { from as copyFrom } from 'pg-copy-streams'
import postgres from 'postgres'
import { buildCaptureSql, removeCaptureSql } from '../src/postgres/capture/migration.ts'
import { isRefused } from './support/postgres/fixture.ts'

const resources = new AsyncDisposableStack()
let server: TestPostgres
let address: string

before(async () => {
  server = resources.adopt(await shareTestPostgres(), (one) => one.stop())
  const journal = createMemoryJournal()
  const coordinator = createTxServer({ port: 0, journal, onFailed: assert.ifError })
  await resources.adopt(coordinator, (one) => one.stop()).start()
  address = coordinator.address
})
after(() => resources.disposeAsync())

type Lines = Iterable<string> | AsyncIterable<string>

interface Session {
  query(text: string): Promise<unknown>
  copy(lines: Lines): Promise<void>
}

/** A pool of one connection, so that every test also shows that the connection stays usable. */
interface Driver extends Session {
  transaction(work: (session: Session) => Promise<unknown>): Promise<unknown>
  end(): Promise<void>
}

const copySql = '/* import (daily) */ COPY item (id, name) FROM STDIN (FORMAT csv)'
const options = { respectGlobalLocks: true, maxRows: 200, lockWaitMs: 200 }

function openPg(tx: Tx, login: object): Driver & { pool: pg.Pool } {
  const pool = at(tx, new pg.Pool({ ...login, max: 1 }), options)
  pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}))
  async function withSession(work: (session: Session) => Promise<unknown>): Promise<void> {
    const client = await pool.connect()
    await work({
      query: (text) => client.query(text),
      copy: (lines) => pipeline(lines, client.query(copyFrom(copySql))),
    }).finally(() => client.release())
  }
  return {
    pool,
    query: (text) => pool.query(text),
    copy: (lines) => withSession((session) => session.copy(lines)),
    transaction: (work) =>
      withSession(async (session) => {
        await session.query('BEGIN')
        await work(session).finally(() => session.query('COMMIT'))
      }),
    end: () => pool.end(),
  }
}

function openPostgresJs(tx: Tx, login: object): Driver & { sql: postgres.Sql } {
  const sql = at(tx, postgres({ ...login, max: 1 }), options)
  const toSession = (scope: Pick<postgres.Sql, 'unsafe'>): Session => ({
    query: async (text) => scope.unsafe(text),
    copy: async (lines) => pipeline(lines, await scope.unsafe(copySql).writable()),
  })
  return {
    sql,
    ...toSession(sql),
    transaction: (work) => sql.begin((scope) => work(toSession(scope))),
    end: () => sql.end({ timeout: 0 }),
  }
}

/** @param laterSql runs after the capture migration. */
async function openItems<Opened extends Driver>(
  open: (tx: Tx, login: object) => Opened,
  laterSql = '',
) {
  const stack = new AsyncDisposableStack()
  const plain = await server.createPool(uniqueDatabaseName('copy'))
  await plain.query(`${postgresUndoLogDdl()};
    CREATE TABLE item (id bigint PRIMARY KEY, name text); INSERT INTO item VALUES (1, 'first')`)
  await plain.query((await buildCaptureSql(plain)) + laterSql)
  const { host, port, user, password, database } = plain.options
  const tx = createTx({ applicationId: 'copy', address })
  const driver = stack.adopt(open(tx, { host, port, user, password, database }), (one) => one.end())
  stack.defer(() => tx.close())
  const commit = (work: () => Promise<unknown>) => tx.run({ name: 'copy' }, work)
  const failure = new Error('roll back')
  const rollBack = (work: () => Promise<unknown>) =>
    assert.rejects(
      commit(() => work().then(() => Promise.reject(failure))),
      failure,
    )
  const readIds = async () =>
    (await plain.query<{ id: string }>('TABLE item ORDER BY id')).rows.map(({ id }) => id).join()
  return Object.assign(stack, { plain, driver, commit, rollBack, readIds })
}

function makeLines(count: number, name = 'x'): string[] {
  return Array.from({ length: count }, (_, i) => `${i + 2},${name}\n`)
}

/** Each way to run a COPY: alone or in a local transaction, inside a global one or outside. */
function listWays({ driver, commit }: Awaited<ReturnType<typeof openItems>>) {
  const outside = [
    (lines: Lines) => driver.copy(lines),
    (lines: Lines) => driver.transaction((session) => session.copy(lines)),
  ]
  const inside = outside.map((copy) => (lines: Lines) => commit(() => copy(lines)))
  return { outside, inside, all: [...inside, ...outside] }
}

for (const [name, open] of Object.entries<(tx: Tx, login: object) => Driver>({
  pg: openPg,
  postgres: openPostgresJs,
})) {
  suite(`COPY through ${name}`, () => {
    test('the stream finishes after the local commit, and a rollback removes its rows', async () => {
      await using items = await openItems(open)
      const { driver, readIds } = items
      await items.rollBack(async () => {
        await driver.copy(['90071992547', '40993,"ä,\n"\n'])
        assert.equal(await readIds(), '1,9007199254740993')
        await driver.transaction(async (session) => {
          await session.copy(makeLines(100, 'x'.repeat(10_000)))
          await session.copy([])
          await session.query('DELETE FROM item WHERE id <> 3')
        })
        assert.equal(await readIds(), '3')
      })
      assert.equal(await readIds(), '1')
    })

    test('of 100 concurrent streams, exactly the committed ones leave rows', async () => {
      await using items = await openItems(open)
      const ids = Array.from({ length: 100 }, (_, i) => i + 2)
      await Promise.all(
        ids.map((id) =>
          (id % 2 ? items.commit : items.rollBack)(() => items.driver.copy([`${id},x\n`])),
        ),
      )
      assert.equal(await items.readIds(), [1, ...ids.filter((id) => id % 2)].join())
    })

    test('an error of the server or of the source fails the stream', async () => {
      await using items = await openItems(open)
      async function* failAfter(count: number): AsyncGenerator<string> {
        yield* makeLines(count, 'x'.repeat(100_000))
        throw new Error('the source broke')
      }
      for (const [i, copy] of listWays(items).all.entries()) {
        await assert.rejects(copy(['1,taken\n']), { code: '23505' })
        await assert.rejects(copy(['bad,id\n', ...makeLines(100, 'x'.repeat(100_000))]), {
          code: '22P02',
        })
        await assert.rejects(copy(failAfter(0)), /the source broke/)
        await assert.rejects(copy(failAfter(3)), /the source broke/)
        await copy([`${10 + i},x\n`])
      }
      assert.equal(await items.readIds(), '1,10,11,12,13')
    })

    test('maxRows fails the stream, but only inside a global transaction', async () => {
      await using items = await openItems(open)
      for (const copy of listWays(items).inside) {
        await assert.rejects(copy(makeLines(201)), isRefused(/maxRows/))
      }
      assert.equal(await items.readIds(), '1')
      await items.driver.copy(makeLines(201))
      assert.match(await items.readIds(), /,202$/)
    })

    test('a key that another global transaction holds fails the stream', async () => {
      await using items = await openItems(open)
      const deleted = Promise.withResolvers<void>()
      const copying = deleted.promise.then(async () => {
        for (const copy of listWays(items).all) {
          await assert.rejects(copy(['2,x\n1,x\n']), { code: 'SETTEE_TX_LOCK_CONFLICT' })
        }
      })
      await items.rollBack(async () => {
        await items.driver.query('DELETE FROM item')
        deleted.resolve()
        await copying
      })
      assert.equal(await items.readIds(), '1')
    })

    for (const [subject, laterSql] of Object.entries({
      database: removeCaptureSql,
      table: 'ALTER TABLE item RENAME TO former; CREATE TABLE item (LIKE former INCLUDING ALL)',
    })) {
      test(`in a ${subject} without capture triggers it runs only outside`, async () => {
        await using items = await openItems(open, `${laterSql}; DELETE FROM item`)
        const { inside, outside } = listWays(items)
        for (const copy of inside) await assert.rejects(copy(['2,x\n']), isRefused(/tx capture/))
        for (const [i, copy] of outside.entries()) await copy([`${10 + i},x\n`])
        assert.equal(await items.readIds(), '10,11')
      })
    }

    test('a lost connection fails the stream', async () => {
      await using items = await openItems(open)
      const terminate = `SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_progress_copy
        WHERE datname = current_database()`
      async function* loseConnection(): AsyncGenerator<string> {
        yield '2,x\n'
        await until(async () => (await items.plain.query(terminate)).rowCount === 1)
        yield '3,x\n'
      }
      await assert.rejects(items.commit(() => items.driver.copy(loseConnection())))
      // postgres.js reports the server's last error once more, to the first query after it reconnects.
      await items.driver.query('SELECT').catch(() => {})
      await items.commit(() => items.driver.copy(['4,x\n']))
      assert.equal(await items.readIds(), '1,4')
    })
  })
}

test('pg: the stream reports its row count, and later queries wait for it', async () => {
  await using items = await openItems(openPg)
  await items.rollBack(async () => {
    using stack = new DisposableStack()
    const client = stack.adopt(await items.driver.pool.connect(), (one) => one.release())
    const stream = client.query(copyFrom(copySql))
    const later = client.query('TABLE item')
    await pipeline(makeLines(3), stream)
    assert.deepEqual([stream.rowCount, (await later).rowCount], [3, 4])
    const withDelete = client.query(copyFrom(`${copySql}; DELETE FROM item`))
    await assert.rejects(pipeline([], withDelete), isRefused(/stream/))
  })
  assert.equal(await items.readIds(), '1')
})

test('postgres: a transaction that ends with an open stream is rolled back', async () => {
  await using items = await openItems(openPostgresJs)
  const { sql } = items.driver
  for (const next of [async () => {}, async (scope: postgres.TransactionSql) => scope`SELECT`]) {
    let stream: Writable | undefined
    const running = items.commit(() =>
      sql.begin(async (scope) => {
        stream = await scope`COPY ${sql('item')} FROM STDIN`.writable()
        stream.write('2\tx\n')
        await next(scope)
      }),
    )
    await assert.rejects(running, { code: 'COPY_IN_PROGRESS' })
    await assert.rejects(finished(stream!), { code: 'ERR_STREAM_PREMATURE_CLOSE' })
  }
  assert.equal((await sql`TABLE item`).count, 1)
})
