/**
 * Keeps one service running. Each run ends with a change of its files, or with the final stop:
 *
 *     wait for dependencies ─► build ─► start ─► ready ─► change ─► stop ─► next run
 *                                └────────┴───────┴─► failure ─► wait for a change
 */
import { once } from 'node:events'
import { relative, resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { ListenerInfo } from '@settee/boot/internal'
import { isFields, messageOf } from '@settee/kit/internal'
import type { Cleaner } from './cleaner.ts'
import { readFileVersion } from './file-version.ts'
import { FileWatcher } from './file-watcher.ts'
import type { ServiceSpec } from './manifest.ts'
import type { ServiceOutput } from './output.ts'
import { nodeCommandOf, runChild, type ChildOptions } from './run-child.ts'

type Variables = Readonly<Record<string, string>>

export interface ServiceOptions {
  readonly spec: ServiceSpec
  /** The folder of the manifest. */
  readonly root: string
  readonly env: NodeJS.ProcessEnv
  readonly dependencies: readonly Service[]
  readonly output: ServiceOutput
  readonly cleaner: Cleaner
  readonly onReady: (listeners: readonly ListenerInfo[]) => void
}

/** A service that changes its own `watch` files would restart forever. These limits slow it down. */
const restartLoop = { count: 5, withinMs: 1000, pauseMs: 3000 } as const

export class Service {
  readonly #options: ServiceOptions
  readonly #dependents: Service[] = []
  /** Ends the current run. */
  #run = new AbortController()
  #finished: Promise<void> = Promise.resolve()
  #stopped: Promise<void> | undefined
  #isStopping = false
  #isReady = false
  #readiness = Promise.withResolvers<void>()
  /** The variables that the service passed to its dependents in its last ready message. */
  #providedEnv: Variables = {}
  /** The variables from the dependencies with which the current run began. */
  #receivedEnv: Variables | undefined
  #startedMs = 0
  /** When the process of the current run was spawned; undefined during the build. */
  #spawnedMs: number | undefined
  #quickRestartCount = 0

  constructor(options: ServiceOptions) {
    this.#options = options
    for (const dependency of options.dependencies) dependency.#dependents.push(this)
  }

  start(): void {
    this.#finished = (async () => {
      while (!this.#isStopping) await this.#runUntilChanged()
    })()
  }

  /** Stops the services that depend on this one, and then this one. */
  stop(): Promise<void> {
    this.#isStopping = true
    this.#stopped ??= (async () => {
      await Promise.all(this.#dependents.map((dependent) => dependent.stop()))
      this.#run.abort()
      await this.#finished
    })()
    return this.#stopped
  }

  async #runUntilChanged(): Promise<void> {
    const { spec, root, dependencies, output } = this.#options
    const run = (this.#run = new AbortController())
    const stopRequest = once(run.signal, 'abort')
    this.#receivedEnv = undefined
    for (let awaited; (awaited = dependencies.find((one) => !one.#isReady));) {
      output.report(`waiting until "${awaited.#options.spec.name}" is ready`)
      await Promise.race([awaited.#readiness.promise, stopRequest])
      if (this.#isStopping) return
    }
    this.#receivedEnv = this.#collectEnv()
    this.#startedMs = performance.now()
    this.#spawnedMs = undefined
    const roots = spec.watch.map((path) => resolve(root, path))
    const watcher = new FileWatcher(roots, (paths) => this.#onChange(run, paths))
    const failure = await this.#buildAndRun(watcher, run.signal, stopRequest).catch(
      // `spawn` throws some errors instead of emitting them.
      (error: unknown) => `cannot be started (${messageOf(error)})`,
    )
    if (!run.signal.aborted) this.#onExit(failure)
    await stopRequest
    watcher.close()
  }

  /** Returns how the build or the service failed, if it did. */
  async #buildAndRun(
    watcher: FileWatcher,
    signal: AbortSignal,
    stopRequest: Promise<unknown>,
  ): Promise<string | undefined> {
    const { spec, root, output, cleaner } = this.#options
    const env = { ...this.#options.env, ...this.#receivedEnv, ...spec.env }
    const options = { cwd: root, env, spec, output, cleaner, stopRequest }
    if (spec.build !== undefined) {
      output.report(`building: ${spec.build.join(' ')}`)
      const failure = await runChild({ ...options, command: spec.build })
      if (failure !== undefined) return `the build ${failure}`
      if (signal.aborted) return undefined
    }
    output.report(`starting: ${spec.main ?? spec.command!.join(' ')}`)
    this.#spawnedMs = performance.now()
    return runChild({ ...options, ...this.#describeProcess(watcher, signal) })
  }

  #describeProcess(
    watcher: FileWatcher,
    signal: AbortSignal,
  ): Pick<ChildOptions, 'command' | 'onSpawn' | 'onLine' | 'node'> {
    const { spec, root } = this.#options
    const { readyText, main } = spec
    let readyMessage: Readonly<Record<string, unknown>> = {}
    let hasBeenReady = false
    const becomeReady = (): void => {
      if (hasBeenReady || signal.aborted) return
      hasBeenReady = true
      this.#announce(readyMessage)
    }
    const onLine = (line: string): void => {
      if (readyText !== undefined && line.includes(readyText)) becomeReady()
    }
    if (main === undefined) {
      const onSpawn = readyText === undefined ? becomeReady : () => {}
      return { command: spec.command!, onLine, onSpawn }
    }
    // The build writes the files that the service loads, so their changes must not restart it.
    const onImport = (path: string, version: string): void => {
      if (spec.build === undefined) watcher.add(path, version)
    }
    // Node reports no import if the main file is missing.
    onImport(resolve(root, main), readFileVersion(resolve(root, main)))
    const onMessage = (message: unknown): void => {
      if (!isFields(message) || message['kind'] !== 'ready') return
      readyMessage = message
      if (readyText === undefined) becomeReady()
    }
    return { command: nodeCommandOf(spec), onLine, node: { onMessage, onImport } }
  }

  #announce({ listeners: sentListeners, env }: Readonly<Record<string, unknown>>): void {
    const listeners = (Array.isArray(sentListeners)
      ? sentListeners.filter(isFields)
      : []) as unknown as ListenerInfo[]
    const addresses = listeners.map(({ name, address }) => `, ${name} at ${address}`).join('')
    const durationMs = Math.round(performance.now() - this.#startedMs)
    this.#options.output.report(`ready in ${durationMs} ms${addresses}`)
    this.#providedEnv = isFields(env) ? (env as Variables) : {}
    this.#setReady(true)
    this.#options.onReady(listeners)
    for (const dependent of this.#dependents) {
      const received = dependent.#receivedEnv
      if (received !== undefined && !isDeepStrictEqual(received, dependent.#collectEnv()))
        dependent.#restart(`"${this.#options.spec.name}" has new variables`)
    }
  }

  #collectEnv(): Variables {
    const { dependencies } = this.#options
    return Object.fromEntries(dependencies.flatMap((one) => Object.entries(one.#providedEnv)))
  }

  #setReady(isReady: boolean): void {
    if (isReady) this.#readiness.resolve()
    else if (this.#isReady) this.#readiness = Promise.withResolvers()
    this.#isReady = isReady
  }

  #onExit(failure: string | undefined): void {
    const { spec, output } = this.#options
    const next =
      spec.main === undefined && spec.watch.length === 0
        ? 'it has no "watch" paths, so it stays stopped until you restart settee dev'
        : 'it starts again when one of its files changes'
    // A task such as a migration has done its work, so its dependents may start.
    this.#setReady(failure === undefined)
    if (failure === undefined) output.report(`exited with code 0; ${next}`)
    else output.reportProblem(`${failure}; ${next}`)
  }

  #onChange(run: AbortController, paths: readonly string[]): void {
    const { spec, root, output } = this.#options
    const others = paths.length > 1 ? ` and ${paths.length - 1} more` : ''
    const reason = `${relative(root, paths[0]!)}${others} changed`
    const isQuick = performance.now() - (this.#spawnedMs ?? Infinity) < restartLoop.withinMs
    this.#quickRestartCount = isQuick && spec.watch.length > 0 ? this.#quickRestartCount + 1 : 0
    const restart = (): void => {
      if (run === this.#run) this.#restart(reason)
    }
    if (this.#quickRestartCount < restartLoop.count) return restart()
    output.reportProblem(
      `files changed during each of the last ${this.#quickRestartCount} starts (now ${reason}), so the restart waits ${restartLoop.pauseMs} ms; if the service or its build writes these files, remove them from "watch"`,
    )
    setTimeout(restart, restartLoop.pauseMs).unref()
  }

  #restart(reason: string): void {
    if (this.#isStopping || this.#run.signal.aborted) return
    this.#options.output.report(`restarting: ${reason}`)
    this.#setReady(false)
    this.#run.abort()
  }
}
