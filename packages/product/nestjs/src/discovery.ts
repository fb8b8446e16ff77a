/**
 * Finds the decorated classes of a Nest application. Settee must start before Nest constructs the
 * providers, so discovery has two steps: it reads the classes first, and binds the instances later.
 */
import type { ModulesContainer } from '@nestjs/core'
import {
  applicationContext,
  defineModule,
  type AppContext,
  type Module,
} from '@settee/boot/internal'
import { isSetteeError } from '@settee/kit/internal'
import { isObservable, lastValueFrom } from 'rxjs'
import {
  chainOf,
  declarationsOf,
  listHandlerClasses,
  nameOf,
  type CallMethod,
  type HandlerDeclaration,
  type MethodKey,
} from './declarations.ts'
import { badDecorator, badOption, nestError } from './errors.ts'
import { injections } from './injection.ts'
import { providerRequestsOf, type Token } from './saga-providers.ts'

export type NestModule = ModulesContainer extends Map<string, infer Value> ? Value : never
/** Nest's record of one provider or controller. */
export type Wrapper = NestModule['providers'] extends Map<unknown, infer Value> ? Value : never

type Instance = Record<MethodKey, (...args: unknown[]) => unknown>

/** A provider or controller that has handlers. */
interface HandlerProvider {
  readonly wrapper: Wrapper
  readonly moduleName: string
  readonly prototype: object
  readonly handlers: readonly HandlerDeclaration[]
}

/** Returns the providers, controllers and enhancers of all modules. */
export function listWrappers(modules: ModulesContainer): Wrapper[] {
  return [...modules.values()].flatMap(({ providers, controllers, injectables }) => [
    ...providers.values(),
    ...controllers.values(),
    ...injectables.values(),
  ])
}

/** Returns the singletons that Nest has constructed. Do not call it before the init hooks. */
export function listInstances(modules: ModulesContainer): object[] {
  const instances = listWrappers(modules)
    .filter(isSingleton)
    .map(({ instance }): unknown => instance)
  return [...new Set(instances)].filter((one) => typeof one === 'object' && one !== null)
}

/** Nest caches the result, and knows the dependencies only after it has constructed the providers. */
function isSingleton(wrapper: Wrapper): boolean {
  return !wrapper.isTransient && wrapper.isDependencyTreeStatic()
}

/** Returns the prototype of the provider's class. For a factory, only the token can name it. */
function prototypeOf(wrapper: Wrapper): object | undefined {
  if (wrapper.isAlias) return undefined
  if (!wrapper.metatype)
    return Reflect.getPrototypeOf(Object(wrapper.instance) as object) ?? undefined
  return prototypeOfClass(wrapper.inject ? wrapper.token : wrapper.metatype)
}

function prototypeOfClass(value: unknown): object | undefined {
  return typeof value === 'function' ? (value.prototype as object | undefined) : undefined
}

export class Discovery {
  /** The tokens of Settee that a provider injects, unless a test has overridden them. */
  readonly usedTokens: Set<symbol> = new Set()
  readonly #modules: ModulesContainer
  readonly #ownModule: NestModule
  readonly #runtimeToken: symbol
  readonly #providers: HandlerProvider[] = []
  readonly #resources = new Set<string>()

  /** @param runtimeToken what the providers of Settee's tokens inject. */
  constructor(modules: ModulesContainer, ownModule: NestModule, runtimeToken: symbol) {
    this.#modules = modules
    this.#ownModule = ownModule
    this.#runtimeToken = runtimeToken
    for (const wrapper of listWrappers(modules)) {
      const { tokens, resources } = declarationsOf(prototypeOf(wrapper))
      const injected = (wrapper.inject ?? []).map((one) =>
        typeof one === 'object' ? one.token : one,
      )
      for (const token of [...tokens, ...injected]) {
        if (typeof token === 'symbol' && this.#isOwnToken(token)) this.usedTokens.add(token)
      }
      for (const resource of resources) this.#resources.add(resource)
    }
    for (const { providers, controllers, metatype } of modules.values()) {
      for (const wrapper of providers.values()) this.#addProvider(wrapper, metatype.name, false)
      for (const wrapper of controllers.values()) this.#addProvider(wrapper, metatype.name, true)
    }
  }

  /** Whether Settee provides the token, and no test has overridden it. */
  #isOwnToken(token: symbol): boolean {
    const provider = this.#ownModule.providers.get(token)
    return injections.has(token) && provider?.inject?.[0] === this.#runtimeToken
  }

