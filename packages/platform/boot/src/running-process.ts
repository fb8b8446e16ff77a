/** The modules of a process while it runs, and the {@link AppContext} that each of them gets. */
import type { JournalGroup, StateMachine } from '@settee/journal/internal'
import { createReplica, restrictDataFolder } from '@settee/journal/internal/in-memory'
import {
  describeError,
  isSetteeError,
  openAccess,
  openGuard,
  processLogger,
  silentMeter,
  silentTracer,
  stopAll,
  type Clock,
  type Identity,
  type Logger,
  type Random,
  type Secret,
  type Service,
  type SetteeError,
} from '@settee/kit/internal'
import type { Admission } from '@settee/wire/internal'
import type { ListenerInfo } from './api.ts'
import type { ProcessConfig } from './base-settings.ts'
import type { RunningApp, StartOptions } from './app-types.ts'
import { ChangeMachine } from './change-machine.ts'
import { ReplicatedChangeLog, type ChangeLog } from './changes.ts'
import type { Membership } from './cluster.ts'
import {
  createControlPlaneAddresses,
  type ControlPlaneAddresses,
} from './control-plane-addresses.ts'
import { checkInstance } from './check-instance.ts'
import { watchCreation } from './copied-settings.ts'
import { bootError } from './errors.ts'
import { LeaderModules } from './leader-modules.ts'
import { measureJournal } from './metrics.ts'
import type {
  CreateMembership,
  AppContext,
  Module,
  ModuleInstance,
  RunningModule,
} from './module.ts'
import { rewriteWithFlagNames } from './name-flags.ts'
import { ProcessModules } from './process-modules.ts'
import { ProcessSettings } from './settings.ts'
import type { StartupRecorder } from './startup/recorder.ts'
import { ProcessStartup } from './startup/startup.ts'
import { listenersOf } from './system.ts'
import type { Tokens } from './token-settings.ts'

export interface ProcessOptions {
  readonly identity: Identity
  readonly modules: readonly Module[]
  readonly config: ProcessConfig
  readonly tokens: Tokens
  readonly admission: Admission
  readonly journals: JournalGroup | CreateMembership
  readonly onLeft?: (reason: SetteeError) => void
  readonly userDir: string | null
  readonly env: AppContext['env']
  /**
   * The remedy to suggest if no control plane has ever responded. By default the message suggests
   * correcting SETTEE_URL.
   */
  readonly startAdvice?: string
  readonly isDefaultUrl?: boolean
  readonly clock: Clock
  readonly random: Random
  readonly onFailed: (error: Error) => void
  readonly recorder: StartupRecorder
}

export class RunningProcess implements RunningApp {
  readonly identity: Identity
  readonly modules: RunningModule[] = []
  readonly context: AppContext
  readonly #options: ProcessOptions
  readonly #log: () => Logger = findLog(this.modules, 'system')
  readonly #warn = (problem: unknown): void => this.#log().warn(problem)
  readonly #replicas: Service[] = []
  readonly #processModules: ProcessModules
  readonly #startup: ProcessStartup
  readonly #settings: ProcessSettings
  readonly #membership: Membership | undefined
  readonly #journals: JournalGroup
  readonly #leaderModules = new LeaderModules()
  readonly #changes: ChangeLog
  readonly #controlPlane: ControlPlaneAddresses
  /** The journals and replicas that have started. */
  readonly #storage: Service[] = []
  #onFailedStart: StartOptions['onFailedStart']
  #opened: Promise<void> | undefined
  #closed: Promise<readonly string[]> | undefined
  #stopped: Promise<void> | undefined
  /** The time of `clock.monotonic()` at which `--stop-limit` ends. */
  #stopDeadlineMs: number | undefined

