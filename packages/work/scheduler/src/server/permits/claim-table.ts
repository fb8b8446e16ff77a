/**
 * The claims of one partition. It returns the offers that no worker takes, so that a job whose
 * workers are busy or gone does not keep permits from others.
 */
import type { ClaimUpdate } from '../../core/permits/arbiter.ts'
import type { ClaimPhase } from '../../core/permits/limit-queue.ts'
import type { Job } from '../../core/state.ts'
import { isWorkflowJob } from '../../protocol/job-name.ts'
import type { Limit } from '../../protocol/limit.ts'
import type { PermitHost } from './ports.ts'

/** A workflow, or the run of an ordinary job. */
export interface Claimant {
  readonly job: Job
  readonly priority: number
  hasWorker(): boolean
  /** One of its claims has got or lost an offer. */
  onOfferChanged(): void
}

export interface Claim {
  readonly id: number
  readonly claimant: Claimant
  readonly key: string
  limit: Limit
  statedAt: number
  phase: ClaimPhase
  /** Since when it has this phase, in steady ms. */
  sinceMs: number
}

/** After this time, a job keeps only its oldest offer, and gets no other until it has taken that. */
const busyAfterMs = 1000
/** After this time that offer ends too, and the job gets none for as long. */
const maxOfferMs = 5000
const parkedMs = 30_000

export class ClaimTable {
  readonly claims = new Map<number, Claim>()
  /** The claims whose state the arbiter has not been sent. */
  readonly changed = new Set<Claim>()
  readonly #host: PermitHost
  readonly #onChange: () => void
  /** The offered and parked claims, the oldest first. */
  readonly #timed = new Set<Claim>()
  readonly #counts = new Map<Job, number>()
  /** The offer that each busy job has kept. */
  readonly #keptOffers = new Map<Job, Claim>()
  readonly #restingUntilMs = new WeakMap<Job, number>()
  #lastId = 0

  constructor(host: PermitHost, onChange: () => void) {
    this.#host = host
    this.#onChange = onChange
  }

  add(claimant: Claimant, { limit, key }: Pick<Claim, 'limit' | 'key'>, statedAt: number): Claim {
    const id = ++this.#lastId
    const claim: Claim = { id, claimant, key, limit, statedAt, phase: 'waiting', sinceMs: 0 }
    this.claims.set(id, claim)
    this.#counts.set(claimant.job, (this.#counts.get(claimant.job) ?? 0) + 1)
    this.touch(claim)
    return claim
  }

  touch(claim: Claim): void {
    this.changed.add(claim)
    this.#onChange()
  }

  move(claim: Claim, phase: ClaimPhase): void {
    const { job } = claim.claimant
    claim.phase = phase
    claim.sinceMs = this.#host.steadyMs
    this.#timed.delete(claim)
    if (phase === 'offered' || phase === 'parked') this.#timed.add(claim)
    if (this.#keptOffers.get(job) === claim) this.#keptOffers.delete(job)
    if (phase !== 'offered') this.touch(claim)
    if (phase !== 'ended') return
    this.claims.delete(claim.id)
    const count = this.#counts.get(job)! - 1
    if (count > 0) this.#counts.set(job, count)
    else this.#counts.delete(job)
  }

  offer(id: number): void {
    const claim = this.claims.get(id)
    if (claim === undefined) return
    this.move(claim, 'offered')
    claim.claimant.onOfferChanged()
  }

  /** Call this when an attempt of the job has ended, which frees a worker. */
  endRest(job: Job): void {
    if (this.#restingUntilMs.delete(job)) this.#onChange()
  }

  listStalledJobs(): string[] {
    const { roster, steadyMs, isWarming } = this.#host
    // The dispatcher makes no claim for a paused run.
    const isStalled = (job: Job): boolean =>
      isWarming ||
      (job.isPaused && isWorkflowJob(job.name)) ||
      roster.workersOf(job).length === 0 ||
      this.#keptOffers.has(job) ||
      (this.#restingUntilMs.get(job) ?? 0) > steadyMs
    return Array.from(this.#counts.keys().filter(isStalled), ({ name }) => name)
  }

  takeUpdates(maxCount: number): ClaimUpdate[] {
    return Array.from(this.changed.values().take(maxCount), (claim) => {
      this.changed.delete(claim)
      const { id, phase, limit, statedAt, key, claimant } = claim
      const source = claimant.hasWorker() ? '' : claimant.job.name
      return { id, phase, limit, statedAt, key, priority: claimant.priority, source }
    })
  }

  sweep(): void {
    const { steadyMs } = this.#host
    for (const claim of this.#timed) {
      const ageMs = steadyMs - claim.sinceMs
      if (ageMs < busyAfterMs) return
      if (claim.phase === 'offered') this.#reviewOffer(claim, ageMs >= maxOfferMs)
      else if (ageMs >= parkedMs) this.move(claim, 'waiting')
    }
  }

  #reviewOffer(claim: Claim, hasExpired: boolean): void {
    const { claimant } = claim
    const { job } = claimant
    if (claimant.hasWorker()) {
      // Its process hangs, or has code without this limit.
      if (hasExpired) this.move(claim, 'parked')
      return
    }
    if (hasExpired) this.#restingUntilMs.set(job, this.#host.steadyMs + maxOfferMs)
    else if ((this.#keptOffers.get(job) ?? claim) === claim)
      return void this.#keptOffers.set(job, claim)
    this.move(claim, 'waiting')
    claimant.onOfferChanged()
  }
}
