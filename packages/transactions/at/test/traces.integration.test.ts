/** The spans that each driver produces for its statements, lock waits and undo logs. */
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { DatabaseSync } from 'node:sqlite'
import { after, before, suite, test } from 'node:test'
import { at as atMysql, mysqlUndoLogDdl } from '@settee/at/mysql'
import { at as atPostgres, postgresUndoLogDdl } from '@settee/at/postgres'
import { at as atSqlite } from '@settee/at/sqlite'
import { createMemoryJournal } from '@settee/journal/internal'
import { runWithContext, silentMeter, Span, type Meter, type Tracer } from '@settee/kit'
import { createTx, type Tx } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'
import mariadbDriver from 'mariadb'
import mysql2 from 'mysql2/promise'
import postgresJs from 'postgres'
import { startTestMysql, type TestMysql } from '@settee/test-support/mysql'
import { startTestPostgres, type TestPostgres } from '@settee/test-support/postgres'

interface RecordedSpan {
  readonly name: string
  readonly traceId: string
  readonly attributes: Record<string, unknown>
  readonly error: unknown
}

/** One connection. */
interface Opened {
  query(sql: string): PromiseLike<unknown>
  end(): unknown
}

const schema = [
  'CREATE TABLE account (id INT PRIMARY KEY, note TEXT)',
  "INSERT INTO account VALUES (1, ''), (2, '')",
]
const update = "UPDATE account SET note = 'secret' WHERE id = 1"
const updateDigest = 'UPDATE account SET note = ? WHERE id = ?'
const options = { lockWaitWithRowLocksMs: 10_000 }

const recorded: RecordedSpan[] = []
const measured = new Set<string>()
const events = new EventEmitter()
const tracer: Tracer = {
  open(kind, name, above) {
    const span = new Span(above!.traceId, above!.nextId(), above, kind)
    const attributes: RecordedSpan['attributes'] = {}
    span.set = (key, value) => void (attributes[key] = value)
    span.end = (error) => {
      recorded.push({ name, traceId: span.traceId, attributes, error })
      events.emit(`${span.traceId} ended ${name}`)
    }
    events.emit(`opened ${name}`)
    return span
  },
}
const meter: Meter = {
  ...silentMeter,
  histogram: (name) => ({ record: () => void measured.add(name) }),
}
const spansOf = (traceId: string): RecordedSpan[] =>
  recorded.filter((one) => one.traceId === traceId && !/^(tx|transaction) /.test(one.name))

let postgres: TestPostgres
let mysqlServer: TestMysql
let tx: Tx
const coordinator = createTxServer({
  port: 0,
  journal: createMemoryJournal(),
  onFailed: assert.fail,
})

function run(traceId: string, work: () => unknown): Promise<unknown> {
  return runWithContext({ span: new Span(traceId, '0') }, () => tx.run({ name: 'test' }, work))
}

async function preparePostgres(database: string) {
  const pool = await postgres.createPool(database)
  await pool.query(postgresUndoLogDdl() + schema.join(';'))
  return pool
}

async function prepareMysql(database: string) {
  await mysqlServer.createDatabase(database)
  const { host, port, user, password } = mysqlServer
  const place = { host, port, user, password, database }
  const plain = await mysql2.createConnection(place)
  for (const sql of [mysqlUndoLogDdl(), ...schema]) await plain.query(sql)
  await plain.end()
  return place
}

const openers: Readonly<Record<string, (database: string) => Promise<Opened>>> = {
  async pg(database) {
    const client = await atPostgres(tx, await preparePostgres(database), options).connect()
    return { query: (sql) => client.query(sql), end: () => client.release() }
  },
  async postgres_js(database) {
    const { host, port, user, password } = (await preparePostgres(database)).options
    const url = `postgres://${user}:${String(password)}@${host}:${port}/${database}`
    const root = atPostgres(tx, postgresJs(url), options)
    let reserved: postgresJs.ReservedSql | undefined
    return {
      async query(sql) {
        if (sql === 'BEGIN') reserved ??= await root.reserve()
        await (reserved ?? root).unsafe(sql)
      },
      // With a timeout, postgres.js leaves a rejection unhandled if a connection is still opening.
      end() {
        reserved?.release()
        return root.end()
      },
    }
  },
  mysql2: async (database) =>
    atMysql(tx, await mysql2.createConnection(await prepareMysql(database)), options),
  mariadb: async (database) =>
    atMysql(tx, await mariadbDriver.createConnection(await prepareMysql(database)), options),
  async sqlite(database) {
    const file = new DatabaseSync(':memory:')
    file.exec(schema.join(';'))
    return atSqlite(tx, file, { resourceId: `jdbc:sqlite:${database}` })
  },
}

