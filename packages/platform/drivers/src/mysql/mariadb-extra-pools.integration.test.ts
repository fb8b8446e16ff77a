import assert from 'node:assert/strict'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { until } from '@settee/test-support/until'
import * as callbackApi from 'mariadb/callback'
import * as promiseApi from 'mariadb'
import { makeRoomFor } from '../pool-queues.ts'
import { insert, inside, useShop, xid } from '../../test/support/mysql/shop.ts'

const shop = useShop()

const apis = {
  promises: [promiseApi, (target, name, ...args) => target[name](...args)],
  callbacks: [callbackApi, (target, name, ...args) => promisify(target[name]).apply(target, args)],
}

async function countSessions() {
  const [rows] = await shop.root.query(
    "SELECT id FROM information_schema.processlist WHERE db = 'shop' AND id <> CONNECTION_ID()",
  )
  return rows.length
}

for (const [name, [api, call]] of Object.entries(apis)) {
  async function openFullPool() {
    const pool = api.createPool({
      ...shop.options,
      connectionLimit: 1,
      sessionVariables: { wait_timeout: 77 },
    })
    shop.atEnd(() => call(pool, 'end'))
    shop.intercept(pool)
    return { pool, taken: await call(pool, 'getConnection') }
  }

  async function untilServed(result) {
    let isServed = false
    result.then(
      () => (isServed = true),
      () => (isServed = true),
    )
    await until(() => (makeRoomFor(xid), isServed))
    return result
  }

  test(`${name}: a queued call runs once, on an extra connection that is then closed`, async () => {
    const { pool, taken } = await openFullPool()
    for (const [method, values] of [
      ['query', ['x', 1]],
      ['execute', ['y', 1]],
      ['batch', [['z', 1]]],
    ])
      await untilServed(inside(() => call(pool, method, insert, values)))
    await assert.rejects(untilServed(inside(() => call(pool, 'query', 'SELECT nope'))), {
      errno: 1054,
    })
    const extra = await untilServed(inside(() => call(pool, 'getConnection')))
    const [{ seconds }] = await call(extra, 'query', 'SELECT @@wait_timeout AS seconds')
    assert.equal(Number(seconds), 77)
    await call(extra, 'release')
    await call(taken, 'release')
    await until(() => pool.taskQueueSize() === 0 && pool.idleConnections() === 1)
    assert.equal(await shop.count(), 6)
    assert.deepEqual(
      shop.recorder.calls.map((one) => one.xid),
      [xid, xid, xid, xid],
    )
    await until(async () => (await countSessions()) === 1)
  })

  test(`${name}: a call runs once if the pool and the extra connection serve it together`, async () => {
    const { pool, taken } = await openFullPool()
    const result = inside(() => call(pool, 'query', insert, ['x', 1]))
    await until(() => pool.taskQueueSize() === 1)
    makeRoomFor(xid)
    await call(taken, 'release')
    assert.equal((await result).affectedRows, 1)
    await until(async () => (await countSessions()) === 1)
    assert.equal(await shop.count(), 4)
  })
}
