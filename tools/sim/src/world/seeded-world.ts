/**
 * The state that all simulated nodes of one seed share: time, random numbers, enabled faults and
 * counters.
 */
import { createChance, type Chance } from './chance.ts'
import { EventQueue } from './event-queue.ts'
import type { SeedOutcome } from './simulation.ts'
import { Trace } from './trace.ts'

interface Violation {
  readonly invariant: string
  readonly text: string
}

export interface SeedResult extends SeedOutcome {
  readonly counts: Readonly<Record<string, number>>
  /** The violation and the last events that concern it; empty without one. */
  readonly explanation: string
}

const endWithinMs = 240_000
/** Ends a run that keeps producing events without advancing the time. */
const maxEventCount = 200_000
const traceLines = 40

export class SeededWorld<Fault extends string> {
  readonly queue = new EventQueue({ hasImmediates: true })
  readonly trace = new Trace(this.queue)
  readonly chance: Chance
  readonly faults: ReadonlySet<Fault>
  readonly counts: Record<string, number> = {}
  violation: Violation | undefined
  readonly #seed: number
  readonly #faultPeriodMs: number

  /** Each fault is enabled in half of the seeds. No fault starts after `faultPeriodMs`. */
  constructor(seed: number, name: string, faults: readonly Fault[], faultPeriodMs: number) {
    this.#seed = seed
    this.#faultPeriodMs = faultPeriodMs
    this.chance = createChance(seed, name)
    this.faults = new Set(faults.filter(() => this.chance.happens(0.5)))
  }

  get nowMs(): number {
    return this.queue.nowMs
  }

  get isCalm(): boolean {
    return this.nowMs >= this.#faultPeriodMs
  }

  /**
   * Decides whether the fault occurs now: with probability `share`, if this seed has enabled it.
   */
  strikes(fault: Fault, share: number): boolean {
    if (this.isCalm || !this.faults.has(fault) || !this.chance.happens(share)) return false
    this.count(fault)
    return true
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1
  }

  /**
   * Records the first violated invariant.
   * @param subject identifies what violated it, and selects the trace lines that are shown.
   */
  check(holds: boolean, invariant: string, subject: string): void {
    if (!holds) this.violation ??= { invariant, text: subject }
  }

  /** Waits a random time of up to `maxMs`. */
  pause(maxMs: number): Promise<void> {
    return new Promise((resolve) => this.queue.after(this.chance.between(0, maxMs), resolve))
  }

  /** Runs `work` concurrently; a rejection is a violation. */
  spawn(work: Promise<unknown>): void {
    work.catch((error: Error) => this.check(false, 'no error is unexpected', String(error.stack)))
  }

  /**
   * @param goalOf called after each event; returns the next unmet goal, or an empty string at the
   *   end.
   * @param workloadMs how long this seed's workload may take, if that can exceed the usual limit.
   */
  async run(goalOf: () => string, workloadMs = 0): Promise<SeedResult> {
    const { queue, trace } = this
    const isOver = () =>
      !goalOf() || this.violation !== undefined || queue.eventCount > maxEventCount
    await queue.run(isOver, Math.max(endWithinMs, workloadMs))
    this.check(goalOf() === '', goalOf(), `not after ${Math.round(queue.nowMs)} ms`)
    const { violation } = this
    const lines = violation && [
      `${violation.invariant}: ${violation.text}`,
      `faults: ${[...this.faults].join(', ') || 'none'}; the last events:`,
      ...trace.about(new Set([violation.text]), traceLines),
    ]
    const counts = { events: queue.eventCount, ...this.counts }
    return { seed: this.#seed, violation, counts, explanation: lines?.join('\n') ?? '' }
  }
}
