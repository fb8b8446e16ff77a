/** Repeats work on the database until it succeeds, or this node no longer runs the queue. */
import { backoffMs, isSetteeError, messageOf } from '@settee/kit/internal'
import type { Clock, Random, Timer } from '@settee/kit/internal'

export interface Delay {
  /** The message of the last failure; empty while the first attempt runs. */
  reason: string
  /** In monotonic ms. */
  readonly sinceMs: number
}

interface Running extends Delay {
  readonly kind: WorkKind
  readonly reject: (error: Error) => void
  timer: Timer | undefined
}

/** Clients wait for a `write`. */
type WorkKind = 'write' | 'background'

const backoff = { minMs: 50, maxMs: 1000 } as const

export class Attempts {
  /** Why all work is refused. */
  endReason: Error | undefined
  readonly #clock: Clock
  readonly #random: Random
  /** Oldest first. */
  readonly #running = new Set<Running>()

  constructor(clock: Clock, random: Random) {
    this.#clock = clock
    this.#random = random
  }

  /** Rejects only with {@link endReason}. */
  run(kind: WorkKind, work: () => Promise<void>): Promise<void> {
    if (this.endReason !== undefined) return Promise.reject(this.endReason)
    return new Promise((resolve, reject) => {
      const sinceMs = this.#clock.monotonic()
      const running: Running = { kind, reason: '', sinceMs, reject, timer: undefined }
      let failureCount = 0
      const onDone = (): void => {
        this.#running.delete(running)
        resolve()
      }
      const onFailed = (error: unknown): void => {
        // Only the journal's refusal is final. A table may have answered from an outdated server.
        if (isSetteeError(error, 'SETTEE_JOURNAL_NOT_LEADER') && kind === 'write') this.end(error)
        if (this.endReason !== undefined) return
        running.reason = messageOf(error)
        running.timer = this.#clock.after(backoffMs(++failureCount, backoff, this.#random), attempt)
      }
      const attempt = (): void => void work().then(onDone, onFailed)
      this.#running.add(running)
      attempt()
    })
  }

  /** Returns the oldest work of this kind that has not ended. */
  find(kind: WorkKind): Delay | undefined {
    for (const running of this.#running) if (running.kind === kind) return running
    return undefined
  }

  /** Returns the oldest background work whose last attempt has failed. */
  findFailing(): Delay | undefined {
    return this.#running.values().find(({ kind, reason }) => kind !== 'write' && reason !== '')
  }

  end(reason: Error): void {
    this.endReason ??= reason
    for (const { timer, reject } of this.#running) {
      timer?.cancel()
      reject(this.endReason)
    }
    this.#running.clear()
  }
}
