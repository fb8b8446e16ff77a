import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { Secret, systemRandom } from '@settee/kit'
import { startRelay } from '@settee/test-support/relay'
import { ack } from '../protocol/engine.ts'
import { blankEnvelope } from '../protocol/message.ts'
import { FrameEngine } from './frame-engine.ts'
import { startQueueFixture } from '../../test/support/client-fixture.ts'

const token = 'a-token-that-is-long-enough'
const message = (id: string) => ({ ...blankEnvelope, topic: 'orders', id, body: Buffer.from('1') })
const wanted = { topic: 'orders', group: 'mail', tags: [], maxAttempts: 0, startsAtEnd: false }
const request = { ...wanted, maxCount: 1, leaseMs: 30_000, waitMs: 20_000 }
const { signal } = new AbortController()

/** An engine behind a connection that loses responses or breaks on demand. */
async function openLine(t: TestContext, given = token) {
  const fixture = await startQueueFixture(t, ['--token', token])
  const line = { losesAnswers: false }
  const relay = await startRelay(t, fixture.addressOf('mq'), {
    filterResponse: (bytes) => (line.losesAnswers ? undefined : bytes),
    endDelayMs: Infinity,
  })
  const engine = new FrameEngine({
    ...fixture,
    address: relay.address,
    client: 'mail',
    token: new Secret(given),
    timeoutMs: 10_000,
    random: systemRandom,
  })
  const cut = (): void => {
    relay.cut()
    line.losesAnswers = false
  }
  t.after(async () => {
    await engine.close()
    cut()
  })
  return { ...fixture, line, relay, engine, cut }
}

test('a send and an acknowledgement whose responses are lost are retried, and take effect once', async (t) => {
  const { engine, line, cut, until, during, broker } = await openLine(t)
  await engine.send(message('a'))
  const [delivery] = await engine.receive(request, signal)
  line.losesAnswers = true
  const both = Promise.all([engine.send(message('b')), engine.settle('mail', delivery!, ack)])
  const { totals, topic } = broker.subscriptionOf('orders', 'mail')
  await until(() => totals.acknowledged === 1)
  cut()
  assert.equal((await during(both))[0].offset, 1)
  assert.deepEqual([topic.end, totals.acknowledged], [2, 1])
})

test('a send that may have been stored fails as unconfirmed', async (t) => {
  const { engine, line, during } = await openLine(t)
  await engine.send(message('a'))
  line.losesAnswers = true
  await assert.rejects(during(engine.send(message('b'))), { code: 'SETTEE_MQ_UNCONFIRMED' })
})

test('with a wrong token nothing is stored, and the error has the fix', async (t) => {
  const { engine, during, broker } = await openLine(t, 'wrong')
  const refusal = { code: 'SETTEE_MQ_UNREACHABLE', message: /SETTEE_TOKEN/ }
  await assert.rejects(during(engine.send(message('a'))), refusal)
  assert.equal(broker.state.topics.size, 0)
})

test('a delivery that is lost with its connection comes again long before its lease ends', async (t) => {
  const { engine, line, cut, until, during, broker, clock } = await openLine(t)
  await engine.send(message('a'))
  line.losesAnswers = true
  const lost = engine.receive(request, signal)
  await until(() => broker.state.subscriptionOf('orders', 'mail')?.totals.delivered)
  await broker.store.durable()
  await new Promise(setImmediate)
  const cutAt = clock.now()
  cut()
  assert.deepEqual(await lost, [])
  assert.equal((await during(engine.receive(request, signal)))[0]!.attempt, 2)
  assert.ok(clock.now() - cutAt < 7000)
})

test('the late close of an old connection does not affect the leases of the new one', async (t) => {
  const { engine, relay, during, pass, broker } = await openLine(t)
  await engine.send(message('a'))
  const [delivery] = await engine.receive(request, signal)
  relay.connections[0]!.client.destroy()
  await during(engine.settle('mail', delivery!, { kind: 'renew', afterMs: 30_000, reason: '' }))
  relay.connections[0]!.target.destroy()
  await pass(20_000)
  assert.equal(broker.subscriptionOf('orders', 'mail').taskAt(0)!.phase, 'leased')
})
