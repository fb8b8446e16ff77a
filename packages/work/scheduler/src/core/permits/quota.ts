/**
 * The rates of one limit, and the starts that count towards them. A short period is not stored: after
 * a restart it allows no start until it has passed once. For the others see stored-quotas.ts.
 */
import type { Limit, Rate } from '../../protocol/limit.ts'
import { haveSameShape, StartWindow, type WindowShape } from './start-window.ts'
import type { QuotaUse, StoredQuota } from './stored-quotas.ts'

interface Counter {
  readonly window: StartWindow
  readonly isStored: boolean
  /** The most starts in the window; undefined if the limit no longer has this rate. */
  maxCount: number | undefined
  /** It counts for another period after this time, because deployments may alternate. */
  retiredMs: number
}

interface Rule extends Rate, WindowShape {
  readonly isStored: boolean
}

/** No work starts for this long after a restart anyway. */
const maxUnstoredPeriodMs = 2000
const maxRetiredCounters = 8
/** This many keys always fit into a journal record. */
const maxUsesPerCommand = 500

export class Quota {
  readonly #restartedMs: number
  #counters: Counter[] = []
  /** The counters that are stored. */
  #storedWindows: StartWindow[] = []
  /** By key: the offers that other partitions have, including those in doubt. */
  readonly #openCounts = new Map<string, number>()
  /** By key: the offers of sessions that have ended, which may have been used. */
  readonly #doubtCounts = new Map<string, number>()
  /** The keys whose stored numbers are out of date, with their new starts. */
  readonly #unstored = new Map<string, number>()

  /** @param restartedMs the starts before this time are known only if they were stored. */
  constructor(restartedMs: number) {
    this.#restartedMs = restartedMs
  }

  get isStored(): boolean {
    return this.#storedWindows.length > 0
  }

  get hasUnstored(): boolean {
    return this.#unstored.size > 0
  }

  /** Whether a new quota would behave in the same way, after {@link prune}. */
  get isIdle(): boolean {
    const isEmpty = this.#counters.every(({ window }) => window.isEmpty)
    return isEmpty && this.#openCounts.size + this.#unstored.size === 0
  }

