/** Scenarios for signatures and TLS. The clients of all other scenarios sign their requests too. */
import assert from 'node:assert/strict'
import { bodiesOf } from './clients.ts'
import type { Scenario } from './fixture.ts'

export const accessScenarios: readonly Scenario[] = [
  {
    name: 'a wrong secret, an unknown access key and a missing signature are refused',
    async play(fixture) {
      for (const credentials of [
        { secret: 'wrong' },
        { accessKey: 'nobody' },
        { accessKey: null },
      ]) {
        const producer = await fixture.startProducer(credentials)
        await assert.rejects(producer.sendToQueue(0, [{ body: 'refused' }]), /CODE: 16/)
        await producer.close()
      }
      await (await fixture.startProducer()).sendToQueue(0, [{ body: 'signed' }])
      const consumer = await fixture.startPushConsumer({ isOrderly: true })
      assert.deepEqual(bodiesOf(await consumer.waitFor(1)), ['signed'])
    },
  },
  {
    name: 'clients send and consume over TLS',
    async play(fixture) {
      await (await fixture.startProducer({ isTls: true })).send({ body: 'encrypted' })
      await (await fixture.startPushConsumer({ isTls: true })).waitForBodies(['encrypted'])
    },
  },
]
