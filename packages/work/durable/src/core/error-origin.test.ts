import assert from 'node:assert/strict'
import { it } from 'node:test'
import { causeOf, stackOf, withOrigin } from './error-origin.ts'
import type { StepEnding } from './step-ending.ts'

const withCode = (code: unknown) => Object.assign(new RangeError('no'), { code })
const hostile = Object.defineProperty(new Error('no'), 'code', { get: () => assert.fail() })

it('the cause is the first code that is a word, or else the name', () => {
  const wrapped = new TypeError('fetch failed', { cause: withCode('ECONNRESET') })
  assert.deepEqual(
    [wrapped, withCode(7), withCode('order 42'), 'text', undefined, hostile].map(causeOf),
    ['ECONNRESET', 'RangeError', 'RangeError', 'Error', 'Error', 'Error'],
  )
})

it('a stack has no message and a limited length', () => {
  const error = {
    message: 'secret',
    stack: `Error: secret${'\n    at pay (a.ts:1:1)'.repeat(200)}`,
  }
  assert.match(stackOf(error)!, /^at pay \(a.ts:1:1\)\nat pay/)
  assert.equal(stackOf(error)!.length, 1500)
  assert.deepEqual([stackOf('text'), stackOf(undefined)], [undefined, undefined])
})

it('a step stores up to ten stacks, and none for a refusal', () => {
  const earlier: StepEnding[] = []
  for (let i = 0; i < 12; i++)
    earlier.push(withOrigin({ status: 'unknown' }, withCode('A'), earlier))
  assert.equal(earlier.filter(({ stack }) => stack).length, 10)
  assert.deepEqual(withOrigin({ status: 'failed' }, withCode('A'), []), {
    status: 'failed',
    cause: 'A',
  })
})
