/** What all connections and requests of one proxy share. */
import {
  openAccess,
  openGuard,
  processLogger,
  silentMeter,
  silentTracer,
} from '@settee/kit/internal'
import { systemClock, systemRandom } from '@settee/kit/internal'
import type { Access, Clock, Guard, Logger, Meter, Random, Tracer } from '@settee/kit/internal'
import { TimerWheel } from '@settee/wire/internal'
import { defaultLimits, type Limits, type MeshConfig } from '../config/model.ts'
import type { Dial } from '../net/dialled.ts'
import type { Resolver } from '../upstream/resolver.ts'
import type { ClientConnection } from './client-connection.ts'
import type { InterceptorHooks } from './interceptor-hooks.ts'

export interface RuntimeOptions {
  /** Appears in each failure, so that a caller knows which sidecar has caused it. */
  readonly name: string
  /** Endpoints in this zone are preferred. */
  readonly zone?: string
  /** Needed for upstreams that come from a registry. */
  readonly resolver?: Resolver | undefined
  readonly guard?: Guard
  readonly access?: Access
  readonly clock?: Clock
  readonly random?: Random
  readonly log?: Logger
  readonly meter?: Meter
  readonly tracer?: Tracer
  /** What failures and spans call the proxy. Default `sidecar`. */
  readonly role?: string
  readonly interceptor?: InterceptorHooks
  readonly dial?: Dial | undefined
}

/** What the runtime needs of a `Downstream`. */
export interface OpenConnection {
  readonly source: ClientConnection
  destroy(): void
}

/** What the runtime needs of an `Endpoint`. */
export interface KnownEndpoint {
  readonly address: string
}

const minWarningIntervalMs = 10_000

/** Connections and endpoints only add and remove themselves. The proxy knows their whole types. */
export class Runtime<
  Connection extends OpenConnection = OpenConnection,
  Endpoint extends KnownEndpoint = KnownEndpoint,
> {
  readonly name: string
  readonly role: string
  readonly interceptor: InterceptorHooks | undefined
  readonly dial: Dial | undefined
  readonly zone: string
  readonly resolver: Resolver | undefined
  readonly guard: Guard
  readonly access: Access
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  readonly meter: Meter
  readonly tracer: Tracer
  readonly wheel: TimerWheel
  /** The client connections. Each adds and removes itself. */
  readonly connections: Set<Connection> = new Set()
  /** Includes retired endpoints for as long as they have connections. */
  readonly endpoints: Set<Endpoint> = new Set()
  /** All requests that have ended, for the health gate of a rollout. */
  readonly traffic: { callCount: number; errorCount: number; sumMs: number } = {
    callCount: 0,
    errorCount: 0,
    sumMs: 0,
  }
  limits: Limits = defaultLimits
  tracing: MeshConfig['tracing'] = 'sampled'
  /** The requests that have not ended, including those whose connection has moved. */
  pendingCount = 0
  /** The bytes that count towards `limits.maxHeldBytes`. */
  heldBytes = 0
  /** The Bolt and Dubbo responses that wait for clients who do not read. They have the same limit. */
  unsentBytes = 0
  /** Grows with each change of access rules, tokens or revocations. */
  accessVersion = 0
  /** Whether the proxy calls others on behalf of an application, with the proof of its token. */
  addsProofs?: boolean
  /** The lines of access logs that were lost. */
  droppedLogLines?: number
  /** Set once a listener has had an access log. Resolves when no line waits any more. */
  finishLogs?: () => Promise<void>
  /** Whether the process is stopping or has been replaced. */
  isDraining = false
  readonly #warnedAtMs = new Map<string, number>()

  constructor(options: RuntimeOptions) {
    this.name = options.name
    this.role = options.role ?? 'sidecar'
    this.interceptor = options.interceptor
    this.dial = options.dial
    this.zone = options.zone ?? ''
    this.resolver = options.resolver
    this.guard = options.guard ?? openGuard
    this.access = options.access ?? openAccess
    this.clock = options.clock ?? systemClock
    this.random = options.random ?? systemRandom
    this.log = options.log ?? processLogger.component('mesh')
    this.meter = options.meter ?? silentMeter
    this.tracer = options.tracer ?? silentTracer
    this.wheel = new TimerWheel({
      clock: this.clock,
      onError: (error, entry) => {
        // All entries are requests. Only the close of its connection can tell the caller now.
        const { source } = entry as { source?: ClientConnection }
        this.connections
          .values()
          .find((one) => one.source === source)
          ?.destroy()
        this.reportBug(error)
      },
    })
  }

  /** A bug that one connection triggers closes that connection, and must not end the process. */
  reportBug(error: unknown): void {
    // tidy: an error of Settee's own code
    const text = error instanceof Error ? error.stack : String(error)
    this.warnRarely('bug', `a connection was closed after an internal error: ${text}`)
  }

  countRequest(durationMs: number, hasFailed: boolean): void {
    this.traffic.callCount++
    this.traffic.sumMs += durationMs
    if (hasFailed) this.traffic.errorCount++
  }

  /** Logs at most one message for each `topic` in ten seconds. Topics must not come from clients. */
  warnRarely(topic: string, message: string): void {
    const nowMs = this.clock.monotonic()
    if (nowMs - (this.#warnedAtMs.get(topic) ?? -Infinity) < minWarningIntervalMs) return
    this.#warnedAtMs.set(topic, nowMs)
    this.log.warn(message)
  }
}
