/** On a follower, listens on the ports of a leader-only module and forwards the bytes unchanged. */
import { pipeline } from 'node:stream'
import type { Cluster, AppContext, LeaderPort, LeaderProxy } from '@settee/boot/internal'
import { originOf } from '@settee/wire/internal'
import { Port } from './port.ts'

export function createLeaderProxy(
  ctx: AppContext,
  cluster: Cluster,
  leaderPorts: readonly LeaderPort[],
): LeaderProxy {
  const ports = leaderPorts.map(
    (leaderPort) =>
      new Port(ctx, leaderPort, async (client) => {
        const leader = await cluster.tunnel(leaderPort.name, originOf(client))
        if (client.destroyed) return void leader.destroy()
        pipeline(client, leader, () => {})
        pipeline(leader, client, () => {})
      }),
  )
  const stop = async (): Promise<void> => {
    for (const port of ports) port.stop()
  }
  return {
    stop,
    async start() {
      try {
        for (const port of ports) await port.start()
      } catch (error) {
        await stop()
        throw error
      }
    },
    get listeners() {
      return ports.map((port) => port.describeListener('forwarded to the leader'))
    },
  }
}
