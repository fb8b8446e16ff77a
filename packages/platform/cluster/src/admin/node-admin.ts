/** The admin side of a node: its API handlers, incidents and metrics. */
import type { ApiHandlers, AppContext, Incident, ModuleInstance } from '@settee/boot/internal'
import type { clusterApi, NodeRow, Nodes } from '../api.ts'
import { refused } from '../errors.ts'
import { measureNode } from '../metrics.ts'
import { explainsJournal, toIncidents } from '../server/database/causes.ts'
import type { NodeView } from '../server/node-view.ts'
import { findAbsentMembers, findIncidents, restartMs } from './incidents.ts'

type ClusterMethods = typeof clusterApi.methods

const idleInstance = {
  id: 'cluster/idleInstance',
  kind: 'idleInstance',
  message:
    'An instance that was replaced long ago still runs, and does no work; run only one instance, or set "instances" to "replicas"',
  values: {},
  page: '/nodes',
}

export function createNodeAdmin(ctx: AppContext, node: NodeView): ModuleInstance<ClusterMethods> {
  const { clock } = ctx
  const startedAt = clock.now()
  const nodes = () => listNodes(node, startedAt)
  let checkpointsFailingSince: number | undefined
  let idleSince: number | undefined
  let leaderSince = Infinity
  const absentSince = new Map<string, number>()
  node.onChange(() => {
    if (node.epoch > 0) leaderSince = Math.min(leaderSince, clock.now())
  })
  measureNode(ctx, node)
  return {
    isLocal: (path) => path === '/nodes',
    handlers: { nodes, ...createActionHandlers(node) },
    incidents() {
      const ofDatabases = [...node.risks.incidents, ...toIncidents(node.databaseCauses)]
      if (node.epoch === 0) return ofDatabases
      const incidents = [
        ...ofDatabases,
        ...findIncidents(nodes(), clock.now()).filter((one) => !hasDatabaseCause(node, one)),
        ...findUnfitLeader(node),
        ...findAbsentMembers(node.raft?.describe(), absentSince, clock.now()),
      ]
      idleSince = node.succession?.seesIdleProcess ? (idleSince ?? clock.now()) : undefined
      if (idleSince !== undefined) incidents.push({ ...idleInstance, since: idleSince })
      const problem = node.journals.checkpoints.failure
      if (problem === undefined) checkpointsFailingSince = undefined
      else if (!node.place?.owner.health.isFailing) {
        incidents.push({
          id: 'cluster/checkpoint',
          kind: 'checkpoint',
          message: `Checkpoints are failing, so the journal grows and nodes take longer and longer to start: ${problem}`,
          values: { problem },
          since: (checkpointsFailingSince ??= clock.now()),
          page: '/nodes',
        })
      }
      const moduleName = ctx.modules.find(({ leaderProxy }) => leaderProxy)?.module.name
      if (moduleName !== undefined && clock.now() - leaderSince >= restartMs) {
        const message = `The new leader has not started ${moduleName} yet; see its log`
        const [values, since] = [{ part: moduleName }, leaderSince]
        incidents.push({
          id: 'cluster/takeover',
          kind: 'takeover',
          message,
          values,
          since,
          page: '/nodes',
        })
      }
      return incidents
    },
  }
}

/** Whether the incident is about a node that is not ready because of the main database. */
function hasDatabaseCause(node: NodeView, { kind }: Omit<Incident, 'module'>): boolean {
  return kind === 'troubled' && explainsJournal(node.databaseCauses, 0)
}

function findUnfitLeader({ fitness, self: { address } }: NodeView): Omit<Incident, 'module'>[] {
  const { problem, unfitSince: since } = fitness
  if (problem === undefined || since === undefined) return []
  const message = `The node at ${address} leads until a fit node can take over: ${problem}`
  const values = { address, problem }
  return [
    { id: 'cluster/unfitLeader', kind: 'unfitLeader', message, values, since, page: '/nodes' },
  ]
}

