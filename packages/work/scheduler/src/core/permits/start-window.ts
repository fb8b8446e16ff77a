/**
 * Counts the starts of a limit within one sliding period, in total or for each key.
 *
 * Beyond a few entries, the starts within a 32nd of the period share one entry, which has the time of
 * the last. So a log stays small for any count, and a start is never forgotten too early.
 */

/** @format */
export interface WindowShape {
  readonly periodMs: number
  readonly isPerKey: boolean
}

/** Pairs of a steady time and a count, the oldest first. */
export type StartLog = number[]

const bucketCount = 32
const exactEntryCount = 16
/** Further keys share one log, until older ones have left the window. */
const defaultMaxKeys = 500_000

export class StartWindow implements WindowShape {
  readonly periodMs: number
  readonly isPerKey: boolean
  /** By key, in the order of their last starts. */
  readonly logs = new Map<string, StartLog>()
  /** The log of the total, or of the keys without a log of their own. */
  sharedLog: StartLog = []
  readonly #maxKeys: number

  constructor({ periodMs, isPerKey }: WindowShape, maxKeys = defaultMaxKeys) {
    this.periodMs = periodMs
    this.isPerKey = isPerKey
    this.#maxKeys = isPerKey ? maxKeys : 0
  }

  /** Creates a window that begins with what the most suitable of `others` knows. */
  static derive(shape: WindowShape, others: readonly StartWindow[]): StartWindow {
    const window = new StartWindow(shape)
    const candidates = others
      .filter(({ isPerKey }) => isPerKey === shape.isPerKey)
      .sort((one, other) => one.periodMs - other.periodMs)
    const source = candidates.find((one) => one.periodMs >= shape.periodMs) ?? candidates.at(-1)
    window.sharedLog = source?.sharedLog.slice() ?? []
    for (const [key, log] of source?.logs ?? []) window.logs.set(key, log.slice())
    return window
  }

  get isEmpty(): boolean {
    return this.logs.size + this.sharedLog.length === 0
  }

  add(key: string, count: number, nowMs: number): void {
    const ownLog = this.isPerKey ? this.logs.get(key) : undefined
    const log = ownLog ?? this.sharedLog
    this.#trim(log, nowMs)
    if (ownLog === undefined && this.logs.size < this.#maxKeys) {
      // The shared log may have earlier starts of this key.
      this.logs.set(key, log.concat(nowMs, count))
      return
    }
    if (ownLog !== undefined && this.logs.delete(key)) this.logs.set(key, log)
    if (!this.#canMerge(log, nowMs)) return void log.push(nowMs, count)
    log[log.length - 2] = nowMs
    log[log.length - 1]! += count
  }

  count(key: string, nowMs: number): number {
    const log = this.#logOf(key)
    let total = 0
    for (let i = log.length - 2; i >= 0 && log[i]! + this.periodMs > nowMs; i -= 2)
      total += log[i + 1]!
    return total
  }

  /** How long it takes until the window has fewer than `maxCount` starts. */
  findWaitMs(key: string, maxCount: number, nowMs: number): number {
    if (maxCount <= 0) return Infinity
    const log = this.#logOf(key)
    for (let i = log.length - 2, total = 0; i >= 0; i -= 2) {
      total += log[i + 1]!
      if (total >= maxCount) return Math.max(log[i]! + this.periodMs - nowMs, 0)
    }
    return 0
  }

  /** Removes the keys whose starts have all left the window. */
  prune(nowMs: number): void {
    this.#trim(this.sharedLog, nowMs)
    for (const [key, log] of this.logs) {
      if (log.at(-2)! + this.periodMs > nowMs) return
      this.logs.delete(key)
    }
  }

  #logOf(key: string): StartLog {
    return (this.isPerKey ? this.logs.get(key) : undefined) ?? this.sharedLog
  }

  #canMerge(log: StartLog, nowMs: number): boolean {
    const lastMs = log[log.length - 2]
    if (lastMs === nowMs) return true
    if (log.length < 2 * exactEntryCount) return false
    const bucketMs = this.periodMs / bucketCount
    return Math.floor(lastMs! / bucketMs) === Math.floor(nowMs / bucketMs)
  }

  #trim(log: StartLog, nowMs: number): void {
    let end = 0
    while (end < log.length && log[end]! + this.periodMs <= nowMs) end += 2
    if (end > 0) log.splice(0, end)
  }
}

export function haveSameShape(one: WindowShape, other: WindowShape): boolean {
  return one.periodMs === other.periodMs && one.isPerKey === other.isPerKey
}
