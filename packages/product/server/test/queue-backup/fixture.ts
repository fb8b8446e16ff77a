/** Clusters whose messages are in the database, and whose nodes always start in a new folder. */
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { createApp, type RunningApp } from '@settee/boot'
import { openCopySession, readCut } from '@settee/cluster/internal/backup'
import { TestCluster } from '@settee/test-support/test-cluster'
import { consume, queueSettings, producer, topic } from '@settee/mq'
import { brokerOf } from '@settee/mq/internal/module'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { onCleanUp } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'
import { replayFiles } from '@settee/mq/internal/backup'
import { takeOffline } from '../../src/backup/index.ts'
import { createControlPlane } from '../../src/index.ts'
import { listenerAddressOf, quiet } from '../support/nodes.ts'

export const inDatabase = { 'mq.store': 'database' }
export const range = (count: number) => Array.from({ length: count }, (_, i) => i)
export const newPath = (t: TestContext) => join(createTemporaryFolder(t), 'new')
/** 100 of these messages fill rows, and leave some recent writes in the journal. */
const padding = 'x'.repeat(30_000)
const orders = topic<{ number: number; padding: string }>('orders')
const argvOf = (node: RunningApp) => [`--url=${listenerAddressOf(node)}`]

export async function sql(url: string, text: string, values: (string | number | Buffer)[] = []) {
  await using session = await openCopySession(url)
  return (await session.query(text, values)).rows
}

export function createCluster(t: TestContext, databaseUrl: string) {
  const nodes = new TestCluster(databaseUrl, createControlPlane())
  onCleanUp(t, () => nodes[Symbol.asyncDispose]())
  const { url, name } = nodes
  let startCount = 0
  async function readFiles() {
    await using session = await openCopySession(url)
    await session.beginSnapshot()
    return replayFiles(await readCut(session.engine)).machine
  }
  return {
    url,
    name,
    readFiles,
    async start(settings: Record<string, string> = {}) {
      const patient = { ...quiet, 'cluster.lease': '60s', 'mq.min-free': '0' }
      await nodes.start(startCount++, { ...patient, ...settings })
      return nodes.leader()
    },
    async backUp() {
      const path = newPath(t)
      await writeFile(path, takeOffline('', url))
      return path
    },
    /** Returns the first segment, once it has rows with messages. */
    untilMerged: () =>
      until(
        async () => {
          const file = (await readFiles()).files.get('segment-0000000000000001.log')!
          return file.storedBytes > 2 ** 20 && file
        },
        { intervalMs: 200 },
      ),
  }
}

export async function startProducer(node: RunningApp) {
  const app = await createApp({ name: 'shop' })
    .use(queueSettings)
    .start({ argv: argvOf(node) })
  const { send } = producer(app.context)
  return {
    send,
    order: (number: number) => send(orders, { number, padding }),
    [Symbol.asyncDispose]: () => app.stop(),
  }
}

export async function sendOrders(node: RunningApp, numbers: readonly number[]): Promise<void> {
  await using shop = await startProducer(node)
  for (const number of numbers) await shop.order(number)
}

/** Returns the numbers of all orders that the group has not finished, in ascending order. */
export async function drain(node: RunningApp): Promise<number[]> {
  const numbers: number[] = []
  const handler = consume(orders, (order) => {
    assert.equal(order.padding, padding)
    numbers.push(order.number)
  })
  const app = await createApp({ name: 'mail' })
    .use([queueSettings, handler])
    .start({ argv: argvOf(node) })
  await until(() => {
    const group = brokerOf(node.context).state.topics.get('orders')?.subscriptions.get('mail')
    return group && group.cursor === group.topic.end && group.leases.size === 0
  }).finally(() => app.stop())
  return numbers.toSorted((a, b) => a - b)
}
