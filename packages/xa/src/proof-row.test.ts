import assert from 'node:assert/strict'
import { test } from 'node:test'
import { endingIn } from './proof-row.ts'

test('the row of a newer release is refused with both versions', () => {
  assert.equal(endingIn([['committed   ']]), 'committed')
  assert.throws(() => endingIn([['#settee-v2   ']]), {
    code: 'SETTEE_FORMAT_NEWER',
    details: { version: 2, readVersion: 1 },
  })
})
