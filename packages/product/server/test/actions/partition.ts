/** The actions on partitions. */
import { sharePostgres } from '@settee/databases/shared'
import { TestCluster } from '@settee/test-support/test-cluster'
import { until } from '@settee/test-support/until'
import { createControlPlane } from '../../src/index.ts'
import { addressOf, startNodes, untilLeading } from '../support/partitions.ts'
import { Site, type Row, type Scenario } from './row.ts'

/** The first node keeps partition 0, and so the change log. */
async function start(stack: AsyncDisposableStack): Promise<Site & { address: string }> {
  const database = stack.adopt(await sharePostgres(), (one) => one.stop())
  const cluster = stack.use(new TestCluster(database.url, createControlPlane()))
  const nodes = await startNodes(cluster, 2, { partitions: '2' })
  await untilLeading(nodes, [1, 1])
  return Object.assign(new Site(nodes[0]!), { address: addressOf(nodes[1]!) })
}

function rowOfNode(action: 'drain' | 'resume'): Row<Awaited<ReturnType<typeof start>>> {
  const [opposite, before, after] =
    action === 'drain' ? ['resume', 'active', 'drained'] : ['drain', 'drained', 'active']
  return {
    start,
    async prepare(site): Promise<Scenario> {
      const request = { address: site.address }
      await site.call(`partition.${opposite}`, request)
      return {
        request,
        readState: async () => (await site.call('partition.list')).drained,
        after: action === 'drain' ? [site.address] : [],
        log: { message: /^(drained|resumed) the node at 127/, before, after },
        interfere: () => site.call(`partition.${action}`, request),
        fail: () => ({ address: '127.0.0.1:1' }),
        changeAgain: () => site.call(`partition.${opposite}`, request),
      }
    },
  }
}

export const partitionRows: Record<string, Row> = {
  'partition.drain': rowOfNode('drain'),
  'partition.resume': rowOfNode('resume'),
  'partition.grow': {
    start,
    async prepare(site) {
      const list = async () => (await site.call('partition.list')).items
      await until(async () => (await list()).every(({ share }) => share > 0))
      const count = (await list()).length + 1
      return {
        request: { count },
        readState: async () => (await list()).length,
        after: count,
        log: {
          message: /^grew the cluster to \d partitions$/,
          before: `${count - 1}`,
          after: `${count}`,
        },
        interfere: () => site.call('partition.grow', { count }),
        fail: () => ({ count: 1 }),
      }
    },
  },
}
