import assert from 'node:assert/strict'
import { it } from 'node:test'
import { attachReport, readReport } from './reports.ts'

it('a report is stored with the field names of release 0.4.0', () => {
  const report = { kind: 'failed', cause: 'charge', message: 'no answer' }
  const problemJson =
    '{"key":"","sentence":"no answer","report":{"kind":"failed","cause":"charge","sentence":"no answer"}}'
  const checkpoint = { from: 0, entries: [], seen: 0, wakeAt: 0, problemJson: '' }
  assert.equal(attachReport(checkpoint, report).problemJson, problemJson)
  assert.deepEqual(readReport({ problemJson }), report)
})
