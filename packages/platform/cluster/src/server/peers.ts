/**
 * Discovers and monitors the other nodes. The lease names the leader, the leader learns of every
 * node that connects to it, and each node reports the nodes that it reaches. So nodes need no
 * configured list of each other.
 *
 * Each node polls the status of every other node six times per lease period. A peer's silence is
 * measured in these rounds instead of elapsed time, so that peers do not appear dead after this
 * node was paused.
 */
import type { Socket } from 'node:net'
import type { Cluster, ClusterNode, ClusterPeer, AppContext } from '@settee/boot/internal'
import { isSetteeError, messageOf, type Timer } from '@settee/kit/internal'
import type { Checks } from '../core/fitness.ts'
import {
  readMessage,
  writeMessage,
  type IntroducedNode,
  type Status,
} from '../protocol/node-messages.ts'

export interface PeersOwner extends Pick<Cluster, 'self' | 'serve'> {
  connect(node: ClusterNode, channel: string, limitMs: number): Promise<Socket>
  status(): Omit<Status, 'heard' | 'forgotten' | 'isLeaving'>
  onStatus(node: ClusterNode, status: Status): void
  /**
   * Called when a node has closed its connection and does not accept a new connection, which
   * suggests that its process has died.
   */
  onClosed(node: ClusterNode): void
  onRound(): void
  notifyChange(): void
}

export class Peer implements ClusterPeer {
  readonly id: string
  readonly address: string
  isReachable = false
  isSilent = false
  /** Whether the peer has ever sent its status. */
  hasAnswered = false
  version = ''
  batch = 0
  listeners: ClusterPeer['listeners'] = []
  lag = 0
  /** When the peer last became reachable or unreachable, in ms since the Unix epoch. */
  since = 0
  /** Rounds since the peer last requested this node's status. */
  roundsSinceRequest = Infinity
  /**
   * Set after the peer has closed its connection: the peer has one round to respond on a new
   * connection.
   */
  reconnectGrace: Timer | undefined
  isForgotten = false
  /** Whether the peer itself announced that it is leaving. */
  hasLeft = false
  /** Why the peer cannot be reached, or the problem that it reports. */
  problem = ''
  /** Whether `problem` is that an attempt to connect has timed out. */
  hasTimedOut = false
  checks: Checks | undefined
  causes: Status['causes'] = []
  silentRounds = 0
  socket: Socket | undefined
  isPolling = false
  /** The number of consecutive failed connection attempts. */
  failureCount = 0
  /**
   * Whether the peer stopped gracefully or was replaced. Its entry is kept, because other nodes may
   * still report the peer.
   */
  isGone = false

  constructor({ id, address }: ClusterNode) {
    this.id = id
    this.address = address
  }

  get isPollingThisNode(): boolean {
    return this.roundsSinceRequest < roundsPerLease
  }

  /**
   * Removes the peer at an operator's request. Its entry is kept until the other nodes have learned
   * of the removal.
   */
  forget(): void {
    this.isGone = this.isForgotten = true
    this.silentRounds = 0
  }
}

export const roundsPerLease = 6
/**
 * How long the entry of a departed peer is kept. A lost peer stays listed until an operator removes
 * it, unless there are more than `maxKeptPeers` peers.
 */
const forgetAfterMs = 3_600_000
const maxKeptPeers = 16
const maxConnectLeases = 4

export class Peers {
  readonly #ctx: AppContext
  readonly #owner: PeersOwner
  readonly #leaseMs: number
  readonly #roundMs: number
  readonly #peers = new Map<string, Peer>()
  readonly #subscribers = new Set<Socket>()
  #timer: Timer | undefined
  #isLeaving = false

  constructor(ctx: AppContext, owner: PeersOwner, leaseMs: number) {
    this.#ctx = ctx
    this.#owner = owner
    this.#leaseMs = leaseMs
    this.#roundMs = leaseMs / roundsPerLease
  }

