/** `serve` and `client`: the RPC functions for an application made with `createApp`. */
import {
  applicationContext,
  checkContext,
  defineModule,
  isFromContext,
  type AppContext,
  type FromContext,
  type Module,
  type Shared,
} from '@settee/boot/internal'
import type { RpcRegistry } from '@settee/discovery/internal'
import { checkOptionNames, type Contract, type Methods } from '@settee/kit/internal'
import { createSharedRegistry, createSidecarRegistry } from './application-registry.ts'
import type { ClientOf, ClientOptions, RpcClient } from './client/client-types.ts'
import { createLinkedClient, type RpcClientOptions } from './client/rpc-client.ts'
import { badOption } from './errors.ts'
import { checkFilters, type Filter } from './filters.ts'
import { LocalLink } from './local/local-link.ts'
import {
  LinkedRpcServer,
  type HandlersOf,
  type RpcServer,
  type RpcServerOptions,
  type ServeOptions,
} from './server/rpc-server.ts'
import { readRpcConfig, registrySettings, rpcSettings, settings } from './settings.ts'

export { isDeclined, markDeclined } from './errors.ts'

/**
 * Serves a contract in an application. All contracts of the application share one port. The service
 * is registered after all modules have started, and unregistered before any module stops.
 *
 * ```ts
 * export const app = createApp({ name: 'order' }).use(
 *   serve(orderContract, fromContext((ctx) => {
 *     const stock = client(ctx, stockContract)
 *     return { place: ({ sku }) => stock.reserve({ sku }) }
 *   })),
 * )
 * ```
 *
 * @param handlers one function for each method, or `fromContext(…)` to create them with the
 *   application's context.
 */
export function serve<ContractMethods extends Methods>(
  contract: Contract<ContractMethods>,
  handlers: HandlersOf<ContractMethods> | FromContext<HandlersOf<ContractMethods>>,
  options?: ServeOptions<NoInfer<ContractMethods>>,
): Module {
  if (typeof handlers === 'function')
    throw badOption(
      'the handlers must be an object; wrap a function that creates them in fromContext()',
    )
  return defineModule({
    name: 'rpc',
    summary: rpcSettings.summary,
    settings,
    topLevelSettings: registrySettings,
    create(ctx) {
      const server = ctx.share(serverKey, () => createSharedServer(ctx))
      server.serve(
        contract,
        (isFromContext(handlers)
          ? handlers.create(applicationContext(ctx))
          : handlers) as HandlersOf<ContractMethods>,
        options,
      )
      return {}
    },
  })
}

/**
 * Returns the typed client of a contract, for code in an application. All clients of a process
 * share their connections, and find the providers in the application's registry. If the
 * application serves the contract itself, calls stay in the process and behave as remote calls do.
 *
 * ```ts
 * const account = client(ctx, accountContract)
 * await account.debit({ user: 'ada', amount: 5 }, { timeoutMs: 500 }) // default 3,000 ms
 * ```
 */
export function client<ContractMethods extends Methods>(
  ctx: AppContext,
  contract: Contract<ContractMethods>,
  options?: ClientOptions<NoInfer<ContractMethods>>,
): ClientOf<ContractMethods> {
  checkContext('client()', ctx)
  return ctx.share(clientKey, () => createSharedClient(ctx)).client(contract, options)
}

/** The argument of {@link rpcFilters}. */
export interface RpcFilters {
  /** They surround each call of a client from `client(ctx, …)`. */
  readonly client?: readonly Filter<'client'>[]
  /** They surround each handler of `serve`. */
  readonly server?: readonly Filter<'server'>[]
}

/**
 * Adds filters to all calls that an application makes or serves, wherever in the list of modules it
 * stands. Filters run in the order in which they are added.
 *
 * ```ts
 * createApp({ name: 'order' }).use(rpcFilters({ client: [addTenant], server: [requireTenant] }))
 * ```
 */
