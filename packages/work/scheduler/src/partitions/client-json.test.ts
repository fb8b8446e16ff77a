import assert from 'node:assert/strict'
import { it } from 'node:test'
import { decodeClientJson, encodeClientJson } from './client-json.ts'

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
