/** A migration tool drops the tables that its schema does not declare. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { after, test } from 'node:test'
import { at as atPostgres, postgresUndoLogDdl } from '@settee/at/postgres'
import { at as atSqlite } from '@settee/at/sqlite'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { startTestPostgres } from '@settee/test-support/postgres'
import { barrier, postgresBarrierDdl } from '@settee/tx'
import { addOne, schema, startTx } from './cases.ts'

const server = await startTestPostgres()
const tx = await startTx()
after(() => server.stop())

const never = (): never => assert.fail('the work has run')
const missing = { code: 'SETTEE_TX_BARRIER_MISSING', message: /restore it from a backup/ }
const remedyOf = ({ message }) => message.slice(message.indexOf('PRAGMA'))

function createFile(t) {
  const path = join(createTemporaryFolder(t), 'shop.sqlite')
  const open = () => {
    const database = new DatabaseSync(path)
    t.after(() => database.isOpen && database.close())
    return database
  }
  const tool = open()
  tool.exec(schema)
  return { open, tool }
}

for (const [name, wrap] of Object.entries({
  'node:sqlite': (database) => database,
  'node:sqlite under at': (database) => atSqlite(tx, database),
})) {
  test(`${name}: a dropped barrier table is not created again, even after a restart`, async (t) => {
    const { open, tool } = createFile(t)
    const running = barrier(wrap(open()))
    assert.equal(await running('a', () => {}), true)
    tool.exec('DROP TABLE settee_barrier; VACUUM')
    await assert.rejects(running('a', never), missing)
    await assert.rejects(barrier(open())('a', never), missing)
    tool.exec(await running('a', never).catch(remedyOf))
    assert.equal(await running('a', () => {}), true)
  })
}

test('a barrier table of an earlier release is marked at its first use', async (t) => {
  const { open, tool } = createFile(t)
  await barrier(open())('a', () => {})
  tool.exec('PRAGMA application_id = 0')
  assert.equal(await barrier(open())('a', never), false)
  tool.exec('DROP TABLE settee_barrier')
  await assert.rejects(barrier(open())('a', never), missing)
})

test("the application's own application_id is kept", async (t) => {
  const { open, tool } = createFile(t)
  tool.exec('PRAGMA application_id = 7')
  await barrier(atSqlite(tx, open()))('a', () => {})
  assert.equal(tool.prepare('PRAGMA application_id').get().application_id, 7)
})

test('a first call that fails leaves neither a table nor a mark', async (t) => {
  const { open, tool } = createFile(t)
  const once = barrier(open())
  await assert.rejects(
    once('a', () => Promise.reject(new RangeError())),
    RangeError,
  )
  assert.equal(await once('a', () => {}), true)
  tool.exec('DROP TABLE settee_barrier')
  await assert.rejects(once('a', never), missing)
})

test('a dropped barrier table of PostgreSQL stops the work', async () => {
  const pool = await server.createPool('barriers')
  await pool.query(postgresBarrierDdl())
  const once = barrier(pool)
  await once('a', () => {})
  await pool.query('DROP TABLE settee_barrier')
  await assert.rejects(once('a', never), missing)
})

/** Rolls back while `undo_log` is away, and returns the status of the rollback. */
async function rollBackWithoutLog(pool, runAsTool) {
  const work = async () => {
    await pool.query(addOne)
    await tx.outside(() => runAsTool('ALTER TABLE undo_log RENAME TO away'))
    throw new RangeError('declined')
  }
  let status
  const onRollback = (rollback) => (status = rollback.status)
  await assert.rejects(tx.run({ name: 'order', onRollback }, work), RangeError)
  await runAsTool('ALTER TABLE away RENAME TO undo_log')
  return status
}

test('without undo_log, a rollback in PostgreSQL is not finished', async () => {
  const plain = await server.createPool('undo')
  await plain.query(`${postgresUndoLogDdl()} ${schema}`)
  const pool = atPostgres(tx, server.openPool('undo'))
  assert.equal(await rollBackWithoutLog(pool, (sql) => plain.query(sql)), 'unfinished')
})

test('without undo_log, a rollback in SQLite is not finished, and a restart is refused', async (t) => {
  const { open, tool } = createFile(t)
  const pool = atSqlite(tx, open())
  assert.equal(await rollBackWithoutLog(pool, (sql) => tool.exec(sql)), 'unfinished')
  tool.exec('DROP TABLE undo_log')
  assert.throws(
    () => atSqlite(tx, open()),
    (error) => {
      tool.exec(remedyOf(error))
      return error.code === 'SETTEE_TX_SQLITE_UNUSABLE'
    },
  )
  atSqlite(tx, open())
})
