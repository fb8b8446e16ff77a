/** Keeps a sidecar at the newest valid configuration of its source. */
import { messageOf, type Timer } from '@settee/kit/internal'
import type { MeshConfig } from '../config/model.ts'
import { metrics } from '../metrics.ts'
import type { Sidecar } from '../sidecar.ts'
import type { ConfigSource } from './source.ts'
import { tryCertificates } from './tls-trial.ts'

export interface ConfigStatus {
  /** The name of the source. */
  readonly source: string
  /** When the configuration in force was applied, in ms since the epoch. */
  readonly appliedAt: number
  /** Why the newest configuration was refused; empty if it is in force. */
  readonly problem: string
}

export interface Refusal {
  readonly source: ConfigSource
  readonly reason: string
  /** In ms since the epoch. */
  readonly at: number
}

export class Reloader {
  status: ConfigStatus
  source: ConfigSource
  /** The last refusal, which stays after it is resolved, until the source changes. */
  refusal: Refusal | undefined
  readonly #sidecar: Sidecar
  readonly #complete: (config: MeshConfig) => MeshConfig
  #lastReload: Promise<unknown> = Promise.resolve()
  #stopWatching: (() => void) | undefined
  /** The configuration in force. */
  #config: MeshConfig | undefined
  #retryTimer: Timer | undefined

  /** @param complete adds what depends on the settings of the process, or throws. */
  constructor(
    sidecar: Sidecar,
    source: ConfigSource,
    complete: (config: MeshConfig) => MeshConfig,
  ) {
    this.#sidecar = sidecar
    this.source = source
    this.#complete = complete
    this.status = { source: source.name, appliedAt: 0, problem: '' }
  }

  /** Starts the sidecar. If it rejects, the sidecar has closed. */
  async start(source: ConfigSource = this.source): Promise<void> {
    const sidecar = this.#sidecar
    try {
      await this.#apply(source, (config) => sidecar.start(config))
    } catch (error) {
      sidecar.destroy()
      throw error
    }
    metrics.register(sidecar.proxy.runtime.meter, {
      settee_mesh_config_refused: () => (this.status.problem === '' ? 0 : 1),
    })
    this.#stopWatching = this.source.watch(() => this.reload())
  }

  /** Resolves to the reason why the configuration was refused, or to undefined. */
  reload(): Promise<string | undefined> {
    const reload = this.#lastReload.then(() => this.#reloadNow())
    this.#lastReload = reload
    return reload
  }

  /**
   * Puts the configuration of another source into force, and follows that source from then on. It
   * has no effect on a sidecar that is ending.
   * @param options.isFallback whether the source replaces a refused one, whose problem remains.
   * @throws if the configuration is refused. The current source then stays.
   */
  switchTo(source: ConfigSource, options: { readonly isFallback: boolean }): Promise<void> {
    const change = this.#lastReload.then(async () => {
      if (this.#stopWatching === undefined) return
      const { problem } = this.status
      try {
        await this.#apply(source, (config) => this.#sidecar.configure(config))
      } catch (error) {
        this.#refuse(source, messageOf(error))
        throw error
      }
      if (options.isFallback) this.status = { ...this.status, problem }
      else this.refusal = undefined
      if (this.#stopWatching === undefined) return
      this.#stopWatching()
      this.#stopWatching = source.watch(() => this.reload())
    })
    this.#lastReload = change.catch(() => {})
    return change
  }

  /** Records that a source which `switchTo` has refused is no longer wanted. */
  withdrawSwitch(): void {
    if (this.refusal?.source !== this.source) this.status = { ...this.status, problem: '' }
  }

  stop(): void {
    this.#retryTimer?.cancel()
    this.#stopWatching?.()
    this.#stopWatching = undefined
  }

  async #reloadNow(): Promise<string | undefined> {
    const sidecar = this.#sidecar
    const { log, isDraining } = sidecar.proxy.runtime
    if (this.#stopWatching === undefined || isDraining) return 'the sidecar is not running'
    try {
      await this.#apply(this.source, (config) => sidecar.configure(config))
      log.info(`the configuration of ${this.source.name} is in force`)
      return undefined
    } catch (error) {
      const problem = messageOf(error)
      this.#refuse(this.source, problem)
      log.error(`the new configuration is refused, and the previous one stays in force: ${problem}`)
      await this.#retryWhenValid(error)
      return problem
    }
  }

  /** A certificate becomes valid without a change of its file. */
  async #retryWhenValid(error: unknown): Promise<void> {
    const { findValidityDelayMs } = await import('@settee/wire/internal/secure')
    const delayMs = findValidityDelayMs(error)
    this.#retryTimer?.cancel()
    if (delayMs === undefined || this.#stopWatching === undefined) return
    this.#retryTimer = this.#sidecar.proxy.runtime.clock.after(delayMs, () => void this.reload())
  }

  #refuse(source: ConfigSource, reason: string): void {
    const isRepeated = this.status.problem === reason
    const at = isRepeated ? this.refusal!.at : this.#sidecar.proxy.runtime.clock.now()
    this.refusal = { source, reason, at }
    this.status = { ...this.status, problem: reason }
  }

  async #apply(source: ConfigSource, apply: (config: MeshConfig) => Promise<void>): Promise<void> {
    const { clock, log } = this.#sidecar.proxy.runtime
    const { config, notices } = await source.read()
    const completed = this.#complete(config)
    const warnings = await tryCertificates(completed, this.#config)
    await apply(completed)
    this.#config = completed
    for (const notice of [...notices, ...warnings]) log.warn(notice)
    this.source = source
    this.status = { source: source.name, appliedAt: clock.now(), problem: '' }
  }
}
