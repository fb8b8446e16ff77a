import { at, mysqlUndoLogDdl } from '@settee/at/mysql'
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { after, before, test } from 'node:test'
import { uniqueDatabaseName } from '@settee/databases/shared'
import mariadb from 'mariadb'
import { createPool, type Pool } from 'mysql2/promise'
import { shareTestMysql, type TestMysql } from '@settee/test-support/mysql'
import { byHand, openBank, type Open } from './cases.ts'
import { testDriver } from './driver.ts'

let server: TestMysql

before(async () => {
  server = await shareTestMysql()
})
after(() => server?.stop())

async function createDatabase() {
  const database = uniqueDatabaseName('outside')
  await server.createDatabase(database)
  const { host, port, user, password } = server
  return { host, port, user, password, database }
}

let lastPool: Pool

const openMysql2: Open = async (tx, settings) => {
  const pool = (lastPool = at(tx, createPool(await createDatabase()), settings))
  await pool.query(mysqlUndoLogDdl())
  return {
    run: (sql) => pool.execute(sql),
    transaction: async (work) => byHand(await pool.getConnection(), work),
    connect: () => pool.getConnection(),
    rowsOf: async (sql) => (await pool.query(sql))[0] as object[],
    close: () => pool.end(),
  }
}

testDriver('mysql2', 'mysql', openMysql2)

test('mysql2: a prepared statement that has waited runs again with its parameters', async () => {
  await using bank = await openBank(openMysql2, {})
  const upsert = 'INSERT INTO account VALUES (?, ?) ON DUPLICATE KEY UPDATE money = money + ?'
  const execute = () => lastPool.execute(upsert, [1, 0, 7])
  for (const work of [execute, () => bank.tx.run({ name: 'waiter' }, execute)]) {
    await bank.reset()
    assert.equal(await bank.beside(work), 'finished')
    assert.equal(await bank.read(), '1:107 2:100')
  }
})

test('mysql2: a change that the server finishes after its timeout is not committed', async () => {
  await using bank = await openBank(openMysql2, {})
  await bank.reset()
  const [blocker, client] = [await lastPool.getConnection(), await lastPool.getConnection()]
  await blocker.query('DO GET_LOCK(DATABASE(), 0)')
  const purchase = bank.tx.run({ name: 'purchase' }, async () => {
    await client.query('BEGIN')
    const sql = 'UPDATE account SET money = GET_LOCK(DATABASE(), 60) WHERE id = 1'
    await assert.rejects(client.query({ sql, timeout: 20 }), /timeout/)
    await bank.tx.outside(() => blocker.query('DO RELEASE_LOCK(DATABASE())'))
    await client.query('COMMIT')
  })
  await assert.rejects(purchase, /timeout/)
  for (const one of [blocker, client]) one.release()
  assert.equal(await bank.read(), '1:100 2:100')
})

test('mysql2: LOAD DATA LOCAL waits for the branches of its table', async () => {
  await using bank = await openBank(openMysql2, {})
  await bank.reset()
  const sql = "LOAD DATA LOCAL INFILE 'accounts' REPLACE INTO TABLE account"
  const load = () =>
    lastPool.query({ sql, infileStreamFactory: () => Readable.from([Buffer.from('1\t7\n')]) })
  const [{ isOn }] = await bank.rowsOf('SELECT @@local_infile AS isOn')
  // MySQL has it turned off, and then reports that itself after the wait.
  const disabled = () => assert.rejects(load(), { code: 'ER_CLIENT_LOCAL_FILES_DISABLED' })
  assert.equal(await bank.beside(isOn ? load : disabled), 'finished')
  assert.equal(await bank.read(), isOn ? '1:7 2:100' : '1:100 2:100')
})

testDriver('mariadb', 'mysql', async (tx, settings) => {
  const login = { ...(await createDatabase()), allowPublicKeyRetrieval: true, connectionLimit: 3 }
  const pool = at(tx, mariadb.createPool(login), settings)
  await pool.query(mysqlUndoLogDdl())
  return {
    run: (sql) => pool.query(sql),
    transaction: async (work) => byHand(await pool.getConnection(), work),
    connect: () => pool.getConnection(),
    rowsOf: (sql) => pool.query(sql),
    close: () => pool.end(),
  }
})
