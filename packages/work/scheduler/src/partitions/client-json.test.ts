import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ClientCall, decodeClientJson, encodeClientJson } from './client-json.ts'

it('checkpoints and starts are forwarded with the field names of release 0.4.0', () => {
  for (const [own, sent] of [
    [
      { outcomes: [{ checkpoint: { entries: ['trouble'], problemJson: '{}' } }] },
      { outcomes: [{ checkpoint: { entries: ['trouble'], trouble: '{}' } }] },
    ],
    [
      { assignments: { starts: [{ sagaHistory: { at: 1 } }, { history: { at: 2 } }] } },
      { assignments: { starts: [{ memory: { at: 1 } }, { history: { at: 2 } }] } },
    ],
    [null, null],
  ])
    assert.deepEqual([encodeClientJson(own), decodeClientJson(sent)], [sent, own])
})

it('the profile of a worker gets the flags that release 0.4.0 reads, unlike that of an executor', () => {
  const profileOf = (name: string) => ({ ageMs: 0, handlers: [{ name }] })
  assert.deepEqual(encodeClientJson({ profile: profileOf('pay') }), {
    profile: { ...profileOf('pay'), overlapsReports: true, readsEscapedNames: true },
  })
  assert.deepEqual(encodeClientJson(profileOf('*')), profileOf('*'))
})

it('a call is translated when it becomes JSON, and only then its response', () => {
  const call = new ClientCall({ problemJson: '' })
  const response = { memory: 1 }
  assert.equal(call.readResponse(response), response)
  assert.equal(JSON.stringify(call), '{"name":"client","request":{"trouble":""}}')
  assert.deepEqual(call.readResponse(response), { sagaHistory: 1 })
})
