import assert from 'node:assert/strict'
import { it } from 'node:test'
import { messageCatalog } from './message-catalog.ts'

it('reasons that earlier releases have stored are recognised', () => {
  assert.equal(messageCatalog.identify('its worker is gone')?.code, 'job.workerGone')
})
