import assert from 'node:assert/strict'
import { it } from 'node:test'
import { mayHaveFix, withProcessStart } from './newer-process.ts'
import { holdStep } from './step-failure.ts'
import { holdBadResult } from './step-mistakes.ts'

const mistakeAt = (at: number) => ({ ...withProcessStart(holdBadResult('no'), 0), at })

it('a later deployment repeats a mistake, even if it has started before it', () => {
  assert.deepEqual([mayHaveFix(mistakeAt(10), 11), mayHaveFix(mistakeAt(1e6), 1e5)], [true, true])
})

it('neither a replica nor the same process repeats it, even if the clock was set back', () => {
  assert.deepEqual([mayHaveFix(mistakeAt(1e6), 500), mayHaveFix(mistakeAt(-5), 0)], [false, false])
})

it('no process repeats an outage, and a process must be known to be newer', () => {
  const outage = holdStep('outage', 'no')
  assert.equal(withProcessStart(outage, 0), outage)
  const answers = [
    mayHaveFix({ ...outage, at: 1 }, 2),
    mayHaveFix(mistakeAt(1)),
    mayHaveFix(mistakeAt(1), 1),
  ]
  assert.deepEqual(answers, [false, false, false])
})
