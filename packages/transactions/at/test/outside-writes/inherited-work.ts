/** What statements that nobody awaits, as those of an event subscriber, must do on every driver. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { addSeven, openBank, type Open } from './cases.ts'

export function testInheritedWork(driver: string, open: Open): void {
  test(`${driver}: work that waits for its enclosing transaction names it`, async () => {
    await using bank = await openBank(open, { lockWaitMs: 500 })
    await bank.reset()
    await bank.tx.run({ name: 'checkout' }, async () => {
      const write = () => bank.run(addSeven)
      await write()
      const isSelfWait = (error) => error.details.enclosingXid === bank.tx.currentXid()
      await assert.rejects(bank.tx.outside(write), isSelfWait)
      await assert.rejects(
        bank.tx.run({ name: 'fee', propagation: 'REQUIRES_NEW' }, write),
        isSelfWait,
      )
    })
  })

  test(`${driver}: work that is not awaited causes a rollback only if it writes`, async () => {
    await using bank = await openBank(open, { outsideTables: ['job'] })
    await bank.reset()
    await bank.run('CREATE TABLE job (id INT NOT NULL PRIMARY KEY)')
    let background: Promise<unknown> | undefined
    const checkOut = (work: () => Promise<unknown>) =>
      bank.tx.run({ name: 'checkout' }, async () => {
        await bank.run('UPDATE account SET money = money + 1 WHERE id = 2')
        background = Promise.allSettled([work()])
      })
    await checkOut(async () => {
      await bank.run('SELECT * FROM account')
      await bank.transaction((run) => run('INSERT INTO job VALUES (1)'))
    })
    await background
    assert.equal((await bank.rowsOf('SELECT * FROM job')).length, 1)
    // The second write fails before it can register a branch.
    for (const write of [addSeven, 'INSERT INTO account VALUES (1, 0)']) {
      const work = () => bank.run('SELECT * FROM account').then(() => bank.run(write))
      await assert.rejects(checkOut(work), { code: 'SETTEE_TX_NOT_AWAITED' }, write)
      await background
    }
    assert.equal(await bank.read(), '1:100 2:101')
  })
}
