import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Gaps } from '../src/nodes/gaps.ts'

test('a gap is measured from the last purchase before the fault, and only later purchases prove recovery', () => {
  const gaps = new Gaps()
  gaps.note(900, 1000)
  gaps.note(1000, 1050)
  gaps.begin('kill')
  gaps.note(1040, 1500)
  gaps.note(1400, 1510)
  assert.deepEqual(
    gaps.all.map(({ gapMs }) => gapMs),
    [50, 450],
  )
  assert.deepEqual([gaps.longestMs, gaps.countBegunAfter(1100)], [450, 1])
})
