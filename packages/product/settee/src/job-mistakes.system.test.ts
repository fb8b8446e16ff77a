/** Tests code that looks right to a new user of jobs, and must work or be refused. */
import assert from 'node:assert/strict'
import { suite, test } from 'node:test'
import { hourMs, minuteMs, recording, start } from '../test/support/jobs.ts'
import { retryAfter } from './index.ts'

suite('a repeated handler that cancels and enqueues', () => {
  /** Runs `work` in three attempts, a minute apart. */
  async function startPlanning(t, work, ...modules) {
    const ids: string[] = []
    const [planning] = recording('plan', {}, async ({ attempt }) => {
      ids.push((await work(shop)).id)
      if (attempt < 3) throw retryAfter(minuteMs)
    })
    const shop = await start(t, planning, ...modules)
    await shop.enqueue('plan')
    await shop.advance(1000)
    return { shop, ids }
  }

  const later = { delayMs: hourMs }
  const ways = {
    enqueue: (shop) => shop.enqueue('remind', 1, later),
    enqueueMany: async (shop) => (await shop.enqueueMany('remind', [{ payload: 1, ...later }]))[0],
    unique: (shop) => shop.enqueue('remind', 1, { ...later, unique: 'waiting' }),
    debounce: (shop) => shop.enqueue('remind', 1, { key: 'k', debounce: later }),
  }
  for (const [name, enqueue] of Object.entries(ways)) {
    test(`leaves one firing: ${name}`, async (t) => {
      const { shop, ids } = await startPlanning(t, async (client) => {
        await client.cancel('remind', { status: 'all' })
        return enqueue(client)
      })
      await shop.advance(3 * minuteMs)
      assert.deepEqual(ids, [ids[0], `${ids[0]}.2`, `${ids[0]}.3`])
      assert.partialDeepStrictEqual(await shop.counts('remind'), { deferred: 1, cancelled: 2 })
    })
  }

  test('replaces a firing that still runs after its cancellation', async (t) => {
    const ending = Promise.withResolvers<void>()
    const [reminders] = recording('remind', {}, () => ending.promise)
    const work = async (client) => {
      await client.cancel('remind', { status: 'all' })
      return client.enqueue('remind', 1, { unique: 'unfinished' })
    }
    const { shop, ids } = await startPlanning(t, work, reminders)
    await shop.advance(minuteMs + 1000)
    const status = await shop.statusOf('remind', ids[0])
    ending.resolve()
    assert.equal(status, 'running')
    assert.deepEqual(ids, [ids[0], `${ids[0]}.2`])
  })

  test('does not double a firing that its cancel has left alone', async (t) => {
    const { shop, ids } = await startPlanning(t, async (client) => {
      await client.cancel('remind', 'another')
      return ways.enqueue(client)
    })
    await shop.advance(3 * minuteMs)
    assert.deepEqual(ids, [ids[0], ids[0], ids[0]])
  })

  test('does not undo the cancellation of an operator', async (t) => {
    const { shop, ids } = await startPlanning(t, async (client) => {
      await client.cancel('another', { status: 'all' })
      return ways.enqueue(client)
    })
    await shop.cancel('remind', ids[0])
    await shop.advance(3 * minuteMs)
    assert.deepEqual(ids, [ids[0], ids[0], ids[0]])
    assert.partialDeepStrictEqual(await shop.counts('remind'), { deferred: 0, cancelled: 1 })
  })
})
