/** Opens the fixture of the remoting protocol, message filters and Nacos with today's code. */
import assert from 'node:assert/strict'
import type { RunningApp } from '@settee/boot'
import { startConsumer } from '../../../packages/work/rocketmq/test/support/remoting-consumer.ts'
import { createApi, eventually } from '../processes.ts'
import { readRecord, snapshotFiles, unpackFixture } from '../releases.ts'
import { commitHalfMessage } from './half-message.ts'
import { checkReleasedGroup } from './released-group.ts'
import {
  addressOf,
  connectClient,
  filter,
  registerInstance,
  startServer,
  topics,
} from './server.ts'

export async function checkProtocols(release: string): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const folder = stack.use(unpackFixture(release, snapshotFiles.protocols)).path
  const server = stack.adopt(await startServer(folder), (one) => one.stop())
  // A stored lock lasts for 60 s from the start.
  for (const topic of topics) await checkLock(stack, server, topic)
  if (readRecord<{ hasReleasedGroup?: true }>(folder).hasReleasedGroup)
    await checkReleasedGroup(stack, server)
  const naming = await registerInstance(stack, server)
  const response = await fetch(`${naming}/catalog/instances?serviceName=pay&clusterName=DEFAULT`)
  assert.partialDeepStrictEqual(await response.json(), {
    list: [{ enabled: false, weight: 2, metadata: { own: '1', added: '2' } }],
  })

  for (const topic of topics) {
    const shown = JSON.stringify(
      await createApi(addressOf(server, 'http'))(`GET /mq/topics/${topic}`),
    )
    assert.ok(shown.includes(filter), `the filter is lost: ${shown}`)
    const subscribe = async (group: string, options = {}) =>
      startConsumer(await connectClient(stack, server), 'grace', { topic, group, ...options })
    const risk = await subscribe(`risk-${topic}`, { sql: filter })
    assert.equal((await risk.take(0)).ids, 'ce')
    const billing = await subscribe(`billing-${topic}`)
    assert.equal((await billing.take(0)).ids, 'ace')
    const { ids, messages } = await billing.take(1)
    assert.equal(ids, 'f')
    assert.partialDeepStrictEqual(messages, [{ body: 'f', flag: 7, properties: { region: 'us' } }])
    await eventually(async () => assert.equal((await billing.take(0, billing.retryTopic)).ids, 'b'))

    const repeated = await billing.client.send('g', { region: 'asia' }, { b: topic, e: 2, h: 7 })
    assert.equal(repeated.code, 0)
    const regions = (await billing.take(2)).messages.map(({ properties }) => properties['region'])
    assert.deepEqual(regions, ['us', 'asia'])

    assert.equal((await billing.take(3)).ids, '')
    await commitHalfMessage(await connectClient(stack, server), topic)
    assert.equal((await billing.take(3)).ids, 'h')
  }
}

/** `ada` holds queue 4, and nobody holds queue 5. */
async function checkLock(stack: AsyncDisposableStack, server: RunningApp, topic: string) {
  const subscribe = async (id: string) =>
    startConsumer(await connectClient(stack, server), id, { topic, group: `ledger-${topic}` })
  const grace = await subscribe('grace')
  assert.deepEqual(await grace.lock(4, 5), [5])
  await (await subscribe('ada')).unlock(4)
  assert.deepEqual(await grace.lock(4), [4])
}
