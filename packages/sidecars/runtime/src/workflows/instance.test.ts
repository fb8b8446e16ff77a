import assert from 'node:assert/strict'
import { test } from 'node:test'
import { done, task, timer } from '../../test/support/workflows.ts'
import { recordTurn } from './actions.ts'
import { admitInputs } from './inputs.ts'
import { Instance } from './instance.ts'
import { historyEvent, turnResponse } from './messages.ts'

const identity = { appId: 'orders', id: 'a' }
const payload = '+{"name":"order","nonce":"n"}\n{"n": 1}'

function answer(instance: Instance, ...actions: ReturnType<typeof task>[]): void {
  const turn = { at: 1000, count: instance.inbox.length, trace: '', namespace: '' }
  recordTurn(instance, turn, turnResponse.decode(turnResponse.encode({ actions })), 1000)
}

function namesOf(events: readonly Buffer[]): string[] {
  return events.map((bytes) => {
    const { id: _id, at: _at, router: _router, ...kinds } = historyEvent.decode(bytes)
    return Object.entries(kinds).find(([, value]) => value !== undefined)![0]
  })
}

test('a turn of which a crash has left only a part is repeated', () => {
  const instance = new Instance(identity, payload)
  admitInputs(instance, 1000)
  answer(instance, task(1, 'pay'), task(2, 'pay'), done())
  const { entries } = instance.unsaved.nextBatch()
  for (let count = 1; count <= entries.length; count++) {
    const loaded = new Instance(identity, payload)
    loaded.load(entries.slice(0, count), [])
    assert.equal(loaded.needsTurn, count < entries.length)
  }
})

test('events and timers that waited for a worker arrive in the order of their times', () => {
  const instance = new Instance(identity, payload)
  admitInputs(instance, 1000)
  answer(instance, timer(1, 3000), timer(2, 9000))
  instance.addSignals([2000, 4000].map((at) => ({ at, text: 'e{"event":"paid"}' })))
  admitInputs(instance, 5000)
  assert.deepEqual(namesOf(instance.inbox), ['eventRaised', 'timerFired', 'eventRaised'])
})

test('a history of format 1 stays readable', () => {
  const instance = new Instance(identity, payload, true)
  const entries = [
    '{"is":"start","format":1,"seed":"s","isDapr":true,"at":1}',
    '{"is":"dapr","what":"turn","count":1,"size":2,"at":1}',
    '{"is":"dapr","what":"status","at":1}\nj\nbusy',
    '{"is":"begin","key":"pay#1","kind":"step","action":{"id":1,"name":"pay"},"at":1}\nj\n5',
    '{"is":"begin","action":{"id":2,"timer":{"fireAt":{"seconds":9,"nanos":0},"forEvent":{"name":"ok"}}},"until":9000,"key":"waitFor(ok)#1","kind":"wait","events":["ok"],"at":1}',
    '{"is":"attempt","key":"pay#1","at":1}',
    '{"is":"outcome","key":"pay#1","status":"failed","error":"no","at":2}\n[{"name":"E","message":"no"}]',
    '{"is":"end","key":"pay#1","status":"failed","at":2}',
    '{"is":"processed","signal":0,"at":3}',
    '{"is":"end","key":"waitFor(ok)#1","status":"succeeded","signal":0,"at":3}',
    '{"is":"dapr","what":"fired","key":"waitFor(ok)#1","at":9000}',
    '{"is":"dapr","what":"turn","count":3,"size":1,"at":9000}',
    '{"is":"close","how":"returned","at":9000}\nj\n6',
  ]
  instance.load(entries, [{ at: 3, text: 'e{"event":"ok"}\ntrue' }])
  assert.equal(
    namesOf(instance.past).join(' '),
    'workflowStarted executionStarted taskScheduled timerCreated workflowStarted taskFailed eventRaised timerFired executionCompleted',
  )
  assert.deepEqual([instance.customStatus, instance.start.input], ['busy', '{"n": 1}'])
})
