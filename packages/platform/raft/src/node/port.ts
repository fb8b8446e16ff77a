/** Receives what arrives on a node's port, from before the founding until the node stops. */
import { isSetteeError, messageOf, type SetteeError } from '@settee/kit/internal'
import type { Member, MemberId, Message } from '../core/types.ts'
import { raftError } from '../errors.ts'
import type { RaftStorage } from '../storage/types.ts'
import type { Greeting, Transport, TransportOwner } from '../transport/types.ts'
import { isIndispensable, nameOf } from './configurations.ts'
import { directoryName } from './directory-state.ts'
import type { Directory, DirectoryRequest } from './directory.ts'
import { listFounderNames, type Hello } from './founding.ts'
import type { GroupDriver } from './group-driver.ts'
import { isLaterHistory } from './histories.ts'
import { takeStep } from './leader-steps.ts'
import type { NodeSettings } from './options.ts'
import { Peers } from './peers.ts'
import { decodeJson, decodeRequest, encodeJson, type NodeRequest } from './requests.ts'
import type { ChunkRequest } from './snapshots.ts'

/** The details of a refused greeting. */
interface Refusal {
  readonly callerId?: MemberId
  readonly expectedId?: MemberId
  readonly actualId?: MemberId
  readonly clusterIds?: readonly string[]
}

export class Port implements TransportOwner {
  settings: NodeSettings
  readonly transport: Transport
  readonly peers: Peers
  readonly groups: Map<string, GroupDriver> = new Map()
  /** Undefined while the folder is damaged. */
  storage: RaftStorage | undefined
  /** Until the recovery has ended, the node states no cluster id, so no old member can connect. */
  isRecovering = false
  /** Undefined until the node has started. */
  directory: Directory | undefined
  onNewPeer: (() => void) | undefined
  /** A node of a later history of this cluster has refused this node, or was refused by it. */
  onSuperseded: (() => void) | undefined
  /** A member of some cluster has dialled this address, to reach an earlier node with this name. */
  onMistaken: ((name: string, address: string) => void) | undefined

  constructor(settings: NodeSettings, transport: Transport) {
    this.settings = settings
    this.transport = transport
    this.peers = new Peers(settings, transport)
  }

  get greeting(): Greeting {
    const { name, cluster, address, electionTimeoutMs } = this.settings
    const { id = `${name}#damaged`, clusterId = '' } = this.storage?.identity ?? {}
    return {
      cluster,
      clusterId: this.isRecovering ? '' : clusterId,
      id,
      address,
      electionTimeoutMs,
    }
  }

  /** The members of all groups; the founders if there is no group yet. */
  listMembers(): readonly Member[] {
    const members = [...this.peers.configurations.values()].flatMap((each) => each.members)
    if (members.length === 0) return this.storage?.identity.founders ?? []
    return [...new Map(members.map((member) => [member.id, member])).values()]
  }

  /** The open groups of the application. */
  listGroups(): GroupDriver[] {
    return [...this.groups.values()].filter(({ name }) => name !== directoryName)
  }

  onMessage(group: string, message: Message): void {
    if (group === directoryName) this.directory?.start()
    this.groups.get(group)?.step(message)
  }

  onRequest(
    from: Greeting,
    request: Uint8Array,
    respond: (response: Uint8Array | SetteeError) => void,
  ): void {
    const refuse = (error: unknown): void =>
      respond(isSetteeError(error) ? error : raftError('SETTEE_RAFT_REFUSED', messageOf(error)))
    let response: Uint8Array | Promise<Uint8Array>
    try {
      response = this.#handle(from, decodeRequest(request))
    } catch (error) {
      return refuse(error)
    }
    if (response instanceof Uint8Array) respond(response)
    else response.then(respond, refuse)
  }

  onPeerUp(peer: Greeting): void {
    const nowMs = this.settings.clock.monotonic()
    this.peers.onUp(peer)
    for (const group of this.groups.values()) {
      group.core.onPeerUp(peer.id, nowMs)
      group.wake()
    }
    this.onNewPeer?.()
  }

  onPeerDown(id: MemberId, lastContactMs: number): void {
    const nowMs = this.settings.clock.monotonic()
    this.peers.connected.delete(id)
    for (const group of this.groups.values()) {
      group.core.onPeerDown(id, lastContactMs, nowMs)
      group.wake()
    }
  }

  onRefused(address: string, error: SetteeError): void {
    this.peers.refusal = error.message
    this.settings.log.warn(error, { address })
    const { id, clusterId } = this.greeting
    const {
      callerId = '',
      expectedId = id,
      actualId,
      clusterIds = [],
    } = (error.details ?? {}) as Refusal
    if (clusterIds.some((other) => isLaterHistory(other, clusterId))) this.onSuperseded?.()
    else if (actualId === id && expectedId !== id && nameOf(expectedId) === nameOf(id)) {
      this.onMistaken?.(nameOf(callerId), address)
    }
  }

  #handle(from: Greeting, request: NodeRequest): Uint8Array | Promise<Uint8Array> {
    const { kind, body } = request
    if (kind === 'hello') return encodeJson(this.#describe())
    if (from.clusterId === '' || from.clusterId !== this.greeting.clusterId) {
      throw raftError('SETTEE_RAFT_WRONG_CLUSTER', `"${nameOf(from.id)}" has another cluster id`)
    }
    if (kind === 'directory' && this.directory !== undefined) {
      return encodeJson(this.directory.respond(decodeJson(body) as DirectoryRequest))
    }
    const group = this.groups.get(request.group)
    if (kind === 'directory' || group === undefined || group.isStopped) {
      const message = `group "${request.group}" is not running on "${this.settings.name}"`
      throw raftError('SETTEE_RAFT_NOT_LEADER', message)
    }
    group.wake()
    if (kind === 'forward') return group.commands.acceptForwarded(from.id, body)
    if (kind === 'chunk') return group.snapshots.serve(decodeJson(body) as ChunkRequest)
    return encodeJson(takeStep(group, from.id, kind, decodeJson(body)))
  }

  #describe(): Hello {
    const { id, clusterId, address } = this.greeting
    const identity = this.storage?.identity
    const mayFound = identity?.isReplacement === false && !this.isRecovering
    const indispensable = [...this.peers.configurations.values()]
      // The view of a node that has been removed is outdated.
      .filter(({ members }) => members.some((member) => member.id === id))
      .flatMap((each) => each.voters.map(nameOf).filter((name) => isIndispensable(each, name)))
    const leaders = this.listGroups().flatMap(({ core, isStopped }) =>
      core.leader === undefined || isStopped ? [] : [nameOf(core.leader)],
    )
    return {
      id,
      clusterId,
      address,
      priority: this.settings.priority,
      foundsWith: mayFound ? listFounderNames(this.settings) : [],
      founders: identity?.founders ?? [],
      members: this.listMembers(),
      indispensable: [...new Set(indispensable)],
      leaders: [...new Set(leaders)],
    }
  }
}
