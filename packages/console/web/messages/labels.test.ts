import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pageMessages as traceMessages } from '../../../observe/web/page-messages.ts'
import { pageMessages as jobMessages } from '../../../scheduler/web/page-messages.ts'
import { createTranslate } from './translate.ts'

test('the pages of traces and jobs use the usual labels of the field', () => {
  const traces = createTranslate(traceMessages, 'en')
  assert.deepEqual(
    [traces('list.anyDuration'), traces('tab.traces'), traces('flow.p99')],
    ['Any duration', 'List', 'p99'],
  )
  const jobs = createTranslate(jobMessages, 'en')
  assert.deepEqual(
    [jobs('cause.time'), jobs('cancelAll', { count: 1 }), jobs('cancelAll', { count: 2 })],
    ['Schedule', 'Stop 1 firing', 'Stop all 2 firings'],
  )
})
