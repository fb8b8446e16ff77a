import assert from 'node:assert/strict'
import { it } from 'node:test'
import { writeValue } from '@settee/bolt/internal'
import { SetteeError } from '@settee/kit'
import { buildCancellation, isCancellation } from './cancellation.ts'
import { encodeProblem, problemWithFormat } from './problem.ts'
import { stepKeyOf } from './step-key.ts'

const stored = (signal) => ({ at: 0, text: writeValue(signal)! })

it('a cancellation is recognised with any reason, and an event that contains one is not', () => {
  assert.equal(
    stored(buildCancellation('late', 'ann')).text,
    '{"order":"cancel","value":"late","by":"ann"}',
  )
  for (const reason of ['', '~', '{"$bigint":"1"}', '\ud800'])
    assert.ok(isCancellation(stored(buildCancellation(reason))), reason)
  assert.ok(!isCancellation(stored({ event: 'paid', value: buildCancellation('late') })))
})

it('only a newer format becomes a problem of the history', () => {
  const problem = problemWithFormat(new SetteeError('SETTEE_FORMAT_NEWER', false, 'too new'))
  assert.equal(encodeProblem(problem), '{"key":"","kind":"format","sentence":"too new"}')
  assert.equal(encodeProblem(undefined), '')
  assert.throws(() => problemWithFormat(new RangeError('other')), RangeError)
})

it('a step and its compensation have the same step key', () => {
  assert.deepEqual(['charge#2', 'charge#2!undo'].map(stepKeyOf), ['charge#2', 'charge#2'])
})
