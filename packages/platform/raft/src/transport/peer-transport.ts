/**
 * Keeps one session with each member, on any network. A node dials a member only while it has no
 * session with it. If both dial at once, the connection from the lower id is kept.
 */
import {
  backoffMs,
  messageOf,
  runWithContext,
  type Caller,
  type Random,
  type SetteeError,
  type Timer,
} from '@settee/kit/internal'
import {
  TimerWheel,
  wireError,
  type Connection,
  type ConnectionHandler,
} from '@settee/wire/internal'
import type { MemberId, Message } from '../core/types.ts'
import { raftError } from '../errors.ts'
import { badFrame, isConnectionLoss } from './frames.ts'
import { acceptAndGreet, dialAndGreet, refused, sendHeartbeat } from './handshake.ts'
import type { Acceptor, Hello, Purpose } from './handshake.ts'
import { findRefusal } from './identity.ts'
import type { Channel, Network } from './network.ts'
import type { Settings } from './options.ts'
import { Session, type Done, type SessionHost } from './session.ts'
import type { Transport, TransportOwner } from './types.ts'
import type { IdentifyClient } from './service-identity.ts'

/** A member that this node dials. */
interface Target {
  readonly id: MemberId
  readonly address: string
  /** The running attempt, or the delay before the next one. */
  pending: Timer | undefined
  hasGreeted: boolean
  failureCount: number
}

/** The same refusal is reported again after this time, in ms. */
const reportIntervalMs = 60_000
/** The limit of different refusals per interval. */
const maxReports = 256
const minDialTimeoutMs = 2000
const minBackoffMs = 10

export class PeerTransport implements Transport {
  readonly #network: Network
  readonly #settings: Settings
  readonly #random: Random
  readonly #targets = new Map<MemberId, Target>()
  readonly #sessions = new Map<MemberId, Session>()
  readonly #dialled = new WeakSet<Session>()
  readonly #services = new Map<string, Parameters<Transport['serve']>[1]>()
  readonly #identifiers = new Map<string, IdentifyClient | undefined>()
  readonly #cancelAsks = new Set<() => void>()
  readonly #reportedMs = new Map<string, number>()
  #host: SessionHost | undefined
  #closing: Promise<void> | undefined

  constructor(network: Network, settings: Settings, random: Random) {
    this.#network = network
    this.#settings = settings
    this.#random = random
  }

  async start(owner: TransportOwner): Promise<number> {
    const settings = this.#settings
    const wheel = new TimerWheel({ clock: settings.clock })
    this.#host = { owner, settings, wheel, onEnd: (session, why) => this.#onEnd(session, why) }
    const acceptor: Acceptor = {
      check: (hello) => this.#check(hello),
      open: (channel, hello, caller) => this.#accept(channel, hello, caller),
      findIdentify: (service) => this.#identifiers.get(service),
      onRefused: (ip, error) => this.#report(ip, error),
      onWrongToken: (ip) => this.#network.countFailure?.(ip),
    }
    const port = await this.#network.listen(
      (channel) => acceptAndGreet(channel, settings, acceptor),
      (ip, error) => this.#report(ip, error),
    )
    for (const target of this.#targets.values()) this.#schedule(target, 0)
    return port
  }

