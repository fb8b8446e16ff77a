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

/** The claims that need the same workers: those of a job, or of a process with its own handlers. */
export type ClaimGroup = Job | { readonly name: string }

/** A workflow, the run of an ordinary job, or one wait of a process. */
export interface Claimant {
  readonly group: ClaimGroup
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
  hasStarted: boolean
}

/** After this time, a job keeps only its oldest offer, and gets no other until it has taken that. */
const busyAfterMs = 1000
/** After this time that offer ends too, and the job gets none for as long. */
const maxOfferMs = 5000
const parkedMs = 30_000
/** For one partition. A claim stays in memory while its workflow is evicted. */
const maxClaims = 250_000

export class ClaimTable {
  readonly claims = new Map<number, Claim>()
  /** The claims whose state the arbiter has not been sent. */
  readonly changed = new Set<Claim>()
  /** Called when an offer has become a permit. */
  readonly onStart: (claim: Claim) => void
  readonly #host: PermitHost
  readonly #onChange: () => void
  /** The offered and parked claims, the oldest first. */
  readonly #timed = new Set<Claim>()
  readonly #counts = new Map<ClaimGroup, number>()
  /** The offer that each busy job has kept. */
  readonly #keptOffers = new Map<ClaimGroup, Claim>()
  readonly #restingUntilMs = new WeakMap<ClaimGroup, number>()
  #lastId = 0

  constructor(host: PermitHost, onChange: () => void, onStart: (claim: Claim) => void) {
    this.onStart = onStart
    this.#host = host
    this.#onChange = onChange
  }

  /** The id that the next claim will have. */
  get nextId(): number {
    return this.#lastId + 1
  }

  findShortage(): string | undefined {
    if (this.claims.size < maxClaims) return undefined
    return `${maxClaims} steps and jobs are waiting for limits, which is the maximum`
  }

  add(claimant: Claimant, wanted: Pick<Claim, 'limit' | 'key'>, statedAt: number): Claim {
    const claim = this.#insert(claimant, wanted, statedAt, 'waiting')
    this.touch(claim)
    return claim
  }

  /** Adds a claim to which the arbiter has already given its permit. */
  addAdmitted(claimant: Claimant, update: ClaimUpdate): Claim {
    return this.#insert(claimant, update, update.statedAt, 'held')
  }

  #insert(
    claimant: Claimant,
    { limit, key }: Pick<Claim, 'limit' | 'key'>,
    statedAt: number,
    phase: ClaimPhase,
  ): Claim {
    const [id, hasStarted] = [++this.#lastId, phase === 'held']
    const claim: Claim = { id, claimant, key, limit, statedAt, phase, sinceMs: 0, hasStarted }
    this.claims.set(id, claim)
    this.#counts.set(claimant.group, (this.#counts.get(claimant.group) ?? 0) + 1)
    return claim
  }

  touch(claim: Claim): void {
    this.changed.add(claim)
    this.#onChange()
  }

  move(claim: Claim, phase: ClaimPhase): void {
    const { group } = claim.claimant
    const wasOffered = claim.phase === 'offered'
    if (wasOffered || claim.phase === 'parked') this.#timed.delete(claim)
    claim.phase = phase
    claim.hasStarted ||= phase === 'held'
    if (phase === 'offered' || phase === 'parked') {
      claim.sinceMs = this.#host.steadyMs
      this.#timed.add(claim)
    }
    if (wasOffered && this.#keptOffers.get(group) === claim) this.#keptOffers.delete(group)
    if (phase !== 'offered') this.touch(claim)
    if (wasOffered && phase === 'held') this.onStart(claim)
    if (phase !== 'ended') return
    this.claims.delete(claim.id)
    const count = this.#counts.get(group)! - 1
    if (count > 0) this.#counts.set(group, count)
    else this.#counts.delete(group)
  }

  offer(id: number): void {
    const claim = this.claims.get(id)
    if (claim === undefined) return
    this.move(claim, 'offered')
    claim.claimant.onOfferChanged()
  }

  /** Call this when an attempt of the job has ended, which frees a worker, or the process has called. */
  endRest(group: ClaimGroup): void {
    if (this.#restingUntilMs.delete(group)) this.#onChange()
  }

  /** The names of the groups that could not use an offer now. */
  listStalled(): string[] {
    const { roster, steadyMs, isWarming } = this.#host
    // The dispatcher makes no claim for a paused run.
    const cannotRun = (job: Job): boolean =>
      (job.isPaused && isWorkflowJob(job.name)) || roster.workersOf(job).length === 0
    const names: string[] = []
    for (const group of this.#counts.keys()) {
      const isBusy =
        this.#keptOffers.has(group) || (this.#restingUntilMs.get(group) ?? 0) > steadyMs
      if (isWarming || isBusy || ('policy' in group && cannotRun(group))) names.push(group.name)
    }
    return names
  }

  takeUpdates(maxCount: number): ClaimUpdate[] {
    const updates: ClaimUpdate[] = []
    for (const claim of this.changed) {
      if (updates.length === maxCount) break
      this.changed.delete(claim)
      const { id, phase, limit, statedAt, key, claimant } = claim
      const source = claimant.hasWorker() ? '' : claimant.group.name
      const isUnused = phase === 'ended' && !claim.hasStarted
      updates.push({
        id,
        phase,
        limit,
        statedAt,
        key,
        priority: claimant.priority,
        source,
        isUnused,
      })
    }
    return updates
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
    const { group } = claimant
    if (claimant.hasWorker()) {
      // Its process hangs, or has code without this limit.
      if (hasExpired) this.move(claim, 'parked')
      return
    }
    // A process that is alive calls every few seconds.
    const restMs = 'policy' in group ? maxOfferMs : Infinity
    if (hasExpired) this.#restingUntilMs.set(group, this.#host.steadyMs + restMs)
    else if ((this.#keptOffers.get(group) ?? claim) === claim)
      return void this.#keptOffers.set(group, claim)
    this.move(claim, 'waiting')
    claimant.onOfferChanged()
  }
}
