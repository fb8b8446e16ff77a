import assert from 'node:assert/strict'
import { test } from 'node:test'
import { done, failed, task, timer } from '../../test/support/workflows.ts'
import { recordTurn } from './actions.ts'
import { admitInputs, recordResult } from './inputs.ts'
import { Instance } from './instance.ts'
import { historyEvent, turnResponse } from './messages.ts'
import { findStall } from './mistakes.ts'
import { findFinalReport, findOverdueReport } from './reports.ts'
import { failureOf, maxValueBytes } from './stored.ts'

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

function begin(...actions: ReturnType<typeof task>[]): Instance {
  const instance = new Instance(identity, payload)
  admitInputs(instance, 1000)
  answer(instance, ...actions)
  for (const { key } of instance.unstarted) instance.add({ is: 'attempt', key }, 1000)
  return instance
}

function end(instance: Instance, key: string, errorType?: string, result?: string): void {
  const failure = errorType === undefined ? undefined : failureOf(errorType, 'no')
  recordResult(instance, instance.history.find(key)!, { result, failure }, 1000)
}

function signal(instance: Instance, text: string): void {
  instance.addSignals([{ at: 1000, text }])
  admitInputs(instance, 1000)
}

test('new code may reuse the id of an endless wait, but of no other open operation', () => {
  const wait = { fireAt: { seconds: 253_402_300_799 }, forEvent: { name: 'ok' } }
  const instance = begin({ id: 1, timer: wait }, timer(2, 9000))
  const stallOf = (action: ReturnType<typeof task>) =>
    findStall(instance, turnResponse.decode(turnResponse.encode({ actions: [action] })), 0)?.cause
  assert.deepEqual([task(1, 'pay'), task(2, 'pay')].map(stallOf), [undefined, 'ActionConflict'])
  answer(instance, task(1, 'pay'))
  answer(instance, task(1, 'pay'))
  assert.deepEqual(
    Array.from(instance.unstarted, ({ key }) => key),
    ['pay#1'],
  )
})

test('a result that cannot be stored does not reach the code as a failure', () => {
  const instance = begin(task(1, 'pay'))
  end(instance, 'pay#1', undefined, 'x'.repeat(maxValueBytes + 1))
  assert.deepEqual(
    [instance.inbox.length, instance.unstarted.size, instance.blocked.size],
    [0, 0, 1],
  )
  signal(instance, '{"order":"skip","key":"pay#1","value":1}')
  assert.deepEqual(
    [namesOf(instance.inbox), instance.unstarted.size, instance.blocked.size],
    [['taskCompleted'], 0, 0],
  )
})

// The second activity, what happens in order, and the report.
for (const [second, events, expected] of [
  ['ship', 'succeed fail return', undefined],
  ['pay', 'fail idle succeed return', undefined],
  ['ship', 'fail idle succeed return', 'unreadError pay#1 order pay Declined'],
  ['ship', 'succeed return', 'leftEffect pay#1 order pay'],
  ['ship', 'succeed continue', 'leftEffect pay#1 order pay'],
  ['ship', 'succeed fail throw', 'failed pay#1 order pay Declined TaskFailedError'],
] as const) {
  test(`the report of pay and ${second} after: ${events}`, () => {
    const instance = begin(task(1, 'pay'), task(2, second))
    const steps: Record<string, () => void> = {
      fail: () => end(instance, 'pay#1', 'Declined'),
      succeed: () => end(instance, instance.operations[1]!.key),
      idle: () => answer(instance),
      return: () => answer(instance, done()),
      continue: () => answer(instance, { completion: { status: 'CONTINUED_AS_NEW' } }),
      throw: () => answer(instance, failed('TaskFailedError')),
    }
    for (const event of events.split(' ')) steps[event]!()
    const report = findFinalReport(instance)
    assert.equal(report && `${report.kind} ${report.key} ${report.cause}`, expected)
  })
}

test('a parent reports a child whose end it will not see', () => {
  const report = findFinalReport(begin({ id: 1, child: { name: 'ship' } }, done()))
  assert.deepEqual([report?.kind, report?.key], ['leftEffect', 'child(ship)#1'])
})

test('a running workflow shows an unread failure after an hour, until it is dismissed', () => {
  const instance = begin(task(1, 'pay'))
  end(instance, 'pay#1', 'Declined')
  answer(instance)
  assert.equal(findOverdueReport(instance, 3_600_999), undefined)
  assert.equal(findOverdueReport(instance, 3_601_000)?.key, 'pay#1')
  signal(instance, '{"order":"dismiss"}')
  assert.equal(findOverdueReport(instance, 3_601_000), undefined)
})

test('a retry repeats only the failures that the code has not acted on, also after a restart', () => {
  const instance = begin(task(1, 'try'))
  end(instance, 'try#1', 'Declined')
  answer(instance, task(2, 'pay'), task(3, 'pay'), task(4, 'pay'))
  end(instance, 'pay#1', 'Down')
  answer(instance)
  const texts = ['e{"event":"note"}', '{"order":"retry","key":""}']
  signal(instance, texts[0]!)
  end(instance, 'pay#2')
  end(instance, 'pay#3', 'Down')
  answer(instance, failed('TaskFailedError'))
  assert.equal(instance.history.close!.stack, 'app.py:7')
  instance.add({ is: 'finish', status: 'failed' }, 1000)
  signal(instance, texts[1]!)
  const loaded = new Instance(identity, payload)
  loaded.load(
    instance.unsaved.nextBatch().entries,
    texts.map((text) => ({ at: 1000, text })),
  )
  for (const one of [instance, loaded]) {
    assert.deepEqual(Array.from(one.unstarted, ({ key }) => key).toSorted(), ['pay#1', 'pay#3'])
    assert.deepEqual(namesOf(one.inbox), ['eventRaised', 'taskCompleted'])
    assert.equal(namesOf(one.past).at(-1), 'taskScheduled')
    assert.equal(one.raised[0]!.position, one.takenCount)
  }
})
