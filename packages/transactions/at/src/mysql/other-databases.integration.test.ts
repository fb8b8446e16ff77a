import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shareTestMysql } from '@settee/test-support/mysql'
import mysql from 'mysql2/promise'
import { hasCode } from '../../test/support/mysql/fixture.ts'
import { openSchemaCase } from '../../test/support/mysql/schema-case.ts'
import { createMysqlResource } from './mysql-resource.ts'

test('pools that connect with one database share the locks of another database', async (t) => {
  const server = await shareTestMysql()
  t.after(() => server.stop())
  const db = await openSchemaCase(
    t,
    'CREATE TABLE parent (id INT PRIMARY KEY); INSERT INTO parent VALUES (1)',
  )
  const child = `${db.database}_other.child`
  await db.plain.query(`CREATE DATABASE ${db.database}_other;
    CREATE TABLE ${child} (id INT PRIMARY KEY, n INT,
      FOREIGN KEY (id) REFERENCES ${db.database}.parent (id) ON DELETE CASCADE);
    INSERT INTO ${child} VALUES (1, 0)`)
  const { host, port, user, password } = server
  const pool = createMysqlResource({
    pool: mysql.createPool({ host, port, user, password, database: db.database }),
    port: db.coordinator,
    register: (resource) => t.after(() => resource.close()),
  })
  t.after(() => pool.end())
  const { xid } = await db.coordinator.run(() => pool.query(`UPDATE ${child} SET n = 1`))
  for (const sql of ['DELETE FROM parent', `UPDATE ${child} SET n = 2`])
    await assert.rejects(db.begin(sql), hasCode('SETTEE_TX_LOCK_CONFLICT'), sql)
  await db.rollBack(xid)
  assert.deepEqual(await db.rows(`SELECT * FROM ${child}`), [[1, 0]])
})
