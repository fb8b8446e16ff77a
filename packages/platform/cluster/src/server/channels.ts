/** The port between nodes. Each connection to it serves one named channel. */
import { randomUUID } from 'node:crypto'
import type { Socket } from 'node:net'
import type { Cluster, ClusterNode, AppContext } from '@settee/boot/internal'
import { findReleaseRefusal, messageOf, Secret } from '@settee/kit/internal'
import { parseAddress, wireError, type Origin } from '@settee/wire/internal'
import { clusterError } from '../errors.ts'
import { computeProof, readMessage, writeMessage, type Call } from '../protocol/node-messages.ts'
import type { ClusterSettings } from '../settings.ts'
import { Port } from './port.ts'

/** The timeout for a caller to authenticate, in ms. */
const handshakeTimeoutMs = 10_000
/**
 * The maximum number of unauthenticated connections. Beyond it, the oldest connection is closed, so
 * that idle connections cannot lock a node out.
 */
const maxUnauthenticated = 1024

export class Channels {
  readonly port: Port
  readonly served = new Map<string, (socket: Socket, from: ClusterNode) => void>()
  readonly #ctx: AppContext
  readonly #cluster: Cluster
  readonly #leaseMs: number
  readonly #unauthenticated = new Set<Socket>()
  /** The node that was last refused for its release, so that its retries are not logged. */
  #refusedId = ''

  constructor(ctx: AppContext, cluster: Cluster, { host, port, lease }: ClusterSettings) {
    this.#ctx = ctx
    this.#cluster = cluster
    this.#leaseMs = lease
    this.port = new Port(ctx, { name: 'cluster', host, port }, (socket) =>
      this.#awaitHandshake(socket, handshakeTimeoutMs, this.#accept(socket)),
    )
  }

  /**
   * @param onSocket receives the socket immediately, so that the caller can abort the attempt.
   * @param timeoutMs the timeout for connecting and authenticating. Default: one lease.
   */
  async connect(
    { id, address }: ClusterNode,
    target: { readonly channel: string; readonly client?: Origin },
    onSocket?: (socket: Socket) => void,
    timeoutMs: number = this.#leaseMs,
  ): Promise<Socket> {
    try {
      if (!this.port.isOpen) throw new Error('this node is stopping')
      const socket = this.port.keep(this.#ctx.admission.connect(parseAddress(address)!))
      onSocket?.(socket)
      const from = { ...this.#cluster.self, version: this.#ctx.identity.version }
      const call = { from, to: id, ...target, nonce: randomUUID() }
      await this.#awaitHandshake(socket, timeoutMs, this.#authenticate(socket, call))
      this.#ctx.admission.markAsNode(socket)
      return socket
    } catch (cause) {
      const message = `the node at ${address} cannot be asked for ${target.channel}: ${messageOf(cause)}`
      throw clusterError('SETTEE_CLUSTER_NODE_AWAY', message, { cause })
    }
  }

  async #authenticate(socket: Socket, call: Call): Promise<void> {
    const nonce = await readMessage<string>(socket)
    writeMessage(socket, [call, computeProof(this.#cluster.secret, socket, nonce, call)])
    const [refusal, proof] = await readMessage<[string, string]>(socket)
    this.#verifyProof(proof, socket, nonce, call, refusal)
    if (refusal !== '') throw new Error(refusal)
  }

  async #accept(socket: Socket): Promise<void> {
    const nonce = randomUUID()
    writeMessage(socket, nonce)
    const unauthenticated = this.#unauthenticated.add(socket)
    if (unauthenticated.size > maxUnauthenticated)
      unauthenticated.delete(unauthenticated.values().next().value!.destroy())
    const [call, proof] = await readMessage<[Call, string]>(socket).finally(() =>
      unauthenticated.delete(socket),
    )
    this.#verifyProof(proof, socket, nonce, call)
    const refusal = this.#findRefusalReason(call)
    writeMessage(socket, [
      refusal,
      computeProof(this.#cluster.secret, socket, nonce, call, refusal),
    ])
    if (refusal !== '') socket.destroySoon()
    else if (call.client === undefined) this.served.get(call.channel)!(socket, call.from)
    else this.#ctx.admission.enter(call.channel, socket, call.client)
  }

  #findRefusalReason({ from, to, channel, client }: Call): string {
    const { self, epoch } = this.#cluster
    // Every node since 0.4.0 states its release.
    const releaseRefusal = findReleaseRefusal(`the node ${from.address}`, from.version ?? '0.3.0')
    if (releaseRefusal !== undefined) {
      if (from.id !== this.#refusedId) this.#ctx.log.warn(releaseRefusal)
      this.#refusedId = from.id
      return releaseRefusal
    }
    if (to !== self.id) return 'another node has this address; see --cluster.advertise'
    if (client === undefined)
      return this.served.has(channel) ? '' : 'it does not serve this channel'
    const isStillProxying = this.#ctx.modules.some(
      ({ instance, leaderProxy }) =>
        leaderProxy && instance.leaderPorts?.some(({ name }) => name === channel),
    )
    if (epoch === 0 || isStillProxying) return 'it does not lead yet'
    return this.#ctx.admission.isOpen(channel) ? '' : 'it has no such port'
  }

  #verifyProof(proof: string, socket: Socket, ...exchangedMessages: readonly unknown[]): void {
    if (new Secret(computeProof(this.#cluster.secret, socket, ...exchangedMessages)).matches(proof))
      return
    throw new Error('it is not a node of this cluster')
  }

  async #awaitHandshake(
    socket: Socket,
    timeoutMs: number,
    handshake: Promise<void>,
  ): Promise<void> {
    const timer = this.#ctx.clock.after(timeoutMs, () =>
      socket.destroy(wireError('SETTEE_WIRE_TIMEOUT', `no answer within ${timeoutMs} ms`)),
    )
    try {
      await handshake
    } catch (error) {
      socket.destroy()
      throw error
    } finally {
      timer.cancel()
    }
  }
}
