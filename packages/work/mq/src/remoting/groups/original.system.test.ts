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