function createActionHandlers(node: NodeView): Omit<ApiHandlers<ClusterMethods>, 'nodes'> {
  return {
    stepDown({ address: requestedAddress }, { describe }) {
      const { address } = node.self
      if (requestedAddress !== '' && requestedAddress !== address) {
        const text = `the leader is ${address}, not ${requestedAddress}`
        // An interrupted command may have made that node step down.
        if (!node.peers.some((peer) => peer.address === requestedAddress)) throw refused(text)
        describe({ message: `changed nothing, because ${text}` })
        return { outcome: text }
      }
      if (!node.peers.some(({ isReachable, problem }) => isReachable && problem === '')) {
        throw refused('no other node is fit to take over; see settee cluster list')
      }
      node.stepDown()
      describe({ message: `made the leader at ${address} step down` })
      return { outcome: `${address} is handing over; settee cluster list shows the new leader` }
    },
    forget({ address }, { describe }) {
      const lostPeers = node.peers.filter((peer) => peer.address === address && !peer.isReachable)
      if (![node.self, ...node.peers].some((one) => one.address === address)) {
        describe({ message: `changed nothing, because no node at ${address} is listed` })
        return { outcome: `no node at ${address} is listed, so nothing was changed` }
      }
      if (lostPeers.length === 0) throw refused(`no node at ${address} is lost`)
      for (const peer of lostPeers) peer.forget()
      node.notifyChange()
      describe({ message: `removed the lost node at ${address} from the list` })
      return { outcome: `${address} is forgotten; it may join again` }
    },
    async addMember({ name, address }, { describe }) {
      const raft = raftOf(node)
      const isNew = raft.describe().members.every((member) => member.name !== name)
      await raft.addMember(name, address)
      const undo = { method: 'removeMember', request: { name } }
      describe({ message: `added the Raft member "${name}" at ${address}`, ...(isNew && { undo }) })
      return { outcome: `"${name}" is a voting member; add it to --journal on all nodes` }
    },
    async removeMember({ name }, { describe }) {
      const raft = raftOf(node)
      if (!(await raft.removeMember(name))) {
        describe({ message: `changed nothing, because "${name}" is not a Raft member` })
        const names = raft.describe().members.map((member) => `"${member.name}"`)
        return {
          outcome: `"${name}" is not a member, so nothing was changed; the members are ${names.join(', ')}`,
        }
      }
      describe({ message: `removed the Raft member "${name}"` })
      return { outcome: `"${name}" is no longer a member; stop it, and remove it from --journal` }
    },
  }
}

function raftOf({ raft }: NodeView): NonNullable<NodeView['raft']> {
  if (raft !== undefined) return raft
  throw refused('the journal is in a database, so nodes join by starting with its --journal')
}

function listNodes(node: NodeView, startedAt: number): Nodes {
  const { self, leader } = node
  const thisNode = {
    ...self,
    ...node.status(),
    since: startedAt,
    isReachable: true,
    isPollingThisNode: true,
  }
  // If a node has restarted at the same address, only its newest entry is shown.
  const rows = new Map<string, NodeRow>()
  for (const peer of [...node.peers, thisNode]) {
    const { address, version, since, problem, isReachable } = peer
    const reachableRole = peer.id === leader?.id ? 'leader' : 'follower'
    const role = isReachable ? reachableRole : peer.isPollingThisNode ? 'unreachable' : 'lost'
    const checks = isReachable ? peer.checks : undefined
    rows.set(address, {
      address,
      role,
      version,
      lag: isReachable ? peer.lag : null,
      since,
      freeBytes: checks?.freeBytes ?? null,
      tokens: checks?.tokens.join(', ') ?? null,
      certificateExpiresAt: checks?.certificate?.expiresAt ?? null,
      problem,
    })
  }
  return {
    journal: node.database,
    epoch: leader?.epoch ?? 0,
    seenBy: self.address,
    nodes: [...rows.values()].toSorted((a, b) => (a.address < b.address ? -1 : 1)),
    ...(node.settings.single && { isSingle: true }),
    ...(node.raft && { raft: node.raft.describe() }),
  }
}
