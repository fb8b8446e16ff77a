/**
 * Writes the fixture of the remoting protocol, message filters and Nacos with the code of the
 * checkout that holds this file: the folder `data` of a server that was killed.
 *
 *     node write-process.ts FOLDER
 */
import assert from 'node:assert/strict'
import type { RunningApp } from '@settee/boot'
import { brokerOf } from '@settee/mq/internal/module'
import { startConsumer } from '../../../packages/work/rocketmq/test/support/remoting-consumer.ts'
import { runWriter } from '../run-writer.ts'
import { releaseGroup } from './released-group.ts'
import { connectClient, filter, registerInstance, startServer, topics } from './server.ts'

const folder = process.argv[2]!
const stack = new AsyncDisposableStack()

await runWriter(folder, async () => {
  const server = await startServer(folder)
  await releaseGroup(stack, server)
  await fillTopic(server, topics[0])
  await brokerOf(server.context).store.saveSnapshot()
  await fillTopic(server, topics[1])
  const update = 'serviceName=pay&ip=127.0.0.1&port=80&enabled=false&weight=2&metadata=added=2'
  const naming = await registerInstance(stack, server)
  assert.equal(await (await fetch(`${naming}/instance?${update}`, { method: 'PUT' })).text(), 'ok')
  return { hasReleasedGroup: true }
})

/** The messages `a` to `f` go to the queues 0 and 1 in turn, and only `c` and `e` fit the filter. */
async function fillTopic(server: RunningApp, topic: string): Promise<void> {
  const client = await connectClient(stack, server)
  const subscribe = async (group: string, options = {}) =>
    startConsumer(await connectClient(stack, server), 'ada', { topic, group, ...options })
  const from = 'CONSUME_FROM_FIRST_OFFSET'
  const send = async (id: string, queue: number, region: string): Promise<void> => {
    const { code } = await client.send(id, { region }, { b: topic, e: queue, h: 7 })
    assert.equal(code, 0)
  }
  await send('a', 0, 'us')
  const billing = await subscribe(`billing-${topic}`, { from })
  const risk = await subscribe(`risk-${topic}`, { from, sql: filter })
  for (const [i, id] of ['b', 'c', 'd', 'e', 'f'].entries())
    await send(id, (i + 1) % 2, i % 2 === 1 ? 'eu' : 'us')
  assert.equal((await risk.take(0)).ids, 'ce')
  const { ids, messages } = await billing.take(1)
  assert.equal(ids, 'bdf')
  // `b` waits for a retry, `d` is done, and queue 0 is untouched.
  assert.equal(await billing.sendBack(messages[0]!, 1), 0)
  assert.equal(await billing.commit(1, 4), 0)
  const ledger = await subscribe(`ledger-${topic}`, { from })
  assert.deepEqual(await ledger.lock(4), [4])
  // The first pull stores the group, and with it the lock.
  await ledger.take(4)
  const producerGroup = `shop-${topic}`
  const half = { TRAN_MSG: true, PGROUP: producerGroup, CHECK_IMMUNITY_TIME_IN_SECONDS: 1 }
  assert.equal((await client.send('h', half, { a: producerGroup, b: topic, e: 3, f: 4 })).code, 0)
  // Two different messages have the same id. A response follows a flush of the records before it.
  await send('g', 2, 'us')
  await send('g', 2, 'asia')
}