  constructor(options: ProcessOptions) {
    const { identity, modules, config, clock, recorder, onFailed } = options
    this.identity = identity
    this.#options = options
    recorder.beginStage('create')
    this.#startup = new ProcessStartup(identity.name, recorder)
    this.#processModules = new ProcessModules({
      modules: this.modules,
      clock,
      log: this.#log,
      recorder,
      signal: this.#startup.signal,
      startLimitMs: config['start-limit'],
      stopLimitMs: config['stop-limit'],
      onFailed,
    })
    this.#settings = new ProcessSettings(config, this.#warn)
    for (const module of modules) this.#settings.of(module)
    this.#controlPlane = createControlPlaneAddresses(
      options.isDefaultUrl === true ? '' : config['url'],
      options.tokens.token,
      clock,
      options.admission,
      options.startAdvice,
    )
    const { journals } = options
    this.#journals =
      typeof journals === 'function'
        ? (this.#membership = this.#createMembership(journals)).journals
        : journals
    const machine = new ChangeMachine()
    this.#changes = new ReplicatedChangeLog(
      machine,
      this.#replicate('changes', machine),
      clock,
      this.#log,
    )
    this.context = this.#contextOf(applicationModule)
    this.#createModules()
  }

  #createModules(): void {
    try {
      for (const module of this.#options.modules) {
        const create = () =>
          watchCreation(() => module.create(this.#contextOf(module), this.#settings.of(module)))
        checkInstance(module, this.#processModules.create(module, create))
      }
      this.#startup.addChecks(
        this.modules.flatMap(({ instance }) => instance.readinessChecks ?? []),
      )
    } catch (error) {
      this.#abortStart()
      void this.#processModules.stop(this.#findRemainingMs())
      throw error
    }
  }

  get listeners(): readonly ListenerInfo[] {
    return listenersOf(this)
  }

  get dataDir(): string | null {
    return this.#options.config['data'] || null
  }

  #createMembership(createMembership: CreateMembership): Membership {
    const { modules, config, onFailed, onLeft = onFailed } = this.#options
    const module = modules.find((runningModule) => runningModule.loadMembership)!
    const ctx = this.#contextOf(module)
    return createMembership({
      url: config['journal'] as Secret,
      ctx,
      settings: this.#settings.of(module),
      onLead: () => void (this.#startup.phase === 'running' && this.#takeOver().catch(onFailed)),
      onLeft,
    })
  }

  /**
   * If the takeover fails because leadership was lost again, or with a retryable error, rejoining
   * the cluster fixes it.
   */
  #takeOver(): Promise<void> {
    return this.#leaderModules.takeOver().catch((error: unknown) => {
      if (this.#journals.leader === undefined || this.#startup.phase === 'stopping') return
      if (!isSetteeError(error) || !error.retryable) throw error
      this.#options.onLeft?.(error)
    })
  }

  async start({ signal, opensLater = false, onFailedStart }: StartOptions = {}): Promise<void> {
    this.#onFailedStart = onFailedStart
    const onAbort = (): void => this.#abortStart()
    if (signal?.aborted) onAbort()
    signal?.addEventListener('abort', onAbort)
    try {
      await this.#stopOnFailure(this.#startModules())
      if (!opensLater) await this.open()
    } finally {
      signal?.removeEventListener('abort', onAbort)
    }
  }

  async #startModules(): Promise<void> {
    const [journals, membership, startup] = [this.#journals, this.#membership, this.#startup]
    startup.phase = 'starting'
    this.#processModules.plan((running) =>
      membership ? this.#leaderModules.lifecycleOf(running, membership) : running.instance,
    )
    measureJournal(this.context, journals)
    startup.recorder.beginStage('journal')
    if (this.dataDir !== null) await restrictDataFolder(this.dataDir)
    for (const service of [journals, ...this.#replicas]) {
      startup.signal.throwIfAborted()
      await service.start()
      this.#storage.push(service)
    }
    startup.recorder.beginStage('start')
    await this.#processModules.start()
    if (membership === undefined) refuseUnclaimedStreams(journals.unclaimed)
    else await startup.untilAborted(membership.join())
    startup.signal.throwIfAborted()
    startup.recorder.endStage()
  }

  open(): Promise<void> {
    return (this.#opened ??= this.#stopOnFailure(this.#openModules()))
  }

  async #openModules(): Promise<void> {
    const startup = this.#startup
    await startup.runChecks(this.#log())
    await this.#processModules.open()
    startup.signal.throwIfAborted()
    startup.phase = 'running'
    startup.recorder.endStage()
    if (this.#membership !== undefined && this.#membership.epoch > 0) await this.#takeOver()
  }

  async #stopOnFailure(step: Promise<void>): Promise<void> {
    try {
      await step
    } catch (error) {
      // After `close`, the caller decides when the clients and resources stop.
      if (this.#closed === undefined) {
        const stopped = this.stop()
        this.#onFailedStart?.(stopped, error)
        await stopped
      }
      throw rewriteWithFlagNames(error, this.#settings.values)
    }
  }

  #abortStart(): void {
    this.#startup.abort(this.#processModules.busyNames)
  }

  async close(): Promise<void> {
    await this.#close()
  }

  #close(): Promise<readonly string[]> {
    if (this.#closed !== undefined) return this.#closed
    const { promise, resolve } = Promise.withResolvers<readonly string[]>()
    // Set first, because a hook or an abort listener may call `stop`.
    this.#closed = promise
    this.#abortStart()
    this.#startup.phase = 'stopping'
    resolve(this.#processModules.close(this.#findRemainingMs()))
    return promise
  }

  stop(): Promise<void> {
    return (this.#stopped ??= this.#stop())
  }

  async #stop(): Promise<void> {
    const { config, clock } = this.#options
    const unstoppedNames = new Set([
      ...(await this.#close()),
      // Modules stop only after all have closed, so that running work can still use its clients,
      // including clients that it has created itself.
      ...(await this.#processModules.stop(this.#findRemainingMs())),
      ...(await stopAll(this.#storage, this.#findRemainingMs(), clock)),
    ])
    if (unstoppedNames.size === 0) return
    this.#warn(`${[...unstoppedNames].join(', ')} had not stopped after ${config['stop-limit']} ms`)
  }

  /** The time that is left of `--stop-limit`, which begins at the first call. */
  #findRemainingMs(): number {
    const { config, clock } = this.#options
    const nowMs = clock.monotonic()
    this.#stopDeadlineMs ??= nowMs + config['stop-limit']
    return Math.max(this.#stopDeadlineMs - nowMs, 0)
  }

  /** Returns the reasons why the process is not ready. */
  notReadyReasons(): readonly { readonly module: string; readonly message: string }[] {
    const notReadyReasons = this.modules.flatMap(({ module, instance, leaderProxy }) => {
      const message = leaderProxy === undefined ? readNotReadyReason(instance) : undefined
      return message === undefined ? [] : [{ module: module.name, message }]
    })
    return [...this.#startup.notReadyReasons(), ...notReadyReasons]
  }

  #contextOf({ name }: Module): AppContext {
    const { identity, admission, tokens, clock, random, onFailed } = this.#options
    const journals = this.#journals
    const { modules } = this
    const log = findLog(modules, name)
    const metricsAccess = { metricsToken: tokens['metrics-token'] }
    return {
      identity,
      clock,
      random,
      allowRemote: admission.isStrict,
      admission,
      cluster: this.#membership,
      token: tokens.token,
      // Only Settee's own modules read it, as a part of `MetricsAccess`.
      ...metricsAccess,
      dataDir: this.dataDir,
      userDir: this.#options.userDir,
      env: this.#options.env,
      get meter() {
        return modules.find(({ instance }) => instance.meter)?.instance.meter ?? silentMeter
      },
      get tracer() {
        return modules.find(({ instance }) => instance.tracer)?.instance.tracer ?? silentTracer
      },
      get guard() {
        return modules.find(({ instance }) => instance.guard)?.instance.guard ?? openGuard
      },
      get access() {
        return modules.find(({ instance }) => instance.access)?.instance.access ?? openAccess
      },
      get log() {
        return log()
      },
      get journal() {
        return journals.journal(name)
      },
      countJournalRecords: () => journals.recordCount ?? 0,
      cutJournal: () => journals.cut(),
      replicate: (machine, options) => this.#replicate(options?.stream ?? name, machine, options),
      settings: this.#settings,
      changes: this.#changes,
      controlPlane: this.#controlPlane,
      modules,
      startup: this.#startup,
      notReadyReasons: () => this.notReadyReasons(),
      share: (key, create) => this.#processModules.share(name, key, create),
      fail: onFailed,
    }
  }

  #replicate<Command, Result>(
    stream: string,
    machine: StateMachine<Command, Result>,
    options: Parameters<AppContext['replicate']>[1] = {},
  ) {
    if (this.#startup.phase !== 'creating') {
      const message = `${stream} calls replicate() after the start, so its state would never be loaded; call it in create()`
      throw bootError('SETTEE_BOOT_BAD_MODULE', message)
    }
    const { clock, random, onFailed } = this.#options
    const replica = createReplica<Command, Result>({
      clock,
      random,
      onFailed,
      onWarning: this.#warn,
      ...options,
      journal: this.#journals.journal(stream),
      machine,
    })
    this.#replicas.push(replica)
    return replica
  }
}

/** The pseudo module for code that belongs to no module. */
const applicationModule: Module = {
  name: 'application',
  summary: '',
  settings: {},
  api: undefined,
  create: () => ({}),
}

/**
 * Returns a getter for the logger of `name`. It works even before the module that writes logs
 * exists.
 */
function findLog(modules: readonly RunningModule[], name: string): () => Logger {
  const fallbackLogger = processLogger.component(name)
  return () =>
    modules.find(({ instance }) => instance.log)?.instance.log?.component(name) ?? fallbackLogger
}

/** A hook that throws is a reason too, so that a probe gets an answer. */
function readNotReadyReason(instance: ModuleInstance): string | undefined {
  try {
    return instance.notReadyReason?.()
  } catch (error) {
    return `notReadyReason() failed: ${describeError(error)}`
  }
}

/**
 * Refuses to start if the journal has streams that no module has opened, because state must never
 * be lost when a module was left out by mistake.
 */
function refuseUnclaimedStreams(streams: readonly string[]): void {
  if (streams.length === 0) return
  throw bootError(
    'SETTEE_BOOT_FORGOTTEN_STATE',
    `the journal holds state of ${streams.join(', ')}, which does not run here; add the module, or ` +
      'run the newer release of Settee if one has written it',
  )
}
