import assert from 'node:assert/strict'
import { it } from 'node:test'
import { HistoryCore } from '../../../test/support/core/histories.ts'
import { requestKeyLength } from '../protocol/requests.ts'
import { addRunHead } from '../protocol/runs.ts'
import { findAnswer, hasLostRequestIds, restoreRequestIds } from './request-ids.ts'

const key = 'k'.repeat(requestKeyLength)
const request = JSON.stringify({ request: key })

it('a request is unknown, then pending, then answered', () => {
  const core = new HistoryCore()
  const answer = JSON.stringify({ is: 'answer', to: key })
  core.launch('a')
  core.post('a', 'event', JSON.stringify({ event: { request: key } }))
  assert.equal(findAnswer(core.find('a'), key), undefined)
  core.post('a', key, request)
  assert.equal(findAnswer(core.find('a'), key), '')
  core.append(core.start(core.find('a')), { entries: ['{}', answer], seen: 2 })
  assert.equal(findAnswer(core.find('a'), key), answer)
})

it('a reopened history knows its own requests, and whether earlier runs may have had others', () => {
  for (const [payload, isLost] of [
    ['[1]', false],
    [addRunHead({ requestHash: 1 }, '[1]'), true],
  ] as const) {
    const core = new HistoryCore()
    core.launch('a', payload)
    core.post('a', 'forgotten', request)
    restoreRequestIds(core.find('a'))
    assert.equal(core.post('a', key, request), 'duplicate')
    assert.equal(hasLostRequestIds(core.find('a')), isLost)
  }
})
