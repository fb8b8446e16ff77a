/** The scenarios through the two followers of a cluster. */
import { randomBytes } from 'node:crypto'
import type { Report } from '@settee/interop/report'
import { startCluster } from '../remoting/on-cluster.ts'
import { SetteeServer } from '../remoting/settee.ts'
import { playOnSettee } from './on-settee.ts'

export { buildPeers as build } from './play.ts'

export async function runTestSet(report: Report): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const { server } = await startCluster(stack, `--config.key=${randomBytes(32).toString('hex')}`)
  const followers = server.address.split(';').slice(1).join(';')
  await playOnSettee(report, 'Cluster', new SetteeServer(followers, server.url), ['5.5.0'])
}
