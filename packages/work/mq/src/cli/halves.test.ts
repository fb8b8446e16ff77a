import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startBroker } from '../../test/support/broker-fixture.ts'
import { halfHandlers } from '../admin/half-handlers.ts'
import { renderHalves } from './halves.ts'

test('the list of half messages has whole ids, and on request their keys', async () => {
  const fixture = await startBroker()
  const id = 'F'.repeat(128)
  await fixture.send('a', { id, keys: ['coupon-7', 'ada'] }, 60_000)
  for (const keys of [false, true]) {
    const text = renderHalves(
      await halfHandlers(fixture.broker).halves({ limit: 20, keys }, {} as never),
    )
    assert.ok(text.includes(id), text)
    assert.equal(text.includes('coupon-7,ada'), keys)
  }
})
