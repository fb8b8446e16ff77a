import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTranslate } from '@settee/console/internal/messages'
import { formatElapsed } from './elapsed.ts'
import { joinExtents, listTicks, intervalToExtent } from './time-scale.ts'
import { pageMessages } from './page-messages.ts'

test('durations have three digits at most', () => {
  const t = createTranslate(pageMessages, 'en')
  for (const [ms, text] of [
    [0.042, '0.04 ms'],
    [3.14, '3.1 ms'],
    [132.4, '132 ms'],
    [999.7, '1 s'],
    [1324, '1.32 s'],
    [84_000, '84 s'],
  ] as const) {
    assert.equal(formatElapsed(ms, t), text)
  }
})

test('ticks are at round offsets from the start, also when zoomed in', () => {
  assert.deepEqual(listTicks({ from: 1000, to: 1230 }, 1000, 5), [0, 50, 100, 150, 200])
  assert.deepEqual(listTicks({ from: 1101, to: 1109 }, 1000, 4), [102, 104, 106, 108])
  assert.deepEqual(listTicks({ from: 5, to: 5 }, 5, 4), [0])
})

test('ranges are clipped to the visible time', () => {
  const shown = { from: 100, to: 200 }
  assert.deepEqual(intervalToExtent(shown, 50, 150), { left: 0, width: 50 })
  assert.equal(intervalToExtent(shown, 210, 220), undefined)
})

test('thousands of extents merge into a few, and sparse ones do not count as covered', () => {
  const dense = Array.from({ length: 5000 }, (_none, i) => ({ left: i / 100, width: 0.009 }))
  const [all, ...others] = joinExtents(dense, 0.5)
  assert.deepEqual([all, others], [{ left: 0, width: 50 }, []])
  const sparse = dense.map(({ left }) => ({ left, width: 0.001 }))
  assert.deepEqual(joinExtents(sparse, 0.5), [])
  assert.equal(joinExtents(sparse, 0).length, 1)
})
