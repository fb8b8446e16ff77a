import assert from 'node:assert/strict'
import { test } from 'node:test'
import { faults } from './faults.ts'
import { runHistories } from './spawn.ts'

for (const fault of faults) {
  test(`the histories find the planted fault ${fault.name}`, async (t) => {
    // PostgreSQL changes a schema in a transaction.
    const database = fault.name === 'half-migration' ? 'mariadb' : 'postgres'
    const { stdout, stderr } = await runHistories(t, database, '1-100', fault.name)
    const [line, invariant] = /^seed \d+ violates ([^:]+).*/m.exec(stdout) ?? []
    assert.ok(fault.caughtBy!.includes(invariant!), stdout + stderr)
    t.diagnostic(line!)
  })
}
