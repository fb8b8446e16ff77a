import assert from 'node:assert/strict'
import { test } from 'node:test'
import { observeCatalog } from './message-catalog.ts'

test('the catalog identifies the messages that earlier releases stored', () => {
  assert.equal(observeCatalog.identify('something waits for a person')?.code, 'rule.incident')
  assert.deepEqual(observeCatalog.identify('it holds for 3 more'), {
    code: 'alerts.moreSeries',
    values: { count: '3' },
  })
})
