/**
 * Runs the shop on several nodes: through kills, pauses and partitions, and a rolling restart.
 * The shop audits itself; these tests also check that each fault occurred.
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

test('three nodes with six partitions pass the same audit, and their leaders end even', async () => {
  const expected = { nodes: 3, partitions: 6, nodesKilled: 3, paused: 1 }
  const output = await assertHolds('--nodes 3 --partitions 6', expected)
  assert.match(output, /partitions led by each node +2 \+ 2 \+ 2/)
  assert.match(output, cutOff)
})

test('three nodes with Raft pass the same audit', async () => {
  const expected = { nodes: 3, nodesKilled: 3, paused: 1 }
  const output = await assertHolds('--nodes 3 --journal raft --purchases 100', expected)
  assert.match(output, cutOff)
})

test('in a rolling restart nothing fails twice, and no endpoint vanishes', async () => {
  const expected = { restarted: 2, failedTwice: 0, lost: 0, endpointsVanished: 0 }
  await assertHolds('--nodes 2 --rolling', expected)
})

test('a rolling restart of three nodes with Raft keeps their majority', async () => {
  const expected = { restarted: 3, failedTwice: 0, lost: 0, endpointsVanished: 0 }
  await assertHolds('--nodes 3 --journal raft --rolling', expected)
})
