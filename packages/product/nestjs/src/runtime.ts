/**
 * The Settee application inside one Nest application, and its place in Nest's lifecycle:
 *
 *     start ─► providers ─► init hooks ─► open ─► … ─► close ─► shutdown hooks ─► stop
 *
 * Nest calls each hook module by module, sorted by their distance from the root. Two modules of
 * Settee take the two ends of that order, so one is always called first and the other last. That
 * also holds in Nest 10, which does not reverse the order at shutdown.
 */
import type { Type } from '@nestjs/common'
import type { AbstractHttpAdapter, ApplicationConfig, ModulesContainer } from '@nestjs/core'
import type { AppContext, Module, RunningApp, StartOptions } from '@settee/boot/internal'
import { mountConsole, type ConsoleMount } from '@settee/http/internal/console'
import { createAdapter, type Adapter } from '@settee/http/internal/route'
import { checkOptionNames, type OptionNames } from '@settee/kit/internal'
import { createApp, type ApplicationOptions } from '@settee/server/internal/application'
import { Discovery, listInstances, listWrappers, type NestModule } from './discovery.ts'
import { badOption } from './errors.ts'
import { watchConstruction, watchInitHooks } from './failed-bootstrap.ts'
import type { Launcher } from './launcher.ts'
import { connectRoutes, prepareExpressRoutes, type HttpOptions } from './routes.ts'

/** The options of `SetteeModule.forRoot`. */
export interface SetteeModuleOptions extends ApplicationOptions {
  /** Further modules of Settee, such as `orchestrate(saga)`. */
  readonly modules?: readonly (Module | readonly Module[])[]
  /**
   * Flags such as `--rpc.port=12200`, or `process.argv.slice(2)`. Default none. Settee warns about its
   * flags on the command line that are not passed here, unless this is an empty list.
   */
  readonly argv?: readonly string[]
  /** The variables from which settings such as `SETTEE_URL` are read. Default `process.env`. */
  readonly env?: NonNullable<StartOptions['env']>
  /** `trustsCaller` for all routes, the actuator endpoints, the console, and the global `fetch`. */
  readonly http?: HttpOptions
}

const optionNames: OptionNames<SetteeModuleOptions> = {
  name: true,
  version: true,
  namespace: true,
  zone: true,
  labels: true,
  dataDir: true,
  embedded: true,
  embeddedSettings: true,
  stepDefaults: true,
  modules: true,
  argv: true,
  env: true,
  http: true,
}

/** The token of the {@link Runtime}. */
export const RUNTIME: symbol = Symbol('handlers from SetteeModule.forRoot()')

/** The lifecycle hooks of a Nest provider. */
type Hooks = Readonly<Record<string, () => Promise<void>>>

/** What {@link Runtime.start} needs from Nest. */
export interface NestHost {
  readonly modules: ModulesContainer
  /** The classes of the modules that Nest must initialise first and last. */
  readonly firstModule: Type
  readonly lastModule: Type
  readonly launcher: Launcher
}

export class Runtime {
  readonly discovery: Discovery
  readonly #running: RunningApp
  readonly #host: NestHost
  readonly #adapter: Adapter
  readonly #console: ConsoleMount | undefined
  readonly #http: HttpOptions
  /** Undefined unless this is an HTTP application. */
  #server: AbstractHttpAdapter | undefined
  #phase: 'constructing' | 'initializing' | 'open' = 'constructing'
  #shutdownHookCount = 0
  #stopped: Promise<void> | undefined

