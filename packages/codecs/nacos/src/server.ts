/** A Nacos-compatible server with two ports: HTTP, and gRPC at the HTTP port plus 1000. */
import { GrpcServer } from '@settee/grpc/internal/server'
import {
  isSetteeError,
  messageOf,
  numberOption,
  portRange,
  systemClock,
} from '@settee/kit/internal'
import type { Clock, Logger, Secret } from '@settee/kit/internal'
import { assertMayBind, HttpListener, isLoopback, type Admission } from '@settee/wire/internal'
import { parseTrustedNetworks } from '@settee/wire/internal/secure'
import { badOption, errorCodeOf, errorCodes } from './errors.ts'
import { createMethods } from './grpc-methods.ts'
import { serveHttp } from './http-handler.ts'
import { Login } from './login.ts'
import { grpcPortOffset } from './payload.ts'
import { createNamespaceRoutes } from './server-routes.ts'
import type { ServiceIdentities } from './service-login.ts'
import type { SharedState, NacosService } from './service.ts'

export { jsonAnswer, pageOf, resultAnswer } from './answers.ts'
export { serveConfigs } from './config-service.ts'
export type { ConfigStore } from './configs.ts'
export { errorCodes, refusal } from './errors.ts'
export { requirePassword, type NacosCaller } from './login.ts'
export { fieldsOf, textOf, type Fields } from './payload.ts'
export type { HttpAnswer, HttpCall, NacosService, RequestCall, Session } from './service.ts'

/** The options of {@link startNacosServer}. */
export interface NacosServerOptions {
  readonly services: readonly NacosService[]
  /**
   * Default 127.0.0.1. An address that other machines reach needs `allowRemote`, and a password or
   * `trustedNetworks`.
   */
  readonly host?: string
  /** The HTTP port; 0 selects any free pair of ports. Default 8848. */
  readonly port?: number
  readonly allowRemote?: boolean
  /** The admission control of the process. Default: none. */
  readonly admission?: Admission | undefined
  /** Default `nacos`. */
  readonly username?: string
  /** Without a password or `trustedNetworks`, every client is accepted. */
  readonly password?: Secret
  /** The private networks whose clients need no login, such as `10.1.0.0/16,127.0.0.1`. */
  readonly trustedNetworks?: string
  /** Lets services log in with their own token or certificate. Default: they cannot. */
  readonly identities?: ServiceIdentities
  readonly log: Pick<Logger, 'warn'>
  readonly clock?: Clock
}

/** A running server. */
export interface NacosServer {
  readonly http: { readonly port: number; readonly connectionCount: number }
  readonly grpc: NacosServer['http']
  stop(): Promise<void>
}

const name = 'nacos'
/** The limit for each of the two ports. */
const maxConnections = 10_000
/**
 * The limit in bytes, per port, for requests that are still being read and are therefore not yet
 * authenticated.
 */
const maxUnfinishedBytes = 64 * 2 ** 20
/** A client that hangs or is cut off is disconnected within twice this time, as in Nacos. */
const keepaliveMs = 10_000
const maxBindAttempts = 20
/** Clients retry refused requests without a pause, so each error code is logged once per period. */
const warnPeriodMs = 10_000
/**
 * This timeout is longer than the time for which clients keep an idle connection, so that the
 * server never closes a connection just as a client reuses it.
 */
const keepAliveTimeout = 65_000

/** Rejects with SETTEE_WIRE_LISTEN_FAILED or SETTEE_NACOS_BAD_OPTION, and leaves nothing open. */
export async function startNacosServer(options: NacosServerOptions): Promise<NacosServer> {
  const { host = '127.0.0.1', allowRemote = false, clock = systemClock, log } = options
  const requestedPort = numberOption(
    'port',
    options.port,
    8848,
    { ...portRange, max: 65_535 - grpcPortOffset },
    badOption,
  )
  const { admission } = options
  const shared = createSharedState({ ...options, admission }, clock)
  assertMayBind(name, host, allowRemote)
  if (shared.login.isOpen && !isLoopback(host)) {
    throw badOption(
      `on ${host} other machines could change every document; give nacos a password, or name the clients' private network in --nacos.trusted-networks`,
    )
  }
  const grpc = new GrpcServer({
    name: 'nacos-grpc',
    admission,
    methods: createMethods(shared),
    onError: log.warn,
    allowRemote,
    maxConnections,
    maxUnfinishedBytes,
    keepaliveMs,
    clock,
  })
  const http = new HttpListener({
    name,
    host,
    admission,
    maxConnections,
    serverOptions: { keepAliveTimeout },
    onRequest: (request, response) => void serveHttp(shared, request, response),
  })
  const closePorts = async (): Promise<void> => {
    await Promise.all([http.stop(), grpc.stop()])
  }
  const stop = (): Promise<void> => {
    for (const service of options.services) service.stop?.()
    return closePorts()
  }
  for (let attempt = 1; ; attempt++) {
    try {
      await http.start(requestedPort)
      const port = await grpc.start(http.port + grpcPortOffset, host)
      return { http: describePort(http.port, http), grpc: describePort(port, grpc), stop }
    } catch (error) {
      await closePorts()
      if (requestedPort !== 0 || attempt === maxBindAttempts) throw error
    }
  }
}

function describePort(port: number, server: HttpListener | GrpcServer): NacosServer['http'] {
  return {
    port,
    get connectionCount() {
      return server.connectionCount
    },
  }
}

function createSharedState(options: NacosServerOptions, clock: Clock): SharedState {
  const { services, username = 'nacos', password, log, admission, identities } = options
  const isInTrustedNetwork = parseTrustedNetworks(
    options.trustedNetworks ?? '',
    '--nacos.trusted-networks',
    badOption,
  )
  const nextWarningMs = new Map<number, number>([
    [errorCodes.noConfig, Infinity],
    [errorCodes.notFound, Infinity],
    [errorCodes.unregistered, Infinity],
  ])
  return {
    routes: Object.assign(createNamespaceRoutes(services), ...services.map((one) => one.routes)),
    requests: Object.fromEntries(services.flatMap(({ requests }) => Object.entries(requests))),
    abilities: Object.assign({ fuzzyWatch: false }, ...services.map((one) => one.abilities)),
    clock,
    login: new Login(username, password, clock, identities, isInTrustedNetwork),
    freeFormBytes: maxUnfinishedBytes,
    explain(error, ip) {
      const errorCode = errorCodeOf(error)
      // Only the HTTP port accepts the password, so failures count against that listener.
      if (errorCode === errorCodes.forbidden && !isSetteeError(error, 'SETTEE_ACCESS_DENIED'))
        admission?.countFailure(name, ip)
      if (clock.monotonic() >= (nextWarningMs.get(errorCode) ?? 0)) {
        nextWarningMs.set(errorCode, clock.monotonic() + warnPeriodMs)
        log.warn(`the Nacos client at ${ip} was refused: ${messageOf(error)}`)
      }
      return {
        errorCode,
        message: isSetteeError(error) ? error.message : 'the server has failed; see its log',
      }
    },
  }
}
