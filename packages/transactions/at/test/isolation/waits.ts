/** How an ORM's own local transaction waits for a global lock, on every driver of a server. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { retryOnLockConflict } from '@settee/at/sqlite'
import { runWithXid } from '@settee/tx'
import { conflict, elsewhere, openBank } from './bank.ts'

const take = 'UPDATE account SET money = money - 1 WHERE id = 1'
const buy = (bank, sql = take) =>
  elsewhere(() => bank.tx.run({ name: 'buy' }, () => bank.transaction((query) => query(sql))))

export function testWaits(driver, open) {
  test(`${driver}: a local transaction waits for the holder, whatever else that one does`, async () => {
    await using bank = await openBank(open)
    for (const sql of [take, 'SELECT * FROM account WHERE id = 1 FOR UPDATE']) {
      await bank.reset()
      const holder = await bank.hold(take)
      const buying = buy(bank, sql)
      await bank.untilLockWaiters(1)
      await holder.commit(async () => {
        // The wait must outlast several checks for blocked statements.
        await sleep(250)
        await bank.query('UPDATE account SET money = 0 WHERE id = 2')
      })
      await buying
      assert.deepEqual(await bank.money(), [sql === take ? 98 : 99, 0, 100])
    }
  })

  test(`${driver}: a waiter gives way when the holder needs its row`, async () => {
    await using bank = await openBank(open)
    for (const end of ['commit', 'rollBack']) {
      await bank.reset()
      const holder = await bank.hold(take)
      const why = end === 'commit' ? /the holder waits for a row/ : /rolling back/
      const refused = assert.rejects(buy(bank), { ...conflict, message: why })
      await bank.untilLockWaiters(1)
      await holder[end](() => bank.query(take))
      await refused
      assert.deepEqual(await bank.money(), [end === 'commit' ? 98 : 100, 100, 100])
    }
  })

  testFullPool(driver, open)
}

function testFullPool(driver, open) {
  test(`${driver}: buyers that occupy the whole pool do not block the holder`, async () => {
    await using bank = await openBank(open)
    const buyer = (id, takeOne) =>
      bank.tx.run({ name: 'buy' }, async () => {
        await takeOne()
        // The next buyer takes the connection that has become free.
        await sleep(10)
        assert.equal((await bank.query('SELECT id FROM entry WHERE id = $1', [1])).length, 1)
        await bank.query('INSERT INTO entry VALUES ($1, 1, 1)', [10 + id])
      })
    for (const takeOne of [
      () => bank.transaction((query) => query(take)),
      () => bank.query(take),
    ]) {
      await bank.reset()
      await Promise.all(Array.from({ length: 20 }, (_, id) => elsewhere(buyer, id, takeOne)))
      assert.deepEqual(await bank.money(), [80, 100, 100])
      assert.equal((await bank.query('SELECT id FROM entry')).length, 22)
    }
  })

  test(`${driver}: a waiter names the pool if the extra connections are not enough`, async () => {
    await using bank = await openBank(open)
    await bank.reset()
    const holder = await bank.hold(take)
    const buyers = Array.from({ length: 3 }, () => buy(bank).catch((error) => error))
    await bank.untilLockWaiters(1)
    const allOpen = Promise.withResolvers()
    let openCount = 0
    const openOne = () =>
      bank.transaction(() => (++openCount === 5 ? allOpen.resolve() : allOpen.promise))
    await holder.commit(() => Promise.all(Array.from({ length: 5 }, openOne)))
    const errors = (await Promise.all(buyers)).filter((one) => one instanceof Error)
    assert.notEqual(errors.length, 0)
    for (const { code, message } of errors) {
      assert.equal(code, conflict.code)
      assert.match(message, /exhausted pool.*retryOnConflict: true/)
      assert.doesNotMatch(message, /waits for a row|lockWaitMs/)
    }
    assert.deepEqual(await bank.money(), [99 - (3 - errors.length), 100, 100])
  })
}

export function testRepetitions(driver, open) {
  test(`${driver}: retryOnConflict repeats the victim of a deadlock in the database`, async () => {
    await using bank = await openBank(open)
    await bank.reset()
    const locked = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const transfer = (from, to) => () =>
      bank.transaction(async (query) => {
        await query('UPDATE account SET money = money - $1 WHERE id = $2', [from, from])
        locked[from - 1].resolve()
        await locked[to - 1].promise
        await query('UPDATE account SET money = money + $1 WHERE id = $2', [from, to])
      })
    const options = { name: 'transfer', retryOnConflict: true }
    await Promise.all([bank.tx.run(options, transfer(1, 2)), bank.tx.run(options, transfer(2, 1))])
    assert.deepEqual(await bank.money(), [101, 99, 100])
  })

  test(`${driver}: a local transaction that runs again never commits the calls of both runs`, async () => {
    await using bank = await openBank(open)
    const payAndTake = () =>
      bank.transaction(async (query) => {
        await bank.query('UPDATE account SET money = money - 10 WHERE id = 2')
        await query(take)
      })
    const pay = () => bank.query('UPDATE account SET money = money - 10 WHERE id = 2')
    const callAndTake = () =>
      bank.transaction(async (query) => {
        await elsewhere(runWithXid, bank.tx.currentXid(), pay)
        await query(take)
      })
    const repeaters = {
      retryOnLockConflict: () => retryOnLockConflict(payAndTake),
      'a loop of the application': () => payAndTake().catch(payAndTake),
      'a loop with a transport of its own': () => callAndTake().catch(callAndTake),
    }
    for (const [name, repeat] of Object.entries(repeaters)) {
      await bank.reset()
      const holder = await bank.hold(take)
      const refused = assert.rejects(bank.tx.run({ name: 'checkout' }, repeat), {
        code: /^SETTEE_TX_(?:LOCK_CONFLICT|ROLLED_BACK)$/,
      })
      await bank.untilLockWaiters(1)
      await holder.rollBack()
      await refused
      assert.deepEqual(await bank.money(), [100, 100, 100], name)
    }
  })

  test(`${driver}: a local transaction that runs again forgets what it has read before`, async () => {
    await using bank = await openBank(open)
    await bank.reset()
    const holder = await bank.hold('UPDATE account SET money = 1000 WHERE id = 1')
    const halve = () =>
      bank.transaction(async (query) => {
        const [{ money }] = await query('SELECT money FROM account WHERE id = 1')
        await query('UPDATE account SET money = $1 WHERE id = 1', [money / 2])
      })
    const halving = bank.tx.run({ name: 'halve' }, () => retryOnLockConflict(halve))
    await bank.untilLockWaiters(1)
    await holder.rollBack()
    await halving
    assert.deepEqual(await bank.money(), [50, 100, 100])
  })
}
