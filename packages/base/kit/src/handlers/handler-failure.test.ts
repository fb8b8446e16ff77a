import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SetteeError } from '../errors.ts'
import { repetitionError } from '../request/repetition-errors.ts'
import { judgeFailure, maxRetryAfterMs, refuse, retryAfter } from './handler-failure.ts'

const fromService = (retryAfterMs, code = 'SETTEE_SAGA_RETRY_AFTER') =>
  new SetteeError(code, true, 'busy', { details: { retryAfterMs } })
const wrapped = (cause) => new Error('query failed', { cause })

for (const [name, thrown, expected] of [
  ['a handler asks for a pause', retryAfter(250), 250],
  ['a pause of zero is a pause', retryAfter(0), 0],
  ['a wrapper keeps the pause', wrapped(retryAfter(250)), 250],
  ['the pause of a called service is limited', fromService(Infinity), maxRetryAfterMs],
  ['a negative pause is ignored', fromService(-1), undefined],
  ['a pause that is no number is ignored', fromService('250'), undefined],
  ['the details of another error are ignored', fromService(250, 'BUSY'), undefined],
] as const) {
  it(name, () => assert.equal(judgeFailure(thrown).pauseMs, expected))
}

for (const [name, thrown, expected] of [
  ['a refusal is final', refuse('no'), true],
  ['a wrapped refusal is final', wrapped(refuse('no')), true],
  ['an error that is declared as final is final', new SetteeError('NO_USER', false, 'no'), true],
  ['an unsafe repetition is final', wrapped(repetitionError('SETTEE_ID_CONFLICT', 'no')), true],
  ['a pause overrules the refusal that it wraps', retryAfter(1, refuse('no')), false],
  ['an error of Settee is not final', new SetteeError('SETTEE_MQ_CLOSED', false, 'no'), false],
  ['an ordinary error is not final', new Error('no'), false],
  ['a thrown undefined is not final', undefined, false],
] as const) {
  it(name, () => assert.equal(judgeFailure(thrown).isFinal, expected))
}

it('only retryAfter is replaced by its cause, and only if it has one', () => {
  const cause = new Error('429')
  assert.equal(judgeFailure(retryAfter(1, cause)).error, cause)
  for (const thrown of [retryAfter(1), wrapped(cause)])
    assert.equal(judgeFailure(thrown).error, thrown)
})
