/** A remoting fixture with the group `billing` of the topic `orders`. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { RemotingConsumer, startConsumer, type ConsumerOptions } from './remoting-consumer.ts'
import { inMemory, startRemotingFixture } from './remoting-fixture.ts'

export async function startGroupFixture(t: TestContext, { onDisk = false } = {}) {
  const fixture = await (onDisk ? startRemotingFixture(t) : startRemotingFixture(t, inMemory))
  return {
    ...fixture,
    group: () => fixture.broker().subscriptionOf('orders', 'billing'),
    join: async (id: string, options?: ConsumerOptions) =>
      startConsumer(await fixture.connect(), id, options),
    /** A consumer that has sent no heartbeat. */
    dial: async (id: string, options?: ConsumerOptions) =>
      new RemotingConsumer(await fixture.connect(), id, options),
    /** Sends one message for each letter. */
    async send(ids: string, queue = 0, properties: Record<string, string> = {}) {
      const producer = await fixture.connect()
      for (const id of ids)
        assert.equal((await producer.send(id, properties, { e: queue })).code, 0)
    },
    /** Advances the clock in steps, so that every periodic task runs. */
    pass(seconds: number) {
      for (let i = 0; i < seconds; i++) fixture.clock.advance(1000)
    },
  }
}
