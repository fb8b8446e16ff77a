/** `--app-max-concurrency`: requests to the application wait for their turn, in order. */
import type { Clock } from '@settee/kit/internal'
import { runtimeError } from '../errors.ts'

export class ConcurrencyLimit {
  readonly #maxCount: number
  readonly #clock: Clock
  /** The senders have limits of their own, so this set is bounded. */
  readonly #waiting = new Set<() => void>()
  #runningCount = 0

  /** @param maxCount 0 means no limit. */
  constructor(maxCount: number, clock: Clock) {
    this.#maxCount = maxCount
    this.#clock = clock
  }

  /** @throws SETTEE_RUNTIME_APP_UNREACHABLE if `send` has not had its turn within `timeoutMs`. */
  run<Result>(timeoutMs: number, send: () => Promise<Result>): Promise<Result> {
    return this.#maxCount <= 0 ? send() : this.#runInTurn(timeoutMs, send)
  }

  async #runInTurn<Result>(timeoutMs: number, send: () => Promise<Result>): Promise<Result> {
    if (this.#runningCount < this.#maxCount) this.#runningCount++
    else await this.#wait(timeoutMs)
    try {
      return await send()
    } finally {
      const [next] = this.#waiting
      if (next === undefined) this.#runningCount--
      else next()
    }
  }

  #wait(timeoutMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const admit = (): void => {
        this.#waiting.delete(admit)
        timer.cancel()
        resolve()
      }
      const timer = this.#clock.after(timeoutMs, () => {
        this.#waiting.delete(admit)
        const message = `the application has been busy for ${timeoutMs} ms; raise --app-max-concurrency`
        reject(runtimeError('SETTEE_RUNTIME_APP_UNREACHABLE', message))
      })
      this.#waiting.add(admit)
    })
  }
}
