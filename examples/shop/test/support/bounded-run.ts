import assert from 'node:assert/strict'
import { runOnce } from './run-once.ts'

/** Runs the shop once on `db`, and checks its audit and every field of its JSON line. */
export async function assertRunPasses(db: string, description: RegExp): Promise<void> {
  const { code, output, errors } = await runOnce(`--db ${db}`)
  assert.equal(code, 0, output + errors)
  assert.match(output, description)
  assert.match(output, /\[1\/4\] buying[^]*\[4\/4\][^]*results of the kills[^]*The audit passed/)
  assert.match(output, /✓ +taken over +attempt \d+, fencing token \d+/)
  assert.match(output, /✓ +carts deleted \+ restored, by cascade +[1-9]/)
  const last = JSON.parse(output.trim().split('\n').at(-1)!) as Record<string, unknown>
  const {
    committed,
    rolledBack,
    killed,
    compensated,
    workflows,
    requests,
    shards,
    seconds: _,
    ...others
  } = last
  // Which purchases commit differs from run to run.
  assert.ok(db === 'sharded' ? Number(shards) > 1 : shards === undefined, String(shards))
  // The order of the kills depends on timing.
  assert.deepEqual((killed as string[]).toSorted(), ['account', 'server', 'shipping'])
  assert.equal(Number(committed) + Number(rolledBack), 60)
  assert.ok(Number(committed) > 0)
  assert.ok(Number(compensated) > 0 && Number(compensated) < Number(committed))
  assert.ok(Number(workflows) > 0)
  assert.ok(Number(requests) > 0)
  assert.deepEqual(others, {
    purchases: 60,
    inDoubt: 0,
    conserved: true,
    undoRows: 0,
    locks: 0,
    shipped: committed,
    settled: committed,
    charged: committed,
    holds: 0,
    delivered: Number(committed) - Number(compensated),
    openSagas: 0,
    traces: 60,
    settingsApplied: 3,
    rolloutTakenBack: true,
    burstContained: true,
  })
}
