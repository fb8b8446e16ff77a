/** What a local transaction without a COMMIT must do to its global transaction on every driver. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { addSeven, openBank, type Open } from './cases.ts'

export function testForgottenCommit(driver: string, open: Open): void {
  test(`${driver}: a forgotten COMMIT causes a rollback, and a caught error does not`, async () => {
    await using bank = await openBank(open, { outsideTables: ['job'] })
    await bank.reset()
    await bank.run('CREATE TABLE job (id INT NOT NULL PRIMARY KEY)')
    async function send(...statements: string[]): Promise<void> {
      const client = await bank.connect()
      try {
        for (const sql of ['BEGIN', ...statements]) await client.query(sql)
      } finally {
        client.release()
      }
    }
    const transfer = (credit: () => Promise<unknown>) =>
      bank.tx.run({ name: 'transfer' }, async () => {
        await bank.run('UPDATE account SET money = money - 1 WHERE id = 2')
        await credit()
      })
    const forgotten = { code: 'SETTEE_TX_NOT_AWAITED', message: /neither COMMIT nor ROLLBACK/ }
    await assert.rejects(
      transfer(() => send(addSeven)),
      forgotten,
    )
    await assert.rejects(
      transfer(() => send(addSeven).then(() => bank.read())),
      forgotten,
    )
    assert.equal(await bank.read(), '1:100 2:100')

    const failing = () => send(addSeven).then(() => assert.fail('declined'))
    await transfer(() => send(addSeven, 'ROLLBACK'))
    await transfer(() => send('SELECT * FROM account', 'INSERT INTO job VALUES (1)'))
    await transfer(() => assert.rejects(send(addSeven, 'INSERT INTO account VALUES (1, 0)')))
    await transfer(() => assert.rejects(send(addSeven, 'SELECT missing FROM account')))
    await transfer(() => assert.rejects(bank.tx.run({ name: 'credit' }, failing)))
    assert.equal(await bank.read(), '1:100 2:95')
    if (driver !== 'pg' && driver !== 'mysql2') return
    await transfer(async () => {
      const client = await bank.connect()
      for (const sql of ['BEGIN', addSeven]) await client.query(sql)
      if (driver === 'pg') client.release(true)
      else client.destroy()
    })
  })
}
