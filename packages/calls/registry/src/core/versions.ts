/**
 * The source of list versions, which is a hybrid logical clock. SOFARegistry's clients ignore a
 * list with an older version, so versions must also grow across a restart and a change of node.
 * They follow the time, and run ahead of it by as much as the highest version that was seen.
 */
import { tickMs } from './node-states.ts'

/** The time from which versions are counted: 2020-05-01. */
const versionEpochMs = 1_588_291_200_000
export const versionsPerMs = 4096
/** The cap on time-based versions. It keeps them safe integers even if the year is wrong. */
const maxVersion = 2 ** 52

export class Versions {
  #last = 0
  #offset = 0
  #lastTick = { now: 0, version: 0 }

  /** Returns a version that is higher than all versions that were returned or seen. */
  next(now: number): number {
    this.#last = Math.max(this.#last + 1, this.#versionOfTime(now))
    return this.#last
  }

  /**
   * Keeps the versions advancing after the clock was set back. A node that is cut off from its peers
   * would otherwise give an unregistration a lower version than an earlier renewal on another node.
   */
  stepTick(now: number): void {
    if (now < this.#lastTick.now) this.stepSee(this.#lastTick.version + tickMs * versionsPerMs, now)
    this.#lastTick = { now, version: this.#versionOfTime(now) }
  }

  /** Records a version of another node, or of an earlier run. */
  stepSee(version: number, now: number): void {
    this.#last = Math.max(this.#last, version)
    this.#offset = Math.max(this.#offset, this.#last - versionAt(now))
  }

  #versionOfTime(now: number): number {
    return Math.min(versionAt(now) + this.#offset, maxVersion)
  }
}

function versionAt(now: number): number {
  return Math.floor((now - versionEpochMs) * versionsPerMs)
}
