/** Runs the shop on nodes that lose their folders. The shop audits itself. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertHolds } from './support/assert-holds.ts'

test('three nodes lose their folder at each kill, and with it only traces', async () => {
  const expected = { nodes: 3, nodesKilled: 3, foldersDeleted: 3, paused: 1 }
  const output = await assertHolds('--nodes 3 --diskless', expected)
  // Lost traces show that the deleted folders were those in use.
  assert.match(output, /"tracesLost":[1-9]/)
  assert.match(output, /"traces":[1-9]/)
})
