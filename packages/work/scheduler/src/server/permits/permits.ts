/**
 * Joins the parts that enforce the limits of protocol/limit.ts.
 *
 *     StepPermits ─┬─► ClaimTable ─► ClaimReporter ── claims ─► LimitOwner, in partition 0
 *     RunPermits ──┘        ▲─────────────────────── offers ───┘
 */
import type { Meter } from '@settee/kit/internal'
import { ClaimReporter } from './claim-reporter.ts'
import { ClaimTable } from './claim-table.ts'
import { LimitOwner } from './limit-owner.ts'
import type { PermitHost } from './ports.ts'
import { RunPermits } from './run-permits.ts'
import { StepPermits } from './step-permits.ts'

export class Permits {
  readonly steps: StepPermits
  readonly runs: RunPermits
  readonly owner: LimitOwner | undefined
  readonly #host: PermitHost
  readonly #table: ClaimTable
  readonly #reporter: ClaimReporter

  constructor(host: PermitHost, meter: Meter) {
    this.#host = host
    this.#table = new ClaimTable(host, () => void this.#reporter.report())
    this.#reporter = new ClaimReporter(host, this.#table)
    this.steps = new StepPermits(host, this.#table, this.#reporter)
    this.runs = new RunPermits(host, this.#table, this.#reportStalls)
    this.owner = host.isSecondary ? undefined : new LimitOwner(host, meter)
  }

  /** The number of claims in this partition, for leak checks. */
  get size(): number {
    return this.#table.claims.size
  }

  start(): void {
    const { state, steadyMs } = this.#host
    if (this.owner !== undefined && state.jobs.size > 0) this.owner.arbiter.restartedMs = steadyMs
    this.steps.start()
    state.listeners.add({
      onJob: this.#reportStalls,
      onFiring: (firing) => this.steps.review(firing),
      onRun: ({ phase, firing }) => {
        if (phase === 'leased') return
        this.steps.review(firing)
        if (this.size > 0) this.#table.endRest(firing.job)
      },
    })
  }

  stop(): void {
    this.owner?.stop()
    this.#reporter.sweep()
    this.steps.sweep(Infinity)
  }

  sweep(): void {
    this.steps.sweep(this.#host.steadyMs)
    this.#table.sweep()
    this.#reporter.sweep()
    this.owner?.sweep()
  }

  readonly #reportStalls = (): void => {
    if (this.size > 0) void this.#reporter.report()
  }
}
