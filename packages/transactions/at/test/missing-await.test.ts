/** After SETTEE_TX_NOT_AWAITED, the refusal of the forgotten statement does not end the process. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { inspect } from 'node:util'
import { retryOnLockConflict } from '@settee/at/postgres'
import { onCleanUp } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'
import type pg from 'pg'
import { useDatabase, type Fixture } from './lock-first/postgres/fixture.ts'

const update = 'UPDATE account SET money = 0 WHERE id < 2'
const calls: Record<string, (fixture: Fixture, client: pg.PoolClient) => Promise<unknown>> = {
  'pool.query': ({ ordinary }) => ordinary.query(update),
  'pool.transaction': ({ ordinary }) => ordinary.transaction((client) => client.query(update)),
  retryOnLockConflict: ({ ordinary }) => retryOnLockConflict(() => ordinary.query(update)),
  'client.query': (_, client) => client.query(update),
  'execute of postgres.js': ({ sql }) => sql.unsafe(update).execute(),
  'sql.begin': ({ sql }) => sql.begin((scope) => scope.unsafe(update)),
}

describe('a missing await causes no unhandled rejection', () => {
  const open = useDatabase()
  for (const [name, call] of Object.entries(calls)) {
    test(name, async (t) => {
      const fixture = await open(t, { driver: 'postgres.js' })
      const client = await fixture.ordinary.connect()
      onCleanUp(t, () => client.release())
      await fixture.plain.query('BEGIN; LOCK account')
      const results: Promise<unknown>[] = []
      const run = fixture.tx.run({ name }, async () => {
        results.push(call(fixture, client), call(fixture, client))
      })
      const refusal = assert.rejects(run, { code: 'SETTEE_TX_NOT_AWAITED' })
      await until(() => results.length > 0)
      await fixture.plain.query('COMMIT')
      await refusal
      // A handler would hide the fault.
      await until(() => results.every((result) => inspect(result).includes('<rejected>')))
      assert.equal(await fixture.money(), 100)
      for (const result of results) await assert.rejects(result, { code: 'SETTEE_TX_NOT_AWAITED' })
    })
  }
})
