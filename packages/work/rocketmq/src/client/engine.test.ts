import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { OutgoingHttpHeaders } from 'node:http2'
import { test, type TestContext } from 'node:test'
import { createManualClock, Secret, systemRandom } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import { blankEnvelope } from '@settee/test-support/queue'
import { linkRocketMq } from './link.ts'
import { mq, rocketmq } from '../module.ts'
import { pathOf } from '../grpc/protocol/messages.ts'

async function startEngine(t: TestContext) {
  const clock = createManualClock(1e12)
  const server = await startControlPlane(t, [mq, rocketmq], { argv: ['--rocketmq.enabled'], clock })
  const engine = linkRocketMq(server.addressOf('rocketmq'), {
    client: 'test',
    accessKey: '',
    secret: new Secret(''),
    timeoutMs: 60_000,
    clock,
    random: systemRandom,
    log: server.context.log,
  })
  t.after(() => engine.close())
  return engine
}

/** Returns a list that gets, for each turn of the event loop, the number of sends that it starts. */
function countSendsPerTurn(t: TestContext): number[] {
  const counts = [0]
  const countSend = (event: unknown): void => {
    const { headers } = event as { headers: OutgoingHttpHeaders }
    if (headers[':path'] === pathOf('SendMessage')) counts[counts.length - 1]!++
  }
  let turn = setImmediate(function pass() {
    counts.push(0)
    turn = setImmediate(pass)
  })
  subscribe('http2.client.stream.created', countSend)
  t.after(() => {
    clearImmediate(turn)
    unsubscribe('http2.client.stream.created', countSend)
  })
  return counts
}

test('a burst starts at most 64 sends per turn, and each message is stored once and in order', async (t) => {
  const engine = await startEngine(t)
  const send = (id: string, orderKey = '') =>
    engine.send({ ...blankEnvelope, topic: 'orders', id, orderKey, body: Buffer.from(id) })
  // This opens the connection, so that the burst does not wait for it.
  await send('first')
  const counts = countSendsPerTurn(t)
  const keys = Array.from({ length: 200 }, (_, i) => (i % 20 === 0 ? `key${i % 3}` : ''))
  const stored = await Promise.all(keys.map((key, i) => send(`m${i}`, key)))

  assert.equal(Math.max(...counts), 64)
  assert.equal(
    counts.reduce((sum, count) => sum + count),
    keys.length,
  )
  assert.equal(new Set(stored.map(({ offset }) => offset)).size, keys.length)
  for (const key of new Set(keys)) {
    const offsets = stored.filter((_, i) => keys[i] === key).map(({ offset }) => offset)
    assert.deepEqual(
      offsets,
      offsets.toSorted((one, other) => one - other),
    )
  }
})
