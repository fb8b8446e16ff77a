/** The RPC server: its options, its services, and the order in which it starts and stops. */
import { defaultMaxFrameBytes, frameLength } from '@settee/bolt/internal'
import {
  checkOptionNames,
  countRange,
  durationOrZeroRange,
  messageOf,
  numberOptions,
  openAccess,
  openGuard,
  portRange,
  processLogger,
  silentMeter,
  silentTracer,
  systemClock,
  type Access,
  type Clock,
  type Contract,
  type Guard,
  type HandlersOf as ServedBy,
  type Identity,
  type Logger,
  type Meter,
  type Methods,
  type OptionNames,
  type Service,
  type SetteeError,
  type Tracer,
} from '@settee/kit/internal'
import type { RegistryClient } from '@settee/registry/internal'
import { Connection, Listener, TimerWheel, type Admission } from '@settee/wire/internal'
import { BoltDispatcher } from '../bolt/dispatcher.ts'
import { badOption, messageRange, rpcError } from '../errors.ts'
import { checkFilters, FilterChain, type Filter, type FilterOf } from '../filters.ts'
import type { LocalLink } from '../local/local-link.ts'
import { defaultWeight } from '../routing/attributes.ts'
import { weightRange } from '../routing/options.ts'
import { checkTag } from '../routing/tag.ts'
import { CallRunner } from './call-runner.ts'
import { Protocols } from './protocols.ts'
import { Publisher } from './publisher.ts'
import { createServedMethods } from './served-methods.ts'
import { ServedService, ServedServices } from './served-services.ts'
import type { CallInfo } from './server-call.ts'

/** Where an {@link RpcServer} listens, how it announces itself, and its limits. */
export interface RpcServerOptions {
  /** Name of the application, shown in the registry. */
  readonly application: string
  /** The namespace, version and labels of the process, for the registry. */
  readonly identity?: Identity
  /** The registry in which the services are published. Without it, callers need the address. */
  readonly registry?: RegistryClient
  /** Default 127.0.0.1. */
  readonly host?: string
  /** Default 0: any free port. */
  readonly port?: number
  /** Must be true to listen where other machines can connect. Default false. */
  readonly allowRemote?: boolean
  /** The admission control of the process. Default: none. */
  readonly admission?: Admission | undefined
  /**
   * The address at which callers reach this server, as `host` or `host:port`, if it differs from
   * the listening address, as in a container with mapped ports or behind a proxy. Default: `host`.
   * A server that listens on all addresses uses the local address of its connection to the
   * registry.
   */
  readonly advertise?: string
  /** The share of the calls, relative to other providers; 0 takes no calls. Default 100. */
  readonly weight?: number
  /** The time in which callers raise a new provider to its full weight, in ms. Default 0: none. */
  readonly warmUpMs?: number
  /** The zone that callers compare with their `preferredZone`. Default: the zone of `identity`. */
  readonly zone?: string
  /** With a routing tag, the provider gets only the requests that have this tag. Default: none. */
  readonly tag?: string
  /** They surround the handlers of all contracts. Default: none. */
  readonly filters?: readonly Filter<'server'>[]
  /** The maximum number of concurrent calls; further calls are rejected as busy. Default 10,000. */
  readonly maxConcurrentCalls?: number
  /** The maximum size of a request, in bytes. Default 8 MiB. */
  readonly maxFrameBytes?: number
  /** How long `stop` waits for running calls, in ms; 0 disables the wait. Default 10,000. */
  readonly drainLimitMs?: number
  /**
   * Receives the errors that callers do not see in full: a handler's exception with its cause, a
   * result that cannot be sent, and requests that do not match the contract. Default: they are
   * written to `log`.
   */
  readonly onWarning?: (error: unknown) => void
  /** Default: the process logger. */
  readonly log?: Logger
  readonly clock?: Clock
  /** Records a span for each call. Default: none. */
  readonly tracer?: Tracer
  /** Records the duration, size and failures of each method. Default: none. */
  readonly meter?: Meter
  /**
   * Applies limits and circuit breakers. Each method is a resource such as `shop.Stock:1.0.deduct`.
   * Default: none.
   */
  readonly guard?: Guard
  /** Verifies callers' tokens and checks their rights. Default: anyone may call. */
  readonly access?: Access
}

/** The options of one served contract. */
export interface ServeOptions<ContractMethods extends Methods> {
  /** They surround the handlers of this contract, inside the filters of the server. */
  readonly filters?: readonly FilterOf<ContractMethods, 'server'>[]
}

