import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SetteeError } from '@settee/kit'
import { retryAfter } from '../definition/step.ts'
import { maxRetryAfterMs } from '../errors.ts'
import { findAskedPause, unwrapRetryAfter } from './retry-after.ts'

const fromService = (retryAfterMs, code = 'SETTEE_SAGA_RETRY_AFTER') =>
  new SetteeError(code, true, 'busy', { details: { retryAfterMs } })

for (const [name, thrown, expected] of [
  ['a step asks for a pause', retryAfter(250), 250],
  ['a pause of zero is a pause', retryAfter(0), 0],
  ['a wrapper keeps the pause', new Error('query failed', { cause: retryAfter(250) }), 250],
  ['the pause of a called service is limited', fromService(Infinity), maxRetryAfterMs],
  ['a negative pause is ignored', fromService(-1), undefined],
  ['a pause that is no number is ignored', fromService('250'), undefined],
  ['the details of another error are ignored', fromService(250, 'BUSY'), undefined],
] as const) {
  it(name, () => assert.equal(findAskedPause(thrown), expected))
}

it('only retryAfter is replaced by its cause, and only if it has one', () => {
  const cause = new Error('429')
  assert.equal(unwrapRetryAfter(retryAfter(1, cause)), cause)
  for (const thrown of [retryAfter(1), new Error('no', { cause })])
    assert.equal(unwrapRetryAfter(thrown), thrown)
})
