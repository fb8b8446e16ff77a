import assert from 'node:assert/strict'
import { test } from 'node:test'
import { refuse } from '@settee/kit'
import { workflowRequest } from '../client/define.ts'
import { draftCondition, draftWait, draftWithin } from './drafts.ts'
import { HandlerCall } from './handler-call.ts'

const no = () => false

test('a bare number is not taken for options without a time limit', () => {
  assert.throws(() => draftCondition(no, 100 as never), /must be an object: \{ timeoutMs \}/)
  assert.throws(() => draftWithin(100 as never, no), /must be an object: \{ timeoutMs \}/)
})

test('a wait for a request is refused, because it would never end', () => {
  const spend = workflowRequest('spend')
  assert.throws(() => draftWait({ events: [['', spend]], present: no }, {}), /flow\.handle\(\)/)
})

test('a handler that returns its refusal is told to throw it', async () => {
  const { promise, resolve, reject } = Promise.withResolvers<{ error: Error }>()
  const host = { now: 0, end: resolve, isExpected: no }
  new HandlerCall(host as never, 'spend', 0, {}).start(() => refuse('no funds'), reject)
  assert.match((await promise).error.message, /"spend" returns its refusal; write throw refuse/)
})
