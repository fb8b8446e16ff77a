/** The work of `tx.afterCommit` that is registered while a local transaction is open. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { openBank } from './bank.ts'

const take = 'UPDATE account SET money = money - 1 WHERE id = 1'

/** @param tracksSavepoints whether a rollback to a savepoint drops work. */
export function testAfterCommit(driver, open, { tracksSavepoints = true } = {}) {
  test(`${driver}: a local rollback drops the afterCommit work of its transaction`, async () => {
    await using bank = await openBank(open)
    const runners = [(work) => bank.tx.run({ name: 'buy' }, work), (work) => bank.call(work)]
    for (const run of runners) {
      await bank.reset()
      const ran = []
      const later = (name) => bank.tx.afterCommit(() => ran.push(name))
      const fail = (sql, name) =>
        assert.rejects(
          bank.transaction(async (query) => {
            await query(sql)
            later(name)
            throw new Error('no stock')
          }),
          /no stock/,
        )
      await run(async () => {
        later('before')
        await fail(take, 'rolled back')
        // Some ORMs end a transaction that has only read with ROLLBACK.
        await fail('SELECT 1', 'only read')
        await bank.transaction(async (query) => {
          await query(take)
          later('repeated')
          if (!tracksSavepoints) return
          await query('SAVEPOINT one')
          await query(take)
          later('savepoint')
          await query('ROLLBACK TO SAVEPOINT one')
        })
        later('last')
      })
      await until(() => ran.includes('last'))
      assert.deepEqual(ran, ['before', 'only read', 'repeated', 'last'])
      assert.deepEqual(await bank.money(), [99, 100, 100])
    }
  })
}
