import assert from 'node:assert/strict'
import { it } from 'node:test'
import { decideUnrecorded } from './unrecorded.ts'

const release = { code: 2, startedAt: 100 }
const attempt = (code, status?, at = 100, more = {}) => ({
  code,
  ending: status && { status, at, ...more },
})
const inDoubt = {
  ifUnrecorded: undefined,
  status: 'unknown',
  attempts: [attempt(2, 'unknown')],
  undoEndings: [],
  mayHaveOtherEffect: false,
} as const
const stopped = { status: 'unknown', isUnrecorded: true } as const

for (const [name, facts, decision] of [
  ['this release left no record', {}, 'skip'],
  ['its only attempt was lost', { attempts: [attempt(2)] }, 'skip'],
  ['it has succeeded', { status: 'succeeded' }, 'ask'],
  ['its definition says skip', { status: 'succeeded', ifUnrecorded: 'skip' }, 'skip'],
  ['its definition says compensate', { status: 'succeeded', ifUnrecorded: 'compensate' }, 'run'],
  ['it says compensate, but has not succeeded', { ifUnrecorded: 'compensate' }, 'skip'],
  ['an operator has retried', { undoEndings: [{ status: 'unknown' }, stopped] }, 'run'],
  ['the retry is automatic', { undoEndings: [{ status: 'unknown' }] }, 'skip'],
  ['an operator has skipped it', { status: 'skipped' }, 'ask'],
  ['it may have committed a transaction', { mayHaveOtherEffect: true }, 'ask'],
  ['another release made an attempt', { attempts: [attempt(1), attempt(2)] }, 'ask'],
  ['the attempt of another release failed', { attempts: [attempt(1, 'failed')] }, 'skip'],
  ['it ended before this process', { attempts: [attempt(2, 'unknown', 99)] }, 'ask'],
  [
    'it had passed a barrier',
    { attempts: [attempt(2, 'unknown', 99, { hasPassed: true })] },
    'skip',
  ],
] as const) {
  it(`a step without a barrier record, if ${name}: ${decision}`, () => {
    assert.equal(decideUnrecorded({ ...inDoubt, ...facts }, release), decision)
  })
}
