import assert from 'node:assert/strict'
import { test } from 'node:test'
import { latestOf, listEnds, maxPeriods, mergePeriods, type TryPeriod } from './try-periods.ts'

/** Adds tries, each after one of the pauses. */
function addTries(periods: TryPeriod[], count: number, pauseMs: number): TryPeriod[] {
  for (let i = 0; i < count; i++) {
    const at = latestOf(periods) + pauseMs
    periods = mergePeriods(periods, [[at, at]])
  }
  return periods
}

test('the try before a pause stays known after many later tries, and despite longer old pauses', () => {
  const before = addTries(addTries([], 20, 12 * 3_600_000), 500, 10_000)
  const after = addTries(addTries(before, 1, 30_000), 500, 5)
  assert.equal(after.length, maxPeriods)
  assert.ok(listEnds(after).includes(latestOf(before)))
})

test('the try before a short pause stays known during the next eight tries', () => {
  const before = addTries([], 30, 60_000)
  assert.ok(listEnds(addTries(before, 8, 5)).includes(latestOf(before)))
})

test('the periods of two gateways are united in order, and neither list is changed', () => {
  const one: TryPeriod[] = [
    [1, 5],
    [20, 20],
  ]
  const other: TryPeriod[] = [
    [4, 8],
    [10, 10],
    [20, 20],
  ]
  assert.equal(mergePeriods(one, other).join(' '), '1,8 10,10 20,20')
  assert.equal(one.join(' '), '1,5 20,20')
})