/** The handlers of a contract; see {@link ServedBy}. */
export type HandlersOf<ContractMethods extends Methods> = ServedBy<ContractMethods, CallInfo>

/** Serves contracts over Bolt, Dubbo, Triple and gRPC on one port. */
export interface RpcServer extends Service {
  /** Adds a service; before or after `start`. Throws SETTEE_RPC_BAD_CONTRACT. */
  serve<ContractMethods extends Methods>(
    contract: Contract<ContractMethods>,
    handlers: HandlersOf<ContractMethods>,
    options?: ServeOptions<NoInfer<ContractMethods>>,
  ): void
  /** The `host:port` on which the server listens. */
  readonly address: string
}

const numberRules = {
  port: [0, portRange],
  maxConcurrentCalls: [10_000, countRange],
  maxFrameBytes: [defaultMaxFrameBytes, messageRange],
  drainLimitMs: [10_000, durationOrZeroRange],
  weight: [defaultWeight, weightRange],
  warmUpMs: [0, durationOrZeroRange],
} as const

const optionNames: OptionNames<RpcServerOptions> = {
  ...numberRules,
  application: true,
  identity: true,
  registry: true,
  host: true,
  allowRemote: true,
  admission: true,
  advertise: true,
  zone: true,
  tag: true,
  filters: true,
  onWarning: true,
  log: true,
  clock: true,
  tracer: true,
  meter: true,
  guard: true,
  access: true,
}

/**
 * Creates an RPC server, which serves contracts on one Bolt port and publishes them in the
 * registry.
 *
 * ```ts
 * const server = createRpcServer({ application: 'account', registry })
 * server.serve(accountContract, { debit: async ({ user, amount }) => … })
 * await server.start()
 * ```
 *
 * SOFARPC clients can call it over Bolt v1 and v2, with Hessian, protobuf or JSON. A handler
 * runs in the context of its request, with the caller's transaction, trace and deadline.
 *
 * By default it listens on 127.0.0.1, on any free port. `stop` unregisters the services and then
 * waits up to 10,000 ms for running calls. In an application, use `serve(contract, handlers)`.
 *
 * @throws SETTEE_RPC_BAD_OPTION, naming the option and its value.
 */
export function createRpcServer(options: RpcServerOptions): RpcServer {
  checkOptionNames('createRpcServer()', options, optionNames, badOption)
  return new LinkedRpcServer(options)
}

export class LinkedRpcServer implements RpcServer {
  readonly name = 'rpc'
  readonly #options: RpcServerOptions
  readonly #listener: Listener
  readonly #runner: CallRunner
  readonly #bolt: BoltDispatcher
  readonly #protocols: Protocols
  /** For the streams of the application itself, which continue while the port shuts down. */
  readonly #localProtocols: Protocols
  readonly #publisher: Publisher
  readonly #services = new ServedServices()
  readonly #drainLimitMs: number
  readonly #log: Logger
  readonly #link: LocalLink | undefined
  readonly #maxFrameBytes: number
  #hasDrainTimedOut = false
  #isStarted = false
  #lastChange: Promise<void> = Promise.resolve()

