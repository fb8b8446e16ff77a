/** The work that must succeed before a transaction that runs in this process may commit. */
import type { Clock } from '@settee/kit/internal'

interface Hold {
  readonly work: string
  readonly settled: Promise<unknown> | undefined
}

export class CommitHolds {
  /** Whether a branch may lock first. False once the transaction's function has returned. */
  canWithdraw: boolean
  #holds: Set<Hold> | undefined

  constructor(canWithdraw: boolean) {
    this.canWithdraw = canWithdraw
  }

  /** The description of the oldest work that has not succeeded. */
  get unfinishedWork(): string | undefined {
    return this.#holds?.size ? this.#holds.values().next().value!.work : undefined
  }

  /** See `ResourceHost.holdCommit`. */
  add(work: string, settled?: Promise<unknown>): () => void {
    const hold = { work, settled }
    const holds = (this.#holds ??= new Set()).add(hold)
    return () => void holds.delete(hold)
  }

  /** Waits for the work that is still running, at most until `deadlineMs` on the monotonic clock. */
  async settle(clock: Clock, deadlineMs: number): Promise<void> {
    const limit = Promise.withResolvers<void>()
    const timer = clock.after(Math.max(deadlineMs - clock.monotonic(), 0), limit.resolve)
    const running = [...(this.#holds ?? [])].flatMap(({ settled }) => settled ?? [])
    await Promise.race([Promise.allSettled(running), limit.promise])
    timer.cancel()
  }
}
