/**
 * The nodes of the fixture whose journals expect no messages. Its `database.sql` has two clusters:
 *
 *     unused     its node was killed before the queue had a topic
 *     restored   it was restored from a backup without messages
 */
import { anyPorts, startControlPlane, type ControlPlane } from '../processes.ts'

type ClusterName = 'unused' | 'restored'

export interface LostFolderRecord {
  readonly clusterPort: number
}

export function journalUrlOf(url: string, cluster: ClusterName): string {
  return `${url}?cluster=${cluster}`
}

/** Such a node refuses to start if its folder lacks messages that the journal expects. */
export function startSingleNode(
  journalUrl: string,
  data: string,
  { clusterPort }: LostFolderRecord,
): Promise<ControlPlane> {
  const cluster = [`--journal=${journalUrl}`, '--cluster.single', `--cluster.port=${clusterPort}`]
  return startControlPlane([
    'server',
    ...anyPorts,
    ...cluster,
    `--data=${data}`,
    '--mq.min-free=64MiB',
  ])
}
