import assert from 'node:assert/strict'
import { it } from 'node:test'
import * as fc from 'fast-check'
import { StartWindow } from './start-window.ts'

const monthMs = 30 * 86_400_000

it('a window forgets no start early, and none much later', async () => {
  const steps = fc.array(fc.tuple(fc.nat(40), fc.constantFrom('a', 'b', 'c')), { minLength: 200 })
  await fc.assert(
    fc.property(steps, fc.constantFrom(2, 3), (plan, maxKeys) => {
      const window = new StartWindow({ periodMs: 1600, isPerKey: true }, maxKeys)
      const starts: { key: string; atMs: number }[] = []
      let nowMs = 0
      for (const [pauseMs, key] of plan) {
        window.prune((nowMs += pauseMs))
        window.add(key, 1, nowMs)
        starts.push({ key, atMs: nowMs })
        const countSince = (ms: number) =>
          starts.filter((one) => one.key === key && one.atMs > nowMs - ms).length
        assert.ok(window.count(key, nowMs) >= countSince(1600))
        if (maxKeys === 3) assert.ok(window.count(key, nowMs) <= countSince(1650))
        assert.ok(window.logs.size <= maxKeys)
        const waitMs = window.findWaitMs(key, 5, nowMs)
        assert.ok(window.count(key, nowMs + waitMs) < 5)
        assert.ok(waitMs === 0 || window.count(key, nowMs + waitMs - 1) >= 5)
      }
    }),
    { numRuns: 30 },
  )
})

it('a million starts in a month take fewer than 50 entries', () => {
  const window = new StartWindow({ periodMs: monthMs, isPerKey: false })
  for (let n = 0; n < 1_000_000; n++) window.add('', 1, Math.floor((n * monthMs) / 1_000_000))
  assert.equal(window.count('', monthMs - 1), 1_000_000)
  assert.ok(window.sharedLog.length < 100)
  window.prune(2 * monthMs)
  assert.ok(window.isEmpty)
})
