/**
 * The coordinator's time: the wall clock at the start, and what has passed since then. A wall clock
 * that is set back while it runs (NTP, hypervisors) would otherwise keep transactions from timing
 * out and branches from being tried again.
 */
import type { Clock } from '@settee/kit'

/**
 * Returns a function that gives whole ms since the Unix epoch and never goes back.
 * @param earliestMs the last instant that is recorded: after a restart, time goes on from there
 *   even if the wall clock was set back in between.
 */
export function createCoordinatorTime(clock: Clock, earliestMs: number): () => number {
  return countFrom(Math.max(clock.now(), earliestMs), clock)
}

function countFrom(startMs: number, clock: Clock): () => number {
  const origin = clock.monotonic()
  // Rounded up, so that a timer that fires in time finds due what it was set for.
  return () => Math.ceil(startMs + clock.monotonic() - origin)
}

/**
 * The leader's time as a follower knows it: that of the last command, and what has passed here since.
 * It is never ahead, so that no transaction times out early under the next leader.
 */
export class FollowedTime {
  readonly #clock: Clock
  #offsetMs = -Infinity

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** A command of that instant is applied. */
  see(now: number): void {
    this.#offsetMs = now - this.#clock.monotonic()
  }

  /**
   * The time of this node as the leader: its wall clock if that is ahead, else the time goes on.
   * @param skip records a step forward, and says whether it could.
   */
  takeOver(earliestMs: number, skip: (now: number, skippedMs: number) => boolean): () => number {
    const clock = this.#clock
    const knownMs = Math.max(Math.floor(this.#offsetMs + clock.monotonic()), earliestMs)
    const wallMs = Math.floor(clock.now())
    return countFrom(wallMs > knownMs && skip(wallMs, wallMs - knownMs) ? wallMs : knownMs, clock)
  }
}
