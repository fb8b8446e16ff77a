import assert from 'node:assert/strict'
import { it } from 'node:test'
import { makeEndedFiring, type EndedFiring } from './ended-firing.ts'

it('a rebuilt firing has its job, its memory, and the trace of its last attempt', () => {
  const own = { id: 7, key: 'order-1', scheduledAt: 10, endedAt: 20, payload: '{"cents":5}' }
  const history = { entries: ['begin', 'end'], signals: ['paid'] }
  const job = { name: 'saga:deliver@1', app: 'shop', payload: 'outline' }
  const ended = { ...own, ...history, phase: 'succeeded', job, traceId: 'abc' } as EndedFiring
  assert.partialDeepStrictEqual(makeEndedFiring(ended), {
    ...own,
    phase: 'succeeded',
    cause: 'call',
    history,
    job: { id: 0, name: job.name, payload: job.payload, policy: { app: job.app } },
    runs: [{ attempts: [{ endedAt: 20, ending: 'succeeded', traceId: 'abc' }] }],
  })
})

it('a rebuilt workflow has its result and its generation', () => {
  const history = {
    entries: [],
    signals: [],
    summary: 's',
    result: 'r',
    generation: 2,
    isContinued: true,
  }
  const job = { name: 'workflow:bill@1', app: 'shop', payload: '' }
  const own = { id: 7, key: 'a', scheduledAt: 10, endedAt: 20, payload: '', traceId: '' }
  const firing = makeEndedFiring({ ...own, ...history, phase: 'succeeded', job })
  assert.partialDeepStrictEqual(firing.history, history)
})
