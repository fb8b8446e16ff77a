import assert from 'node:assert/strict'
import { it } from 'node:test'
import { full, startBroker } from '../../test/support/broker-fixture.ts'

it('recognises an id for ten minutes however many follow, and refuses new ones at the limit', async () => {
  const queue = await startBroker({ recentIdCount: 2, maxDisplacedIds: 5 })
  await queue.send('abcdefg')
  await queue.broker.store.saveSnapshot()
  await queue.restart()
  await assert.rejects(queue.send('h'), { ...full, message: /--mq\.max-remembered/ })
  queue.clock.advance(599_000)
  assert.partialDeepStrictEqual(await queue.send('b'), { offset: 1, isDuplicate: true })
  queue.clock.advance(62_000)
  assert.equal((await queue.send('h')).offset, 7)
  assert.equal((await queue.send('b')).offset, 8)
})
