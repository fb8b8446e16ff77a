/** Turns one survivor into a new cluster, after a majority of the old one is lost for good. */
import { isSetteeError } from '@settee/kit/internal'
import { raftError } from '../errors.ts'
import type { RaftStorage } from '../storage/types.ts'
import { badOption } from '../transport/options.ts'
import { configurationOf, quoteNames } from './configurations.ts'
import { askNodes, hashIds, type Hello } from './founding.ts'
import { describeMark, parseClusterId, readMark } from './histories.ts'
import type { NodeSettings } from './options.ts'
import type { Port } from './port.ts'
import { appendConfiguration, RewritableFolder, type Rewrite } from './rewrite.ts'

/** @format The cluster id while the groups are rewritten. A start that finds it continues. */
const recovering = 'recovering'

export function needsRecovery(settings: NodeSettings, storage: RaftStorage): boolean {
  const { recoverCluster: oldId, dir, log } = settings
  const { clusterId, state } = readMark(storage.identity)
  // A node that restarts with the option still set must not revive an ended history.
  const isRepeated = state === 'recovering' && oldId === clusterId
  if (state !== undefined && !isRepeated) throw describeMark(dir, state)
  if (clusterId === recovering) return true
  if (oldId === undefined) return false
  if (clusterId !== '' && clusterId !== oldId) {
    log.warn(`recoverCluster has no effect, as the cluster id is ${clusterId}; remove the option`)
    return false
  }
  if (storage.groups.length > 0) return true
  throw badOption(
    `recoverCluster needs a member's data, but ${dir} has no group; correct dir, or remove the option`,
  )
}

/** The new cluster id makes this node and the old members refuse each other. */
export async function recoverCluster(
  port: Port,
  storage: RaftStorage,
  rewrite: Rewrite | undefined,
): Promise<void> {
  const { address, priority, random, clock, log } = port.settings
  const { identity } = storage
  if (identity.clusterId !== recovering) await checkOthersAreStopped(port, rewrite !== undefined)
  if (rewrite !== undefined) {
    await rewrite(new RewritableFolder(storage, port.settings))
    const alone = configurationOf(storage.identity.founders)
    for (const name of storage.groups) port.peers.setConfiguration(name, alone)
    port.isRecovering = false
    return
  }
  const founders = [{ id: identity.id, address, priority }]
  const configuration = configurationOf(founders)
  await storage.saveIdentity({ ...identity, clusterId: recovering })
  for (const name of storage.groups) {
    await appendConfiguration(storage, name, configuration)
    port.peers.setConfiguration(name, configuration)
  }
  const clusterId = hashIds([identity.id, String(random.u32()), String(clock.now())])
  await storage.saveIdentity({ ...identity, clusterId, founders, isReplacement: false })
  port.isRecovering = false
  log.warn(
    `this node is now the only member of the new cluster ${clusterId}; remove recoverCluster, ` +
      'and add the other nodes with empty folders, join: true and changeMembers',
  )
}

/**
 * This also stops the option from splitting a cluster when every node is given it.
 * @param hasHistories a recovered node keeps its origin, so other clusters can be told apart.
 */
async function checkOthersAreStopped(port: Port, hasHistories: boolean): Promise<void> {
  const { settings, transport } = port
  const { origin } = parseClusterId(readMark(port.storage!.identity).clusterId)
  const isForeign = ({ clusterId }: Hello): boolean =>
    hasHistories && clusterId !== '' && parseClusterId(clusterId).origin !== origin
  const round = [...(await askNodes(settings, transport))]
  settings.signal?.throwIfAborted()
  for (const [name, answer] of hasHistories ? round : []) {
    if (!isSetteeError(answer, 'SETTEE_RAFT_REFUSED')) continue
    throw raftError(
      'SETTEE_RAFT_CHANGE_FAILED',
      `recoverCluster has changed nothing, because "${name}" may be running: ${answer.message}. ` +
        `If that is another program, give "${name}" an unused address`,
    )
  }
  const running = round.flatMap(([name, answer]) =>
    answer instanceof Error || answer.members.length === 0 || isForeign(answer) ? [] : [name],
  )
  if (running.length === 0) return
  throw raftError(
    'SETTEE_RAFT_CHANGE_FAILED',
    `recoverCluster has changed nothing, because other nodes with data are running: ` +
      `${quoteNames(running)}. Stop them, and set the option on one node only`,
  )
}
