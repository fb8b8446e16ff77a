import { at } from '@settee/at/sqlite'
import { DatabaseSync } from 'node:sqlite'
import { byHand } from './bank.ts'
import { testReads } from './reads.ts'

testReads('node:sqlite', async (tx) => {
  const pool = at(tx, new DatabaseSync(':memory:'), { resourceId: 'sqlite:bank' })
  const query = async (from, sql, values) => (await from.query(sql, values)).rows
  return {
    query: (sql, values) => query(pool, sql, values),
    transaction: async (work) => byHand(await pool.connect(), query, work),
    close: () => pool.end(),
  }
})
