/** The modules and shared values of one process, and the order in which they start and stop. */
import { createAtFirstUse, messageOf, stopAll } from '@settee/kit/internal'
import type { Lifecycle } from './leader-modules.ts'
import type { Module, ModuleInstance, RunningModule, Shared } from './module.ts'
import { ModuleLifecycle, type LifecycleOptions } from './startup/module-lifecycle.ts'
import { planStart, startConcurrently, type StartPlan } from './startup/start-order.ts'

export interface ProcessModulesOptions extends LifecycleOptions {
  /** The list to fill, which the contexts of the modules share. */
  readonly modules: RunningModule[]
  /** Called if a shared value that was first used after the start fails to start. */
  readonly onFailed: (error: Error) => void
}

export class ProcessModules {
  readonly #options: ProcessModulesOptions
  readonly #shared = new Map<symbol, { value: object; lifecycle: ModuleLifecycle }>()
  readonly #lifecycles = new Map<RunningModule, ModuleLifecycle>()
  /** In the order of the start. */
  #order: ModuleLifecycle[] = []
  #plan: StartPlan<ModuleLifecycle> = new Map()
  /** Collects the shared values that the running `create` function requests. */
  #uses: ModuleLifecycle[] | undefined
  /** The start of each shared value that was first used after the modules had begun to start. */
  readonly #lateStarts = new Map<ModuleLifecycle, Promise<void>>()
  /** How many entries of `#order` have been closed; undefined before the first `close`. */
  #closedCount: number | undefined
  #progress: 'creating' | 'planned' | 'started' | 'opened' | 'stopped' = 'creating'

  constructor(options: ProcessModulesOptions) {
    this.#options = options
  }

  /** The modules whose `start` or `open` hook is running. */
  get busyNames(): readonly string[] {
    return this.#order.filter(({ isBusy }) => isBusy).map(({ name }) => name)
  }

  create(module: Module, create: () => ModuleInstance): ModuleInstance {
    const endStep = this.#options.recorder.beginStep(module.name, 'Module')
    const [instance, uses] = this.#trackUses(create)
    endStep()
    this.#add(module, instance, { uses, isResource: false })
    return instance
  }

  /** See `AppContext.share`. */
  share<Value extends object>(owner: string, key: symbol, create: () => Shared<Value>): Value {
    const hasStarted = this.#progress === 'started' || this.#progress === 'opened'
    const shared =
      this.#shared.get(key) ??
      createAtFirstUse(hasStarted, () => this.#createShared(owner, key, create))
    this.#uses?.push(shared.lifecycle)
    return shared.value as Value
  }

  /**
   * Fixes the order of the start, after all modules have been created.
   *
   * @param hooksOf returns the hooks to call in place of a module's own.
   */
  plan(hooksOf: (running: RunningModule) => Lifecycle): void {
    this.#plan = planStart(this.#order)
    this.#order = [...this.#plan.keys()]
    for (const [running, lifecycle] of this.#lifecycles) lifecycle.hooks = hooksOf(running)
    this.#progress = 'planned'
  }

  async start(): Promise<void> {
    await startConcurrently(this.#plan)
    // The loop also reaches the values that are added while it runs.
    for (const lifecycle of this.#order) if (!this.#plan.has(lifecycle)) await lifecycle.start()
    this.#progress = 'started'
  }

  async open(): Promise<void> {
    for (const lifecycle of this.#order) {
      await this.#lateStarts.get(lifecycle)
      await lifecycle.open()
    }
    this.#progress = 'opened'
  }

  /**
   * All modules close concurrently, because a module that had to wait for the others would keep
   * accepting work.
   *
   * @returns the names of those that had not closed within the limit.
   */
  close(limitMs: number): Promise<readonly string[]> {
    const unclosed = this.#order.slice(this.#closedCount)
    this.#closedCount = this.#order.length
    const closings = unclosed.map((one) => ({ name: one.name, stop: () => one.close() }))
    for (const closing of closings.toReversed()) void closing.stop()
    return stopAll(closings, limitMs, this.#options.clock)
  }

  /**
   * Stops the modules in reverse order of their start, and the resources after them, because a
   * client may still use a pool while it stops.
   *
   * @returns the names of those that had not stopped within the limit.
   */
  async stop(limitMs: number): Promise<readonly string[]> {
    const { clock } = this.#options
    const endMs = clock.monotonic() + limitMs
    const unstoppedNames: string[] = []
    const findRemainingMs = (): number => Math.max(endMs - clock.monotonic(), 0)
    const stopped = new Set<ModuleLifecycle>()
    // Running work or a `stop` hook may be the first user of a shared value, which then needs
    // another round.
    while (stopped.size < this.#order.length) {
      if (this.#closedCount !== undefined && this.#closedCount < this.#order.length)
        unstoppedNames.push(...(await this.close(findRemainingMs())))
      const running = this.#order.filter((one) => !stopped.has(one))
      const modules = running.filter(({ isResource }) => !isResource)
      const round = modules.length > 0 ? modules : running
      for (const one of round) stopped.add(one)
      unstoppedNames.push(...(await stopAll(round, findRemainingMs(), clock)))
    }
    this.#progress = 'stopped'
    return unstoppedNames
  }

  #trackUses<Result>(create: () => Result): readonly [Result, readonly ModuleLifecycle[]] {
    const outerUses = this.#uses
    const uses = (this.#uses = [])
    try {
      return [create(), uses]
    } finally {
      this.#uses = outerUses
    }
  }

  #createShared<Value extends object>(owner: string, key: symbol, create: () => Shared<Value>) {
    const [shared, uses] = this.#trackUses(create)
    const { value, name = owner, resource, instance } = shared
    // A shared value has no API or settings; those belong to the module that owns it.
    const module = { summary: '', settings: {}, api: undefined, ...resource, name }
    const lifecycle = this.#add({ ...module, create: () => instance }, instance, {
      uses,
      isResource: resource !== undefined,
    })
    this.#shared.set(key, { value, lifecycle })
    if (this.#progress === 'stopped') void lifecycle.stop()
    else if (this.#progress === 'started' || this.#progress === 'opened') this.#startLate(lifecycle)
    return { value, lifecycle }
  }

  #add(
    module: Module,
    instance: ModuleInstance,
    role: Pick<ModuleLifecycle, 'uses' | 'isResource'>,
  ): ModuleLifecycle {
    const running: RunningModule = { module, instance }
    const lifecycle = new ModuleLifecycle(running, role, this.#options)
    this.#options.modules.push(running)
    this.#lifecycles.set(running, lifecycle)
    this.#order.push(lifecycle)
    return lifecycle
  }

  #startLate(lifecycle: ModuleLifecycle): void {
    const { signal, log, onFailed } = this.#options
    const opensNow = this.#progress === 'opened'
    // Work that is still running during the shutdown needs the value, so it starts even then.
    const started = lifecycle
      .start(signal.aborted ? new AbortController().signal : signal)
      .then(() => (opensNow ? lifecycle.open() : undefined))
    this.#lateStarts.set(lifecycle, started)
    started.catch((cause: unknown) => {
      const error = new Error(`${lifecycle.name} failed to start: ${messageOf(cause)}`, { cause })
      // Before the modules have opened, `open` rejects with the cause.
      if (!signal.aborted && opensNow) onFailed(error)
      else if (signal.aborted && cause !== signal.reason) log().warn(error)
    })
  }
}
