import assert from 'node:assert/strict'
import { it } from 'node:test'
import { balance, type Assignment, type BalanceInput } from './balance.ts'

/** Plans for a cluster that has carried out the previous plan. Each letter is a node, and `a` is the main one. */
function plan(
  names: string,
  count: number,
  previous: Assignment[] = [],
  more: Partial<BalanceInput> = {},
) {
  const nodes = names.split('')
  const leaders = Array.from({ length: count }, (_, i) => previous[i]?.leader ?? '')
  const living = leaders.map((leader) => (nodes.includes(leader) ? leader : ''))
  return balance({ mainNode: 'a', nodes, leaders: living, previous, canRun: () => true, ...more })
}

function countLeaders(names: string, assignments: Assignment[]): number[] {
  return names.split('').map((node) => assignments.filter(({ leader }) => leader === node).length)
}

it('the counts differ by at most one, the main node has no extra one, and a plan is stable', () => {
  for (let count = 1; count <= 13; count++) {
    let assignments: Assignment[] = []
    for (const names of ['a', 'ab', 'abc', 'abcde', 'ace', 'ae']) {
      assignments = plan(names, count, assignments)
      const counts = countLeaders(names, assignments)
      assert.ok(Math.max(...counts) - Math.min(...counts) <= 1, `${count} on ${names}`)
      assert.equal(counts[0], Math.max(Math.min(...counts), 1))
      assert.equal(
        counts.reduce((sum, one) => sum + one),
        count,
      )
      for (const { leader, standby } of assignments.slice(1))
        assert.ok(standby !== leader && (standby !== '' || names === 'a'))
      assert.deepEqual(plan(names, count, assignments), assignments)
    }
  }
})

it('a new node gets its share, and no other leader moves', () => {
  const before = plan('ab', 6)
  const moved = plan('abc', 6, before).filter(({ leader }, i) => leader !== before[i]!.leader)
  assert.deepEqual(
    moved.map(({ leader }) => leader),
    ['c', 'c'],
  )
})

it('a drained main node keeps only partition 0', () => {
  assert.deepEqual(countLeaders('abc', plan('bc', 5, plan('abc', 5))), [1, 2, 2])
})

it('a node gets no partition whose journal it cannot use, unless no node can', () => {
  const canRun = (node: string, partition: number) =>
    partition !== 2 && (partition !== 1 || node === 'a')
  const [, first, second] = plan('abc', 3, [], { canRun })
  assert.deepEqual(first, { leader: 'a', standby: '' })
  assert.notEqual(second!.leader, '')
})

it('an odd partition stays with its leader, or else goes to the first node by name', () => {
  for (const names of ['abc', 'acb']) {
    assert.equal(plan(names, 2)[1]!.leader, 'b')
    assert.equal(plan(names, 2, plan('ac', 2))[1]!.leader, 'c')
  }
})

it('the partition of a failed node goes to its standby, which has the state', () => {
  const previous = [
    { leader: 'a', standby: '' },
    { leader: 'd', standby: 'c' },
  ]
  assert.equal(plan('abc', 2, previous)[1]!.leader, 'c')
})
