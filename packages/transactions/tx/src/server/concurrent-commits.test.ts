import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { BranchCall } from '../core/phase-two.ts'
import { BranchStatus, BranchType } from '../protocol/status.ts'
import { ConcurrentCommits } from './concurrent-commits.ts'

const failed = BranchStatus.PhaseTwo_CommitFailed_Unretryable
const committed = BranchStatus.PhaseTwo_Committed

function setUp() {
  const order: number[] = []
  const commits = new ConcurrentCommits(({ branchId }) => order.push(branchId))
  function start(xid: string, branchId: number, branchType: BranchType = BranchType.XA) {
    const onOutcome = commits.add({ xid, branchId, branchType, direction: 'commit' } as BranchCall)
    return (status: BranchStatus) => onOutcome({ xid, branchId, status, error: '' })
  }
  return { order, start }
}

test('a final failure is passed on after the other commits of its transaction', () => {
  const { order, start } = setUp()
  const [first, second, third] = [start('a', 1), start('a', 2), start('a', 3)]
  second(failed)
  first(committed)
  assert.deepEqual(order, [1])
  third(committed)
  assert.deepEqual(order, [1, 3, 2])
})

test('it waits neither for another transaction nor for a branch of another type', () => {
  const { order, start } = setUp()
  start('b', 1)
  start('a', 2, BranchType.TCC)
  start('a', 3)(failed)
  assert.deepEqual(order, [3])
})
