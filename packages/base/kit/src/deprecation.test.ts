import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deprecateObject, warnDeprecated } from './deprecation.ts'

test('a deprecated name warns once per process, and names its successor', (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {})
  for (const name of ['one()', 'other()', 'one()']) warnDeprecated(name, 'use next()')
  const options = { type: 'DeprecationWarning', code: 'SETTEE_DEPRECATED' }
  assert.deepEqual(
    mock.calls.map((call) => call.arguments),
    [
      ['one() is deprecated; use next()', options],
      ['other() is deprecated; use next()', options],
    ],
  )
})

test('a deprecated object warns when it is first read, and not before', (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {})
  const table = deprecateObject('table', 'use chair', { legs: 4 })
  assert.equal(mock.callCount(), 0)
  assert.deepEqual({ ...table }, { legs: 4 })
  assert.equal(table.legs, 4)
  assert.equal(mock.callCount(), 1)
})