export function rpcFilters(filters: RpcFilters | FromContext<RpcFilters>): Module {
  return defineModule({
    name: 'rpc',
    summary: rpcSettings.summary,
    settings,
    topLevelSettings: registrySettings,
    create(ctx) {
      const added = isFromContext(filters) ? filters.create(applicationContext(ctx)) : filters
      checkOptionNames('rpcFilters()', added, { client: true, server: true }, badOption)
      filtersOf(ctx).client.push(...checkFilters(added.client))
      filtersOf(ctx).server.push(...checkFilters(added.server))
      return {}
    },
  })
}

const filtersKey = Symbol('rpc filters')
const serverKey = Symbol('rpc server')
const clientKey = Symbol('rpc client')
const linkKey = Symbol('rpc local link')
const localDrainKey = Symbol('rpc local drain')
const registryKey = Symbol('registry client')

function filtersOf(ctx: AppContext): { client: Filter<'client'>[]; server: Filter<'server'>[] } {
  return ctx.share(filtersKey, () => ({ value: { client: [], server: [] }, instance: {} }))
}

/** Returns the options of `createRpcServer` that the application's settings and services give. */
export function serverOptionsOf(ctx: AppContext): RpcServerOptions {
  const {
    advertise,
    prefersLocal: _prefersLocal,
    routing: _routing,
    sidecar: _sidecar,
    connectWaitMs: _wait,
    ...config
  } = readRpcConfig(ctx)
  const { identity, clock, tracer, meter, log, allowRemote } = ctx
  return {
    application: identity.name,
    identity,
    registry: registryOf(ctx),
    ...config,
    allowRemote,
    admission: ctx.admission,
    ...(advertise !== '' && { advertise }),
    filters: filtersOf(ctx).server,
    guard: ctx.guard,
    access: ctx.access,
    clock,
    tracer,
    meter,
    log: log.component('rpc'),
  }
}

function createSharedServer(ctx: AppContext): Shared<RpcServer> {
  const link = readRpcConfig(ctx).prefersLocal ? linkOf(ctx) : undefined
  const server = new LinkedRpcServer(serverOptionsOf(ctx), link)
  const instance = {
    open: () => server.start(),
    close() {
      // Other modules make local calls until they have closed. The value that was shared last stops
      // first, so those calls end before any module releases what their handlers need.
      const stop = (): Promise<void> => server.stopLocalCalls()
      if (link !== undefined) ctx.share(localDrainKey, () => ({ value: link, instance: { stop } }))
      return server.stop()
    },
    stop: async () => link?.close(),
    get listeners() {
      return [{ address: server.address, protocol: 'Bolt, Dubbo, gRPC', connectionCount: 0 }]
    },
  }
  return { value: server, instance }
}

/** Returns the options of `createRpcClient` that the application's settings and services give. */
export function clientOptionsOf(ctx: AppContext): RpcClientOptions {
  const { identity, clock, random, tracer, meter, log } = ctx
  const { routing, connectWaitMs, maxFrameBytes, sidecar } = readRpcConfig(ctx)
  return {
    application: identity.name,
    registry: sidecar === '' ? registryOf(ctx) : createSidecarRegistry(sidecar),
    ...routing,
    connectWaitMs,
    maxFrameBytes,
    filters: filtersOf(ctx).client,
    clock,
    random,
    admission: ctx.admission,
    tracer,
    guard: ctx.guard,
    access: ctx.access,
    meter,
    log: log.component('rpc'),
  }
}

function createSharedClient(ctx: AppContext): Shared<RpcClient> {
  const value = createLinkedClient(clientOptionsOf(ctx), linkOf(ctx))
  return { value, instance: { stop: async () => value.close() } }
}

function linkOf(ctx: AppContext): LocalLink {
  return ctx.share(linkKey, () => ({ value: new LocalLink(), instance: {} }))
}

function registryOf(ctx: AppContext): RpcRegistry {
  return ctx.share(registryKey, () => createSharedRegistry(ctx))
}
