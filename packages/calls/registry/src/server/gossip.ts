/**
 * The gossip between the registry nodes of a cluster. A node connects to each peer to which it has
 * no connection. Both sides then send the same kinds of JSON lines:
 *
 *     {digest, listVersion}       at the start, and at each tick
 *     {claim}… {difference}       the changes of one node state that the peer lacks
 *     {keptList}…                 only in the first update
 *     {end}                       all lines since the last end take effect together
 *
 * Unknown kinds of lines are ignored, for the sake of newer versions. The gossip needs neither the
 * leader nor the database.
 */
import type { Socket } from 'node:net'
import type { Cluster, ClusterNode } from '@settee/boot/internal'
import { messageOf, type Clock, type Logger } from '@settee/kit/internal'
import { readLines } from '@settee/wire/internal/read-lines'
import { tickMs, type Claim, type Difference, type Digest } from '../core/node-states.ts'
import type { KeptList, Presence } from '../core/presence.ts'
import type { Datum } from '../core/registry.ts'
import type { Versions } from '../core/versions.ts'
import { createPushPacer, type PushPacer } from './push-pacer.ts'

export interface GossipOptions {
  readonly cluster: Pick<Cluster, 'self' | 'peers' | 'leader' | 'onChange' | 'serve' | 'connect'>
  readonly presence: Presence
  readonly versions: Versions
  readonly clock: Clock
  readonly log: Logger
  readonly onChanged: (changed: readonly Datum[]) => void
  /** Called once, when {@link Gossip.isInformed} becomes true. */
  readonly onInformed: () => void
}

interface Line {
  readonly digest?: readonly [string, number][]
  /** With a digest: the sender's newest list version. */
  readonly listVersion?: number
  readonly claim?: Claim
  readonly difference?: Omit<Difference, 'claims'>
  readonly keptList?: KeptList
  readonly end?: { readonly isInformed: boolean }
}

interface PeerConnection {
  readonly node: ClusterNode
  readonly socket: Socket
  readonly claims: Claim[]
  readonly differences: Difference[]
  readonly keptLists: KeptList[]
  /**
   * The sequence numbers that the peer has reported, advanced by the updates that were sent to it
   * since.
   */
  digest?: Digest
  wasSentUpdate?: true
  hasSentUpdate?: true
  silentMs: number
}

const channel = 'registry'
/** A connection that receives nothing for this long is closed and reopened, in ms. */
const maxSilenceMs = 10_000
/** The longest line is a kept list, which has all endpoints of one service. */
const maxLineBytes = 256 * 2 ** 20
/** The minimum interval between two updates, in ms. */
const updatePauseMs = 10
/**
 * How long a new node waits for the state of its peers, in ms. After that, it treats its own state
 * as complete.
 */
const maxUninformedMs = 30_000

export class Gossip {
  /** Whether this node has received the state of the other nodes since its start. */
  isInformed = false
  readonly #options: GossipOptions
  readonly #pacer: PushPacer
  readonly #connections = new Set<PeerConnection>()
  readonly #connectingPeerIds = new Set<string>()
  readonly #stopWatching: () => void
  #isStopped = false

