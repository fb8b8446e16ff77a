/** What the option `outsideTables` must do on every driver. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { currentContext, runWithContext } from '@settee/kit/internal'
import { rollbackOf } from '@settee/tx'
import { addSeven, conflict, openBank, type Dialect, type Open } from './cases.ts'

const settings = { outsideTables: ['job', 'trail', 'visit', 'jbo'], lockWaitMs: 0 }

async function openShop(open: Open) {
  const bank = await openBank(open, settings)
  await bank.reset()
  await bank.run('CREATE TABLE job (id INT NOT NULL PRIMARY KEY, tries INT)')
  await bank.run('CREATE TABLE trail (line INT)')
  await bank.run(
    'CREATE TABLE visit (id INT NOT NULL PRIMARY KEY, owner INT, ' +
      'FOREIGN KEY (owner) REFERENCES account (id) ON DELETE CASCADE)',
  )
  return {
    ...bank,
    count: async (table: string) => (await bank.rowsOf(`SELECT * FROM ${table}`)).length,
    async rollBack(work: () => Promise<unknown>): Promise<void> {
      const thrown = new Error('rolls back')
      const run = bank.tx.run({ name: 'purchase' }, () => work().then(() => Promise.reject(thrown)))
      await assert.rejects(run, thrown)
      assert.equal(rollbackOf(thrown)?.status, 'finished')
    },
  }
}

export function testOutsideTables(driver: string, dialect: Dialect, open: Open): void {
  test(`${driver}: writes to outside tables stay, and need no coordinator`, async () => {
    await using shop = await openShop(open)
    let context = currentContext()
    await shop.rollBack(async () => {
      context = currentContext()
      await shop.run('INSERT INTO job VALUES (1, 0)')
      await shop.transaction(async (run) => {
        await run('INSERT INTO trail VALUES (1)')
        await run(addSeven)
        await run('UPDATE job SET tries = tries + 1 WHERE id = 1')
      })
      await shop.tx.outside(() => shop.run('UPDATE job SET tries = tries + 1 WHERE id = 1'))
    })
    assert.equal(await shop.read(), '1:100 2:100')
    assert.equal(await shop.count('trail'), 1)
    assert.match(shop.warnings.join('\n'), /^outsideTables names "jbo"[^\n]*$/)

    await shop.coordinator.stop()
    await runWithContext({ ...context, deadlineMs: 0 }, async () => {
      await shop.run('UPDATE job SET tries = tries + 1 WHERE id = 1')
      await shop.transaction(async (run) => {
        await run(`SELECT * FROM job${dialect === 'sqlite' ? '' : ' FOR UPDATE SKIP LOCKED'}`)
        await run('UPDATE job SET tries = tries + 1 WHERE id = 1')
      })
    })
    assert.equal(await shop.count('job WHERE tries = 4'), 1)
  })

  test(`${driver}: the foreign keys of an outside table never prevent a rollback`, async () => {
    await using shop = await openShop(open)
    await shop.run(
      'CREATE TABLE fee (id INT NOT NULL PRIMARY KEY, job INT, ' +
        'FOREIGN KEY (job) REFERENCES job (id) ON DELETE CASCADE)',
    )
    await shop.run('INSERT INTO job VALUES (1, 0)')
    await shop.run('INSERT INTO fee VALUES (1, 1)')
    const [open3, visit3] = ['INSERT INTO account VALUES (3, 0)', 'INSERT INTO visit VALUES (3, 3)']
    const refusal = { code: 'SETTEE_TX_UNSUPPORTED_SQL', message: /tx\.afterCommit/ }
    await shop.rollBack(async () => {
      await shop.run('INSERT INTO visit VALUES (1, 1), (2, 2)')
      const both = shop.transaction(async (run) => {
        await run(open3)
        await run(visit3)
      })
      await assert.rejects(both, refusal)
      await shop.run(open3)
      await assert.rejects(shop.run(visit3), refusal)
      await assert.rejects(
        shop.tx.outside(() => shop.run(visit3)),
        conflict,
      )
      const other = shop.tx.outside(() => shop.tx.run({ name: 'other' }, () => shop.run(visit3)))
      await assert.rejects(other, conflict)
      await shop.run('DELETE FROM account WHERE id = 2')
      await assert.rejects(shop.run('DELETE FROM job'), refusal)
    })
    assert.equal(await shop.read(), '1:100 2:100')
    assert.deepEqual([await shop.count('visit'), await shop.count('fee')], [1, 1])
  })
}
