/** What ends branches after a restart must not be created by a request. */
import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { test } from 'node:test'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { at as atMysql } from '@settee/at/mysql'
import { at as atPostgres, atDriver } from '@settee/at/postgres'
import { at as atSqlite } from '@settee/at/sqlite'
import { xa as xaMysql } from '@settee/xa/mysql'
import { xa as xaPostgres } from '@settee/xa/postgres'
import { createApp, defineResource, defineWorkflow, job, jobs } from './index.ts'
import { resourceOf, transactions, workflows } from './index.ts'
import { testApp } from './testing.ts'

const badOption = { code: 'SETTEE_TX_BAD_OPTION', message: /app\.use\(resource\)/ }
const openSqlite = (tx) =>
  atSqlite(tx, new DatabaseSync(':memory:'), { resourceId: 'jdbc:sqlite:shop' })
const resourceWith = (open) =>
  defineResource({ name: 'pool', create: (ctx) => open(transactions(ctx)) })

test('a resource that a request uses first cannot open a pool of global transactions', async () => {
  await using running = await testApp(createApp({ name: 'shop' }))
  const ctx = running.app.context
  const pools = [
    openSqlite,
    (tx) => atPostgres(tx, new pg.Pool()),
    (tx) => atDriver(tx, pg),
    (tx) => xaPostgres(tx, new pg.Pool()),
    (tx) => atMysql(tx, mysql.createPool({})),
    (tx) => xaMysql(tx, mysql.createPool({})),
  ].map(resourceWith)
  const orm = defineResource({ name: 'orm', create: (one) => resourceOf(one, pools[0]) })
  await transactions(ctx).run({ name: 'order' }, () => {
    for (const one of [...pools, orm]) assert.throws(() => resourceOf(ctx, one), badOption)
    assert.equal(
      resourceOf(
        ctx,
        resourceWith(() => 'cache'),
      ),
      'cache',
    )
  })
})

test('a request may use the pool of a resource that the application has added', async () => {
  const pool = resourceWith(openSqlite)
  await using running = await testApp(createApp({ name: 'shop' }).use(pool))
  const ctx = running.app.context
  await transactions(ctx).run({ name: 'order' }, () => resourceOf(ctx, pool).query('SELECT 1'))
})

test('a job client that a request has created enqueues nothing in a transaction', async () => {
  await using running = await testApp(createApp({ name: 'shop' }))
  const ctx = running.app.context
  const invoice = job('invoice')
  const refund = defineWorkflow('refund', async () => {})
  for (const work of [() => jobs(ctx).enqueue(invoice, 1), () => workflows(ctx).start(refund)]) {
    await assert.rejects(transactions(ctx).run({ name: 'order' }, work), {
      code: 'SETTEE_JOB_BAD_OPTION',
      message: /when the application starts/,
    })
  }
  await jobs(ctx).enqueue(invoice, 2)
})
