import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeBuyerErrors } from './buyer-errors.ts'

const outcomes = new Map([
  ['ok', 7],
  ['SHOP_REFUSED', 2],
  ['SETTEE_RPC_NO_PROVIDER', 3],
  ['SETTEE_TX_UNSUPPORTED_SQL', 1],
])

test('an error is explained as the result of a kill only if a kill can cause it', () => {
  const text = describeBuyerErrors(outcomes, false).join('\n')
  assert.match(text, /NO_PROVIDER +3 +kill: [^]*SHOP_REFUSED +2 +planned: /)
  assert.match(text, /UNSUPPORTED_SQL +1 +see /)
  assert.match(text, /expected results of the kills/)
})

test('a run without kills blames none', () => {
  assert.doesNotMatch(describeBuyerErrors(outcomes, true).join('\n'), /kill/)
  assert.deepEqual(describeBuyerErrors(new Map([['ok', 7]]), true), [])
})
