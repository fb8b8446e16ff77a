import assert from 'node:assert/strict'
import { it } from 'node:test'
import { refuse } from '@settee/kit'
import { History } from '../core/history.ts'
import { encodeError } from '../values.ts'
import { findFailedOperation, hasRefused } from './failure.ts'

const down = new Error('the bank is down')

/** As release 0.3.0 stored it, without the key of the failed step. */
function buildHistory(steps: Record<string, Error | undefined>, thrown: Error): History {
  const history = new History()
  for (const [key, error] of Object.entries(steps)) {
    const value = error && encodeError(error)
    history.add({ is: 'begin', at: 0, key, kind: 'step' })
    history.add({ is: 'outcome', at: 0, key, status: error ? 'unknown' : 'succeeded', value })
    history.add({ is: 'end', at: 0, key, status: error ? 'failed' : 'succeeded' })
  }
  history.add({ is: 'close', at: 0, how: 'failed', value: encodeError(thrown) })
  return history
}

it('the failed step of an old history is found by its error, and a handled one is not blamed', () => {
  for (const [steps, thrown, key, isRefusal] of [
    [{ charge: down, mail: new Error('full') }, new Error('no', { cause: down }), 'charge', false],
    [{ charge: down }, refuse('unpaid'), 'charge', true],
    [{ charge: down, otherCard: undefined }, refuse('too late'), undefined, true],
  ] as const) {
    const history = buildHistory(steps, thrown)
    assert.deepEqual([findFailedOperation(history)?.key, hasRefused(history)], [key, isRefusal])
  }
})
