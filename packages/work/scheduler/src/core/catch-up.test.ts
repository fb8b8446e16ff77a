import assert from 'node:assert/strict'
import { it } from 'node:test'
import { catchUp, keepsTimes, splitDueTimes } from './catch-up.ts'
import type { Definition } from './options.ts'
import { Core, every } from '../../test/support/core/core.ts'

/** Returns the catch-up decision for a job that is due every second, starting at second 1. */
function decide(given: Definition, now: number, room = 100): string {
  const job = { ...new Core().define('pay', given), dueAt: 1000 }
  let callCount = 0
  const next = (after: number): number => {
    assert.ok(++callCount < 300, 'it looks at too many times')
    return every(1000).next(after)
  }
  const { times, mustQueue, missedCount, missedFrom, missedTo } = catchUp(job, { next }, now, room)
  const missed =
    missedFrom + missedTo > 0
      ? [`${missedCount} missed ${missedFrom / 1000}-${missedTo / 1000}`]
      : []
  return [...missed, ...times.map((at) => at / 1000), ...(mustQueue ? ['queue'] : [])].join(' ')
}

it('which times fire follows from the policy, and from how late they are', () => {
  const cases: [Definition, now: number, wanted: string][] = [
    [{ catchUp: 'all' }, 1000, '1'],
    [{ catchUp: 'all' }, 2000, '1 2 queue'],
    [{ catchUp: 'all' }, 8000, '1 2 3 4 5 6 7 8 queue'],
    [{ catchUp: 'all', catchUpWindowMs: 6000 }, 9000, '2 missed 1-2 3 4 5 6 7 8 9 queue'],
    [{ catchUp: 'all', catchUpWindowMs: 1 }, 9000, '3 missed 1-3 4 5 6 7 8 9 queue'],
    [{ catchUp: 'last' }, 6000, '1 2 3 4 5 6'],
    [{ catchUp: 'last' }, 6001, '5 missed 1-5 6'],
    [{ catchUp: 'last', catchUpWindowMs: 6000 }, 9000, '8 missed 1-8 9'],
    [{ catchUp: 'last' }, 1e12, '100 missed 1-999999999 1000000000'],
    [{ catchUp: 'none' }, 7000, '1 missed 1-1 2 3 4 5 6 7'],
    [{ catchUp: 'none' }, 7001, '2 missed 1-2 3 4 5 6 7'],
    [{ catchUp: 'none', fixedDelayMs: 1000 }, 9000, '1'],
    [{ cron: '* * * * * *' }, 1999, '1'],
    [{ cron: '* * * * * *' }, 2000, '1 2'],
  ]
  for (const [given, now, wanted] of cases) assert.equal(decide(given, now), wanted)
})

it('times beyond the limit stay due', () => {
  assert.equal(decide({ catchUp: 'all' }, 9000, 1), '1 queue')
})

it('a rate may have several times within a second', () => {
  const job = new Core().define('pay', { fixedRateMs: 10 })
  assert.deepEqual(catchUp(job, every(10), 20, 9).times, [10, 20])
})

it('the last due time is found even if a long gap follows it', () => {
  const job = new Core().define('pay', { fixedRateMs: 10 })
  const next = (after: number) => [10, 20, 30, 99_000].find((at) => at > after) ?? Infinity
  const { times, missedTo } = catchUp(job, { next }, 50_000, 9)
  assert.deepEqual([times, missedTo], [[30], 20])
})

it('a resume catches up by default if no later firing would do the work', () => {
  const given: Definition[] = [
    { fixedRateMs: 1000, catchUp: 'all' },
    { at: '2030-01-01T00:00:00Z' },
    { fixedRateMs: 1000 },
  ]
  const kept = given.map((one) => keepsTimes(new Core().define('pay', one)))
  assert.deepEqual(kept, [true, true, false])
})

it('a resume drops all due times, or those before the window of its catch-up', () => {
  const job = new Core().define('pay', { fixedRateMs: 1000, catchUp: 'all', catchUpWindowMs: 6000 })
  const split = (now: number, catchesUp: boolean) => splitDueTimes(job, every(1000), now, catchesUp)
  const range = (from: number, to: number, count: number) => ({ from, to, count, isCapped: false })
  assert.deepEqual(split(999, true), { dropped: null, caughtUp: null })
  assert.deepEqual(split(9000, false), { dropped: range(1000, 9000, 9), caughtUp: null })
  assert.deepEqual(split(9000, true), {
    dropped: range(1000, 2000, 2),
    caughtUp: range(3000, 9000, 7),
  })
})
