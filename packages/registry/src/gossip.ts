/**
 * The connections between the registries of a cluster. Whoever has none to a peer calls it, and both
 * sides then say the same things, in lines of JSON:
 *
 *     {digest}                    at first, and with each tick
 *     {claim}… {difference}       what the other lacks of one ledger, as soon as there is something
 *     {keptList}…                 in the first news only
 *     {end}                       all since the last end takes effect together
 *
 * Lines of other kinds are passed over, for newer versions. Neither leader nor database is asked.
 */
import type { Socket } from 'node:net'
import { createInterface } from 'node:readline'
import type { Cluster, ClusterNode } from '@settee/boot'
import { messageOf, type Clock, type Logger } from '@settee/kit'
import { tickMs, type Claim, type Difference, type Digest } from './core/ledgers.ts'
import type { KeptList, Presence } from './core/presence.ts'
import type { Datum } from './core/registry.ts'
import { createPushPacer, type PushPacer } from './push-pacer.ts'

export interface GossipOptions {
  readonly cluster: Pick<Cluster, 'self' | 'peers' | 'leader' | 'onChange' | 'serve' | 'connect'>
  readonly presence: Presence
  readonly clock: Clock
  readonly log: Logger
  readonly onChanged: (changed: readonly Datum[]) => void
  /** Told once, when {@link Gossip.isInformed} has become true. */
  readonly onInformed: () => void
}

interface Line {
  readonly digest?: readonly [string, number][]
  readonly claim?: Claim
  readonly difference?: Omit<Difference, 'claims'>
  readonly keptList?: KeptList
  readonly end?: { readonly isInformed: boolean }
}

interface Link {
  readonly node: ClusterNode
  readonly socket: Socket
  readonly claims: Claim[]
  readonly differences: Difference[]
  readonly keptLists: KeptList[]
  /** What the other side has, or was sent. */
  digest?: Digest
  isTold?: true
  hasTold?: true
  silentMs: number
}

const channel = 'registry'
/** A connection that is silent for so long is made anew, in ms. */
const maxSilenceMs = 10_000
/** Least time between two news, in ms. */
const newsPauseMs = 10
/** A new node that no peer has informed after this goes by what it has, in ms. */
const maxUninformedMs = 30_000

export class Gossip {
  /** Whether this node has learnt, since its start, what the others have. */
  isInformed = false
  readonly #options: GossipOptions
  readonly #pacer: PushPacer
  readonly #links = new Set<Link>()
  readonly #called = new Set<string>()
  readonly #stopWatching: () => void
  #isStopped = false

  constructor(options: GossipOptions) {
    this.#options = options
    this.#pacer = createPushPacer(options.clock, newsPauseMs)
    options.cluster.serve(channel, (socket, from) => this.#open(socket, from))
    this.#stopWatching = options.cluster.onChange(() => this.#callPeers())
  }

  tick(): void {
    for (const link of this.#links) {
      link.silentMs += tickMs
      if (link.silentMs > maxSilenceMs) link.socket.destroy()
      else if (!link.socket.writableNeedDrain) this.#tellDigest(link)
    }
    this.#callPeers()
  }

  /** A ledger may have changed. */
  spread(): void {
    if (this.#links.size === 0) return
    this.#pacer.changed(channel, () => this.#links.forEach((link) => this.#tellNews(link)))
  }

  stop(): void {
    this.#isStopped = true
    this.#stopWatching()
    this.#pacer.stop()
    for (const link of this.#links) {
      this.#tellNews(link)
      link.socket.end()
    }
    this.#links.clear()
  }

  #callPeers(): void {
    const { cluster, log } = this.#options
    const linked = new Set([...this.#links].map(({ node }) => node.id))
    for (const peer of cluster.peers) {
      if (linked.has(peer.id) || this.#called.has(peer.id)) continue
      this.#called.add(peer.id)
      // The cluster says itself when a node is lost.
      void cluster
        .connect(peer, channel)
        .then((socket) => this.#open(socket, peer), log.debug)
        .finally(() => this.#called.delete(peer.id))
    }
    this.#noticeInformed(false)
  }

  get #isYoung(): boolean {
    return this.#options.presence.ledgers.ageMs < maxUninformedMs
  }

  #noticeInformed(isByInformedPeer: boolean): void {
    if (this.isInformed) return
    const { cluster, onInformed } = this.#options
    const told = new Set([...this.#links].filter((one) => one.hasTold).map(({ node }) => node.id))
    // Before it has seen the lease, a node knows of no peers.
    const isByAll = cluster.leader !== undefined && cluster.peers.every(({ id }) => told.has(id))
    this.isInformed = isByInformedPeer || isByAll || !this.#isYoung
    if (this.isInformed) onInformed()
  }

  #open(socket: Socket, node: ClusterNode): void {
    if (this.#isStopped || socket.destroyed) return void socket.destroy()
    const link: Link = { node, socket, claims: [], differences: [], keptLists: [], silentMs: 0 }
    this.#links.add(link)
    socket.on('close', () => this.#links.delete(link)).on('drain', () => this.spread())
    const lines = createInterface({ input: socket }).on('error', () => socket.destroy())
    lines.on('line', (text) => {
      // What comes with the end of a connection is half a line.
      if (this.#isStopped || !socket.readable) return
      try {
        this.#hear(link, JSON.parse(text) as Line)
      } catch (error) {
        this.#options.log.warn(`the node at ${node.address} is not understood: ${messageOf(error)}`)
        socket.destroy()
      }
    })
    this.#tellDigest(link)
  }

  #hear(link: Link, { digest, claim, difference, keptList, end }: Line): void {
    const { presence, clock, onChanged } = this.#options
    link.silentMs = 0
    if (digest) {
      link.digest = new Map(digest)
      this.#tellNews(link)
    } else if (claim) link.claims.push(claim)
    else if (keptList && this.#isYoung) link.keptLists.push(keptList)
    else if (difference) {
      const { node, sequence } = difference
      link.differences.push({ ...difference, claims: link.claims.splice(0) })
      link.digest?.set(node, Math.max(sequence, link.digest.get(node) ?? 0))
    } else if (end) {
      const taken = presence.stepTake(link.differences.splice(0), clock.now())
      onChanged([...taken, ...presence.stepAdopt(link.keptLists.splice(0), clock.now())])
      link.hasTold = true
      this.#noticeInformed(end.isInformed)
    }
  }

  #tellDigest({ socket }: Link): void {
    write(socket, { digest: [...this.#options.presence.ledgers.digest] })
  }

  /** Nothing piles up for a node that does not read: what it lacks is worked out when it does. */
  #tellNews(link: Link): void {
    const { socket, digest, isTold } = link
    const { presence } = this.#options
    if (digest === undefined || socket.writableNeedDrain) return
    const differences = presence.ledgers.differencesTo(digest)
    if (isTold && differences.length === 0) return
    link.isTold = true
    socket.cork()
    for (const { claims, ...difference } of differences) {
      for (const claim of claims) write(socket, { claim })
      write(socket, { difference })
    }
    if (!isTold) for (const keptList of presence.keptLists) write(socket, { keptList })
    write(socket, { end: { isInformed: this.isInformed } })
    socket.uncork()
  }
}

function write(socket: Socket, line: Line): void {
  // JSON leaves these two as they are, and readline takes them for ends of lines.
  const text = JSON.stringify(line).replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029')
  socket.write(`${text}\n`)
}
