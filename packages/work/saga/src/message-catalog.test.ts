import assert from 'node:assert/strict'
import { it } from 'node:test'
import { messageCatalog } from './message-catalog.ts'

it('texts that earlier releases have stored in saga logs are recognised', () => {
  assert.deepEqual(messageCatalog.identify('paid has not come within 50 ms'), {
    code: 'saga.eventTimedOut',
    values: { event: 'paid', ms: '50' },
  })
})