  constructor(options: GossipOptions) {
    this.#options = options
    this.#pacer = createPushPacer(options.clock, updatePauseMs)
    options.cluster.serve(channel, (socket, from) => this.#open(socket, from))
    this.#stopWatching = options.cluster.onChange(() => this.#connectToPeers())
  }

  tick(): void {
    for (const connection of this.#connections) {
      connection.silentMs += tickMs
      if (connection.silentMs > maxSilenceMs) connection.socket.destroy()
      else if (!connection.socket.writableNeedDrain) this.#sendDigest(connection)
    }
    this.#connectToPeers()
  }

  /** Sends updates to the peers, because a node state may have changed. */
  spread(): void {
    if (this.#connections.size === 0) return
    this.#pacer.changed(channel, () =>
      this.#connections.forEach((connection) => this.#sendUpdate(connection)),
    )
  }

  stop(): void {
    this.#isStopped = true
    this.#stopWatching()
    this.#pacer.stop()
    for (const connection of this.#connections) {
      this.#sendUpdate(connection)
      connection.socket.end()
    }
    this.#connections.clear()
  }

  #connectToPeers(): void {
    const { cluster, log } = this.#options
    const connectedPeerIds = new Set([...this.#connections].map(({ node }) => node.id))
    for (const peer of cluster.peers) {
      if (connectedPeerIds.has(peer.id) || this.#connectingPeerIds.has(peer.id)) continue
      this.#connectingPeerIds.add(peer.id)
      // Log a failure only at debug level, because the cluster module already reports unreachable
      // nodes.
      void cluster
        .connect(peer, channel)
        .then((socket) => this.#open(socket, peer), log.debug)
        .finally(() => this.#connectingPeerIds.delete(peer.id))
    }
    this.#updateInformed(false)
  }

  get #isStarting(): boolean {
    return this.#options.presence.nodeStates.ageMs < maxUninformedMs
  }

  #updateInformed(hasUpdateFromInformedPeer: boolean): void {
    if (this.isInformed) return
    const { cluster, onInformed } = this.#options
    const syncedPeerIds = new Set(
      [...this.#connections].filter((one) => one.hasSentUpdate).map(({ node }) => node.id),
    )
    // A node knows its peers only after it has read the lease.
    const hasUpdateFromAllPeers =
      cluster.leader !== undefined && cluster.peers.every(({ id }) => syncedPeerIds.has(id))
    this.isInformed = hasUpdateFromInformedPeer || hasUpdateFromAllPeers || !this.#isStarting
    if (this.isInformed) onInformed()
  }

  #open(socket: Socket, node: ClusterNode): void {
    if (this.#isStopped || socket.destroyed) return void socket.destroy()
    const connection: PeerConnection = {
      node,
      socket,
      claims: [],
      differences: [],
      keptLists: [],
      silentMs: 0,
    }
    this.#connections.add(connection)
    socket.on('close', () => this.#connections.delete(connection)).on('drain', () => this.spread())
    const refuse = (reason: string): void => {
      this.#options.log.warn(`the node at ${node.address} sent invalid registry data: ${reason}`)
      socket.destroy()
    }
    readLines(socket, {
      maxLineBytes,
      onLine: (text) => {
        if (this.#isStopped) return
        try {
          this.#receive(connection, JSON.parse(text) as Line)
        } catch (error) {
          refuse(messageOf(error))
        }
      },
      onTooLong: () => refuse(`a line has more than ${maxLineBytes} bytes`),
    })
    this.#sendDigest(connection)
  }

  #receive(
    connection: PeerConnection,
    { digest, listVersion = 0, claim, difference, keptList, end }: Line,
  ): void {
    const { presence, versions, clock, onChanged } = this.#options
    connection.silentMs = 0
    if (digest) {
      versions.stepSee(listVersion, clock.now())
      connection.digest = new Map(digest)
      this.#sendUpdate(connection)
    } else if (claim) connection.claims.push(claim)
    else if (keptList && this.#isStarting) connection.keptLists.push(keptList)
    else if (difference) {
      const { node, sequence } = difference
      connection.differences.push({ ...difference, claims: connection.claims.splice(0) })
      connection.digest?.set(node, Math.max(sequence, connection.digest.get(node) ?? 0))
    } else if (end) {
      const changedServices = presence.stepTake(connection.differences.splice(0), clock.now())
      onChanged([
        ...changedServices,
        ...presence.stepAdopt(connection.keptLists.splice(0), clock.now()),
      ])
      connection.hasSentUpdate = true
      this.#updateInformed(end.isInformed)
    }
  }

  #sendDigest({ socket }: PeerConnection): void {
    const { presence, versions, clock } = this.#options
    write(socket, {
      digest: [...presence.nodeStates.digest],
      listVersion: versions.next(clock.now()),
    })
  }

  /**
   * Nothing is queued for a peer that does not read; its update is computed when the socket drains.
   */
  #sendUpdate(connection: PeerConnection): void {
    const { socket, digest, wasSentUpdate } = connection
    const { presence } = this.#options
    if (digest === undefined || socket.writableNeedDrain) return
    const differences = presence.nodeStates.differencesTo(digest)
    if (wasSentUpdate && differences.length === 0) return
    connection.wasSentUpdate = true
    socket.cork()
    for (const { claims, ...difference } of differences) {
      for (const claim of claims) write(socket, { claim })
      write(socket, { difference })
    }
    if (!wasSentUpdate) for (const keptList of presence.keptLists) write(socket, { keptList })
    write(socket, { end: { isInformed: this.isInformed } })
    socket.uncork()
  }
}

function write(socket: Socket, line: Line): void {
  // JSON does not escape these two characters, and some readers take them for line ends.
  const text = JSON.stringify(line).replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029')
  socket.write(`${text}\n`)
}