  setPeers(peers: ReadonlyMap<MemberId, string>): void {
    for (const { id, address, pending } of this.#targets.values()) {
      if (peers.get(id) === address) continue
      pending?.cancel()
      this.#targets.delete(id)
    }
    for (const [id, address] of peers) {
      if (this.#targets.has(id)) continue
      const target = { id, address, pending: undefined, hasGreeted: false, failureCount: 0 }
      this.#targets.set(id, target)
      if (this.#host !== undefined) this.#schedule(target, 0)
    }
  }

  send(group: string, message: Message): void {
    this.#sessions.get(message.to)?.send(group, message)
  }

  request(to: MemberId, request: Uint8Array, timeoutMs: number, done: Done): void {
    const session = this.#sessions.get(to)
    // The flush of a request may handle received frames, which must not see the caller's context.
    const error = session
      ? runWithContext({}, () => session.request(request, timeoutMs, done))
      : unreachable(`there is no connection with "${to}"`)
    if (error !== undefined) this.#settings.clock.after(0, () => done(error))
  }

  ask(address: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const host = this.#host
    if (host === undefined || this.#closing !== undefined)
      return Promise.reject(unreachable('this node is not running'))
    const { clock } = this.#settings
    const deadlineMs = clock.monotonic() + timeoutMs
    return new Promise((resolve, reject) => {
      let session: Session | undefined
      const finish: Done = (response) => {
        this.#cancelAsks.delete(cancel)
        attempt.cancel()
        session?.channel.close()
        if (response instanceof Uint8Array) resolve(response)
        else reject(response)
      }
      const cancel = (): void => {
        const reason = unreachable('this node has stopped')
        if (session === undefined) finish(reason)
        else session.onClose(reason)
      }
      const attempt = dialAndGreet(this.#network.dial, this.#settings, {
        address,
        timeoutMs,
        getPurpose: () => ({ greeting: host.owner.greeting }),
        open(channel, hello) {
          session = new Session(channel, hello, false, host)
          const error = session.request(request, deadlineMs - clock.monotonic(), finish)
          if (error !== undefined) finish(error)
          return session
        },
        onFailure: finish,
      })
      this.#cancelAsks.add(cancel)
    })
  }

  serve(
    service: string,
    accept: (connection: Connection, caller?: Caller) => ConnectionHandler,
    identify?: IdentifyClient,
  ): void {
    this.#services.set(service, accept)
    this.#identifiers.set(service, identify)
  }

  close(): Promise<void> {
    if (this.#closing !== undefined) return this.#closing
    this.setPeers(new Map())
    this.#closing = this.#network.close()
    const reason = unreachable('this node has stopped')
    for (const session of this.#sessions.values()) session.onClose(reason)
    for (const cancel of this.#cancelAsks) cancel()
    return this.#closing
  }

  /** Replaces the running attempt with a later one, or with none if a session exists. */
  #schedule(target: Target, delayMs: number): void {
    target.pending?.cancel()
    target.hasGreeted = false
    const isIdle = this.#closing !== undefined || this.#sessions.has(target.id)
    target.pending = isIdle
      ? undefined
      : this.#settings.clock.after(delayMs, () => this.#dial(target))
  }

  #retry(target: Target): void {
    const maxMs = Math.max(minBackoffMs, this.#host!.owner.greeting.electionTimeoutMs / 2)
    const backoff = { minMs: minBackoffMs, maxMs }
    this.#schedule(target, backoffMs(++target.failureCount, backoff, this.#random))
  }

  #dial(target: Target): void {
    const { id, address } = target
    const { owner } = this.#host!
    if (id === owner.greeting.id) return
    if (owner.greeting.clusterId === '') return this.#schedule(target, minBackoffMs * 5)
    target.pending = dialAndGreet(this.#network.dial, this.#settings, {
      address,
      timeoutMs: Math.max(this.#settings.silenceMs, minDialTimeoutMs),
      getPurpose() {
        target.hasGreeted = true
        return { greeting: owner.greeting, expectedId: id }
      },
      open: (channel, hello) => {
        target.pending = undefined
        const session = new Session(channel, hello, true, this.#host!)
        this.#dialled.add(session)
        return this.#adopt(session)
      },
      onFailure: (error) => {
        this.#retry(target)
        this.#report(address, error)
      },
    })
  }

  #check({ greeting: caller, expectedId, service }: Hello): Purpose | SetteeError {
    const { greeting } = this.#host!.owner
    if (service !== undefined) {
      if (this.#services.has(service)) return {}
      return unreachable(`the node at ${greeting.address} does not offer "${service}"`)
    }
    if (caller === undefined) return refused('the greeting names neither a node nor a service')
    const refusal = findRefusal(caller, expectedId, greeting)
    if (refusal !== undefined) {
      // The owner may close the transport, so the refusal is sent first.
      this.#settings.clock.after(0, () => this.#report(caller.address, refusal))
      return refusal
    }
    if (expectedId === undefined || caller.id < greeting.id) return { greeting }
    const session = this.#sessions.get(caller.id)
    const hasDialled = session
      ? this.#dialled.has(session)
      : this.#targets.get(caller.id)?.hasGreeted
    if (hasDialled !== true) return { greeting }
    // If the caller has restarted, the heartbeat resets the old connection for its next attempt.
    if (session !== undefined) sendHeartbeat(session.channel)
    return unreachable(`"${greeting.id}" has dialled at the same time`)
  }

  #accept(channel: Channel, hello: Hello, caller: Caller | undefined): ConnectionHandler {
    if (hello.service !== undefined)
      return this.#services.get(hello.service)!(channel as Connection, caller)
    const session = new Session(channel, hello, hello.expectedId !== undefined, this.#host!)
    return session.isMember ? this.#adopt(session) : session
  }

  #adopt(session: Session): Session {
    const { id } = session.peer
    const former = this.#sessions.get(id)
    if (former !== undefined) {
      const reason = wireError('SETTEE_WIRE_CLOSED', `"${id}" has opened a new connection`)
      former.channel.destroy(reason)
      former.onClose(reason)
    }
    this.#sessions.set(id, session)
    const target = this.#targets.get(id)
    if (target !== undefined) this.#schedule(target, 0)
    try {
      if (this.#closing === undefined) this.#host!.owner.onPeerUp(session.peer)
    } catch (error) {
      // The session is not the channel's handler yet, so nothing else would end it.
      session.onClose(badFrame(`a new connection could not be handled: ${messageOf(error)}`))
      throw error
    }
    return session
  }

  #onEnd(session: Session, reason: SetteeError): void {
    const { id, address } = session.peer
    this.#report(address, reason)
    if (this.#sessions.get(id) !== session) return
    this.#sessions.delete(id)
    if (this.#closing !== undefined) return
    const target = this.#targets.get(id)
    if (target !== undefined) {
      // A connection that closes at once, as for an oversized message, does not reset the backoff.
      if (session.lastContactMs - session.openedMs > this.#settings.silenceMs)
        target.failureCount = 0
      this.#retry(target)
    }
    this.#host!.owner.onPeerDown(id, session.lastContactMs)
  }

  #report(address: string, error: SetteeError): void {
    if (this.#closing !== undefined || isConnectionLoss(error)) return
    const nowMs = this.#settings.clock.monotonic()
    for (const [key, reportedMs] of this.#reportedMs) {
      if (nowMs - reportedMs < reportIntervalMs) break
      this.#reportedMs.delete(key)
    }
    // Unauthenticated callers cause only SETTEE_RAFT_REFUSED, so they cannot hide other reports.
    const isOverLimit = this.#reportedMs.size >= maxReports && error.code === 'SETTEE_RAFT_REFUSED'
    const key = `${address} ${error.code}`
    if (isOverLimit || this.#reportedMs.has(key)) return
    this.#reportedMs.set(key, nowMs)
    this.#host!.owner.onRefused(address, error)
  }
}

function unreachable(message: string): SetteeError {
  return raftError('SETTEE_RAFT_UNREACHABLE', message)
}
