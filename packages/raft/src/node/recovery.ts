/** Turns one survivor into a new cluster, after a majority of the old one is lost for good. */
import type { Member } from '../core/types.ts'
import { raftError } from '../errors.ts'
import type { RaftStorage } from '../storage/types.ts'
import { configurationOf } from './configurations.ts'
import { hashIds } from './founding.ts'
import type { NodeSettings } from './options.ts'

/** @format The cluster id while the groups are rewritten. A start that finds it continues. */
const recovering = 'recovering'

export async function recoverIfAsked(settings: NodeSettings, storage: RaftStorage): Promise<void> {
  const { recoverCluster, address, priority, log } = settings
  const { id, clusterId } = storage.identity
  if (clusterId !== recovering && recoverCluster === undefined) return
  if (clusterId === '') {
    throw raftError('SETTEE_RAFT_STATE_LOST', 'recoverCluster needs a folder with data, but it is empty')
  }
  if (clusterId !== recovering && clusterId !== recoverCluster) {
    log.warn(`recoverCluster has no effect, as this folder belongs to the cluster ${clusterId}`)
    return
  }
  const self = { id, address, priority }
  await storage.saveIdentity({ ...storage.identity, clusterId: recovering })
  for (const name of storage.groups) await makeOnlyMember(storage, name, self)
  const newId = hashIds([id, String(settings.random.u32()), String(settings.clock.now())])
  await storage.saveIdentity({ ...storage.identity, clusterId: newId, founders: [self] })
  log.warn(`this node is now the only member of the new cluster ${newId}`)
}

async function makeOnlyMember(storage: RaftStorage, name: string, self: Member): Promise<void> {
  const configuration = configurationOf([self])
  const written = Promise.withResolvers<unknown>()
  storage.onFailed = written.reject
  const group = storage.openGroup(name, { index: 0, term: 0, configuration }, written.resolve)
  const { vote, snapshot, entries, commitIndex } = group.stored
  const last = entries.at(-1) ?? snapshot
  const term = Math.max(vote.term, last.term) + 1
  group.write({
    id: 1,
    vote: { term, votedFor: self.id },
    snapshot: undefined,
    entries: [{ index: last.index + 1, term, data: new Uint8Array(0), configuration }],
    commitIndex,
  })
  await written.promise
  await group.close()
}
