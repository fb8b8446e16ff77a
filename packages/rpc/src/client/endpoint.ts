/**
 * One provider: its address and the connection to it. The connection is kept open, and reopened, as
 * long as a service uses the endpoint.
 */
import { BoltPeer, frameLength } from '@settee/bolt'
import { assert, type Clock, type Logger, type Random, type SetteeError } from '@settee/kit'
import {
  Dialer,
  parseAddress,
  wireError,
  type Connection,
  type TimerWheel,
  type Admission,
} from '@settee/wire'
import { localAddress, type LocalLink } from '../local/local-link.ts'
import { ProviderHealth } from './provider-health.ts'

export interface EndpointOptions {
  readonly clock: Clock
  readonly random: Random
  readonly admission?: Admission | undefined
  /** The way to the application's own server, whose address is `localAddress`. */
  readonly link?: LocalLink | undefined
  readonly wheel: TimerWheel
  readonly log: Logger
  /** The maximum size of a message in either direction. */
  readonly maxFrameBytes: number
}

/**
 * Called without an error when the connection opens or the provider's health changes. Called with
 * an error when a connection attempt fails or the connection is lost.
 */
export type EndpointListener = (error: SetteeError | undefined) => void

/** The longest wait for running calls when an endpoint is removed, in ms. */
const drainLimitMs = 10_000
const drainPollMs = 50

export class Endpoint {
  readonly address: string
  readonly host: string
  readonly port: number
  /** Whether the provider is a Settee server, which supports Settee's protocol extensions. */
  isSettee: boolean
  /** Whether the provider is the application's own server. */
  readonly isLocal: boolean
  /** One listener for each service that uses the endpoint. */
  readonly listeners: Set<EndpointListener> = new Set()
  readonly health: ProviderHealth
  readonly #dialer: Dialer
  readonly #clock: Clock
  #peer: BoltPeer | undefined

  constructor(address: string, isSettee: boolean, options: EndpointOptions) {
    const { clock, random, wheel, maxFrameBytes, log } = options
    this.address = address
    this.isSettee = isSettee
    this.isLocal = address === localAddress && options.link !== undefined
    this.#clock = clock
    const target = parseAddress(address)
    assert(target !== undefined, 'providers without an address were filtered out')
    this.host = target.host
    this.port = target.port
    const health = (this.health = new ProviderHealth({
      clock,
      sendHeartbeat: () => this.#peer?.sendHeartbeat(),
      hasPendingCalls: () => (this.#peer?.pendingCount ?? 0) > 0,
      onChange: () => this.#notifyListeners(undefined),
      onStatus(problem) {
        if (problem === undefined) log.info(`the provider at ${address} responds again`)
        else log.warn(`the provider at ${address} ${problem}; other providers are preferred`)
      },
    }))
    // The own process cannot freeze while its caller runs, and no other provider would replace it.
    if (this.isLocal) health.close()
    this.#dialer = new Dialer({
      ...target,
      admission: this.isLocal ? options.link : options.admission,
      kind: 'providers',
      clock,
      random,
      maxFrameBytes,
      frameLength,
      open: (connection: Connection) => {
        const peer = new BoltPeer({
          connection,
          clock,
          wheel,
          ...(this.isLocal && { heartbeatIdleMs: 0, readIdleMs: 0 }),
          onClose: () => {
            this.#peer = undefined
            health.onDisconnected()
          },
        })
        this.#peer = peer
        // The frame handler must be installed before any call is sent.
        queueMicrotask(() => {
          if (connection.isOpen) health.onConnected()
          this.#notifyListeners(undefined)
        })
        return {
          onFrame(reader) {
            health.onFrame()
            peer.onFrame(reader)
          },
          onWritable: () => peer.onWritable(),
          onClose: (reason) => peer.onClose(reason),
        }
      },
      onFailure: (error) => this.#notifyListeners(error),
    })
    this.#dialer.start()
  }

  /** The Bolt peer, while the connection is open. */
  get peer(): BoltPeer | undefined {
    return this.#peer?.connection.isOpen === true ? this.#peer : undefined
  }

  /** Whether the provider is connected and its connection is not congested. */
  get isReading(): boolean {
    const connection = this.#peer?.connection
    return connection !== undefined && connection.isOpen && !connection.isCongested
  }

  /**
   * Connects immediately instead of after the backoff, because the provider has just registered.
   */
  retryNow(): void {
    this.#dialer.retryNow()
  }

  /** Lets running calls finish, then closes the connection and calls `onClosed`. */
  retire(onClosed: () => void): void {
    const endMs = this.#clock.monotonic() + drainLimitMs
    const poll = (): void => {
      const isBusy = (this.#peer?.pendingCount ?? 0) > 0
      if (isBusy && this.#clock.monotonic() < endMs) {
        this.#clock.after(drainPollMs, poll)
      } else {
        this.close()
        onClosed()
      }
    }
    poll()
  }

  /** Closes the connection; calls that wait for a response fail immediately. */
  close(): void {
    this.health.close()
    this.#peer?.close(wireError('SETTEE_WIRE_CLOSED', 'the client has closed the connection'))
    this.#dialer.close()
  }

  #notifyListeners(error: SetteeError | undefined): void {
    for (const listener of this.listeners) listener(error)
  }
}
