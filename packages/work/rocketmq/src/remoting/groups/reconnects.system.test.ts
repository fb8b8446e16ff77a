import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { until } from '@settee/test-support/until'
import type { RemotingConsumer } from '../../../test/support/remoting-consumer.ts'
import { startGroupFixture } from '../../../test/support/remoting-group.ts'
import { requestCodes } from '../protocol/codes.ts'

/** The group has finished a, b and c, and then lost its consumer. */
async function start(t: TestContext, cause = 'a lost connection') {
  const f = await startGroupFixture(t, { onDisk: cause === 'a restart' })
  await f.send('abc')
  const ann = await f.join('ann')
  await ann.commit(0, (await ann.take(0)).next)
  await (cause === 'a restart' ? f.restart() : ann.client.close())
  await until(() => f.broker().findRunning(f.group()) === undefined)
  return { ...f, takeOver: async () => (await (await f.join('eve')).take(0)).ids }
}

function commitOneWay({ client, group, topic }: RemotingConsumer, commitOffset: number): void {
  client.oneWay(requestCodes.writeOffset, { consumerGroup: group, topic, queueId: 0, commitOffset })
}

for (const cause of ['a restart', 'a lost connection']) {
  it(`after ${cause}, a push consumer's commit before its heartbeat repeats nothing`, async (t) => {
    const f = await start(t, cause)
    for (const next of ['heartbeat', 'pull']) {
      const stale = await f.dial('bob')
      commitOneWay(stale, 1)
      await (next === 'pull' ? stale.pull(0, 1) : stale.announce())
      await stale.leave()
    }
    assert.equal(await f.takeOver(), '')
  })

  for (const next of ['announce', 'leave'] as const) {
    it(`after ${cause}, a script's reset counts with its next request (${next})`, async (t) => {
      const f = await start(t, cause)
      const script = await f.dial('script', { kind: 'lite' })
      commitOneWay(script, 1)
      await script[next]()
      assert.equal(await f.takeOver(), 'bc')
    })
  }
}

it('a commit that a pull has overtaken repeats nothing, as with the Go push consumer', async (t) => {
  const f = await start(t)
  const bob = await f.dial('bob', { kind: 'lite' })
  await bob.pull(0, 3, { commit: 3 })
  commitOneWay(bob, 1)
  assert.equal(await bob.readOffset(0), 3)
})

it('a postponed reset ends when the group goes on', async (t) => {
  const f = await start(t)
  const script = await f.dial('script', { kind: 'lite' })
  commitOneWay(script, 1)
  await until(() => f.logLines.some((line) => line.includes('reconnecting')))
  await f.send('d')
  await (await f.join('bob')).commit(0, 4)
  await script.leave()
  assert.equal(await f.takeOver(), '')
})

it('a reset counts at once when the consumers have stayed away', async (t) => {
  const f = await start(t)
  f.pass(301)
  const script = await f.dial('script', { kind: 'lite' })
  commitOneWay(script, 1)
  assert.equal(await script.readOffset(0), 1)
})
