/** The Dubbo connections of a server, and their part in its shutdown. */
import type { Socket } from 'node:net'
import { DubboPeer, frameLength, RequestCache } from '@settee/dubbo/internal'
import { callersOfSocket, Connection, wireError } from '@settee/wire/internal'
import { CallRing } from '../server/call-ring.ts'
import { abortCalls } from '../server/server-call.ts'
import type { ProtocolOptions, ServerProtocol } from '../server/server-protocol.ts'
import { dispatch } from './dispatcher.ts'
import { frameLimitOf } from './protocol.ts'
import { DubboServerCall, type DubboCaller } from './server-call.ts'

/**
 * A Java caller may have chosen this provider just before it learns of the shutdown. So the server
 * waits until no request has arrived for this long, in ms.
 */
const quietMs = 250
/** The longest wait for callers that have no other provider or do not respond, in ms. */
const announceLimitMs = 3000

export function createDubboServer(options: ProtocolOptions): ServerProtocol {
  return new DubboServer(options)
}

class DubboServer implements ServerProtocol {
  readonly #options: ProtocolOptions
  readonly #peers = new Set<DubboPeer>()
  /** The callers that may not have read the announcement of the shutdown yet. */
  readonly #unaware = new Set<DubboPeer>()
  #isShuttingDown = false
  #hasNewRequest = false
  readonly #waiters = new Set<() => void>()

  constructor(options: ProtocolOptions) {
    this.#options = options
  }

  accept(socket: Socket): void {
    const limits = { maxFrameBytes: frameLimitOf(this.#options.maxFrameBytes), isAccepted: true }
    new Connection(socket, frameLength, (connection) => this.#open(connection), limits)
  }

  async announceShutdown(): Promise<void> {
    this.#isShuttingDown = true
    for (const peer of this.#peers) this.#announce(peer)
    for (
      let waitedMs = 0;
      waitedMs < announceLimitMs && this.#peers.size > 0;
      waitedMs += quietMs
    ) {
      this.#hasNewRequest = false
      await this.#waitUntilClosed(quietMs)
      if (this.#unaware.size === 0 && !this.#hasNewRequest) return
    }
  }

  async stop(): Promise<void> {
    const reason = wireError('SETTEE_WIRE_CLOSED', 'rpc is shutting down')
    for (const peer of this.#peers) peer.close(reason)
    if (this.#peers.size > 0) await this.#waitUntilClosed()
  }

  /** Resolves when the last connection has closed, or after `limitMs`. */
  async #waitUntilClosed(limitMs?: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = limitMs === undefined ? undefined : this.#options.clock.after(limitMs, resolve)
    this.#waiters.add(resolve)
    await promise
    this.#waiters.delete(resolve)
    timer?.cancel()
  }

  /** The response to the heartbeat shows that the caller has read the event before it. */
  #announce(peer: DubboPeer): void {
    this.#unaware.add(peer)
    peer.sendReadOnly()
    peer.sendHeartbeat()
  }

  #open(connection: Connection): DubboPeer {
    const options = this.#options
    const { clock, wheel, runner } = options
    const peer = new DubboPeer({
      connection,
      clock,
      wheel,
      onRequest: (frame, tooLarge) => {
        this.#hasNewRequest = true
        if (tooLarge === undefined) dispatch(frame, caller, options)
        else runner.refuseLarge(new DubboServerCall(frame, caller), tooLarge)
      },
      onHeartbeatResponse: () => this.#unaware.delete(peer),
      onClose: (cause) => {
        abortCalls(caller, cause)
        this.#unaware.delete(peer)
        this.#peers.delete(peer)
        if (this.#peers.size === 0) for (const resolve of this.#waiters) resolve()
      },
    })
    const caller: DubboCaller = {
      peer,
      running: new CallRing(),
      clock,
      callers: callersOfSocket(options.access, connection.socket),
      requestCache: new RequestCache(),
    }
    this.#peers.add(peer)
    if (this.#isShuttingDown) this.#announce(peer)
    return peer
  }
}
