/** The audit of the rolling upgrade reports each kind of fault. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { withPool } from '../src/data/postgres.ts'
import { createTables, findViolations } from '../src/rolling/audit.ts'

test('the audit reports lost, doubled, partial and rolled back work', async (t) => {
  const database = await sharePostgres()
  t.after(() => database.stop())
  await withPool(database.url, async (pool) => {
    await createTables(pool)
    assert.deepEqual(await findViolations(pool), [])
    await pool.query(`
      INSERT INTO outcomes VALUES ('job', 'job-a-0-1', 'done'), ('transfer', 'transfer-a-0-2', 'refused');
      INSERT INTO effects (kind, id) VALUES
        ('message', 'message-a-0-3'), ('message', 'message-a-0-3'), ('message', 'transfer-a-0-2');
      UPDATE accounts SET balance = 1 WHERE id = 5`)
    assert.deepEqual(await findViolations(pool), [
      'acknowledged but lost: job-a-0-1',
      'done twice: message message-a-0-3',
      'done in spite of a rollback: transfer-a-0-2',
      'a transfer without all of its row, message and job: transfer-a-0-2',
      'a balance that differs from its transfers: 5',
    ])
  })
})
