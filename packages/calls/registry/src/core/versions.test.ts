import assert from 'node:assert/strict'
import { test } from 'node:test'
import { tickMs } from './node-states.ts'
import { Versions } from './versions.ts'

test('after the clock was set back, versions advance like those of a node with a steady clock', () => {
  const [steady, setBack] = [new Versions(), new Versions()]
  for (let tick = 0; tick < 6; tick++) {
    const now = Date.UTC(2026, 0) + tick * tickMs
    const wrongNow = now - Math.floor(tick / 2) * 3_600_000
    steady.stepTick(now)
    setBack.stepTick(wrongNow)
    assert.equal(setBack.next(wrongNow + 10), steady.next(now + 10))
  }
})
