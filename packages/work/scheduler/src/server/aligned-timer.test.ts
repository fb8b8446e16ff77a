import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createManualClock } from '@settee/kit/internal'
import { startAlignedTimer } from './aligned-timer.ts'

it('timers that start at about the same time share one, until the last is cancelled', () => {
  const clock = createManualClock()
  const calls: string[] = []
  const start = (name: string) =>
    startAlignedTimer(clock, 500, () => calls.push(`${name} at ${clock.monotonic()}`))
  clock.advance(499)
  const first = start('cancelled')
  start('early')
  clock.advance(100)
  start('late')
  first.cancel()
  assert.equal(clock.pendingCount, 1)
  clock.advance(500)
  assert.deepEqual(calls, ['early at 1000', 'late at 1000'])
  start('alone').cancel()
  assert.equal(clock.pendingCount, 0)
})
