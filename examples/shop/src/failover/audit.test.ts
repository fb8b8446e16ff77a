import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Incident } from '@settee/boot'
import type { Check } from '../checks.ts'
import { checkArchive, checkEvicted, checkIncident, checkProgress, checkWrites } from './audit.ts'
import type { Stored } from './journal-servers.ts'

const verdictsOf = (checks: readonly Check[]): boolean[] => checks.map(([, , holds]) => holds)

function stored(evicted: string[], sagas: number, checkpoint: number): Stored {
  return {
    evicted: new Set(evicted),
    archivedCounts: { transactions: checkpoint, sagas, workflows: checkpoint },
    journals: new Map([['settee', { batch: checkpoint + 5, checkpoint }]]),
  }
}

test("only what was stored after the old primary's return counts as progress", () => {
  const before = stored(['a'], 1, 10)
  const judge = (after: Stored): boolean[] =>
    verdictsOf([checkEvicted(before, after, 2), ...checkProgress(before, after)])
  assert.deepEqual(judge(stored(['b', 'c'], 2, 16)), [true, true, true])
  assert.deepEqual(judge(stored(['a', 'b'], 1, 15)), [false, false, false])
})

test('the old primary must accept a write, and get none from the nodes', () => {
  assert.deepEqual(verdictsOf(checkWrites({ ownCount: 1, others: [] })), [true, true])
  const wrong = { ownCount: 0, others: ['1 in settee_row'] }
  assert.deepEqual(verdictsOf(checkWrites(wrong)), [false, false])
})

test('exactly one incident must name both primaries', () => {
  const holds = (...messages: string[]): boolean => {
    const kind = { module: 'cluster', kind: 'twoPrimaries' }
    const incidents = messages.map((message) => ({ ...kind, message }) as Incident)
    return checkIncident(incidents, ['a:1', 'b:2'])[2]
  }
  assert.deepEqual(
    [holds('a:1 b:2'), holds(), holds('a:1'), holds('a:1 b:2', 'a:1 b:2')],
    [true, false, false, false],
  )
})

test('an order needs its transaction and its saga in the archive', () => {
  const holds = (...ids: string[]): boolean =>
    checkArchive(new Map([['order', 'xid']]), new Set(ids))[2]
  assert.deepEqual([holds('order', 'xid'), holds('order'), holds('xid')], [true, false, false])
})
