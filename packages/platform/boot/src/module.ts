/**
 * The module contract. Settee's own services and the modules of an application both implement it.
 * The process calls the hooks of all modules in this order:
 *
 *     create ─► start ─► (readiness checks) ─► open ─► … ─► close ─► (all have closed) ─► stop
 *                                           announces      withdraws, drains
 */
import { checkOptionNames, durationRange, numberOption } from '@settee/kit/internal'
import type {
  ConvertLegacyLog,
  Journal,
  JournalCut,
  Replica,
  ReplicaOptions,
  StateMachine,
} from '@settee/journal/internal'
import type {
  Access,
  Caller,
  Clock,
  Config,
  ConfigSchema,
  Guard,
  Identity,
  Logger,
  LogWriter,
  Method,
  Meter,
  Methods,
  Contract,
  Random,
  Secret,
  SetteeError,
  Tracer,
} from '@settee/kit/internal'
import type { Admission } from '@settee/wire/internal'
import type { Change, ListenerInfo, Incident, Shown, TimelineEvent } from './api.ts'
import type { ChangeLog } from './changes.ts'
import type { LoadCli } from './cli/contract.ts'
import type { Cluster, LeaderPort, LeaderProxy, Membership } from './cluster.ts'
import type { ControlPlaneAddresses } from './control-plane-addresses.ts'
import { badOption } from './errors.ts'
import type { Login } from './login.ts'
import type { Lineage, ProcessSettings, Settings, SettingsHooks } from './settings.ts'
import type { ReadinessCheck } from './startup/readiness.ts'
import type { Startup } from './startup/startup.ts'

/** A unit that can be added to a process; created by {@link defineModule}. */
export interface Module {
  /**
   * The prefix of the module's settings, routes, commands and metrics, and the name of its journal
   * stream, such as `tx`.
   */
  readonly name: string
  /** One sentence that describes the module in the reference. */
  readonly summary: string
  readonly settings: ConfigSchema
  readonly api: Contract | undefined
  readonly isClientApi?: boolean
  readonly dependsOn?: readonly string[]
  readonly startTimeoutMs?: number
  readonly cli?: LoadCli
  readonly loadMembership?: (url: Secret) => Promise<CreateMembership>
  /**
   * Whether another process may use the same `--data`. The journal, which would lock the folder,
   * then stays in memory.
   * @internal
   */
  readonly sharesDataDir?: boolean
  /** Settings without the module's name as a prefix. They are in `ctx.settings.values`. */
  readonly topLevelSettings?: ConfigSchema
  readonly convertLegacyLog?: ConvertLegacyLog
  create(ctx: AppContext, settings: Config<ConfigSchema>): ModuleInstance
}

/** The argument of {@link defineModule}. */
export interface ModuleDefinition<Schema extends ConfigSchema, Offered extends Methods> {
  /** See {@link Module.name}. It must be unique in the process. */
  readonly name: string
  /** One sentence that describes the module in the reference. */
  readonly summary: string
  /**
   * The module's settings. Keys omit the module name: in `tx`, `port` is `--tx.port` and
   * `SETTEE_TX_PORT`.
   */
  readonly settings?: Schema
  /**
   * The module's admin API. Its HTTP routes, OpenAPI document, event streams, console types and
   * `settee NAME METHOD` commands are all derived from this contract.
   */
  readonly api?: Contract<Offered>
  /**
   * Whether applications call the API, and not operators. Its requests then need no `by`, may have
   * their fields in the query, are not in the change log, and start no trace. Each node of a cluster
   * serves them itself, and the methods get no commands. Default false.
   */
  readonly isClientApi?: boolean
  /**
   * The modules and resources, or their names, that must have started before this one. The module
   * then starts concurrently with others that have this option; `[]` is allowed. Default: it starts
   * alone, in the order of `use`.
   */
  readonly dependsOn?: readonly (string | Module)[]
  /** The time limit of `start`, and of `open`, in ms. Default: 60,000 with `dependsOn`, else none. */
  readonly startTimeoutMs?: number
  /** Loads the module's commands and their output formats: `() => import('./cli.ts')`. */
  readonly cli?: LoadCli<NoInfer<Offered>>
  /**
   * Loads the code that makes the process a cluster node. Only one module may have it. It is called
   * only if `--journal` is set, with that value.
   */
  readonly loadMembership?: (url: Secret) => Promise<CreateMembership>
  /** Settings without the module's name as a prefix. They are in `ctx.settings.values`. */
  readonly topLevelSettings?: ConfigSchema
  /**
   * Only for the transaction coordinator: migrates `DIR/tx`, its journal in release 0157875, into
   * its stream.
   */
  readonly convertLegacyLog?: ConvertLegacyLog
  /** @internal */
  readonly sharesDataDir?: boolean
  /**
   * Creates the instance. It must not open sockets or files; do that in
   * {@link ModuleInstance.start}.
   */
  create(ctx: AppContext, settings: Settings<Schema>): ModuleInstance<Offered>
}

