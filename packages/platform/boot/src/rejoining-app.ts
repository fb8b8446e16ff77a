/** A cluster node that replaces its {@link RunningProcess} whenever it must rejoin the cluster. */
import {
  isSetteeError,
  messageOf,
  runWithContext,
  sleep,
  type SetteeError,
  type Timer,
} from '@settee/kit/internal'
import type { ProcessConfig } from './base-settings.ts'
import type { RunningApp, StartOptions } from './app-types.ts'
import { badOption } from './errors.ts'
import { RunningProcess, type ProcessOptions } from './running-process.ts'
import { StartupRecorder } from './startup/recorder.ts'

/** The pause between attempts while the journal's database is unavailable, in ms. */
const retryDelayMs = 500
/** How often the first start logs why it starts over, in ms. */
const reportIntervalMs = 30_000

export class RejoiningApp implements RunningApp {
  readonly #options: ProcessOptions
  #config: ProcessConfig
  #process: RunningProcess
  /** The start or restart in progress. Never rejects. */
  #transition: Promise<void> = Promise.resolve()
  #retryTimer: Timer | undefined
  #isStopped = false
  /** Aborts a restart that is in progress when the node is stopped. */
  readonly #restartController = new AbortController()

  constructor(options: ProcessOptions) {
    this.#options = options
    this.#config = options.config
    this.#process = this.#create(options.recorder)
  }

  get identity(): RunningApp['identity'] {
    return this.#process.identity
  }
  get context(): RunningApp['context'] {
    return this.#process.context
  }
  get listeners(): RunningApp['listeners'] {
    return this.#process.listeners
  }
  get dataDir(): string | null {
    return this.#process.dataDir
  }

  start(options: StartOptions): Promise<void> {
    const started = this.#startFirst(options).catch(async (error: unknown) => {
      await this.#closeMembership()
      throw error
    })
    this.#transition = started.catch(() => void (this.#isStopped = true))
    return started
  }

  /** A node opens during its start. */
  async open(): Promise<void> {}

  async close(): Promise<void> {
    this.#isStopped = true
    this.#retryTimer?.cancel()
    this.#restartController.abort()
    await this.#transition
    await this.#process.close()
  }

  async stop(): Promise<void> {
    await this.close()
    await this.#process.stop()
    await this.#closeMembership()
  }

  async #closeMembership(): Promise<void> {
    const { journals } = this.#options
    if (typeof journals === 'function') await journals.close?.()
  }

  #create(recorder = new StartupRecorder()): RunningProcess {
    const onLeft = (reason: SetteeError): void => {
      // Each process is replaced at most once, even if `onLeft` is called repeatedly. Its successor
      // must not inherit the context of the current request.
      const replaceProcess = async () =>
        newProcess === this.#process ? this.#rejoin(reason) : undefined
      this.#transition = this.#transition.then(() => runWithContext({}, replaceProcess))
    }
    const newProcess = new RunningProcess({
      ...this.#options,
      config: this.#config,
      onLeft,
      recorder,
    })
    return newProcess
  }

  /** Starts over while the node becomes outdated during its start, as on a starved machine. */
  async #startFirst(options: StartOptions): Promise<void> {
    if (options.opensLater) {
      await this.#process.stop()
      throw badOption('a node of a cluster opens by itself; start it without opensLater')
    }
    const { clock } = this.#options
    for (let nextReportMs = -Infinity; ; this.#process = this.#create()) {
      try {
        return await this.#process.start(options)
      } catch (error) {
        if (!isSetteeError(error, 'SETTEE_CLUSTER_OUTDATED') || this.#isStopped) throw error
        if (clock.monotonic() >= nextReportMs) {
          this.context.log.component('system').warn(`${error.message}; retrying`)
          nextReportMs = clock.monotonic() + reportIntervalMs
        }
        await sleep(retryDelayMs, clock)
      }
    }
  }

  async #rejoin({ message }: SetteeError): Promise<void> {
    if (this.#isStopped) return
    this.context.log.component('system').warn(`${message}; this node starts over as a follower`)
    this.#retryTimer?.cancel()
    this.#config = pinBoundPorts(this.#config, this.#process)
    await this.#process.stop()
    await this.#attempt('')
  }

  /**
   * @param lastFailure why the previous attempt failed, so that the same reason is logged only
   *   once.
   */
  async #attempt(lastFailure: string): Promise<void> {
    if (this.#isStopped) return
    try {
      this.#process = this.#create()
      await this.#process.start({ signal: this.#restartController.signal })
    } catch (error) {
      if (this.#isStopped) return
      const { config } = this.#options
      if (isSetteeError(error, 'SETTEE_WIRE_LISTEN_FAILED') && this.#config !== config) {
        // The operating system may have given one of the pinned ports to another process, so fall
        // back to the original settings.
        this.#config = config
        return this.#attempt(lastFailure)
      }
      if (!isSetteeError(error) || !error.retryable) return this.#options.onFailed(error as Error)
      const failureMessage = messageOf(error)
      if (failureMessage !== lastFailure)
        this.context.log.component('system').warn(`${failureMessage}; retrying`)
      this.#retryTimer = this.#options.clock.after(retryDelayMs, () => {
        this.#transition = this.#attempt(failureMessage)
      })
    }
  }
}

/**
 * Replaces each port setting of 0 with the port that was bound, so that clients that know this port
 * can reconnect after a rejoin.
 */
function pinBoundPorts(config: ProcessConfig, { modules }: RunningProcess): ProcessConfig {
  const boundPorts = modules.flatMap(({ module, instance }) => {
    const key = `${module.name}.port`
    const address =
      instance.leaderPorts === undefined ? instance.listeners?.[0]?.address : undefined
    return config[key] === 0 && address ? [[key, Number(address.split(':').at(-1))] as const] : []
  })
  return { ...config, ...Object.fromEntries(boundPorts) }
}
