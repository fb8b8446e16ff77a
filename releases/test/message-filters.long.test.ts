/** A consumer with a SQL filter beside nodes of release 0.2.0, which know no filters. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createApp, defineModule } from '@settee/boot'
import { messageOf, type Logger } from '@settee/kit'
import { consume, producer, topic } from '@settee/mq'
import { checkOut } from '../src/checkout.ts'
import { eventually } from '../src/processes.ts'
import { readReleaseCommits } from '../src/published.ts'
import { createTemporaryFolder, rootDirectory } from '../src/releases.ts'
import { createRaftUrl, Nodes } from '../src/rolling/nodes.ts'

const old = await checkOut(readReleaseCommits().get('0.2.0')!)
after(() => old.remove())

const orders = topic<string>('orders')

async function startConsumer(stack: AsyncDisposableStack, name: string, argv: readonly string[]) {
  const [seen, warnings]: [string[], string[]] = [[], []]
  const warn = (entry: unknown): void => void warnings.push(messageOf(entry))
  const log: Logger = { debug() {}, info() {}, warn, error: warn, component: () => log }
  const options = { group: `${name}-eu`, filter: "zone = 'eu'" }
  const app = await createApp({ name })
    .use(defineModule({ name: 'log', summary: 'Keeps warnings.', create: () => ({ log }) }))
    .use(consume(orders, (zone) => seen.push(zone), options))
    .start({ argv })
  stack.defer(() => app.stop())
  const waitForWarning = (pattern: RegExp) =>
    eventually(async () => assert.match(warnings.join('\n'), pattern))
  return { app, seen, waitForWarning }
}

test('a filter is refused by name until the last node is upgraded, and misses nothing', async () => {
  using folder = createTemporaryFolder()
  await using nodes = new Nodes()
  await nodes.start(old.path, folder.path, await createRaftUrl())
  const { leader } = await nodes.waitUntilHealthy()
  const argv = [`--url=${nodes.urls}`, '--mq.timeout=60s']
  const cache = createApp({ name: 'cache' }).use(consume(orders, () => {}, { broadcast: true }))
  await assert.rejects(cache.start({ argv }), /a release that cannot broadcast/)

  await using stack = new AsyncDisposableStack()
  const mail = await startConsumer(stack, 'mail', argv)
  for (const zone of ['us', 'eu'])
    await producer(mail.app.context).send(orders, zone, { properties: { zone } })
  await mail.waitForWarning(/a release that cannot filter messages with SQL/)
  assert.deepEqual(mail.seen, [])

  // The handover restarts both earlier nodes, and the first consumer may be accepted meanwhile.
  const successor = nodes.all.find((node) => node !== leader)!
  await nodes.replace(successor, rootDirectory)
  await nodes.moveLeadTo(successor, rootDirectory)
  await nodes.waitUntilHealthy()
  const audit = await startConsumer(stack, 'audit', argv)
  await audit.waitForWarning(/SQL filters need release 0\.3\.0, but the node .* of release 0\.2\.0/)
  assert.deepEqual(audit.seen, [])

  await nodes.replace(leader, rootDirectory)
  await eventually(async () => assert.deepEqual([mail.seen, audit.seen], [['eu'], ['eu']]))
})
