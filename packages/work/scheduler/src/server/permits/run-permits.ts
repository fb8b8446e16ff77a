/** The claims of ordinary jobs. They follow from the ready and leased runs, so none is stored. */
import { priorityOf } from '../../core/lanes.ts'
import type { RunAdmission } from '../../core/planner.ts'
import type { ShardRun } from '../../core/state.ts'
import { readHeaders } from '../../protocol/attributes.ts'
import { limitKeyHeader, maxLimitKeyLength } from '../../protocol/limit.ts'
import type { Claim, Claimant, ClaimTable } from './claim-table.ts'
import type { PermitHost } from './ports.ts'

export class RunPermits implements RunAdmission {
  readonly onWorkersChanged: () => void
  readonly #host: PermitHost
  readonly #table: ClaimTable
  readonly #claims = new Map<ShardRun, Claim>()

  constructor(host: PermitHost, table: ClaimTable, onWorkersChanged: () => void) {
    this.#host = host
    this.#table = table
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
    this.#table.move(this.#claimOf(run), 'held')
  }

  release(run: ShardRun): void {
    const claim = this.#claims.size === 0 ? undefined : this.#claims.get(run)
    if (claim === undefined) return
    this.#claims.delete(run)
    this.#table.move(claim, 'ended')
  }

  #claimOf(run: ShardRun): Claim {
    if (this.#claims.has(run)) return this.#claims.get(run)!
    const host = this.#host
    const { job, trace } = run.firing
    const claimant: Claimant = {
      job,
      priority: priorityOf(run),
      hasWorker: () => false,
      onOfferChanged() {
        host.dispatcher.readmit(run)
        host.wake()
      },
    }
    const header = readHeaders(trace)[limitKeyHeader]
    const key = typeof header === 'string' ? header.slice(0, maxLimitKeyLength) : ''
    const claim = this.#table.add(claimant, { limit: job.policy.limit!, key }, host.now)
    this.#claims.set(run, claim)
    return claim
  }
}
