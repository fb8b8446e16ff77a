/** Something that is guarded: all its rules in one pass, and its figures. */
import type { Direction } from '@settee/kit'
import type { Rule, RuleKind } from '../rules.ts'
import { addSecond, emptySecond, type Figures, type Second } from './figures.ts'
import { never, SlidingWindow, type Entry, type Limit, type Outcome } from './limit.ts'
import type { Lease } from './quotas.ts'

/** A rule in force. */
export interface ActiveRule {
  readonly kind: RuleKind
  /** Its place among those of its kind. */
  readonly index: number
  readonly rule: Rule
  readonly limit: Limit
}

/** What the shell gives to resources. */
export interface ResourcePorts {
  /** How long the caller will still wait, in ms. Asked only before a wait. */
  readonly readPatienceMs: () => number
  /** A rule refuses, or would. */
  readonly onAct: (resource: string, rule: ActiveRule, nowMs: number) => void
}

/** Seconds that wait to be taken; older ones are dropped. */
const maxSeconds = 10
/** Calls that run or wait, beyond which none is queued. */
const maxQueuedCalls = 10_000

export class Resource {
  readonly name: string
  readonly passed = new SlidingWindow()
  /** Undefined while only rules know of it. */
  direction: Direction | undefined
  /** With those that wait in a queue. */
  runningCount = 0
  /** Calls that were let in here and refused further on. */
  refusedLaterCount = 0
  lease: Lease | undefined
  readonly #ports: ResourcePorts
  readonly #before = emptySecond(0)
  readonly #seconds: Second[] = []
  #second = emptySecond(-Infinity)
  #rules: readonly ActiveRule[] = []
  #limits: readonly Limit[] = []

  constructor(name: string, ports: ResourcePorts) {
    this.name = name
    this.#ports = ports
  }

  get rules(): readonly ActiveRule[] {
    return this.#rules
  }

  set rules(rules: readonly ActiveRule[]) {
    this.#rules = rules
    this.#limits = rules.map(({ limit }) => limit)
  }

  /** @returns the entry, which has to be ended once, or the rule that refuses. */
  enter(nowMs: number, request?: unknown): Entry | ActiveRule {
    const second = this.#secondAt(nowMs)
    let limits = this.#limits
    let waitMs = 0
    for (const active of this.#rules) {
      const ms = active.limit.ask(nowMs, request)
      if (ms === 0) continue
      const { kind, index, rule } = active
      if (ms !== never && this.runningCount < maxQueuedCalls && ms < this.#ports.readPatienceMs()) {
        if (!rule.monitor) waitMs = Math.max(waitMs, ms)
        continue
      }
      this.#ports.onAct(this.name, active, nowMs)
      if (!rule.monitor || second.refusedCount === 0) second.rule = { kind, index }
      if (!rule.monitor) {
        second.refusedCount++
        return active
      }
      // It goes on as if it had refused, so that it counts what it really would.
      limits = limits.toSpliced(limits.indexOf(active.limit), 1)
    }
    const entry = { startMs: nowMs + waitMs, waitMs, limits }
    for (const limit of limits) limit.take(nowMs, entry)
    if (limits !== this.#limits) second.monitoredCount++
    second.passedCount++
    this.passed.add(nowMs)
    this.runningCount++
    return entry
  }

  end(nowMs: number, entry: Entry, outcome: Outcome): void {
    const second = this.#secondAt(nowMs)
    this.runningCount--
    second.endedCount++
    second.sumMs += Math.max(0, nowMs - entry.startMs + entry.waitMs)
    if (outcome === 'failed') second.errorCount++
    else if (outcome === 'refused') this.refusedLaterCount++
    for (const limit of entry.limits) limit.end?.(nowMs, entry, outcome)
  }

  /** Since the start. */
  get total(): Figures {
    return addSecond({ ...this.#before }, this.#second)
  }

  /** The seconds that are over and in which something has happened, each once. */
  takeSeconds(nowMs: number): readonly Second[] {
    this.#secondAt(nowMs)
    return this.#seconds.splice(0)
  }

  #secondAt(nowMs: number): Second {
    const last = this.#second
    if (nowMs < last.at + 1000) return last
    addSecond(this.#before, last)
    const isEmpty = last.passedCount + last.refusedCount + last.endedCount === 0
    if (!isEmpty && this.#seconds.push(last) > maxSeconds) this.#seconds.shift()
    return (this.#second = emptySecond(Math.floor(nowMs / 1000) * 1000))
  }
}
