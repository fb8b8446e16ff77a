/** The output of `settee partition`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cli } from './cli.ts'

test('partition list shows the partitions, CPU and memory of each node', () => {
  const items = [{ partition: 0, leader: 'a:1', standby: '', share: 1, database: '', problem: '' }]
  const nodes = [{ address: 'a:1', cpuShare: 0.25, memoryShare: 0.5 }]
  const { render } = cli.methods!.list as { render: (partitions: unknown) => string }
  const output = render({ items, nodes, drained: [], spread: [], gathered: [] })
  assert.match(output, /node +partitions +cpu +memory\n/)
  assert.match(output, /a:1 +1 +25 % +50 %/)
})
