/** What plain reads inside a global transaction must do on every driver. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { rollbackOf } from '@settee/tx'
import { conflict, elsewhere, openBank } from './bank.ts'

const credit = 'UPDATE account SET money = 1000 WHERE id = 1'
const creditOther = 'UPDATE account SET money = 1000 WHERE id = 3'
const insertEntry = 'INSERT INTO entry VALUES (9, 3, 7)'
const withEntries = `SELECT a.id AS a_id, e.id AS e_id, e.amount FROM account a
  LEFT JOIN entry e ON e.account_id = a.id WHERE a.id = $1`

/** A change that is rolled back, and a statement whose result it has influenced. */
const dependent = [
  [credit, 'SELECT money FROM account WHERE id = $1', [1]],
  [credit, 'SELECT money FROM account WHERE id IN ($1, $2)', [2, 1]],
  [credit, "SELECT money FROM account WHERE id = '01'"],
  [credit, 'SELECT * FROM account WHERE owner = $1', ['ada']],
  [credit, "SELECT money FROM account WHERE owner = 'ada'"],
  [credit, 'SELECT id FROM account WHERE money < 500'],
  [credit, 'SELECT id, money AS m FROM account ORDER BY m LIMIT 1'],
  [credit, 'SELECT money FROM account WHERE id = 2 OR id = 1'],
  [credit, 'SELECT sum(money) FROM account'],
  [credit, 'SELECT * FROM rich'],
  [credit, 'SELECT e.id FROM entry e JOIN account a ON a.id = e.account_id WHERE a.money > 500'],
  [credit, 'SELECT id FROM entry WHERE account_id IN (SELECT id FROM account WHERE money > 500)'],
  [credit, 'SELECT money FROM account WHERE id = 2 UNION SELECT money FROM account WHERE id = 1'],
  [credit, 'INSERT INTO entry SELECT 7, id, money FROM account WHERE id = 1'],
  [credit, 'UPDATE account SET money = 0 WHERE id = 1 AND money < 500'],
  [credit, 'UPDATE account SET money = 0 WHERE id IN (1, 3) AND money < 500'],
  [credit, 'UPDATE account SET money = 1 WHERE money < 500'],
  ['DELETE FROM entry WHERE id = 1', 'DELETE FROM entry WHERE amount = 5'],
  ['DELETE FROM entry WHERE id = 1', 'SELECT * FROM entry WHERE id = 1'],
  ['DELETE FROM entry WHERE id = 1', 'SELECT * FROM entry WHERE account_id = 1'],
  ['DELETE FROM entry WHERE id = 1', withEntries, [1]],
  ["UPDATE account SET owner = 'x' WHERE id = 1", "SELECT * FROM account WHERE owner = 'ada'"],
  ['INSERT INTO entry VALUES (0, 3, 7)', 'SELECT id FROM entry ORDER BY id LIMIT 1 OFFSET 1'],
  [insertEntry, withEntries, [3]],
  [insertEntry, 'SELECT count(*) FROM entry'],
  [
    insertEntry,
    'SELECT a.id AS a_id, e.id AS e_id FROM account a LEFT JOIN entry e ON e.account_id = a.id WHERE e.id IS NULL',
  ],
]

/** A change that stays open, and a statement whose result it cannot influence. */
const independent = [
  [creditOther, 'SELECT money FROM account WHERE id = $1', [1]],
  [creditOther, 'SELECT sum(money) FROM account a WHERE (a.id IN (1, 2) AND 1 = 1)'],
  [creditOther, 'SELECT * FROM account WHERE owner = $1', ['ada']],
  [creditOther, "SELECT a.id AS a_id FROM account a WHERE a.owner = 'bob' LIMIT 5 OFFSET 0"],
  [creditOther, 'SELECT count(*) FROM entry'],
  [creditOther, 'UPDATE account SET money = 0 WHERE id = 1 AND money > 500'],
  [creditOther, "UPDATE account SET money = money + 1 WHERE owner = 'ada' AND money > 50"],
  [creditOther, "SELECT * FROM account WHERE owner = 'ada' AND money > 50"],
  [insertEntry, 'SELECT * FROM entry WHERE account_id = 1'],
  [insertEntry, withEntries, [1]],
]

