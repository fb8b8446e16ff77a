/**
 * The nodes of the fixture whose journals say where the messages are. Its `database.sql` has these
 * clusters, and only `moving` still has its folder:
 *
 *     unused       its node was killed before the queue had a topic
 *     restored     it was restored from a backup without messages
 *     replicated   its queue has had two replicas, and one was left
 *     moving       its node was killed just before the commit of a move into the database
 *     takeover     both instances were killed after the new one had asked for the lead
 */
import assert from 'node:assert/strict'
import { anyPorts, eventually, type Api } from '../processes.ts'

type ClusterName = 'unused' | 'restored' | 'replicated' | 'moving' | 'takeover'

export interface LostFolderRecord {
  readonly clusterPort: number
}

export const instanceScript: URL = new URL('instance-process.ts', import.meta.url)

export function journalUrlOf(url: string, cluster: ClusterName): string {
  return `${url}?cluster=${cluster}`
}

export function flagsOf(
  journalUrl: string,
  data: string,
  { clusterPort }: LostFolderRecord,
): string[] {
  const cluster = [`--journal=${journalUrl}`, `--cluster.port=${clusterPort}`, '--cluster.lease=5s']
  return [...anyPorts, ...cluster, `--data=${data}`, '--mq.min-free=64MiB']
}

export async function moveMessages(api: Api, to: string): Promise<void> {
  await eventually(() => api('POST /mq/store/move', { to }))
  await eventually(async () =>
    assert.partialDeepStrictEqual(await api('GET /mq/store'), { store: to, move: null }),
  )
}
