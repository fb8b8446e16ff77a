import assert from 'node:assert/strict'
import { it } from 'node:test'
import { readEntry, writeRecord } from './entries.ts'
import { decodeResult, encodeResult } from './summary.ts'

it('the report of an entry or a result is stored with the field names of release 0.4.0', () => {
  const report = { kind: 'failed', key: 'pay#1', cause: 'pay', message: 'no answer' } as const
  const stored = '"report":{"kind":"failed","key":"pay#1","cause":"pay","sentence":"no answer"}'
  const entry = { is: 'finish', status: 'failed', report, at: 5 } as const
  const entryText = `{"is":"finish","status":"failed",${stored},"at":5}`
  assert.deepEqual([writeRecord(entry), readEntry(entryText)], [entryText, entry])
  const result = { status: 'failed', report, value: '[]' } as const
  const resultText = `{"status":"failed",${stored}}\n[]`
  assert.deepEqual([encodeResult(result), decodeResult(resultText)], [resultText, result])
})
