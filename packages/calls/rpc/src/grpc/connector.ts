/**
 * Opens the HTTP/2 connections to one provider. Only the newest takes new calls. An older one lasts
 * until its calls have ended, because GOAWAY lets them finish.
 */
import type { Socket } from 'node:net'
import { GrpcClient } from '@settee/grpc/internal'
import {
  backoffMs,
  longestTimerMs,
  runWithContext,
  type SetteeError,
  type Timer,
} from '@settee/kit/internal'
import { Admission, explainRefusal, formatAddress, wireError } from '@settee/wire/internal'
import type { TransportOptions } from '../client/transport.ts'
import { http2Options } from './limits.ts'

const connectLimitMs = 8000
const backoff = { minMs: 50, maxMs: 5000 }
/** The time between pings, in ms. Other gRPC servers disconnect a client that pings this often. */
const setteeKeepaliveMs = 30_000

export interface Http2Connection {
  readonly client: GrpcClient
  readonly scheme: 'http' | 'https'
}

export class Connector {
  /** The connection that takes new calls. */
  current: Http2Connection | undefined
  readonly #options: TransportOptions
  readonly #isOnDemand: boolean
  readonly #sockets = new Set<Socket>()
  #attempt: Promise<Http2Connection> | undefined
  #retryTimer: Timer | undefined
  #failureCount = 0
  #isClosed = false

  /** @param isOnDemand whether it connects only for a call, and leaves the provider's status alone. */
  constructor(options: TransportOptions, isOnDemand: boolean) {
    this.#options = options
    this.#isOnDemand = isOnDemand
    if (!isOnDemand) this.#connectInBackground()
  }

  /** Connects unless an attempt is running. Rejects with SETTEE_WIRE_CLOSED. */
  connect(): Promise<Http2Connection> {
    this.#retryTimer?.cancel()
    this.#retryTimer = undefined
    // The connection must not keep the context of the request that happens to open it.
    return (this.#attempt ??= runWithContext({}, () => this.#open()))
  }

  retryNow(): void {
    if (this.#retryTimer !== undefined) this.#connectInBackground()
  }

  close(): void {
    this.#isClosed = true
    this.current = undefined
    this.#retryTimer?.cancel()
    for (const socket of this.#sockets) socket.destroy()
  }

  #connectInBackground(): void {
    // `#onEnd` reports the failure.
    this.connect().catch(() => {})
  }

  async #open(): Promise<Http2Connection> {
    const { host, port, admission = new Admission(), clock, maxFrameBytes } = this.#options
    const address = formatAddress(host, port)
    const target = { host, port, ALPNProtocols: ['h2'] }
    const socket = admission.connect(target, 'providers')
    const isEncrypted = 'encrypted' in socket
    const opened = Promise.withResolvers<Http2Connection>()
    let explain = (reason: string): string => `${address}: ${reason}`
    let refusal: string | undefined
    socket.once('error', (error) => (refusal ??= explainRefusal(socket, error)))
    socket.once('end', () => (refusal ??= explainRefusal(socket)))
    const timer = clock.after(connectLimitMs, () =>
      socket.destroy(new Error(`no answer within ${connectLimitMs} ms`)),
    )
    this.#sockets.add(socket.once('close', () => this.#sockets.delete(socket)))
    socket.once(isEncrypted ? 'secureConnect' : 'connect', () => {
      explain = (reason) => this.#explainHandshake(address, reason)
    })
    // The scheme `http` makes the client use the socket as it is, which may be encrypted already.
    const client = new GrpcClient(`http://${address}`, {
      socket,
      clock,
      http2: http2Options,
      maxMessageBytes: maxFrameBytes,
      ...(this.#isOnDemand && {
        keepaliveMs: this.#options.isLocal ? longestTimerMs : setteeKeepaliveMs,
      }),
      onReady: () => {
        timer.cancel()
        explain = (reason) => `${address}: ${reason}`
        opened.resolve(this.#onReady({ client, scheme: isEncrypted ? 'https' : 'http' }))
      },
      onEnd: (reason) => {
        timer.cancel()
        const error = wireError(
          'SETTEE_WIRE_CLOSED',
          explain(reason) + (refusal ? `; ${refusal}` : ''),
        )
        opened.reject(error)
        this.#onEnd(error)
      },
    })
    return opened.promise
  }

  #explainHandshake(address: string, reason: string): string {
    const causes = this.#isOnDemand
      ? 'Streams need HTTP/2 on the port of the provider'
      : 'Check that it serves gRPC on this port, and that both sides have the same TLS settings'
    return `${address} accepted the connection, but did not answer in HTTP/2 (${reason}). ${causes}. It may also be shutting down`
  }

  #onReady(connection: Http2Connection): Http2Connection {
    this.current = connection
    this.#failureCount = 0
    if (this.#isOnDemand) return connection
    const { health, onChange } = this.#options
    health.onConnected()
    health.onFrame()
    onChange(undefined)
    return connection
  }

  #onEnd(error: SetteeError): void {
    this.current = this.#attempt = undefined
    if (this.#isOnDemand || this.#isClosed) return
    const { health, onChange, clock, random } = this.#options
    const delayMs = backoffMs(++this.#failureCount, backoff, random)
    this.#retryTimer = runWithContext({}, () =>
      clock.after(delayMs, () => this.#connectInBackground()),
    )
    health.onDisconnected()
    onChange(error)
  }
}
