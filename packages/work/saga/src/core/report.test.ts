import assert from 'node:assert/strict'
import { it } from 'node:test'
import { messageCatalog } from '../message-catalog.ts'
import { findReport } from './report.ts'
import { SagaLog, type Entry } from './saga-log.ts'

const attempt = (key: string, status = 'unknown', cause = 'ETIMEDOUT') => [
  { is: 'begin', key },
  { is: 'end', key, status, cause, error: 'no answer' },
]
const finish = (why = 'too late', verdict = 'compensated') => ({ is: 'finish', verdict, why })
const reportOf = (entries: readonly object[]) => findReport(new SagaLog(entries as Entry[]))

it('the last step with an unknown outcome is reported, with one cause for all its visits', () => {
  const key = 'all[1]/pay#2'
  assert.deepEqual(
    reportOf([...attempt('hold'), ...attempt(key), ...attempt('hold!undo'), finish()]),
    { kind: 'failed', key, cause: 'all/pay ETIMEDOUT', message: `${key}: no answer` },
  )
})

it('a step whose process has ended is reported with the reason of the saga', () => {
  assert.equal(reportOf([{ is: 'begin', key: 'pay' }, finish()])?.message, 'pay: too late')
})

for (const [name, entries] of Object.entries({
  'an open saga': attempt('pay'),
  'a saga that has succeeded': [...attempt('pay'), finish('', 'succeeded')],
  'a step without an effect': [...attempt('pay', 'failed'), finish()],
  'a refusal': [...attempt('pay', 'unknown', 'SETTEE_SAGA_REFUSED'), finish()],
  'an unfinished wait': [{ is: 'enter', key: 'paid' }, finish()],
  'a cancellation': [
    ...attempt('pay'),
    finish(messageCatalog.format('saga.cancelled', { reason: 'late' })),
  ],
  "an operator's compensation": [
    ...attempt('pay'),
    finish(messageCatalog.format('saga.compensationRequested', {})),
  ],
})) {
  it(`${name} is not reported`, () => assert.equal(reportOf(entries), undefined))
}