  /** Call it before {@link restate}. */
  restore({ windows, openCounts }: StoredQuota, nowMs: number): void {
    this.#counters = windows.map((stored) => {
      const window = StartWindow.derive(stored, [stored])
      return { window, isStored: true, maxCount: undefined, retiredMs: nowMs }
    })
    for (const [key, count] of openCounts) {
      this.#openCounts.set(key, count)
      this.#doubtCounts.set(key, count)
    }
  }

  restate(limit: Limit, nowMs: number): void {
    const known = this.#counters.map(({ window }) => window)
    for (const counter of this.#counters) {
      if (counter.maxCount !== undefined) counter.retiredMs = nowMs
      counter.maxCount = undefined
    }
    for (const rule of listRules(limit)) {
      const { isStored, count } = rule
      const counter = this.#counters.find(
        (one) => one.isStored === isStored && haveSameShape(one.window, rule),
      )
      if (counter !== undefined) counter.maxCount = Math.min(counter.maxCount ?? count, count)
      else {
        const window = StartWindow.derive(rule, known)
        this.#counters.push({ window, isStored, maxCount: count, retiredMs: nowMs })
      }
    }
    this.#dropRetired(nowMs)
  }

  /**
   * How long the rates of one kind forbid an offer at least.
   * @param key undefined for the rates of the total.
   * @param offeredCount the offers, which count as starts. The wait is infinite while they use a whole rate.
   */
  findWaitMs(key: string | undefined, offeredCount: number, nowMs: number): number {
    let waitMs = 0
    for (const { window, isStored, maxCount } of this.#counters) {
      if (maxCount === undefined || window.isPerKey !== (key !== undefined)) continue
      if (!isStored) waitMs = Math.max(waitMs, this.#restartedMs + window.periodMs - nowMs)
      waitMs = Math.max(waitMs, window.findWaitMs(key ?? '', maxCount - offeredCount, nowMs))
    }
    return waitMs
  }

  /** The starts of the total within a period that the limit has. */
  countStarts(periodMs: number, nowMs: number): number {
    const shape = { periodMs, isPerKey: false }
    const counter = this.#counters.find(({ window }) => haveSameShape(window, shape))
    return counter?.window.count('', nowMs) ?? 0
  }

  addStart(key: string, nowMs: number, count = 1): void {
    for (const { window } of this.#counters) window.add(key, count, nowMs)
    if (this.isStored) this.#unstored.set(key, (this.#unstored.get(key) ?? 0) + count)
  }

  /** Counts a permit from before its session. The stored windows have it already, or its offer. */
  addEarlierStart(key: string, nowMs: number): void {
    for (const { window, isStored } of this.#counters) if (!isStored) window.add(key, 1, nowMs)
  }

  /** Call this when another partition gets or loses an offer. */
  adjustOpen(key: string, delta: number): void {
    adjust(this.#openCounts, key, delta)
    if (this.isStored && !this.#unstored.has(key)) this.#unstored.set(key, 0)
  }

  /** With 1, an offer of an ended session stays open. With -1, the next session has reported it. */
  adjustDoubt(key: string, sign: 1 | -1): void {
    if (sign === -1 && !this.#doubtCounts.has(key)) return
    adjust(this.#doubtCounts, key, sign)
    this.adjustOpen(key, sign)
  }

  /** Counts the offers in doubt as starts. Call this when no partition can use them any more. */
  settleDoubts(nowMs: number): void {
    if (this.#doubtCounts.size === 0) return
    for (const [key, count] of this.#doubtCounts) {
      this.adjustOpen(key, -count)
      this.addStart(key, nowMs, count)
    }
    this.#doubtCounts.clear()
  }

  /** Passes the commands that bring the journal up to date to `store`. */
  takeUses(limit: Limit, store: (use: QuotaUse) => void): void {
    if (this.#unstored.size === 0) return
    const windows = this.#storedWindows.map(({ periodMs, isPerKey }) => ({ periodMs, isPerKey }))
    const uses: QuotaUse['uses'][number][] = []
    for (const [key, startCount] of this.#unstored) {
      const openCount = this.isStored ? (this.#openCounts.get(key) ?? 0) : 0
      uses.push({ key, startCount, openCount })
      if (uses.length === maxUsesPerCommand) store({ limit, windows, uses: uses.splice(0) })
    }
    this.#unstored.clear()
    if (uses.length > 0) store({ limit, windows, uses })
  }

  prune(nowMs: number): void {
    for (const { window } of this.#counters) window.prune(nowMs)
    this.#dropRetired(nowMs)
  }

  #dropRetired(nowMs: number): void {
    const wasStored = this.isStored
    const kept = this.#counters
      .filter((one) => one.maxCount === undefined && one.retiredMs + one.window.periodMs > nowMs)
      .slice(-maxRetiredCounters)
    this.#counters = this.#counters.filter(
      (one) => one.maxCount !== undefined || kept.includes(one),
    )
    this.#storedWindows = this.#counters.filter((one) => one.isStored).map((one) => one.window)
    if (wasStored === this.isStored) return
    for (const key of this.#openCounts.keys()) this.#unstored.set(key, this.#unstored.get(key) ?? 0)
  }
}

function listRules({ perSecond, rate = [], ratePerKey = [] }: Limit): Rule[] {
  const rules = [rate, ratePerKey].flatMap((rates, index) =>
    [rates].flat().map((one) => ({
      ...one,
      isPerKey: index === 1,
      isStored: one.periodMs > maxUnstoredPeriodMs,
    })),
  )
  if (perSecond === undefined) return rules
  const [count, periodMs] = [Math.max(perSecond, 1), 1000 / Math.min(perSecond, 1)]
  return [...rules, { count, periodMs, isPerKey: false, isStored: false }]
}

function adjust(counts: Map<string, number>, key: string, delta: number): void {
  const count = (counts.get(key) ?? 0) + delta
  if (count > 0) counts.set(key, count)
  else counts.delete(key)
}