/**
 * Defines a module, with types for its settings and handlers.
 *
 * ```ts
 * export const greeter = defineModule({
 *   name: 'greeter',
 *   summary: 'Greets.',
 *   settings: { word: { type: 'string', default: 'Hello', summary: 'How it greets.' } },
 *   api: greeterApi,
 *   create: (_ctx, { word }) => ({ handlers: { greet: ({ name }) => `${word}, ${name}` } }),
 * })
 * ```
 *
 * `createApp(…).use(greeter)` adds it to an application. Its setting is `--greeter.word`, its API is at
 * `/api/v1/greeter` when the process uses `http`.
 */
export function defineModule<const Schema extends ConfigSchema = {}, Offered extends Methods = {}>(
  definition: ModuleDefinition<Schema, Offered>,
): Module {
  checkOptionNames('defineModule()', definition, definitionNames, badOption)
  const { settings = {}, api, dependsOn } = definition
  numberOption('startTimeoutMs', definition.startTimeoutMs, 0, durationRange, badOption)
  const names = dependsOn === undefined ? {} : { dependsOn: namesOf(definition.name, dependsOn) }
  return { ...definition, settings, api, ...names } as unknown as Module
}

function namesOf(dependent: string, modules: readonly (string | Module)[]): readonly string[] {
  // An element is undefined if two files import each other.
  if (!Array.isArray(modules as unknown) || modules.some((module) => !module))
    throw badOption(`dependsOn of module "${dependent}" must be an array of modules or their names`)
  return modules.map((module) => (typeof module === 'string' ? module : module.name))
}

const definitionNames = {
  name: true,
  summary: true,
  settings: true,
  api: true,
  isClientApi: true,
  dependsOn: true,
  startTimeoutMs: true,
  cli: true,
  loadMembership: true,
  topLevelSettings: true,
  convertLegacyLog: true,
  sharesDataDir: true,
  create: true,
}

/** What a module receives when it makes this process a node of a cluster. */
export interface MembershipOptions {
  /** The value of `--journal`. */
  readonly url: Secret
  /** The context of the module that provides the membership. */
  readonly ctx: AppContext
  readonly settings: Config<ConfigSchema>
  readonly onLead: () => void
  /** Called when the node's state is outdated, so that the process must restart its modules. */
  readonly onLeft: (reason: SetteeError) => void
}

/** Called at the start, and each time the process creates its modules again. */
export interface CreateMembership {
  (options: MembershipOptions): Membership
  /** Releases what the memberships share. Called when the last one has stopped. */
  readonly close?: () => Promise<void>
}

/** One process of an application, as the control plane knows it. */
export interface Instance extends Identity {
  /** A unique id that does not change while the process runs. */
  readonly id: string
  readonly ip: string
  /** See {@link Lineage}. */
  readonly lineageId?: string | undefined
  /** The verified identity of the process. The other members are what it reports about itself. */
  readonly caller?: Caller | undefined
}

/**
 * Counters of the calls that a process has served or refused since its start. None ever decreases.
 */
export interface Traffic {
  readonly callCount: number
  readonly errorCount: number
  readonly sumMs: number
}

/**
 * What a module's `create` returns. Every member is optional, and most modules need only a few: the
 * lifecycle hooks `start` and `stop`, and `handlers` if they have an API.
 */