  /** @param link gets the services too. It stays open after `stop`, until `stopLocalCalls`. */
  constructor(options: RpcServerOptions, link?: LocalLink) {
    const { application, clock = systemClock, tracer = silentTracer } = options
    const { access = openAccess } = options
    const { port, maxFrameBytes, ...limits } = numberOptions('', options, numberRules, badOption)
    checkFilters(options.filters)
    this.#options = options
    this.#link = link
    this.#maxFrameBytes = maxFrameBytes
    this.#drainLimitMs = limits.drainLimitMs
    this.#log = options.log ?? processLogger.component('rpc')
    this.#runner = new CallRunner({
      application,
      maxConcurrentCalls: limits.maxConcurrentCalls,
      clock,
      tracer,
      access,
      log: this.#log,
      report: this.#report,
    })
    const protocolOptions = {
      application,
      services: this.#services,
      runner: this.#runner,
      access,
      clock,
      wheel: new TimerWheel({ clock }),
      maxFrameBytes,
      log: this.#log,
    }
    this.#bolt = new BoltDispatcher(protocolOptions)
    this.#protocols = new Protocols(protocolOptions)
    this.#localProtocols = new Protocols({ ...protocolOptions, isLocal: true })
    this.#listener = new Listener({
      name: 'rpc',
      port,
      host: options.host ?? '127.0.0.1',
      allowRemote: options.allowRemote ?? false,
      admission: options.admission,
      maxFrameBytes,
      frameLength,
      accept: (connection) => this.#bolt.accept(connection),
      route: (socket, serveBolt) => this.#protocols.route(socket, serveBolt),
    })
    this.#publisher = new Publisher({
      ...options,
      ...limits,
      tag: checkTag(options.tag ?? ''),
      listener: this.#listener,
      services: this.#services,
      clock,
      report: this.#report,
    })
  }

  get address(): string {
    return this.#listener.address
  }

  serve<ContractMethods extends Methods>(
    contract: Contract<ContractMethods>,
    handlers: HandlersOf<ContractMethods>,
    serveOptions: ServeOptions<ContractMethods> = {},
  ): void {
    checkOptionNames('serve()', serveOptions, { filters: true }, badOption)
    const { serviceName } = contract
    if (this.#services.get(serviceName) !== undefined) {
      throw rpcError('SETTEE_RPC_BAD_CONTRACT', `"${serviceName}" is already served`)
    }
    const {
      application,
      guard = openGuard,
      access = openAccess,
      meter = silentMeter,
      clock = systemClock,
    } = this.#options
    const servedMethods = createServedMethods(contract, handlers, {
      application,
      guard,
      access,
      meter,
      clock,
      report: this.#report,
      filters: new FilterChain(serviceName, this.#options.filters, serveOptions.filters),
    })
    const service = new ServedService(contract, servedMethods)
    this.#services.add(service)
    this.#link?.add(serviceName, servedMethods.keys(), this.#options.tag ?? '')
    if (this.#isStarted) this.#publisher.publish(service)
  }

  async start(): Promise<void> {
    return this.#serialize(async () => {
      if (this.#isStarted) return
      await this.#listener.start()
      this.#isStarted = true
      this.#link?.open(
        (socket, all) => {
          const accept = (connection: Connection) =>
            this.#bolt.accept(connection, { readIdleMs: 0 })
          const options = { maxFrameBytes: this.#maxFrameBytes, isAccepted: true, all }
          return new Connection(socket, frameLength, accept, options)
        },
        {
          accept: (socket) => this.#localProtocols.route(socket, () => socket.destroy()),
          close: () => void this.#localProtocols.stop(),
        },
      )
      for (const service of this.#services) this.#publisher.publish(service)
    })
  }

  async stop(): Promise<void> {
    return this.#serialize(() => this.#stop())
  }

  /**
   * Waits for the local calls that other modules have made while they closed, such as oneway calls,
   * and then closes the link. It does not wait again for calls that `stop` has given up on.
   */
  async stopLocalCalls(): Promise<void> {
    const { clock = systemClock } = this.#options
    const endMs = clock.monotonic() + (this.#hasDrainTimedOut ? 0 : this.#drainLimitMs)
    while (this.#link?.isInUse === true) {
      const hasDelivered = await this.#link.waitForDelivery()
      const remainingMs = endMs - clock.monotonic()
      if (remainingMs <= 0 || (this.#runner.isIdle && !hasDelivered)) break
      await this.#runner.drain(remainingMs)
    }
    this.#link?.close()
  }

  /** Serialises starts and stops, because a stop may be requested during the start. */
  #serialize(change: () => Promise<void>): Promise<void> {
    const result = this.#lastChange.then(change)
    this.#lastChange = result.catch(() => {})
    return result
  }

  async #stop(): Promise<void> {
    if (!this.#isStarted) return
    this.#isStarted = false
    // Unregister first, so that callers choose other providers while the last calls finish.
    await Promise.all([
      this.#publisher.withdrawAll(),
      this.#protocols.announceShutdown(),
      this.#bolt.announceShutdown(this.#drainLimitMs),
    ])
    // Without a registry nothing tells SOFARPC's callers to leave, so waiting for that would not help.
    const waitLimitMs = this.#options.registry === undefined ? 0 : this.#drainLimitMs / 2
    const waitedMs = await this.#bolt.waitForCallers(waitLimitMs)
    this.#hasDrainTimedOut = !(await this.#runner.drain(Math.max(0, this.#drainLimitMs - waitedMs)))
    await Promise.all([this.#listener.stop(), this.#protocols.stop()])
  }

  readonly #report = (error: SetteeError): void => {
    const { onWarning } = this.#options
    if (onWarning === undefined) {
      // A handler's exception is a bug in this process; the other errors are mostly caused by
      // callers.
      const isDefect = error.code === 'SETTEE_RPC_HANDLER_FAILED'
      return isDefect ? this.#log.error(error) : this.#log.warn(error)
    }
    try {
      onWarning(error)
    } catch (failure) {
      // A failure of the callback must not affect the call or its connection.
      this.#log.warn(`onWarning failed: ${messageOf(failure)}`)
    }
  }
}
