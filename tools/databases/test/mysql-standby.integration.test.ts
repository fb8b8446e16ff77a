/** The pair of the run's flavour: MySQL, or MariaDB with DATABASE_MYSQL_FLAVOUR. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import mysql, { type RowDataPacket } from 'mysql2/promise'
import { startMysqlPair } from '../src/mysql-standby.ts'
import type { DatabaseServer } from '../src/server.ts'

async function query({ url }: DatabaseServer, sql: string): Promise<RowDataPacket[]> {
  const connection = await mysql.createConnection(url)
  try {
    return (await connection.query<RowDataPacket[]>({ sql, rowsAsArray: true }))[0]
  } finally {
    await connection.end()
  }
}

test('a commit waits for the read-only standby, which has it after its promotion', async (t) => {
  const pair = await startMysqlPair()
  t.after(() => pair.stop())
  const { primary, standby } = pair
  const isReadOnly = "SELECT CONCAT(@@read_only) IN ('1', 'ON')"
  const countConfirmed = async () =>
    Number((await query(primary, "SHOW GLOBAL STATUS LIKE 'rpl_semi_sync_%_yes_tx'"))[0]![1])
  await query(primary, 'CREATE DATABASE shop')
  await query(primary, 'CREATE TABLE shop.orders (id INT PRIMARY KEY)')
  const before = await countConfirmed()
  await query(primary, 'INSERT INTO shop.orders VALUES (7)')
  assert.equal(await countConfirmed(), before + 1)
  assert.deepEqual(await query(standby, isReadOnly), [[1]])

  await pair.failOver()
  assert.deepEqual(await query(standby, isReadOnly), [[0]])
  assert.deepEqual(await query(standby, 'SELECT id FROM shop.orders'), [[7]])

  await primary.killAndRestart()
  await query(primary, 'INSERT INTO shop.orders VALUES (8)')
  assert.deepEqual(await query(standby, 'SELECT id FROM shop.orders'), [[7]])
})
