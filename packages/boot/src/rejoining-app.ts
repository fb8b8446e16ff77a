/** A node of a cluster over its whole life: one {@link RunningProcess} after the other. */
import { isSetteeError, messageOf, type SetteeError, type Timer } from '@settee/kit'
import type { ProcessConfig, RunningApp } from './app.ts'
import { RunningProcess, type ProcessOptions } from './running-process.ts'

/** Between attempts while the journal's database is away, in ms. */
const pauseMs = 500

export class RejoiningApp implements RunningApp {
  #options: ProcessOptions
  #process: RunningProcess
  /** Never rejects. */
  #change: Promise<void> = Promise.resolve()
  #pause: Timer | undefined
  #isStopped = false

  constructor(options: ProcessOptions) {
    this.#options = { ...options, onLeft: this.#onLeft }
    this.#process = new RunningProcess(this.#options)
  }

  get identity(): RunningApp['identity'] {
    return this.#process.identity
  }
  get house(): RunningApp['house'] {
    return this.#process.house
  }
  get doors(): RunningApp['doors'] {
    return this.#process.doors
  }
  get dataDir(): string | null {
    return this.#process.dataDir
  }

  start(): Promise<void> {
    const started = this.#process.start()
    this.#change = started.catch(() => void (this.#isStopped = true))
    return started
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#pause?.cancel()
    await this.#change
    await this.#process.stop()
  }

  readonly #onLeft = (reason: SetteeError): void => {
    this.#change = this.#change.then(() => this.#startOver(reason))
  }

  async #startOver({ message }: SetteeError): Promise<void> {
    if (this.#isStopped) return
    this.house.log.component('system').warn(`${message}; this node starts over as a follower`)
    this.#options = { ...this.#options, config: keepPorts(this.#options.config, this.#process) }
    await this.#process.stop()
    await this.#attempt('')
  }

  /** @param told why the last one has failed. */
  async #attempt(told: string): Promise<void> {
    if (this.#isStopped) return
    this.#pause?.cancel()
    try {
      this.#process = new RunningProcess(this.#options)
      await this.#process.start()
    } catch (error) {
      if (this.#isStopped) return
      if (!isSetteeError(error) || !error.retryable) return this.#options.onFailed(error as Error)
      const why = messageOf(error)
      if (why !== told) this.house.log.component('system').warn(`${why}; it is tried again`)
      this.#pause = this.#options.clock.after(pauseMs, () => {
        this.#change = this.#attempt(why)
      })
    }
  }
}

/** Who was told "any port" keeps the one that clients know by now. */
function keepPorts(config: ProcessConfig, { parts }: RunningProcess): ProcessConfig {
  const kept = parts.flatMap(({ module, part }) => {
    const key = `${module.name}.port`
    const address = part.leaderPorts === undefined ? part.doors?.[0]?.address : undefined
    return config[key] === 0 && address ? [[key, Number(address.split(':').at(-1))] as const] : []
  })
  return { ...config, ...Object.fromEntries(kept) }
}
