import { at } from '@settee/at/sqlite'
import { DatabaseSync } from 'node:sqlite'
import { byHand } from './cases.ts'
import { testDriver } from './driver.ts'

testDriver('node:sqlite', 'sqlite', async (tx, settings) => {
  const pool = at(tx, new DatabaseSync(':memory:'), { ...settings, resourceId: 'sqlite:bank' })
  return {
    run: (sql) => pool.query(sql),
    transaction: async (work) => byHand(await pool.connect(), work),
    connect: () => pool.connect(),
    rowsOf: async (sql) => (await pool.query(sql)).rows,
    close: () => pool.end(),
  }
})