export function testReads(driver, open) {
  testDependencies(driver, open)
  testProgress(driver, open)
  testBusyTables(driver, open)
}

function testDependencies(driver, open) {
  test(`${driver}: a transaction does not commit on a read of a change that is rolled back`, async () => {
    await using bank = await openBank(open)
    for (const [change, sql, values] of dependent) {
      await bank.reset()
      const holder = await bank.hold(change)
      const reader = bank.tx.run({ name: 'payout' }, async () => {
        await bank.query(sql, values)
        await holder.rollBack()
        await bank.query('UPDATE account SET money = 0 WHERE id = 2')
      })
      const error = await reader.catch((thrown) => thrown)
      assert.equal(error?.code, conflict.code, JSON.stringify({ change, sql }))
      assert.match(error.message, new RegExp(`that ${holder.xid} had changed`))
      assert.equal(rollbackOf(error)?.status, 'finished')
      assert.deepEqual(await bank.money(), [100, 100, 100])
    }
  })

  test(`${driver}: a read of other rows neither waits nor fails`, async () => {
    await using bank = await openBank(open)
    for (const [change, sql, values] of independent) {
      await bank.reset()
      const holder = await bank.hold(change)
      await bank.tx.run({ name: 'report' }, () => bank.query(sql, values))
      await bank.call(() => bank.transaction((query) => query(sql, values)))
      await bank.tx.run({ name: 'report' }, async () => {
        await bank.query(sql, values)
        await holder.rollBack()
      })
    }
  })

  test(`${driver}: a commit waits for the transaction whose change it has read`, async () => {
    await using bank = await openBank(open)
    const payOut = async (query) => {
      const [{ money }] = await query('SELECT money FROM account WHERE id = 1')
      await query('UPDATE account SET money = $1 WHERE id = 2', [money])
    }
    const readers = {
      'tx.run': (last) => bank.tx.run({ name: 'payout' }, () => payOut(bank.query).then(last)),
      'a local transaction': (last) =>
        bank.tx.run({ name: 'payout' }, () => bank.transaction(payOut).then(last)),
      'a called service': (last) => bank.call(() => payOut(bank.query), last),
      'a called service that only reads': (last) =>
        bank.call(() => bank.query('SELECT money FROM account WHERE id = 1'), last),
    }
    for (const [name, read] of Object.entries(readers)) {
      for (const end of ['commit', 'rollBack']) {
        await bank.reset()
        const holder = await bank.hold(credit)
        const returned = Promise.withResolvers()
        const outcome = read(returned.resolve).then(
          () => 'commit',
          (error) => (error.code === conflict.code ? 'rollBack' : error),
        )
        await returned.promise
        // This round trip lets the request to commit arrive first.
        await bank.tx.status(holder.xid)
        await holder[end]()
        assert.equal(await outcome, end, name)
        if (end === 'rollBack') assert.deepEqual(await bank.money(), [100, 100, 100], name)
      }
    }
  })
}

function testProgress(driver, open) {
  test(`${driver}: a rollback that ended before the read is no conflict`, async () => {
    await using bank = await openBank(open)
    await bank.reset()
    const read = () => bank.query('SELECT sum(money) FROM account')
    // From the ninth on, the transactions have xids that were reserved before the rollback.
    for (let round = 0; round < 15; round++) {
      await bank.tx.run({ name: 'report' }, async () => {
        await (await bank.hold(credit)).rollBack()
        await read()
      })
      await (await bank.hold(credit)).rollBack()
      await bank.call(read)
    }
  })

  test(`${driver}: transactions that have read each other's changes commit together`, async () => {
    await using bank = await openBank(open)
    await bank.reset()
    const holders = [await bank.hold(credit), await bank.hold(creditOther)]
    const sum = () => bank.query('SELECT sum(money) FROM account')
    await Promise.all(holders.map((holder) => holder.commit(sum)))
    assert.deepEqual(await bank.money(), [1000, 100, 1000])
  })

  test(`${driver}: a commit that waits gives up its locks to the transaction that it waits for`, async () => {
    await using bank = await openBank(open)
    await bank.reset()
    const [writer, reader] = [await bank.hold(credit), await bank.hold(creditOther)]
    const reading = reader.commit(() => bank.query('SELECT money FROM account WHERE id = 1'))
    const writing = writer.commit(() => bank.query('UPDATE account SET money = 7 WHERE id = 3'))
    await assert.rejects(reading, /is waiting for its locks/)
    await writing
    assert.deepEqual(await bank.money(), [1000, 100, 7])
  })
}

