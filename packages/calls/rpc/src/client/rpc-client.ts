/** Typed clients of contracts. */
import { defaultMaxFrameBytes } from '@settee/bolt/internal'
import {
  backoffOption,
  callWithContext,
  checkOptionNames,
  countRange,
  durationOrZeroRange,
  numberOptions,
  openAccess,
  openGuard,
  processLogger,
  silentMeter,
  silentTracer,
  systemClock,
  systemRandom,
  type Access,
  type BackoffOptions,
  type Clock,
  type Contract,
  type Guard,
  type Logger,
  type Meter,
  type OptionNames,
  type Random,
  type SetteeError,
  type Tracer,
} from '@settee/kit/internal'
import type { MetadataRequest, RpcRegistry } from '@settee/discovery/internal'
import type { Subscription } from '@settee/registry/internal'
import { TimerWheel, type Admission } from '@settee/wire/internal'
import { badOption, messageRange, rpcError } from '../errors.ts'
import { checkFilters, FilterChain, type Filter } from '../filters.ts'
import type { LocalLink } from '../local/local-link.ts'
import { rpcServiceOf } from '../registration.ts'
import {
  defaultRouting,
  readRouting,
  routingOptionNames,
  type RoutingOptions,
} from '../routing/options.ts'
import type { ClientOf, ClientOptions, RpcClient } from './client-types.ts'
import { Endpoints } from './endpoints.ts'
import { checkFixedAddress } from './fixed-address.ts'
import { MethodCaller, type MethodCallerOptions } from './method-caller.ts'
import { readMethodRoutings, type MethodRouting } from './method-routing.ts'
import { Service, type ProviderUrl } from './service.ts'
import { createStreamMethod } from './stream-method.ts'

/** The options that all contracts of an {@link RpcClient} share. */
export interface RpcClientOptions extends RoutingOptions {
  /** Name of the calling application, shown at the provider. */
  readonly application: string
  /** The registry in which providers are looked up. Without it, every client needs `addresses`. */
  readonly registry?: RpcRegistry | Pick<RpcRegistry, 'subscribe' | 'outage'>
  /** They surround the calls of all contracts. Default: none. */
  readonly filters?: readonly Filter<'client'>[]
  /** The maximum number of attempts for one call. Default 3. */
  readonly maxAttempts?: number
  /** The pause before a retry. Default 20 ms, growing to 1 s. */
  readonly backoff?: BackoffOptions
  /**
   * How long a call waits for a reachable provider, in ms. The call's deadline also limits the
   * wait, and 0 disables it. Default 1000.
   */
  readonly connectWaitMs?: number
  /** The maximum size of a request and of a result, in bytes. Default 8 MiB. */
  readonly maxFrameBytes?: number
  readonly clock?: Clock
  readonly random?: Random
  /** The admission control of the process, which provides TLS. Default: none. */
  readonly admission?: Admission
  /** Records a span for each call. Default: none. */
  readonly tracer?: Tracer
  /**
   * Applies limits and circuit breakers. Each method is a resource such as
   * `call:shop.Stock:1.0.deduct`. Default: none.
   */
  readonly guard?: Guard
  /** Proves the token of this process to providers. Default: only a certificate identifies it. */
  readonly access?: Pick<Access, 'proofFor'>
  /** Records the duration, size and failures of each method. Default: none. */
  readonly meter?: Meter
  /** Logs invalid addresses and providers that do not respond. Default: the process logger. */
  readonly log?: Logger
}

/**
 * Creates an RPC client, which makes typed clients from contracts.
 *
 * ```ts
 * const rpc = createRpcClient({ application: 'order', registry })
 * const account = rpc.client(accountContract)
 * await account.debit({ user: 'ada', amount: 5 }, { timeoutMs: 500 })
 * ```
 *
 * A call's deadline is the earlier of its own timeout (default 3,000 ms) and the deadline of the
 * request in which it is made. A call is retried only if its method is declared idempotent or it
 * was certainly not executed, with at most three attempts. In an application, use `client(ctx, contract)`.
 *
 * @throws SETTEE_RPC_BAD_OPTION, naming the option and its value.
 */
export function createRpcClient(options: RpcClientOptions): RpcClient {
  return createLinkedClient(options)
}

