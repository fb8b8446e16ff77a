import assert from 'node:assert/strict'
import { test } from 'node:test'
import { messageWith } from '@settee/test-support/queue'
import { startConsumer } from '../../../test/support/remoting-consumer.ts'
import { startRemotingFixture } from '../../../test/support/remoting-fixture.ts'

const bodyOf = (offset: number) => Buffer.alloc(2000, `${offset},`)

test('groups that read a backlog at different speeds get every body intact', async (t) => {
  const f = await startRemotingFixture(t)
  const offsets = Array.from({ length: 3000 }, (_, offset) => offset)
  await Promise.all(offsets.map((i) => f.broker().send(messageWith(`m${i}`, { body: bodyOf(i) }))))
  const read = async (maxCount: number) => {
    const consumer = await startConsumer(await f.connect(), `c${maxCount}`, {
      group: `g${maxCount}`,
    })
    const readQueue = async (queue: number) => {
      let expected = queue
      for (let offset = 0; expected < offsets.length;) {
        const { messages, next } = await consumer.pull(queue, offset, { maxCount })
        assert.notEqual(messages.length, 0)
        for (const { body, properties } of messages) {
          assert.deepEqual(
            [properties.UNIQ_KEY, String(body)],
            [`m${expected}`, String(bodyOf(expected))],
          )
          expected += 8
        }
        offset = next
      }
    }
    await Promise.all(offsets.slice(0, 8).map(readQueue))
  }
  await Promise.all([5, 6, 16].map(read))
})
