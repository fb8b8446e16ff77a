/** Starts a node: it opens the folder and the port, and repairs, founds or joins as needed. */
import { isSetteeError, sleep, type SetteeError } from '@settee/kit/internal'
import { formatAddress } from '@settee/wire/internal'
import { discardDamagedState, openRaftStorage } from '../storage/raft-storage.ts'
import type { RaftStorage } from '../storage/types.ts'
import { createTcpTransport } from '../transport/tcp-transport.ts'
import type { Transport } from '../transport/types.ts'
import { configurationOf, nameOf, newestConfiguration } from './configurations.ts'
import { runDetached } from './detached.ts'
import { enterCluster, waitUntilReplaceable } from './founding.ts'
import type { IdentifyingNode } from './identifying-node.ts'
import { checkAddress, readOptions, type NodeSettings, type RaftNodeOptions } from './options.ts'
import { Port } from './port.ts'
import { RunningNode } from './raft-node.ts'
import { needsRecovery, recoverCluster } from './recovery.ts'
import type { Rewrite } from './rewrite.ts'
import type { RaftNode } from './types.ts'

/**
 * Starts a node. With an empty or damaged folder it waits for other nodes, until `signal` aborts;
 * otherwise it waits for nobody.
 */
export function startRaftNode(options: RaftNodeOptions): Promise<RaftNode> {
  return startRewritingNode(options, undefined)
}

/** Like `startRaftNode`, for a service that changes its state when `recoverCluster` takes effect. */
export function startRewritingNode(
  options: RaftNodeOptions,
  rewrite: Rewrite | undefined,
): Promise<IdentifyingNode> {
  return runDetached(async () => {
    const settings = readOptions(options)
    settings.signal?.throwIfAborted()
    const port = new Port(settings, settings.transport ?? createTransport(settings))
    try {
      return await start(port, rewrite)
    } catch (error) {
      await Promise.allSettled([port.transport.close(), port.storage?.close()])
      throw error
    }
  })
}

async function start(port: Port, rewrite: Rewrite | undefined): Promise<IdentifyingNode> {
  const damage = await openFolder(port)
  const { host, port: wanted } = checkAddress('address', port.settings.address)
  const bound = await port.transport.start(port)
  if (wanted === 0) port.settings = { ...port.settings, address: formatAddress(host, bound) }
  const { settings, transport } = port
  const discard = (): Promise<unknown> => discardDamagedState(storageOptions(settings))
  if (damage !== undefined) {
    await waitUntilReplaceable(settings, transport, damage)
    await discard()
    settings.log.warn(`moved the damaged files aside, and copies the state: ${damage.message}`)
    const nextDamage = await openFolder(port)
    if (nextDamage !== undefined) throw nextDamage
  }
  const storage = port.storage!
  if (port.isRecovering) await recoverCluster(port, storage, rewrite)
  else if (storage.identity.clusterId === '') {
    await waitForCaller(port)
    await storage.saveIdentity(await enterCluster(port.settings, transport, storage.identity))
  } else warnOfChangedMembers(port, storage)
  const { id, clusterId } = storage.identity
  settings.log.info(`node ${id} of the cluster ${clusterId} listens on ${settings.address}`)
  return new RunningNode(port, storage, discard)
}

/** Opens the storage, and reads the members of each group. Returns the damage, if there is any. */
async function openFolder(port: Port): Promise<SetteeError | undefined> {
  let storage: RaftStorage
  try {
    storage = await openRaftStorage(storageOptions(port.settings))
  } catch (error) {
    if (isSetteeError(error, 'SETTEE_RAFT_DAMAGED')) return error
    throw error
  }
  port.storage = storage
  port.isRecovering = needsRecovery(port.settings, storage)
  const unused = { index: 0, term: 0, configuration: configurationOf([]) }
  for (const name of storage.groups) {
    const group = storage.openGroup(name, unused, () => {})
    port.peers.setConfiguration(name, newestConfiguration(group.stored))
    await group.close()
  }
  return undefined
}

/**
 * A replacement whose `members` name only itself would found a second cluster. If its cluster has
 * grown since, the other members dial it twice in each election timeout, and it joins the caller.
 */
async function waitForCaller(port: Port): Promise<void> {
  const { name, members, replace, clock, signal, electionTimeoutMs, heartbeatMs } = port.settings
  if (replace !== true || Object.keys(members).some((member) => member !== name)) return
  let caller: Record<string, string> | undefined
  port.onMistaken = (callerName, address) => (caller = { [callerName]: address })
  // Counted in steps, so that a pause of this process does not use up the time.
  for (let waitedMs = 0; waitedMs < 2 * electionTimeoutMs; waitedMs += heartbeatMs) {
    await sleep(heartbeatMs, clock)
    signal?.throwIfAborted()
    if (caller !== undefined) break
  }
  port.onMistaken = undefined
  port.settings = { ...port.settings, members: { ...members, ...caller } }
}

function warnOfChangedMembers(port: Port, { identity }: RaftStorage): void {
  const { members, join, log } = port.settings
  if (join === true || identity.founders.length === 0) return
  const names = Object.keys(members).toSorted().join(', ')
  const isKnown = [identity.founders, port.listMembers()].some(
    (list) => [...new Set(list.map(({ id }) => nameOf(id)))].toSorted().join(', ') === names,
  )
  if (isKnown) return
  log.warn(`the option members (${names}) has no effect on a founded cluster; use changeMembers`)
}

function storageOptions(settings: NodeSettings): Parameters<typeof openRaftStorage>[0] {
  const { dir, cluster, name, maxEntryBytes, maxSnapshotBytes, segmentBytes } = settings
  const { files, clock, random, log } = settings
  return {
    dir,
    cluster,
    name,
    maxEntryBytes,
    ...(maxSnapshotBytes !== undefined && { maxSnapshotBytes }),
    ...(segmentBytes !== undefined && { segmentBytes }),
    checkpointAfterBytes: settings.checkpointAfterBytes,
    files,
    clock,
    random,
    onWarning: log.warn,
  }
}

function createTransport(settings: NodeSettings): Transport {
  const { host, clock, token, tls, allowPlaintext, admission, maxMessageBytes, keepaliveMs } =
    settings
  const { port } = checkAddress('address', settings.address)
  const network = { token, tls, allowPlaintext, admission, maxMessageBytes, keepaliveMs }
  return createTcpTransport({
    ...network,
    host,
    port,
    clock,
    silenceMs: settings.electionTimeoutMs,
  })
}
