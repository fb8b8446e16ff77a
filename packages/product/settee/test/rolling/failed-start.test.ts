import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { onCleanUp } from '@settee/test-support/owner'
import pg from 'pg'
import { Platform } from './platform.ts'
import { createObservedProject } from './project.ts'

test('a version whose routes fail to load gives the lease back', async (t) => {
  const postgres = await sharePostgres()
  onCleanUp(t, () => postgres.stop())
  const pool = new pg.Pool({ connectionString: postgres.url })
  onCleanUp(t, () => pool.end())
  const main = await createObservedProject(t)
  const routes = `export async function orderRoutes() { throw new Error('a key is missing') }`
  writeFileSync(join(main, '../orders.ts'), routes)

  await assert.rejects(new Platform(t, main, postgres.url).startInstance(), /a key is missing/)
  const { rows } = await pool.query('SELECT leader FROM settee_system.settee_lease')
  assert.deepEqual(rows, [{ leader: '' }])
})
