/**
 * The proxies of a RocketMQ cluster: selects the proxy for each broker, and retries failed calls.
 */
import { isIP } from 'node:net'
import { backoffMs, isSetteeError, messageOf, sleep } from '@settee/kit/internal'
import type { Logger, Random, Timer } from '@settee/kit/internal'
import { mqError } from '@settee/mq/internal/protocol'
import type { Decoded } from '@settee/protobuf/internal/schema'
import { formatAddress } from '@settee/wire/internal'
import {
  Connection,
  resourceOf,
  type ConnectionOptions,
  type Role,
  type Session,
} from './connection.ts'
import type { TopicRules } from './refusals.ts'
import type { endpoints } from '../grpc/protocol/messages.ts'

export interface ClusterOptions extends ConnectionOptions {
  readonly addresses: Decoded<typeof endpoints>['addresses']
  readonly hasTls: boolean
  readonly random: Random
  readonly log: Logger
}

/** The proxy origins of each broker, sorted by broker name. */
type Brokers = ReadonlyMap<string, readonly string[]>

export interface Route extends TopicRules {
  readonly readable: Brokers
  readonly writable: Brokers
}

const heartbeatMs = 10_000
const routeMaxAgeMs = 10_000
/** For this long after a failure, a proxy is used only if no other is available. */
const avoidFailedProxyMs = 30_000
const backoff = { minMs: 50, maxMs: 1000 }
export const producerRole: Role = { group: '', filters: new Map() }

export class Cluster {
  readonly options: ClusterOptions
  /** The newest connection to each origin. */
  readonly #connections = new Map<string, Connection>()
  readonly #retired = new Set<Connection>()
  readonly #failedMs = new Map<string, number>()
  readonly #routes = new Map<string, { route: Promise<Route>; queriedMs: number }>()
  #timer: Timer
  #roundRobinIndex = 0
  /** Whether a retry was logged since the last heartbeat. */
  #hasWarned = false
  #isClosed = false

  constructor(options: ClusterOptions) {
    this.options = options
    this.#timer = options.clock.after(heartbeatMs, this.#sendHeartbeats)
  }

