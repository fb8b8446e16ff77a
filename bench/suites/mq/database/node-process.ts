/** The whole control plane, as one node on PostgreSQL. */
import { setTimeout } from 'node:timers/promises'
import { reportReady, type Figures } from '@settee/bench'
import { createControlPlane } from '@settee/server'

const ports = ['http', 'tx', 'registry', 'observe', 'cluster'].map((name) => `--${name}.port=0`)
const { listeners } = await createControlPlane().start({
  // The lease is that of an embedded control plane.
  argv: [...ports, '--log.level=warn', '--cluster.lease=5s', ...process.argv.slice(2)],
})

reportReady(listeners.find(({ name }) => name === 'http')!.address, {
  async memory(): Promise<Figures> {
    // V8 frees buffers in the background after a collection.
    for (let i = 0; i < 2; i++) await setTimeout(200, gc!())
    const { heapUsed, external, rss } = process.memoryUsage()
    return { liveMiB: (heapUsed + external) / 2 ** 20, residentMiB: rss / 2 ** 20 }
  },
})
