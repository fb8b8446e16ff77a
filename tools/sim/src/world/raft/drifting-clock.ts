/** A node's monotonic clock, which may run fast or slow, and may jump forwards. */
import type { Clock, Timer } from '@settee/kit'

interface PendingTimer {
  readonly dueMs: number
  readonly callback: () => void
  timer?: Timer
}

export class DriftingClock {
  readonly clock: Clock
  readonly #outside: Clock
  readonly #timers = new Set<PendingTimer>()
  #rate = 1
  #changedMs: number
  #readingAtChangeMs: number

  constructor(outside: Clock, originMs: number) {
    this.#outside = outside
    this.#changedMs = outside.monotonic()
    this.#readingAtChangeMs = originMs
    this.clock = {
      now: () => outside.now(),
      monotonic: () => this.#read(),
      after: (delayMs, callback) => {
        // Node's timers wait for at least 1 ms.
        const pending: PendingTimer = { dueMs: this.#read() + Math.max(delayMs, 1), callback }
        this.#timers.add(pending)
        this.#schedule(pending)
        return {
          cancel: () => {
            pending.timer?.cancel()
            this.#timers.delete(pending)
          },
        }
      },
    }
  }

  change(rate: number, jumpMs = 0): void {
    this.#readingAtChangeMs = this.#read() + jumpMs
    this.#changedMs = this.#outside.monotonic()
    this.#rate = rate
    for (const pending of this.#timers) this.#schedule(pending)
  }

  #read(): number {
    return this.#readingAtChangeMs + (this.#outside.monotonic() - this.#changedMs) * this.#rate
  }

  #schedule(pending: PendingTimer): void {
    pending.timer?.cancel()
    pending.timer = this.#outside.after((pending.dueMs - this.#read()) / this.#rate, () => {
      this.#timers.delete(pending)
      pending.callback()
    })
  }
}
