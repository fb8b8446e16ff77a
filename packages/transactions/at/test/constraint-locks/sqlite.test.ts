import { at } from '@settee/at/sqlite'
import { DatabaseSync } from 'node:sqlite'
import { testConstraintLocks } from './run-scenarios.ts'

testConstraintLocks('sqlite', async (tx, settings) => {
  const database = new DatabaseSync(':memory:')
  database.function('first_letter', { deterministic: true }, (text) => String(text).charAt(0))
  const pool = at(tx, database, { ...settings, resourceId: 'sqlite:shop' })
  return { query: async (sql) => (await pool.query(sql)).rows, close: () => pool.end() }
})