async function checkRollback(opened: Opened, database: string): Promise<void> {
  const failing = run('undone', async () => {
    await opened.query(update)
    await opened.query("SELECT id FROM account WHERE note = 'secret'")
    await opened.query('SELECT missing FROM account')
  })
  await assert.rejects(failing, /missing/)
  const spans = spansOf('undone')
  assert.deepEqual(
    spans.map(({ name, error }) => (error === undefined ? name : `failed: ${name}`)),
    [
      'undo log write',
      updateDigest,
      'SELECT id FROM account WHERE note = ?',
      'failed: SELECT missing FROM account',
      'undo log apply',
    ],
  )
  assert.equal(spans[1]!.attributes['db.namespace'], database)
  assert.match(String(spans[3]!.attributes['db.response.status_code']), /^(42703|1054|1)$/)
  assert.ok(Number(spans[1]!.attributes['at.driver_ms']) > 0)
}

async function checkWait(opened: Opened, statements: readonly string[]): Promise<void> {
  recorded.length = 0
  const deleted = ['holder', 'waiter'].map((one) => once(events, `${one} ended undo log delete`))
  let waiter: Promise<unknown> | undefined
  const holder = await run('holder', async () => {
    await opened.query(update)
    waiter = run('waiter', async () => {
      for (const sql of statements) await opened.query(sql)
    })
    await Promise.race([once(events, 'opened lock wait account'), waiter])
    return tx.currentXid()
  })
  await Promise.all([waiter, ...deleted])
  const wait = spansOf('waiter').find(({ name }) => name === 'lock wait account')
  assert.deepEqual(wait?.attributes, { 'tx.lock': 'account:1', 'tx.lock.holder': holder })
}

/** Each statement has one span, whether or not it waits for global locks. */
async function checkOutside(opened: Opened, database: string): Promise<void> {
  const select = "SELECT id FROM account WHERE note = 'secret'"
  await opened.query(select)
  await runWithContext({ span: new Span('outside', '0') }, async () => {
    await opened.query(select)
    await assert.rejects(async () => opened.query('SELECT missing FROM account'), /missing/)
    await opened.query(update)
    for (const sql of ['BEGIN', select, update, 'COMMIT']) await opened.query(sql)
  })
  const selectDigest = 'SELECT id FROM account WHERE note = ?'
  const spans = spansOf('outside')
  assert.deepEqual(
    spans.map(({ name, error }) => (error === undefined ? name : `failed: ${name}`)),
    [
      selectDigest,
      'failed: SELECT missing FROM account',
      updateDigest,
      'BEGIN',
      selectDigest,
      updateDigest,
      'COMMIT',
    ],
  )
  assert.deepEqual(new Set(spans.map((one) => one.attributes['db.namespace'])), new Set([database]))
}

suite('traces', () => {
  before(async () => {
    ;[postgres, mysqlServer] = await Promise.all([startTestPostgres(), startTestMysql()])
    await coordinator.start()
    tx = createTx({ applicationId: 'bank', address: coordinator.address, tracer, meter })
  })
  after(async () => {
    await tx?.close()
    await coordinator.stop()
    await Promise.all([postgres?.stop(), mysqlServer?.stop()])
  })

  for (const [name, open] of Object.entries(openers)) {
    test(`${name}: statements by digest, waits with row and holder, undo logs`, async (t) => {
      const opened = await open(name)
      t.after(() => opened.end())
      measured.clear()
      recorded.length = 0
      await checkRollback(opened, name)
      await checkWait(opened, [update.replace('secret', 'other').replace('= 1', '> 0')])
      // Its one writer waits for nobody.
      if (name !== 'sqlite') await checkWait(opened, ['BEGIN', update, 'COMMIT'])
      assert.deepEqual([...measured].toSorted(), [
        'settee_at_driver_seconds',
        'settee_at_lock_wait_seconds',
        'settee_at_statement_seconds',
        'settee_at_undo_log_seconds',
      ])
    })

    test(`${name}: statements outside of global transactions`, async (t) => {
      const opened = await open(`${name}_outside`)
      t.after(() => opened.end())
      // The pool of SQLite takes BEGIN only through a client.
      await using client = new AsyncDisposableStack()
      const connection =
        name === 'sqlite' ? client.adopt(await opened.connect(), (one) => one.release()) : opened
      recorded.length = 0
      await checkOutside(connection, `${name}_outside`)
    })
  }

  for (const [name, driver] of Object.entries({ mysql2, mariadb: mariadbDriver })) {
    test(`${name}: a prepared statement on a pool, outside of global transactions`, async (t) => {
      const pool = atMysql(tx, driver.createPool(await prepareMysql(`${name}_pool`)), options)
      t.after(() => pool.end())
      recorded.length = 0
      const sql = 'SELECT id FROM account WHERE id = ?'
      await runWithContext({ span: new Span('pool', '0') }, () => pool.execute(sql, [1]))
      assert.deepEqual(
        spansOf('pool').map((span) => span.name),
        [sql],
      )
    })
  }
})
