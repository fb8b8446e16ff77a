import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { EntryView, SagaDetail } from '../api.ts'
import { renderSaga } from './render.ts'

function entry(kind: string, step = '', name = ''): EntryView {
  return { at: 0, kind, step, state: '', name, why: '', result: '' }
}

test('a saga is printed with the labels of the console, and its actions with the raw step', () => {
  const detail: SagaDetail = {
    saga: 'trip',
    version: '1',
    id: 'a',
    status: 'resting',
    why: '',
    startedAt: 0,
    endedAt: null,
    waits: [{ step: 'book!undo', kind: 'retry', event: '', since: 0, until: null }],
    input: '',
    traceId: '',
    workerCount: 1,
    isPaused: false,
    finalStep: '',
    offers: [{ action: 'skip', order: 'skip', step: 'book!undo', writes: [] }],
    entries: [
      entry('end.succeeded', 'book', 'pay'),
      entry('turn.compensate'),
      entry('begin', 'book!undo'),
    ],
    pending: [entry('pending.event', '', 'paid'), entry('pending.skip', 'book!undo', 'ada')],
  }
  const [text, actions] = renderSaga(detail).split('Available actions:') as [string, string]
  assert.match(text, / a +waiting .* compensation of book\n/)
  assert.match(text, /The compensation of "book" has been waiting for its next attempt/)
  assert.match(
    text,
    /book succeeded; next: pay\n.* compensation started\n.* compensation of book started\n/,
  )
  assert.match(text, /event "paid" arrived .*\n.* action by ada is waiting for a worker: skip/)
  assert.doesNotMatch(text, /resting|!undo/)
  assert.match(actions, /settee saga skip trip a --step 'book!undo'/)
})
