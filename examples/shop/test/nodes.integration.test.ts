/**
 * Runs the shop with several control plane nodes. The shop audits itself; these tests also check
 * that each fault was injected.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertHolds } from './support/assert-holds.ts'

const cutOff =
  process.getuid?.() === 0 ? /"cutOff":1/ : /No node was cut off in a network namespace/

test('three nodes are killed, paused and cut off', async () => {
  const output = await assertHolds('--nodes 3', { nodes: 3, nodesKilled: 3, paused: 1 })
  assert.match(output, /gap: SIGKILL to node \d, the leader +\d+ ms/)
  assert.match(output, cutOff)
})

test('three nodes with Raft pass the same audit', async () => {
  const expected = { nodes: 3, nodesKilled: 3, paused: 1 }
  const output = await assertHolds('--nodes 3 --journal raft --purchases 100', expected)
  assert.match(output, cutOff)
})