  #addProvider(wrapper: Wrapper, moduleName: string, isController: boolean): void {
    const prototype = prototypeOf(wrapper)
    if (prototype === undefined) return
    const { handlers } = declarationsOf(prototype)
    this.#checkTrust(prototype, isController)
    if (handlers.length === 0) return
    const twin = this.#providers.find((other) => other.prototype === prototype)
    if (twin !== undefined) {
      throw badDecorator(
        `${describe(prototype, handlers[0]!)} would run twice, because the class is a provider in "${twin.moduleName}" and again in "${moduleName}"; provide it once, and export it`,
      )
    }
    // In a controller, they have an effect on the routes.
    if (!isController) for (const handler of handlers) refuseEnhancers(prototype, handler)
    this.#providers.push({ wrapper, moduleName, prototype, handlers })
  }

  /** Refuses `@TrustsCaller` on a provider that Nest does not route requests to. */
  #checkTrust(prototype: object, isController: boolean): void {
    const { trustedKeys } = declarationsOf(prototype)
    if (isController || trustedKeys.length === 0) return
    // A controller may also be listed as a provider, or extend one.
    const hasRoutes = [...this.#modules.values()].some(({ controllers }) =>
      [...controllers.values()].some((one) => chainOf(prototypeOf(one)).includes(prototype)),
    )
    if (hasRoutes) return
    throw badDecorator(
      `@TrustsCaller on "${nameOf(prototype, trustedKeys[0])}" has no effect, because the class is not a controller; move it to the route that calls this class`,
    )
  }

  /** Returns the Settee modules for all that was found. */
  createModules(): Module[] {
    const used = [...this.usedTokens].map((token) => injections.get(token)!)
    const clients = defineModule({
      name: 'nestjs',
      summary: 'Creates what the providers of NestJS inject.',
      create: (ctx) => {
        providerRequestsOf(ctx).isInNest = true
        for (const { create } of used) create(applicationContext(ctx))
        // Rules can then name a resource before its first call.
        for (const resource of this.#resources) ctx.guard.around(resource, 'local', () => {})
        return {}
      },
    })
    const handlers = this.#providers.flatMap(createHandlerModules)
    return [...used.flatMap(({ module }) => module ?? []), clients, ...handlers]
  }

  /** Refuses an object whose handlers were not found before the start. */
  checkInstance(instance: object): void {
    const prototype = Reflect.getPrototypeOf(instance) ?? undefined
    const missed = declarationsOf(prototype).handlers.find(
      (handler) =>
        !this.#providers.some(
          (provider) =>
            provider.handlers.includes(handler) &&
            (provider.prototype === prototype || provider.wrapper.instance === instance),
        ),
    )
    if (missed === undefined) return
    throw badDecorator(
      `${describe(prototype!, missed)} would never run, because Settee could not find the class before it started; list the class in the providers of a module that is not loaded lazily, and if a factory creates it, use the class as the token`,
    )
  }

  /**
   * Checks the constructed providers, connects those that Nest has not constructed itself, and gives
   * the sagas of `ctx` their providers.
   */
  bindInstances(ctx?: AppContext): void {
    for (const provider of this.#providers) checkProvider(provider)
    for (const instance of listInstances(this.#modules)) {
      this.checkInstance(instance)
      for (const [key, token] of declarationsOf(Reflect.getPrototypeOf(instance) ?? undefined)
        .properties) {
        if (!(key in instance))
          Reflect.set(instance, key, this.#ownModule.providers.get(token)!.instance)
      }
    }
    if (ctx) providerRequestsOf(ctx).fill((token) => this.#findProvider(ctx, token))
  }

  /** Returns a provider for the steps of a saga. */
  #findProvider(ctx: AppContext, token: Token): unknown {
    // Nest has only a lazy value for a token that no provider injects. It would hide a missing
    // resource until a step runs.
    if (typeof token === 'symbol' && this.#isOwnToken(token) && !this.usedTokens.has(token))
      return injections.get(token)!.create(applicationContext(ctx))
    const subject = `"${typeof token === 'function' ? token.name : String(token)}" in fromProviders()`
    const wrappers = [...this.#modules.values()].flatMap(
      ({ providers }) => providers.get(token) ?? [],
    )
    if (wrappers.length === 0)
      throw badOption(
        `${subject} is not a provider; list it in the providers of a module that is not loaded lazily`,
      )
    if (!wrappers.every(isSingleton))
      throw badOption(
        `${subject} must be a singleton, but it is transient or request-scoped, or depends on a request-scoped provider`,
      )
    if (new Set(wrappers.map(({ instance }): unknown => instance)).size > 1)
      throw badOption(
        `${subject} has a different value in several modules; provide it once, and export it`,
      )
    return wrappers[0]!.instance
  }

  /** Describes the handlers of loaded classes that the application does not provide. */
  listUnprovidedHandlers(): string[] {
    const provided = new Set(
      listWrappers(this.#modules).flatMap((wrapper) => [
        ...chainOf(prototypeOf(wrapper)),
        ...chainOf(prototypeOfClass(wrapper.token)),
      ]),
    )
    return listHandlerClasses()
      .filter((prototype) => !provided.has(prototype))
      .map((prototype) => describe(prototype, declarationsOf(prototype).handlers[0]!))
  }
}

function describe(prototype: object, { decorator, key }: HandlerDeclaration): string {
  return `${decorator} on "${nameOf(prototype, key)}"`
}

function createHandlerModules({ wrapper, prototype, handlers }: HandlerProvider): Module[] {
  // The method is read at each call, so that later decorators and the spies of tests apply.
  const call: CallMethod = (key, ...args) => settle((wrapper.instance as Instance)[key]!(...args))
  return handlers.map((handler) => {
    try {
      return handler.createModule(call, nameOf(prototype))
    } catch (cause) {
      if (!isSetteeError(cause)) throw cause
      const message = `${describe(prototype, handler)}: ${cause.message}`
      throw nestError('SETTEE_NEST_BAD_DECORATOR', message, { cause })
    }
  })
}

/** Subscribes to an Observable as Nest does. A message would otherwise be acknowledged unhandled. */
function settle(result: unknown): unknown {
  if (isObservable(result)) return lastValueFrom(result, { defaultValue: undefined })
  // In Jest, the promises of a test are not instances of this realm's Promise.
  const isThenable = typeof (result as PromiseLike<unknown> | undefined)?.then === 'function'
  return isThenable ? Promise.resolve(result).then(settle) : result
}

function checkProvider({ wrapper, prototype, handlers }: HandlerProvider): void {
  for (const handler of handlers) {
    if (!isSingleton(wrapper)) {
      throw badDecorator(
        `${describe(prototype, handler)} needs a singleton, but the class is transient or request-scoped, or depends on a request-scoped provider; move the handler to a class in the default scope`,
      )
    }
    const instance = wrapper.instance as Partial<Instance> | undefined
    const missingKey = handler.methodKeys.find((key) => typeof instance?.[key] !== 'function')
    if (missingKey === undefined) continue
    throw badDecorator(
      `${describe(prototype, handler)} needs the method "${String(missingKey)}", but the provider does not have it`,
    )
  }
}

/** The decorators of Nest's request pipeline, by the keys of their metadata. */
const enhancers = {
  __guards__: '@UseGuards',
  __interceptors__: '@UseInterceptors',
  __pipes__: '@UsePipes',
  __exceptionFilters__: '@UseFilters',
}

/** Settee calls handlers directly, so a guard would look like protection without being any. */
function refuseEnhancers(prototype: object, handler: HandlerDeclaration): void {
  const methods = handler.methodKeys.map((key): unknown => Reflect.get(prototype, key))
  const targets = [prototype.constructor, ...methods].filter((one) => typeof one === 'function')
  for (const [key, decorator] of Object.entries(enhancers)) {
    if (!targets.some((target) => Reflect.hasMetadata(key, target))) continue
    throw badDecorator(
      `${decorator} has no effect beside ${describe(prototype, handler)}, because Settee calls the method directly; remove it, and do its work in the method`,
    )
  }
}
