/** Runs the shop through the failover of the journal's database, and checks that it has occurred. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertHolds } from './support/assert-holds.ts'
import { runOnce } from './support/run-once.ts'

test('nothing is lost when a synchronous standby is promoted', async () => {
  await assertHolds('--nodes 2 --standby sync', { promoted: 1 })
})

for (const [options, journalCount] of [
  ['--nodes 3 --partitions 6 --failover', 6],
  ['--failover', 1],
] as const) {
  test(`with ${options}, the old primary returns and gets no write`, async () => {
    const output = await assertHolds(options, { promoted: 1, failovers: 1 })
    assert.match(output, /✓ +old primary: rows written by the nodes +0\n/)
    assert.match(output, /✓ +incident names both primaries/)
    assert.match(output, new RegExp(`new checkpoint +${journalCount} of ${journalCount}\\n`))
    assert.match(output, /✓ +vouchers redeemed with their code +60 of 60\n/)
  })
}

test('each node reports the commits that an asynchronous standby lost, and the run fails', async () => {
  const { code, output, errors } = await runOnce('--nodes 2 --standby async')
  assert.equal(code, 1, output)
  assert.equal(
    errors.match(/node \d: .*has lost commits.*accept-loss/g)?.length,
    2,
    errors + output,
  )
})
