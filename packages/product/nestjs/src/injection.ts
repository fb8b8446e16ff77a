/** The tokens and decorators by which providers receive Settee's clients. */
import { Inject } from '@nestjs/common'
import {
  type Settings,
  applicationContext,
  resourceOf,
  settingsOf,
  type AppContext,
  type Module,
  type Resource,
  type SettingsModule,
} from '@settee/boot/internal'
import type { ConfigSchema, Contract } from '@settee/kit/internal'
import { producer } from '@settee/mq/internal'
import { client, type ClientOf } from '@settee/rpc/internal'
import { sagas } from '@settee/saga/internal'
import { jobs } from '@settee/scheduler/internal'
import { transactions } from '@settee/tx/internal/client'
import { workflows } from '@settee/workflow/internal'
import { checkDefinition, checkInjectionPlace, ownDeclarationsOf } from './declarations.ts'

/** The type of an injected client: `Client<typeof stockContract>`. */
export type Client<Of extends Contract> = ClientOf<Of['methods']>

/** The type of injected settings: `SettingsOf<typeof shopSettings>`. */
export type SettingsOf<Of extends SettingsModule<ConfigSchema>> = Settings<Of['settings']>

/** The type of an injected resource: `ResourceValue<typeof database>`. */
export type ResourceValue<Of extends Resource<unknown>> =
  Of extends Resource<infer Value> ? Value : never

/** A decorator for a constructor parameter or a property. */
export type InjectDecorator = ParameterDecorator & PropertyDecorator

/** How the value of a token is made. */
export interface Injection {
  readonly create: (ctx: AppContext) => unknown
  /** The module that the application must use if it injects the token. */
  readonly module: Module | undefined
}

const injectionsByToken = new Map<symbol, Injection>()
const tokensByDefinition = new WeakMap<object, symbol>()

/** All tokens that the process has defined so far. */
export const injections: ReadonlyMap<symbol, Injection> = injectionsByToken

function defineToken(name: string, create: Injection['create'], module?: Module): symbol {
  // Nest prints this description if it cannot resolve the token.
  const token = Symbol(`${name} from SetteeModule.forRoot()`)
  injectionsByToken.set(token, { create, module })
  return token
}

/** The token of the `AppContext`. */
export const SETTEE_CONTEXT: symbol = defineToken('context', applicationContext)
/** The token of the `Tx`, which `atDriver` and `@GlobalTransaction` use. */
export const SETTEE_TRANSACTIONS: symbol = defineToken('transactions', transactions)
/** The token of the `Producer`. */
export const SETTEE_PRODUCER: symbol = defineToken('producer', producer)
/** The token of `Jobs`. */
export const SETTEE_JOBS: symbol = defineToken('jobs', jobs)
/** The token of `Sagas`. */
export const SETTEE_SAGAS: symbol = defineToken('sagas', sagas)
/** The token of `Workflows`. */
export const SETTEE_WORKFLOWS: symbol = defineToken('workflows', workflows)

function tokenOf(
  definition: object,
  ...[name, create, module]: Parameters<typeof defineToken>
): symbol {
  const token = tokensByDefinition.get(definition) ?? defineToken(name, create, module)
  tokensByDefinition.set(definition, token)
  return token
}

/** Returns the token of a contract's client, for `inject` and `overrideProvider`. */
export function getClientToken(contract: Contract): symbol {
  checkDefinition('@InjectClient()', 'defineContract()', contract)
  return tokenOf(contract, `client of "${contract.serviceName}"`, (ctx) => client(ctx, contract))
}

/** Returns the token of the settings that `defineSettings` has defined. */
export function getSettingsToken(settings: SettingsModule<ConfigSchema>): symbol {
  checkDefinition('@InjectSettings()', 'defineSettings()', settings)
  const create = (ctx: AppContext): unknown => settingsOf(ctx, settings)
  return tokenOf(settings, `settings "${settings.name}"`, create, settings)
}

/** Returns the token of the value that `defineResource` has defined. */
export function getResourceToken(resource: Resource<unknown>): symbol {
  checkDefinition('@InjectResource()', 'defineResource()', resource)
  const create = (ctx: AppContext): unknown => resourceOf(ctx, resource)
  return tokenOf(resource, `resource "${resource.name}"`, create, resource)
}

function inject(decorator: string, token: symbol): InjectDecorator {
  return (target: object, key: string | symbol | undefined, index?: number) => {
    checkInjectionPlace(decorator, target, key, index)
    const prototype = typeof target === 'function' ? (target.prototype as object) : target
    ownDeclarationsOf(prototype).tokens.push(token)
    Inject(token)(target, key, index!)
  }
}

/** Injects the `AppContext`: the log, clock, metrics and tracer. */
export function InjectContext(): InjectDecorator {
  return inject('@InjectContext', SETTEE_CONTEXT)
}

/** Injects the `Tx`, the client for global transactions. */
export function InjectTransactions(): InjectDecorator {
  return inject('@InjectTransactions', SETTEE_TRANSACTIONS)
}

/** Injects the `Producer`, which sends to any topic. */
export function InjectProducer(): InjectDecorator {
  return inject('@InjectProducer', SETTEE_PRODUCER)
}

/** Injects `Jobs`, which enqueues jobs. */
export function InjectJobs(): InjectDecorator {
  return inject('@InjectJobs', SETTEE_JOBS)
}

/** Injects `Sagas`, which starts sagas and sends their events. */
export function InjectSagas(): InjectDecorator {
  return inject('@InjectSagas', SETTEE_SAGAS)
}

/** Injects `Workflows`, which starts workflows and sends their events. */
export function InjectWorkflows(): InjectDecorator {
  return inject('@InjectWorkflows', SETTEE_WORKFLOWS)
}

/**
 * Injects the client of a contract.
 *
 * ```ts
 * constructor(@InjectClient(stockContract) private readonly stock: Client<typeof stockContract>) {}
 * ```
 */
export function InjectClient(contract: Contract): InjectDecorator {
  return inject('@InjectClient', getClientToken(contract))
}

/** Injects settings, and adds them to the application. The object shows the current values. */
export function InjectSettings(settings: SettingsModule<ConfigSchema>): InjectDecorator {
  return inject('@InjectSettings', getSettingsToken(settings))
}

/** Injects the value of a resource. Its `start` has finished before Nest injects it. */
export function InjectResource(resource: Resource<unknown>): InjectDecorator {
  return inject('@InjectResource', getResourceToken(resource))
}

/** The properties that Nest reads on every provider. */
const probedKeys: ReadonlySet<string> = new Set([
  'then',
  'constructor',
  'onModuleInit',
  'onApplicationBootstrap',
  'onModuleDestroy',
  'beforeApplicationShutdown',
  'onApplicationShutdown',
])

/**
 * Returns an object that creates its value at first use. It stands for a token that no provider
 * injects: a shared library may define tokens for pools and clients that this application must not
 * open, while a middleware or `app.get()` may still ask for one later.
 */
export function createLazyValue(create: () => unknown): object {
  let value: object | undefined
  const get = (target: object, key: string | symbol): unknown => {
    if (typeof key === 'symbol' || probedKeys.has(key)) return Reflect.get(target, key)
    value ??= create() as object
    const member: unknown = Reflect.get(value, key)
    return typeof member === 'function' ? member.bind(value) : member
  }
  return new Proxy({}, { get })
}
