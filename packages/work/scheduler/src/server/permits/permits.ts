/**
 * Joins the parts that enforce the limits of protocol/limit.ts.
 *
 *     StepPermits ─┬─► ClaimTable ─► ClaimReporter ── claims ─► LimitOwner, in partition 0
 *     RunPermits ──┤        ▲─────────────────────── offers ───┘
 *     HeldPermits ─┘
 *
 * Only partition 0 has HeldPermits, and it needs no ClaimReporter.
 */
import type { Meter } from '@settee/kit/internal'
import { ClaimReporter } from './claim-reporter.ts'
import { ClaimTable } from './claim-table.ts'
import { HeldPermits } from './held-permits.ts'
import { LimitOwner } from './limit-owner.ts'
import type { PermitHost } from './ports.ts'
import { RunPermits } from './run-permits.ts'
import { StepPermits } from './step-permits.ts'

export class Permits {
  readonly steps: StepPermits
  readonly runs: RunPermits
  readonly owner: LimitOwner | undefined
  readonly held: HeldPermits | undefined
  readonly #host: PermitHost
  readonly #table: ClaimTable
  readonly #reporter: ClaimReporter | undefined

  constructor(host: PermitHost, meter: Meter) {
    this.#host = host
    const onStart: ClaimTable['onStart'] = (claim) => this.owner?.noteStart(claim)
    const table = (this.#table = new ClaimTable(host, this.#reportSoon, onStart))
    const owner = (this.owner = host.isSecondary ? undefined : new LimitOwner(host, table, meter))
    this.#reporter = host.isSecondary ? new ClaimReporter(host, table) : undefined
    this.held = owner && new HeldPermits(host, table, owner)
    this.steps = new StepPermits(host, table, () => this.#reporter?.report() ?? owner!.decide())
    this.runs = new RunPermits(host, table, owner, this.#reportStalls)
  }

  /** The number of claims in this partition, for leak checks. */
  get size(): number {
    return this.#table.claims.size
  }

  start(): void {
    this.owner?.start()
    this.held?.start()
    this.steps.start()
    this.#host.state.listeners.add({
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
    this.held?.stop()
    this.#reporter?.sweep()
    this.steps.sweep(Infinity)
  }

  sweep(elapsedMs: number): void {
    this.steps.sweep(this.#host.steadyMs)
    this.held?.sweep(elapsedMs)
    this.#table.sweep()
    this.#reporter?.sweep()
    this.owner?.sweep()
  }

  readonly #reportSoon = (): void => {
    this.owner?.schedule()
    void this.#reporter?.report()
  }

  readonly #reportStalls = (): void => {
    if (this.size > 0) this.#reportSoon()
  }
}
