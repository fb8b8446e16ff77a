import assert from 'node:assert/strict'
import { it } from 'node:test'
import { defineErrors } from '@settee/kit'
import { refuse, retryAfter } from '@settee/kit'
import { withAskedPause } from './step-failure.ts'
import { classifyFailure } from './step-mistakes.ts'

const policy = {
  maxAttempts: 3,
  refusesOn: ['OTHER', 'DECLINED'],
  pauseMsAfter: (attempt) => attempt * 10.2,
}
const declared = defineErrors({
  CLOSED: { retryable: false, summary: '' },
  BUSY: { retryable: true, summary: '' },
})
const [failed, unknown] = [{ status: 'failed' }, { status: 'unknown' }] as const
const [refused, hopeless] = [
  { ...failed, isHopeless: true },
  { ...unknown, isHopeless: true },
]

for (const [name, thrown, earlier, expected] of [
  ['a refusal had no effect', refuse('no'), [], refused],
  ['a wrapped refusal had no effect', new Error('no', { cause: refuse('x') }), [failed], refused],
  ['a listed code is a refusal', Object.assign(new Error('no'), { code: 'DECLINED' }), [], refused],
  [
    'a refusal may follow from an earlier effect',
    refuse('no'),
    [failed, unknown],
    { ...hopeless, isRefusal: true },
  ],
  [
    'a declared error hides its cause',
    declared('CLOSED', 'no', { cause: refuse('x') }),
    [],
    hopeless,
  ],
  ['a retryable error is retried', declared('BUSY', 'no'), [], { ...unknown, retryMs: 11 }],
  ['the pause depends on the attempt', new Error('no'), [unknown], { ...unknown, retryMs: 21 }],
  [
    'an uncounted attempt is not used up',
    new Error('no'),
    [unknown, { ...unknown, isUncounted: true }],
    { ...unknown, retryMs: 21 },
  ],
  ['a step can choose its pause', retryAfter(0, new Error('no')), [], { ...unknown, retryMs: 0 }],
  ['the last attempt is not retried', new Error('no'), [unknown, unknown], unknown],
] as const) {
  it(name, () => {
    const { error, ...ending } = classifyFailure(thrown, earlier, policy)
    assert.deepEqual(ending, expected)
    assert.match(error!, /no/)
  })
}

it('an outcome without a retry keeps the pause that the step has asked for', () => {
  const retried = { ...unknown, retryMs: 5 }
  assert.deepEqual(withAskedPause(unknown, retryAfter(70), []), { ...unknown, askedMs: 70 })
  assert.deepEqual(withAskedPause(unknown, new Error('no'), []), unknown)
  assert.deepEqual(withAskedPause(retried, retryAfter(70), []), retried)
})
