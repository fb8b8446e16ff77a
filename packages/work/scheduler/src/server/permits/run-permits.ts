/** The claims of ordinary jobs. They follow from the ready and leased runs, so none is stored. */
import { priorityOf } from '../../core/lanes.ts'
import { readLimitKey } from '../../core/permits/limit-key.ts'
import type { RunAdmission } from '../../core/planner.ts'
import type { ShardRun } from '../../core/state.ts'
import type { Claim, Claimant, ClaimTable } from './claim-table.ts'
import type { LimitOwner } from './limit-owner.ts'
import type { PermitHost } from './ports.ts'

export class RunPermits implements RunAdmission {
  readonly onWorkersChanged: () => void
  readonly #host: PermitHost
  readonly #table: ClaimTable
  readonly #owner: LimitOwner | undefined
  readonly #claims = new Map<ShardRun, Claim>()

  constructor(
    host: PermitHost,
    table: ClaimTable,
    owner: LimitOwner | undefined,
    onWorkersChanged: () => void,
  ) {
    this.#host = host
    this.#table = table
    this.#owner = owner
    this.onWorkersChanged = onWorkersChanged
  }

  admit(run: ShardRun): boolean {
    const { limit } = run.firing.job.policy
    if (limit === undefined && this.#claims.size === 0) return true
    if (this.#claims.get(run)?.limit.name !== limit?.name) this.release(run)
    // A run without a shard count only becomes other runs.
    if (limit === undefined || run.shardCount === 0) return true
    const claim = this.#claimOf(run)
    if (claim.limit !== limit)
      this.#table.touch(Object.assign(claim, { limit, statedAt: this.#host.now }))
    return claim.phase === 'offered'
  }

  isWaiting(run: ShardRun): boolean {
    return this.#claims.get(run)?.phase === 'waiting'
  }

  take(run: ShardRun): void {
    const claim = this.#claimOf(run)
    if (claim.phase !== 'held') this.#table.move(claim, 'held')
  }

  /** Only partition 0 can decide without a request. */
  tryTake(run: ShardRun): boolean {
    if (this.#owner === undefined) return false
    const claimant = this.#createClaimant(run)
    const { job, trace } = run.firing
    const update = {
      id: this.#table.nextId,
      phase: 'held',
      limit: job.policy.limit!,
      statedAt: this.#host.now,
      key: readLimitKey(trace),
      priority: claimant.priority,
      source: job.name,
    } as const
    if (!this.#owner.admit(update)) return false
    this.#claims.set(run, this.#table.addAdmitted(claimant, update))
    return true
  }

  replace(placeholder: ShardRun, run: ShardRun): void {
    const claim = this.#claims.size === 0 ? undefined : this.#claims.get(placeholder)
    if (claim !== undefined && this.#claims.delete(placeholder)) this.#claims.set(run, claim)
  }

  release(run: ShardRun): void {
    const claim = this.#claims.size === 0 ? undefined : this.#claims.get(run)
    if (claim === undefined) return
    this.#claims.delete(run)
    this.#table.move(claim, 'ended')
  }

  #claimOf(run: ShardRun): Claim {
    let claim = this.#claims.get(run)
    if (claim === undefined) {
      const { job, trace } = run.firing
      const wanted = { limit: job.policy.limit!, key: readLimitKey(trace) }
      claim = this.#table.add(this.#createClaimant(run), wanted, this.#host.now)
      this.#claims.set(run, claim)
    }
    return claim
  }

  #createClaimant(run: ShardRun): Claimant {
    const host = this.#host
    return {
      group: run.firing.job,
      priority: priorityOf(run),
      hasWorker: hasNoWorker,
      onOfferChanged() {
        host.dispatcher.readmit(run)
        host.wake()
      },
    }
  }
}

const hasNoWorker = (): boolean => false
