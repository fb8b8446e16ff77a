/** A cluster node with a queue, in its own process. It reports its status periodically. */
import { createApp } from '@settee/boot'
import { cluster } from '@settee/cluster/internal/module'
import { mq, remoting, rocketmq } from '@settee/rocketmq/internal/module'
import type { ReplicaView } from '../src/api.ts'

const app = createApp({ name: 'settee' }).use(cluster).use(mq).use(rocketmq).use(remoting)
const node = await app.start({ argv: process.argv.slice(2) })

async function reportStatus(): Promise<void> {
  const { instance, leaderProxy } = node.context.modules.find(({ module }) => module === mq)!
  const leads = leaderProxy === undefined && node.context.journal.isCurrent()
  const replicas = leads
    ? await (instance.handlers!['replicas'] as () => Promise<ReplicaView[]>)()
    : []
  const peerCount = node.context.cluster!.peers.filter(({ isReachable }) => isReachable).length
  // With messages in the database, every node has them.
  const isInDatabase = node.context.settings.values['mq.store'] === 'database'
  process.send!({
    address: node.listeners.find(({ name }) => name === 'mq')?.address ?? '',
    remotingAddress: node.listeners.find(({ name }) => name === 'remoting')?.address ?? '',
    epoch: node.context.cluster!.epoch,
    isWaiting: leads && instance.incidents!().some(({ kind }) => kind === 'noCopy'),
    inSyncCount:
      leads && isInDatabase
        ? 1 + peerCount
        : replicas.filter(({ state }) => state === 'complete').length,
  })
}

setInterval(() => void reportStatus(), 50)
process.on('disconnect', () => process.exit())