/** Creates a client that prefers the services of `localLink` to those of the registry. */
export function createLinkedClient(options: RpcClientOptions, localLink?: LocalLink): RpcClient {
  const { application, clock = systemClock, random = systemRandom, tracer = silentTracer } = options
  const { meter = silentMeter, guard = openGuard, access = openAccess } = options
  const ports = { clock, random, tracer, meter, guard, access }
  const { maxFrameBytes, ...limits } = readLimits(options)
  const defaults = readRouting(options, defaultRouting)
  const wheel = new TimerWheel({ clock })
  const { admission, log = processLogger.component('rpc') } = options
  const endpointOptions = { clock, random, wheel, maxFrameBytes, admission, log, link: localLink }
  const endpoints = new Endpoints(endpointOptions)
  const servicesByKey = new Map<string, { service: Service; subscription?: Subscription }>()
  let isClosed = false

  function serviceOf(
    contract: Contract,
    { addresses, prefersLocal }: Pick<ClientOptions, 'addresses' | 'prefersLocal'>,
  ): Service {
    const { serviceName } = contract
    const link = prefersLocal === false || addresses !== undefined ? undefined : localLink
    const key = JSON.stringify([serviceName, addresses, link !== undefined])
    const existingEntry = servicesByKey.get(key)
    if (existingEntry !== undefined) return existingEntry.service
    const findOutage = (): SetteeError | undefined =>
      addresses === undefined ? options.registry?.outage : undefined
    const service = new Service({
      serviceName,
      ports: { random, log, meter },
      endpoints,
      clock,
      findOutage,
      link,
    })
    if (addresses !== undefined) {
      const [invalidUrl] = service.update(addresses)
      if (invalidUrl !== undefined) throw invalidAddressError(serviceName, invalidUrl)
      servicesByKey.set(key, { service })
      return service
    }
    if (options.registry === undefined) throw noRegistryError(serviceName)
    const onChange = (urls: readonly string[], kept: ReadonlySet<string>): void => {
      const [invalidUrl] = service.update(urls, kept)
      if (invalidUrl !== undefined) log.warn(invalidAddressError(serviceName, invalidUrl))
    }
    const described = { ...rpcServiceOf(contract), fetchMetadata: metadataFetcherOf(options) }
    const subscription = options.registry.subscribe(described.dataId, onChange, described)
    servicesByKey.set(key, { service, subscription })
    return service
  }

  return {
    client(contract, clientOptions = {}) {
      checkOptionNames('client()', clientOptions, clientOptionNames, badOption)
      if (isClosed) throw rpcError('SETTEE_RPC_CLOSED', 'the client is closed; create another one')
      const routings = readMethodRoutings(contract, clientOptions, defaults)
      const filters = new FilterChain(contract.serviceName, options.filters, clientOptions.filters)
      for (const url of clientOptions.addresses ?? []) checkFixedAddress(url, contract, log)
      const service = serviceOf(contract, clientOptions)
      const shared = { application, contract, filters, ...ports, ...limits }
      return createMethods(service, routings, shared) as ClientOf<typeof contract.methods>
    },
    close() {
      isClosed = true
      endpoints.close()
      for (const { service, subscription } of servicesByKey.values()) {
        subscription?.close()
        service.close()
      }
      servicesByKey.clear()
    },
  }
}

/** Each call has its own client, so that no connection stays open and no filter sees the call. */
export function metadataFetcherOf({
  application,
  admission,
  clock = systemClock,
  log = processLogger.component('rpc'),
}: RpcClientOptions): (request: MetadataRequest, signal: AbortSignal) => Promise<unknown> {
  return async (request, signal) => {
    const { fetchMetadata, timeoutMs } = await import('../dubbo/metadata-service.ts')
    const own = {
      application,
      clock,
      log,
      connectWaitMs: timeoutMs,
      ...(admission && { admission }),
    }
    return callWithContext({}, () => fetchMetadata(createLinkedClient(own), request, signal))
  }
}

/** Creates the object that has a function for each method of the contract. */
function createMethods(
  service: Service,
  routings: ReadonlyMap<string, MethodRouting>,
  shared: Omit<
    MethodCallerOptions,
    'name' | 'method' | 'where' | 'providers' | 'routing' | 'retryBudget'
  >,
): object {
  const client = Object.create(null) as Record<string, unknown>
  for (const [name, method] of Object.entries(shared.contract.methods)) {
    const routing = routings.get(name)!
    const caller = new MethodCaller({
      ...shared,
      name,
      method,
      where: `${service.serviceName}.${name}`,
      providers: service.providersOf(name, routing.options),
      routing,
      retryBudget: service.retryBudget,
    })
    client[name] = method.streams === undefined ? caller.call : createStreamMethod(caller)
  }
  return client
}

const clientOptionNames: OptionNames<ClientOptions> = {
  ...routingOptionNames,
  addresses: true,
  prefersLocal: true,
  methods: true,
  filters: true,
}

type Limits = Required<Pick<RpcClientOptions, keyof typeof numberRules | 'backoff'>>

const numberRules = {
  maxAttempts: [3, countRange],
  connectWaitMs: [1000, durationOrZeroRange],
  maxFrameBytes: [defaultMaxFrameBytes, messageRange],
} as const

const optionNames: OptionNames<RpcClientOptions> = {
  ...numberRules,
  application: true,
  registry: true,
  ...routingOptionNames,
  filters: true,
  backoff: true,
  clock: true,
  random: true,
  admission: true,
  tracer: true,
  guard: true,
  access: true,
  meter: true,
  log: true,
}

function readLimits(options: RpcClientOptions): Limits {
  checkOptionNames('createRpcClient()', options, optionNames, badOption)
  checkFilters(options.filters)
  const defaultBackoff = { minMs: 20, maxMs: 1000 }
  const backoff = backoffOption('backoff', options.backoff, defaultBackoff, badOption)
  return { ...numberOptions('', options, numberRules, badOption), backoff }
}

function noRegistryError(serviceName: string): SetteeError {
  return rpcError(
    'SETTEE_RPC_BAD_CONTRACT',
    `"${serviceName}" has neither addresses nor a registry to find them; pass one of the two`,
  )
}

function invalidAddressError(serviceName: string, url: ProviderUrl): SetteeError {
  return rpcError(
    'SETTEE_RPC_BAD_CONTRACT',
    `${JSON.stringify(url)} is not a valid address for a provider of "${serviceName}"; the form is host:port`,
  )
}
