import assert from 'node:assert/strict'
import { it } from 'node:test'
import { startGroupFixture } from '../../../test/support/remoting-group.ts'

it('a copy is matched with an unfinished message that lies before the committed offset', async (t) => {
  const f = await startGroupFixture(t)
  const ann = await f.join('ann')
  const body = Buffer.from('second')
  await ann.client.send('a')
  await ann.client.send('a', {}, {}, body)
  await ann.sendBack((await ann.take(0)).messages[1]!, -1)
  await ann.commit(0, 2)
  await f.broker().admin.endDead('orders', 'billing', 'revived', [1])
  assert.equal((await ann.take(0)).ids, 'a')
  await ann.client.send('a', { RETRY_TOPIC: 'orders' }, { b: ann.retryTopic, j: 1, l: 0 }, body)
  assert.deepEqual([...f.group().leases.dead.keys()], [1])
})

for (const retried of [0, 1])
  it(`of two equal messages, a copy means the one with its number of retries (${retried})`, async (t) => {
    const f = await startGroupFixture(t)
    const ann = await f.join('ann')
    await ann.client.send('a')
    await ann.client.send('a')
    await ann.sendBack((await ann.take(0)).messages[retried]!, 1)
    const takeCounts = async (offset: number) => {
      f.pass(1)
      const { messages } = await ann.pull(0, offset, { topic: ann.retryTopic })
      return messages.map(({ reconsumeTimes }) => reconsumeTimes)
    }
    const sendCopy = (j: number) =>
      ann.client.send('a', { RETRY_TOPIC: 'orders', DELAY: 1 }, { b: ann.retryTopic, j, l: 16 })
    assert.deepEqual(await takeCounts(0), [1])
    await sendCopy(2)
    assert.deepEqual(await takeCounts(1), [2])
    await sendCopy(1)
    assert.deepEqual(await takeCounts(2), [1])
  })