  static async start(options: SetteeModuleOptions, host: NestHost): Promise<Runtime> {
    if (typeof options?.name !== 'string' || options.name === '')
      throw badOption('SetteeModule needs the name of the application, as in { name: "order" }')
    checkOptionNames('SetteeModule.forRoot()', options, optionNames, badOption)
    const { modules = [], argv, env, http = {}, ...identity } = options
    const firstModule = findModule(host.modules, host.firstModule)
    // Global modules have the distance Number.MAX_VALUE.
    setHookRank(firstModule, Infinity)
    setHookRank(findModule(host.modules, host.lastModule), -1)
    const discovery = new Discovery(host.modules, firstModule, RUNTIME)
    const app = createApp(identity).use([...modules.flat(), ...discovery.createModules()])
    const sources = { ...(argv && { argv }), ...(env && { env }) }
    const running = await host.launcher.start(app, { ...sources, opensLater: true })
    try {
      return new Runtime(running, discovery, http, host)
    } catch (error) {
      await host.launcher.stop(running)
      throw error
    }
  }

  private constructor(
    running: RunningApp,
    discovery: Discovery,
    http: HttpOptions,
    host: NestHost,
  ) {
    this.#adapter = createAdapter('the option http', { ...http, context: running.context })
    this.#console = mountConsole(running.context, http.console)
    this.#http = http
    this.discovery = discovery
    this.#running = running
    this.#host = host
    watchConstruction(listWrappers(host.modules), () => {
      if (this.#phase === 'constructing') void this.#stop()
    })
  }

  get context(): AppContext {
    return this.#running.context
  }

  connectRoutes(server: AbstractHttpAdapter, config: ApplicationConfig): void {
    this.#server = server
    connectRoutes(this.#adapter, this.#http, server, config, this.#console)
  }

  /** Returns the hooks for the module that Nest initialises first. */
  createFirstHooks(): Hooks {
    return { onModuleInit: () => this.#stopOnFailure(() => this.#bind()), ...this.#shutdownHooks() }
  }

  /** Returns the hooks for the module that Nest initialises last. */
  createLastHooks(): Hooks {
    const onApplicationBootstrap = (): Promise<void> => this.#stopOnFailure(() => this.#open())
    return { onApplicationBootstrap, ...this.#shutdownHooks() }
  }

  #shutdownHooks(): Hooks {
    return {
      onModuleDestroy: () => this.#stopped ?? this.#host.launcher.close(this.#running),
      onApplicationShutdown: async () => {
        if (++this.#shutdownHookCount >= 2) await this.#stop()
      },
    }
  }

  async #bind(): Promise<void> {
    if (this.#server !== undefined) prepareExpressRoutes(this.#adapter, this.#server)
    // A test may initialise both its module and its application.
    if (this.#phase !== 'constructing') return
    this.#phase = 'initializing'
    this.discovery.bindInstances(this.context)
    watchInitHooks(listInstances(this.#host.modules), async () => {
      if (this.#phase === 'initializing') await this.#stop()
    })
  }

  async #open(): Promise<void> {
    if (this.#phase === 'open') return
    const unprovided = this.#host.launcher.isTest ? [] : this.discovery.listUnprovidedHandlers()
    for (const handler of unprovided) {
      this.context.log.warn(
        `${handler} does not run in "${this.context.identity.name}", because the class is not a provider; if it should run, add it to the providers of a module`,
      )
    }
    await this.#running.open()
    this.#phase = 'open'
  }

  async #stopOnFailure(step: () => Promise<void>): Promise<void> {
    try {
      await step()
    } catch (error) {
      await this.#stop()
      throw error
    }
  }

  #stop(): Promise<void> {
    return (this.#stopped ??= this.#host.launcher.stop(this.#running))
  }
}

/** A module with a higher rank is initialised earlier. */
function setHookRank(module: NestModule, rank: number): void {
  module.distance = rank
  // Nest 12.8 sorts by this first, and assigns it to global modules just before the first hook.
  Object.defineProperty(module, 'hooksPriority', { get: () => rank, set() {}, configurable: true })
}

function findModule(modules: ModulesContainer, type: Type): NestModule {
  const [module, twin] = [...modules.values()].filter(({ metatype }) => metatype === type)
  if (twin === undefined) return module!
  throw badOption(
    'SetteeModule is imported twice; it is global, so call forRoot() or forRootAsync() only in the root module',
  )
}
