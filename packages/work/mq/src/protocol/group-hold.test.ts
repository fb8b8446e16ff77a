import assert from 'node:assert/strict'
import { test } from 'node:test'
import { mqError } from '../errors.ts'
import { findFormerGroup, groupHoldError } from './group-hold.ts'

test('a hold is identified by its details', () => {
  const { details } = groupHoldError({ topic: 't', group: 'new', former: 'old' }, '')
  assert.equal(findFormerGroup(mqError('SETTEE_MQ_REFUSED', 'reworded', { details })), 'old')
  assert.equal(findFormerGroup(mqError('SETTEE_MQ_REFUSED', 'the token is wrong')), undefined)
})
