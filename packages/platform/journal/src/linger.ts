/** Limits how long, and how many, records wait for a flush that another record starts. */
import type { Clock, Timer } from '@settee/kit/internal'

/** Lingering records of this size are worth a flush of their own. */
const maxLingeringBytes = 64 * 1024

/** Nothing lingers under a manual clock, because a test would wait for the flush for ever. */
export function defaultLingerMs(clock: Clock): number {
  return 'advance' in clock ? 0 : 50
}

export class Linger {
  readonly #clock: Clock
  readonly #lingerMs: number
  readonly #onDue: () => void
  #dueAtMs = Infinity
  #sizeBytes = 0
  /** It outlives the records that started it, which saves a timer for each flush. */
  #timer: Timer | undefined

  /** @param onDue must start a flush. */
  constructor(clock: Clock, lingerMs: number, onDue: () => void) {
    this.#clock = clock
    this.#lingerMs = lingerMs
    this.#onDue = onDue
  }

  /** Lets a record linger. Returns false if it may not; the caller must then start a flush. */
  admit(sizeBytes: number): boolean {
    this.#sizeBytes += sizeBytes
    if (this.#lingerMs === 0 || this.#sizeBytes > maxLingeringBytes) return false
    if (this.#dueAtMs === Infinity) this.#dueAtMs = this.#clock.monotonic() + this.#lingerMs
    this.#timer ??= this.#clock.after(this.#lingerMs, this.#onTimer)
    return true
  }

  /** Called when a flush will cover all records that linger. */
  reset(): void {
    this.#dueAtMs = Infinity
    this.#sizeBytes = 0
  }

  stop(): void {
    this.reset()
    this.#timer?.cancel()
    this.#timer = undefined
  }

  readonly #onTimer = (): void => {
    this.#timer = undefined
    if (this.#dueAtMs === Infinity) return
    const remainingMs = this.#dueAtMs - this.#clock.monotonic()
    if (remainingMs >= 1) {
      this.#timer = this.#clock.after(remainingMs, this.#onTimer)
    } else {
      this.reset()
      this.#onDue()
    }
  }
}
