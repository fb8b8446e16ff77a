/** Keeps a sidecar at the newest valid configuration of its source. */
import { messageOf } from '@settee/kit'
import type { MeshConfig } from '../config/model.ts'
import { metrics } from '../metrics.ts'
import type { Sidecar } from '../sidecar.ts'
import type { ConfigSource } from './source.ts'

export interface ConfigStatus {
  /** The name of the source. */
  readonly source: string
  /** When the configuration in force was applied, in ms since the epoch. */
  readonly appliedAt: number
  /** Why the newest configuration was refused; empty if it is in force. */
  readonly problem: string
}

export class Reloader {
  status: ConfigStatus
  readonly #sidecar: Sidecar
  readonly #source: ConfigSource
  readonly #complete: (config: MeshConfig) => MeshConfig
  #lastReload: Promise<unknown> = Promise.resolve()
  #stopWatching: (() => void) | undefined

  /** @param complete adds what depends on the settings of the process, or throws. */
  constructor(
    sidecar: Sidecar,
    source: ConfigSource,
    complete: (config: MeshConfig) => MeshConfig,
  ) {
    this.#sidecar = sidecar
    this.#source = source
    this.#complete = complete
    this.status = { source: source.name, appliedAt: 0, problem: '' }
  }

  /** Starts the sidecar. If it rejects, the sidecar has closed. */
  async start(): Promise<void> {
    const sidecar = this.#sidecar
    try {
      await this.#apply((config) => sidecar.start(config))
    } catch (error) {
      sidecar.destroy()
      throw error
    }
    metrics.register(sidecar.proxy.runtime.meter, {
      settee_mesh_config_refused: () => (this.status.problem === '' ? 0 : 1),
    })
    this.#stopWatching = this.#source.watch(() => this.reload())
  }

  /** Resolves to the reason why the configuration was refused, or to undefined. */
  reload(): Promise<string | undefined> {
    const reload = this.#lastReload.then(() => this.#reloadNow())
    this.#lastReload = reload
    return reload
  }

  stop(): void {
    this.#stopWatching?.()
    this.#stopWatching = undefined
  }

  async #reloadNow(): Promise<string | undefined> {
    const sidecar = this.#sidecar
    const { log, isDraining } = sidecar.proxy.runtime
    if (this.#stopWatching === undefined || isDraining) return 'the sidecar is not running'
    try {
      await this.#apply((config) => sidecar.configure(config))
      log.info(`the configuration of ${this.#source.name} is in force`)
      return undefined
    } catch (error) {
      const problem = messageOf(error)
      this.status = { ...this.status, problem }
      log.error(`the new configuration is refused, and the previous one stays in force: ${problem}`)
      return problem
    }
  }

  async #apply(apply: (config: MeshConfig) => Promise<void>): Promise<void> {
    const { clock, log } = this.#sidecar.proxy.runtime
    const { config, notices } = await this.#source.read()
    await apply(this.#complete(config))
    for (const notice of notices) log.warn(notice)
    this.status = { source: this.#source.name, appliedAt: clock.now(), problem: '' }
  }
}
