/** The interface between a node and its network. A simulation replaces the TCP implementation. */
import type { Caller, SetteeError } from '@settee/kit/internal'
import type { Connection, ConnectionHandler } from '@settee/wire/internal'
import type { MemberId, Message } from '../core/types.ts'
import type { IdentifyClient } from './service-identity.ts'

/** What each side states when a connection opens. */
export interface Greeting {
  readonly cluster: string
  /** Empty while the node has not founded or joined the cluster. */
  readonly clusterId: string
  readonly id: MemberId
  readonly address: string
  readonly electionTimeoutMs: number
}

export interface TransportOwner {
  /** This node's greeting. It is read for each new connection. */
  readonly greeting: Greeting
  /** The entries of `message` own their bytes, so the log may keep them. */
  onMessage(group: string, message: Message): void
  /**
   * Answers a `request` or `ask`. `respond` may be called later; if it is called at once, the
   * response precedes all messages that are sent afterwards. `from.clusterId` equals this node's,
   * except for `ask`.
   */
  onRequest(
    from: Greeting,
    request: Uint8Array,
    respond: (response: Uint8Array | SetteeError) => void,
  ): void
  /** Called for each new connection with a member, after `onPeerDown` for the previous one. */
  onPeerUp(peer: Greeting): void
  /** Called when the connection has closed, which it does after `silenceMs` of silence. */
  onPeerDown(id: MemberId, lastContactMs: number): void
  /**
   * A connection was refused for its cluster, member id, token, TLS or version, or closed for an
   * oversized or invalid message. It is called on both sides, once a minute per address and code.
   * After SETTEE_RAFT_STATE_LOST, `details.actualId` is the node that was found instead of
   * `details.expectedId`. A member that has not yet learned of a replacement also causes it.
   */
  onRefused(address: string, error: SetteeError): void
}

/**
 * Keeps a connection with each peer, and sends one heartbeat on it for all groups. Messages to a
 * peer arrive in order. A message is lost only if both sides then get `onPeerDown` or `onPeerUp`.
 */
export interface Transport {
  /** Listens, and resolves with the bound port. */
  start(owner: TransportOwner): Promise<number>
  /** Sets the members to connect to, by id with their address. Other members may still connect. */
  setPeers(peers: ReadonlyMap<MemberId, string>): void
  /** Drops the message if there is no connection with `message.to`. */
  send(group: string, message: Message): void
  /**
   * Calls a connected member. `done` is called once, synchronously with the response's arrival, so
   * that it precedes later messages. SETTEE_RAFT_UNREACHABLE means that nothing was sent;
   * SETTEE_RAFT_OUTCOME_UNKNOWN means that the response is missing. A request above the member's
   * `maxMessageBytes` gets SETTEE_RAFT_TOO_LARGE. `done` is never called from within this call.
   */
  request(
    to: MemberId,
    request: Uint8Array,
    timeoutMs: number,
    done: (response: Uint8Array | SetteeError) => void,
  ): void
  /**
   * Sends one request to whichever node has this address, to found or join a cluster. The token and
   * the cluster's name must match; the ids need not.
   */
  ask(address: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array>
  /** Accepts the clients of a named service on the same port, after they have authenticated. */
  serve(
    service: string,
    accept: (connection: Connection, caller?: Caller) => ConnectionHandler,
    identify?: IdentifyClient,
  ): void
  close(): Promise<void>
}