  get all(): readonly Peer[] {
    return [...this.#peers.values()].filter(({ isGone }) => !isGone)
  }

  start(): void {
    this.#owner.serve('status', (socket, from) => void this.#serveStatus(socket, from))
    this.#runRound()
  }

  stop(): void {
    this.#isLeaving = true
    this.#timer?.cancel()
    for (const { reconnectGrace } of this.#peers.values()) reconnectGrace?.cancel()
    this.announce()
  }

  /** Sends the status to all peers now, without waiting for their next round. */
  announce(): void {
    let status: Status | undefined
    for (const socket of this.#subscribers) {
      try {
        // A frozen peer reads nothing.
        if (!socket.writableNeedDrain) writeMessage(socket, (status ??= this.#buildStatus()))
      } catch {
        // As for a requested status. A module's failing check must not end the calling journal.
        socket.destroy()
      }
    }
  }

  addPeer(node: IntroducedNode): void {
    const peer = this.#peers.get(node.id) ?? new Peer(node)
    peer.version ||= node.version ?? ''
    if (this.#peers.has(node.id) || node.address === this.#owner.self.address) return
    peer.since = this.#ctx.clock.now()
    this.#peers.set(node.id, peer)
    void this.#pollPeer(peer)
  }

  readonly #runRound = (): void => {
    this.#timer = this.#ctx.clock.after(this.#roundMs, this.#runRound)
    this.#owner.onRound()
    for (const peer of this.#peers.values()) {
      const { socket } = peer
      peer.roundsSinceRequest++
      if (peer.isPollingThisNode && peer.silentRounds === 2 * roundsPerLease) {
        this.#ctx.log.warn(
          `a node runs, but cannot be reached at ${peer.address} (${peer.problem || 'it has not answered yet'}); check its --cluster.advertise and the firewall`,
        )
      }
      const isOld = ++peer.silentRounds * this.#roundMs > forgetAfterMs
      if (isOld && (peer.isGone || this.all.length > maxKeptPeers)) this.#peers.delete(peer.id)
      else if (socket === undefined) void this.#pollPeer(peer)
      else if (peer.silentRounds <= roundsPerLease) writeMessage(socket, 0)
      else {
        peer.socket = undefined
        peer.isSilent = true
        socket.destroy(new Error('it does not answer'))
      }
    }
  }

  async #pollPeer(peer: Peer): Promise<void> {
    if (peer.isPolling || peer.isGone) return
    peer.isPolling = true
    try {
      // The timeout grows with each failure, because on an overloaded machine a handshake may take
      // longer than a lease period.
      const leases = Math.min(++peer.failureCount, maxConnectLeases)
      const socket = await this.#owner.connect(peer, 'status', leases * this.#leaseMs)
      peer.failureCount = 0
      peer.socket = socket
      peer.silentRounds = 0
      for (;;) this.#onStatus(peer, await readMessage<Status>(socket))
    } catch (error) {
      const cause = (error as Error).cause ?? error
      peer.problem = messageOf(cause)
      peer.hasTimedOut = isSetteeError(cause, 'SETTEE_WIRE_TIMEOUT')
    }
    const { socket, isReachable } = peer
    socket?.destroy()
    Object.assign(peer, { socket: undefined, isPolling: false, isReachable: false })
    if (this.#isLeaving) return
    if (peer.reconnectGrace !== undefined) this.#endReconnectGrace(peer)
    if (!isReachable) return
    peer.since = this.#ctx.clock.now()
    if (peer.isGone) this.#ctx.log.info(`the node at ${peer.address} has stopped`)
    else this.#ctx.log.warn(`the node at ${peer.address} is lost: ${peer.problem}`)
    if (peer.isGone) this.#owner.onClosed(peer)
    else if (socket !== undefined) {
      // Reconnect before suspecting the peer. A firewall can also close connections, for example
      // those of a paused node, and that alone must not cause a takeover.
      peer.reconnectGrace = this.#ctx.clock.after(this.#roundMs, () =>
        this.#endReconnectGrace(peer),
      )
      void this.#pollPeer(peer)
    }
    this.#owner.notifyChange()
  }

  #endReconnectGrace(peer: Peer): void {
    peer.reconnectGrace?.cancel()
    peer.reconnectGrace = undefined
    if (!peer.isReachable) this.#owner.onClosed(peer)
  }

  #onStatus(peer: Peer, status: Status): void {
    const { version, batch, doors: listeners, heard: reachableNodes, isLeaving: isGone } = status
    const wasReachable = peer.isReachable
    peer.hasLeft = isGone
    Object.assign(peer, { version, batch, listeners, isGone, isReachable: true, silentRounds: 0 })
    Object.assign(peer, {
      lag: status.lag,
      problem: status.problem,
      hasAnswered: true,
      hasTimedOut: false,
      checks: status.checks,
      causes: status.causes,
      isSilent: false,
      isForgotten: false,
    })
    this.#endReconnectGrace(peer)
    for (const node of reachableNodes) this.addPeer(node)
    for (const knownPeer of this.#peers.values()) {
      knownPeer.isGone ||=
        !knownPeer.isReachable &&
        (knownPeer.address === peer.address || status.forgotten.includes(knownPeer.id))
    }
    this.#owner.onStatus(peer, status)
    if (wasReachable) return
    peer.since = this.#ctx.clock.now()
    this.#ctx.log.info(`the node at ${peer.address} is reachable, and runs Settee ${version}`)
    this.#owner.notifyChange()
  }

  async #serveStatus(socket: Socket, from: ClusterNode): Promise<void> {
    this.#subscribers.add(socket)
    try {
      for (; ; await readMessage(socket)) {
        this.addPeer(from)
        // A node that requests the status is alive, even if it was considered gone.
        const caller = this.#peers.get(from.id)
        if (caller !== undefined) caller.roundsSinceRequest = 0
        if (caller?.hasLeft === false) caller.isGone = caller.isForgotten = false
        writeMessage(socket, this.#buildStatus())
      }
    } catch {
      this.#subscribers.delete(socket.destroy())
      const caller = this.#peers.get(from.id)
      if (caller !== undefined) caller.roundsSinceRequest = Infinity
    }
  }

  #buildStatus(): Status {
    const reachableNodes = this.all
      .filter((one) => one.isReachable)
      .map(({ id, address, version }) => ({ id, address, version }))
    const forgotten = [...this.#peers.values()].flatMap((one) => (one.isForgotten ? one.id : []))
    return { ...this.#owner.status(), heard: reachableNodes, forgotten, isLeaving: this.#isLeaving }
  }
}