export interface ModuleInstance<Offered extends Methods = Methods> extends SettingsHooks {
  /** One handler for each method of the module's `api`. Required if the module has an API. */
  readonly handlers?: ApiHandlers<Offered>
  /**
   * A counter that must increase whenever the response of a GET method may have changed. Event
   * streams then read the response again. Without it, they read it once a second.
   */
  readonly version?: number
  /** The addresses on which the listeners accept connections. */
  readonly listeners?: readonly Omit<ListenerInfo, 'name'>[]
  /** Provides `ctx.meter` to the modules that are added after this one. */
  readonly meter?: Meter
  /** Provides `ctx.tracer` to the modules that are added after this one. */
  readonly tracer?: Tracer
  /**
   * Provides `ctx.guard`, which applies rate limits and circuit breakers, to the modules that are
   * added after this one.
   */
  readonly guard?: Guard
  /** Provides `ctx.access` to the modules that are added after this one. */
  readonly access?: Access
  /** Authenticates users at the HTTP port. While it is set, each API method requires its role. */
  readonly login?: Login | undefined
  /** Provides `ctx.log` to the modules that are added after this one. */
  readonly log?: LogWriter
  /**
   * Plain-text routes at the root of the HTTP port, by path, such as `/metrics`. Each gets the
   * `Accept` header.
   */
  readonly texts?: Readonly<Record<string, (accept: string) => Promise<PlainText>>>
  /**
   * If set, even to an empty list, the module runs only on the leader of a cluster, and `start` is
   * called when this node becomes the leader. Until then its state is replicated, and connections
   * to these ports are forwarded to the leader.
   */
  readonly leaderPorts?: readonly LeaderPort[]
  /**
   * Whether a follower serves this API request itself, such as `/nodes`. By default a follower
   * forwards the request to the leader.
   */
  isLocal?(path: string, query: URLSearchParams): boolean
  /**
   * Whether this node lacks data that it would need as the leader. It then waits one more lease
   * period before it tries to become the leader.
   */
  isBehind?(): boolean
  /**
   * Returns why this node should not be the leader, in one sentence, or undefined. The node then
   * lets a healthy node become the leader, if there is one. It is called often and must be cheap.
   */
  cannotLeadReason?(): string | undefined
  /**
   * Opens the module's resources, and resolves when it is ready. On failure it must release them
   * and reject with a `SetteeError`.
   */
  start?(): Promise<void>
  /**
   * Called when all modules have started and the readiness checks have passed. Announce the service
   * here, for example in the registry.
   */
  open?(): Promise<void>
  /**
   * Stops accepting new work, then waits for running work. All modules close concurrently, so do
   * not release resources here that running work needs, such as a pool. Release them in `stop`.
   */
  close?(): Promise<void>
  /** Releases the module's resources. Called when all modules have closed, in reverse order of start. */
  stop?(): Promise<void>
  /**
   * Returns why the module cannot do its work, in one sentence, or undefined. Any reason makes
   * `/ready` respond with 503.
   */
  notReadyReason?(): string | undefined
  /** The checks that must pass before any module opens; see `readinessCheck`. */
  readonly readinessChecks?: readonly ReadinessCheck[]
  /** Returns the module's call counters. The health gate of a settings rollout compares them. */
  traffic?(): Traffic
  /** Only for a process that can hand its work over to a successor. */
  lineage?(): Lineage
  /**
   * Returns a JSON-serialisable report for the control plane's module of the same name, or
   * undefined. It is called once a second while the connection for settings is open. A lost report
   * is not sent again. It may return a promise.
   */
  report?(): unknown
  /** Like `report`, but called once when the process stops. It gets no response. */
  lastReport?(): unknown
  /**
   * In the control plane: receives a report, which has not been validated. The result is passed to
   * the sender's `onAnswer`.
   */
  onReport?(report: unknown, from: Instance): unknown
  /** Receives the control plane's response to a report. */
  onAnswer?(answer: unknown): void
  /**
   * Returns the fields of an API request to store in the change log. Omit secrets and large values.
   * Return null for a request that changes nothing, such as a dry run. Default: all fields.
   */
  recordOf?(request: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> | null
  /**
   * In the control plane: returns a warning for each new value of an application's settings that
   * will have no effect.
   */
  warnOfSettings?(
    target: { readonly application: string; readonly namespace: string },
    changes: readonly { readonly key: string; readonly after: string | null }[],
  ): readonly string[]
  /** Returns the module's open incidents: the problems that need an operator. */
  incidents?(): readonly Omit<Incident, 'module'>[]
  /**
   * Returns the events that belong to `key`, which is an id, a business key, `name=value` or a name.
   * @param isLoose is set in a second search, if no module has found anything. A slower search for
   *   a part of an id is then worthwhile.
   */
  timeline?(
    key: string,
    isLoose?: boolean,
  ): readonly TimelineEvent[] | Promise<readonly TimelineEvent[]>
}

/** The response of a route in {@link ModuleInstance.texts}. */
export interface PlainText {
  /** MIME type. */
  readonly type: string
  readonly text: string
}

/** The second argument of an API handler. */
export interface ApiCall {
  /** The name of the operator; empty for a read-only call. */
  readonly by: string
  /** The operator's reason; may be empty. */
  readonly why: string
  /** The caller's IP address. Set only if the module has `isClientApi`. */
  readonly address?: string
  /** The verified identity of an application. Not set for a call that the change log records. */
  readonly caller?: Caller | undefined
  /** Records in the change log what the call has changed. */
  readonly describe: (difference: Difference) => void
}

/** The effect of a change, for the change log. */
export interface Difference {
  /** One sentence in English. Default: the summary of the method. */
  readonly message?: string
  readonly before?: string
  readonly after?: string
  /** The call to the same module that reverts the change. */
  readonly undo?: NonNullable<Change['undo']>
  /**
   * Set if the outcome comes later. The JSON value is stored, and passed to `findOutcome`.
   * @internal
   */
  readonly pending?: unknown
}

/** The handlers of an API, one for each method. */
export type ApiHandlers<Offered extends Methods> = {
  readonly [Name in keyof Offered]: Offered[Name] extends Method<infer Request, infer Response>
    ? (request: Shown<Request>, call: ApiCall) => Shown<Response> | Promise<Shown<Response>>
    : never
}

/**
 * The services that a process provides to its modules and handlers. Use them instead of globals, so
 * that tests can replace them.
 */
export interface AppContext {
  /** The name, version, namespace, zone and labels of the process. */
  readonly identity: Identity
  /** The source of time and timers. */
  readonly clock: Clock
  /** The source of random numbers. Tests may seed it, so do not use it for secrets. */
  readonly random: Random
  /** Creates metrics. They are discarded unless a module provides a meter. */
  readonly meter: Meter
  /** Creates spans. They are discarded unless a module provides a tracer. */
  readonly tracer: Tracer
  /** Runs code behind limits and circuit breakers: `guard('stock.deduct', () => …)`. */
  readonly guard: Guard
  /** Identifies calling services, and checks their rights. */
  readonly access: Access
  /** The logger. Its lines carry the name of this module. */
  readonly log: Logger
  /**
   * Whether listeners may bind to an address other than loopback. `admission` then decides who may
   * connect.
   */
  readonly allowRemote: boolean
  /** Applies TLS and connection limits. Pass it to `listen` for every port. */
  readonly admission: Admission
  /** The cluster that this process is a node of; undefined without `--journal`. */
  readonly cluster: Cluster | undefined
  /**
   * The token of the HTTP API; empty if none is required. If several tokens are configured,
   * `reveal` returns the first, and `matches` accepts any of them. `--token-file` can change it.
   */
  readonly token: Secret
  /**
   * The folder for data that is too large for the journal; null if state is kept in memory only.
   */
  readonly dataDir: string | null
  /**
   * A folder that all processes of this user share, for caches that help a restart. It may be
   * missing or read-only. With `run()` it is `settee` in XDG_STATE_HOME or ~/.local/state;
   * otherwise it is null.
   */
  readonly userDir: string | null
  /** The variables that the application was started with, for `HTTPS_PROXY`, `OTEL_*` and the like. */
  readonly env: Readonly<Record<string, string | undefined>>
  /** This module's stream in the journal of the process. */
  readonly journal: Journal
  /** @internal See `JournalGroup.recordCount`. */
  readonly countJournalRecords?: () => number
  /** Returns a consistent snapshot of the streams of all modules, for a backup. */
  readonly cutJournal: () => Promise<JournalCut>
  /**
   * Makes the state of a deterministic state machine durable, in {@link AppContext.journal}. The
   * process starts and stops the replica. Call it at most once for a stream, and only in `create`.
   */
  readonly replicate: <Command, Result>(
    machine: StateMachine<Command, Result>,
    options?: Omit<ReplicaOptions<Command, Result>, 'journal' | 'machine'> & {
      /**
       * The name of the stream, for a further state machine. Default: the module's name.
       * @internal
       */
      readonly stream?: string
    },
  ) => Replica<Command, Result>
  /** The settings of all modules. The config client applies new values through it. */
  readonly settings: ProcessSettings
  /** The change log, which records operator actions. */
  readonly changes: ChangeLog
  /** Finds the addresses of the control plane's listeners. */
  readonly controlPlane: ControlPlaneAddresses
  /** All modules of this process. The list is complete when the first module starts. */
  readonly modules: readonly RunningModule[]
  /** The progress of the start, the readiness checks, and what each module cost. */
  readonly startup: Startup
  /** Returns the reasons why the process is not ready; empty if it is ready. */
  readonly notReadyReasons: () => readonly { readonly module: string; readonly message: string }[]
  /**
   * Returns the value that all modules share under `key`, and creates it at first use. Its instance
   * is started, opened, closed and stopped like that of a module.
   */
  share<Value extends object>(key: symbol, create: () => Shared<Value>): Value
  /** Ends the process after a failure that only a restart can fix. */
  readonly fail: (error: Error) => void
}

/**
 * Returns the context for application handlers. Their log lines carry the name `application`, not
 * that of the module that calls them.
 */
export function applicationContext(ctx: AppContext): AppContext {
  const log = { get: () => ctx.log.component('application') }
  return Object.create(ctx, { log }) as AppContext
}

/** A shared value, with the instance that has its lifecycle hooks; see {@link AppContext.share}. */
export interface Shared<Value> {
  /**
   * The control plane module that receives the instance's reports. Default: the name of the module
   * that first requests the value.
   */
  readonly name?: string
  /** Set by `defineResource`, whose values stop after all modules. */
  readonly resource?: Module
  readonly value: Value
  readonly instance: ModuleInstance
}

/** A module together with its instance. */
export interface RunningModule {
  readonly module: Module
  readonly instance: ModuleInstance
  /** Set while a leader-only module waits for this node to become the leader. */
  leaderProxy?: LeaderProxy | undefined
}
