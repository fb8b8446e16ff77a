import assert from 'node:assert/strict'
import { test } from 'node:test'
import { balance } from './balance.ts'

test('the failure of a node moves no partition of another node', () => {
  const previous = ['a ', 'a b', 'b c', 'b c', 'c a', 'c b'].map((pair) => {
    const [leader = '', standby = ''] = pair.split(' ')
    return { leader, standby }
  })
  const input = { mainNode: 'a', nodes: ['a', 'c'], previous, canRun: () => true }
  // Before and after the standby has taken over both partitions of b.
  for (const successor of ['', 'c']) {
    const plan = balance({ ...input, leaders: ['a', 'a', successor, successor, 'c', 'c'] })
    assert.deepEqual(
      plan.map(({ leader }) => leader),
      ['a', 'a', 'c', 'a', 'c', 'c'],
    )
  }
})