function testBusyTables(driver, open) {
  test(`${driver}: a transaction that can no longer commit writes nothing that others could read`, async () => {
    await using bank = await openBank(open)
    await bank.reset()
    const holder = await bank.hold(credit)
    const payout = bank.tx.run({ name: 'payout' }, async () => {
      await bank.query('SELECT sum(money) FROM account')
      await holder.rollBack()
      await assert.rejects(bank.query(creditOther), conflict)
      assert.deepEqual(await elsewhere(bank.money), [100, 100, 100])
    })
    await assert.rejects(payout, conflict)
  })

  test(`${driver}: a change that the application rolls back counts as a read of its rows`, async () => {
    await using bank = await openBank(open)
    const debit = 'UPDATE account SET money = money - 800 WHERE id = 1 AND money >= 800'
    await bank.reset()
    const holder = await bank.hold(credit)
    const trial = bank.tx.run({ name: 'trial' }, async () => {
      const attempt = bank.transaction((query) => query(debit).then(() => assert.fail('a trial')))
      await assert.rejects(attempt, /a trial/)
      await holder.rollBack()
    })
    await assert.rejects(trial, conflict)
  })

  test(`${driver}: READ_UNCOMMITTED reads without the check`, async () => {
    await using bank = await openBank(open)
    await bank.reset()
    const holder = await bank.hold(credit)
    const read = () => bank.query('SELECT money FROM account WHERE id = 1')
    const rows = await bank.tx.run({ name: 'report', isolation: 'READ_UNCOMMITTED' }, read)
    assert.equal(rows[0].money, 1000)
    await holder.rollBack()
  })

  test(`${driver}: with retryOnConflict, every writer of a busy table gets its turn`, async () => {
    await using bank = await openBank(open)
    await bank.reset()
    const book = (id) =>
      bank.tx.run({ name: 'book', retryOnConflict: true }, async () => {
        await bank.query('INSERT INTO entry VALUES ($1, 1, 1)', [10 + id])
        await bank.query('SELECT sum(amount) FROM entry')
        if (id % 5 === 0) throw new Error('declined')
      })
    const outcomes = await Promise.allSettled(
      Array.from({ length: 20 }, (_, id) => elsewhere(() => book(id))),
    )
    assert.deepEqual(
      outcomes.map(({ reason }) => reason?.message),
      outcomes.map((_, id) => (id % 5 === 0 ? 'declined' : undefined)),
    )
    assert.equal((await bank.query('SELECT id FROM entry WHERE id >= 10')).length, 16)
  })
}

/**
 * Tests statements of one dialect.
 * @param cases each has the statements that prepare it, a change that is rolled back, and a statement
 *   or function whose result that change has influenced.
 */
export function testDialect(driver, open, cases) {
  for (const [name, [setUp, change, read]] of Object.entries<never[]>(cases)) {
    test(`${driver}: a transaction does not commit on ${name}`, async () => {
      await using bank = await openBank(open)
      await bank.reset()
      for (const sql of setUp) await bank.query(sql)
      const holder = await bank.hold(change)
      const reader = bank.tx.run({ name: 'payout' }, async () => {
        await (typeof read === 'string' ? bank.query(read) : read(bank))
        await holder.rollBack()
      })
      await assert.rejects(reader, conflict)
    })
  }
}

/** For the dialects with row locks. */
export const lockingCases = {
  'a locking read that has missed a row': [
    [],
    'DELETE FROM entry WHERE id = 1',
    'SELECT amount FROM entry WHERE amount = 5 FOR UPDATE',
  ],
  'a read of its own change in a savepoint that it has rolled back': [
    [],
    credit,
    (bank) =>
      bank.transaction(async (query) => {
        await query('SAVEPOINT trial')
        await query('UPDATE account SET money = money - 1 WHERE id = 1')
        await query('SELECT money FROM account WHERE id = 1')
        await query('ROLLBACK TO SAVEPOINT trial')
      }),
  ],
}