  /** Returns a session with one of `origins`, round-robin. */
  sessionOf(origins: readonly string[], role: Role): Promise<Session> {
    if (this.#isClosed) throw mqError('SETTEE_MQ_CLOSED', 'the application has stopped')
    const nowMs = this.options.clock.monotonic()
    const healthyOrigins = origins.filter((one) => this.#isHealthy(one, nowMs))
    const origin =
      healthyOrigins.length > 0
        ? healthyOrigins[this.#roundRobinIndex++ % healthyOrigins.length]!
        : origins.toSorted(
            (one, other) => this.#failedMs.get(one)! - this.#failedMs.get(other)!,
          )[0]!
    if (!this.#connections.has(origin))
      this.#connections.set(origin, new Connection(origin, this.options))
    return this.#connections.get(origin)!.sessionOf(role)
  }

  /**
   * A cached route is refreshed in the background, and stays in use while RocketMQ is unreachable.
   */
  routeOf(topic: string): Promise<Route> {
    const queriedMs = this.options.clock.monotonic()
    const cachedEntry = this.#routes.get(topic)
    if (cachedEntry !== undefined && queriedMs - cachedEntry.queriedMs < routeMaxAgeMs)
      return cachedEntry.route
    const routeQuery = this.#queryRoute(topic)
    const entry = { route: cachedEntry?.route ?? routeQuery, queriedMs }
    this.#routes.set(topic, entry)
    void routeQuery.then(
      () => void (entry.route = routeQuery),
      async (error: unknown) => {
        const isStillUsable = await entry.route.then(
          () => isTransient(error),
          () => false,
        )
        if (!isStillUsable) this.#routes.delete(topic)
      },
    )
    return entry.route
  }

  /**
   * The retry loop of all calls. No attempt starts later than `timeoutMs` after `startMs` (default:
   * now).
   * @throws SETTEE_MQ_UNCONFIRMED if any attempt may have taken effect, whatever the last error
   *   was.
   */
  async persist<Result>(attempt: () => Promise<Result>, startMs?: number): Promise<Result> {
    const { clock, random, log, timeoutMs } = this.options
    const deadlineMs = (startMs ?? clock.monotonic()) + timeoutMs
    let mayHaveTakenEffect = false
    for (let failures = 1; ; failures++) {
      try {
        return await attempt()
      } catch (cause) {
        mayHaveTakenEffect ||= isSetteeError(cause, 'SETTEE_MQ_UNCONFIRMED')
        const pauseMs = backoffMs(failures, backoff, random)
        if (!isTransient(cause) || this.#isClosed || clock.monotonic() + pauseMs >= deadlineMs) {
          throw mayHaveTakenEffect
            ? mqError('SETTEE_MQ_UNCONFIRMED', messageOf(cause), { cause })
            : cause
        }
        if (!this.#hasWarned && (failures > 1 || mayHaveTakenEffect)) {
          this.#hasWarned = true
          log.warn(
            `retrying a call${mayHaveTakenEffect ? ', which may take effect twice' : ''}: ${messageOf(cause)}`,
          )
        }
        await sleep(pauseMs, clock)
      }
    }
  }

  /**
   * Notifies the proxies that this client is stopping. {@link close} ends the wait for their
   * responses.
   */
  async leave(): Promise<void> {
    await Promise.allSettled(this.#sessions().map((session) => session.leave()))
  }

  close(): void {
    this.#isClosed = true
    this.#timer.cancel()
    for (const connection of [...this.#connections.values(), ...this.#retired]) connection.close()
  }

  #isHealthy(origin: string, nowMs: number): boolean {
    const connection = this.#connections.get(origin)
    if (connection?.isRetired) {
      this.#connections.delete(origin)
      this.#retired.add(connection)
      this.#failedMs.set(origin, nowMs)
    }
    return !this.#failedMs.has(origin)
  }

  #sessions(): Session[] {
    return [...this.#connections.values()].flatMap((one) =>
      one.isRetired ? [] : [...one.sessions.values()],
    )
  }

  readonly #sendHeartbeats = (): void => {
    const { clock, log } = this.options
    this.#timer = clock.after(heartbeatMs, this.#sendHeartbeats)
    this.#hasWarned = false
    // A failed heartbeat retires its connection. Calls that this affects report the error
    // themselves.
    for (const session of this.#sessions()) session.beat().catch(log.debug)
    for (const connection of this.#retired)
      if (connection.isClosed) this.#retired.delete(connection)
    for (const [origin, failedMs] of this.#failedMs) {
      if (clock.monotonic() - failedMs >= avoidFailedProxyMs) this.#failedMs.delete(origin)
    }
  }

  async #queryRoute(name: string): Promise<Route> {
    const { addresses } = this.options
    const version = isIP(addresses[0]!.host)
    const scheme = version === 0 ? 'DOMAIN_NAME' : (`IPv${version}` as 'IPv4' | 'IPv6')
    const session = await this.sessionOf(this.#originsOf(addresses), producerRole)
    const { messageQueues } = await session.call('QueryRoute', {
      topic: resourceOf(this.options, name),
      endpoints: { scheme, addresses },
    })
    const leaders = messageQueues
      .filter(({ broker }) => broker.id === 0 && broker.endpoints.addresses.length > 0)
      .toSorted((one, other) => (one.broker.name < other.broker.name ? -1 : 1))
    const brokersWithPermission = (requiredPermission: 'READ' | 'WRITE'): Brokers =>
      new Map(
        leaders
          .filter(({ permission }) => permission.includes(requiredPermission))
          .map(({ broker }) => [broker.name, this.#originsOf(broker.endpoints.addresses)]),
      )
    const { publishing } = session.settings
    return {
      readable: brokersWithPermission('READ'),
      writable: brokersWithPermission('WRITE'),
      types: publishing?.validateMessageType ? messageQueues[0]?.acceptMessageTypes : undefined,
      maxBodyBytes: publishing?.maxBodySize || Infinity,
    }
  }

  /**
   * A proxy returns the hosts that the client asked about, but with the port on which the proxy
   * itself listens. That port is wrong behind a load balancer or a container port mapping, so for a
   * configured host the configured ports are used instead.
   */
  #originsOf(reportedAddresses: ClusterOptions['addresses']): string[] {
    const { addresses, hasTls } = this.options
    const resolvedAddresses = reportedAddresses.flatMap((one) => {
      const configuredAddresses = addresses.filter(({ host }) => host === one.host)
      return configuredAddresses.length > 0 ? configuredAddresses : [one]
    })
    return [
      ...new Set(
        resolvedAddresses.map(
          ({ host, port }) => `${hasTls ? 'https' : 'http'}://${formatAddress(host, port)}`,
        ),
      ),
    ]
  }
}

function isTransient(error: unknown): boolean {
  return isSetteeError(error) && error.retryable
}
