/** Restarts the servers once, when every seed that shares them has arrived or has failed. */
import { until } from './client.ts'

export class RestartBarrier {
  readonly #absent: Set<number>
  readonly #restart: () => Promise<unknown>
  /** The number of seeds that have arrived, and may still have a request under way. */
  #activeCount = 0
  #restarted: Promise<unknown> | undefined

  constructor(seeds: readonly number[], restart: () => Promise<unknown>) {
    this.#absent = new Set(seeds)
    this.#restart = restart
  }

  leave(seed: number): void {
    this.#absent.delete(seed)
  }

  /** Calls `keepAlive` while it waits for the others, and resolves after the restart. */
  async pass(seed: number, keepAlive: () => Promise<void>): Promise<void> {
    this.#activeCount++
    this.leave(seed)
    const haveAllArrived = () => keepAlive().then(() => this.#absent.size === 0)
    await until(haveAllArrived, { timeoutMs: Infinity }).finally(() => this.#activeCount--)
    await (this.#restarted ??= until(() => this.#activeCount === 0).then(this.#restart))
  }
}
