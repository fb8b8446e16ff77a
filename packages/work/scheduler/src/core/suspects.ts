/**
 * Runs whose worker has died are retried one at a time, so that only a run that kills workers uses
 * up its attempts. The rules are in kit's isolation.ts. Runs may take hours, so here each rule
 * expires:
 *
 *     alone ─ 30 s ─► apart, until it ends          apart ─ 5 s, doubling with each loss ─► none
 */
import { isolationOf, maxDrainMs, mayRunTogether, type Isolation } from '@settee/kit/internal'
import { stoppingReason } from '../protocol/worker-api.ts'
import { retryPolicyOf } from './retry-policy.ts'
import type { Member } from './roster.ts'
import type { Attempt, ShardRun } from './state.ts'

const firstApartMs = 5000

interface Placement {
  readonly isolation: Isolation
  readonly untilMs: number
  /** The isolation after `untilMs`. */
  readonly afterwards: Isolation
}

/**
 * Returns the isolation level of the running attempt, or of the next attempt if none is running.
 */
export function isolationOfRun({ attempts, attempt, phase, firing }: ShardRun): Isolation {
  if (attempts.length === 0) return 'none'
  const lastEnded = attempts.findLast(({ ending }) => ending !== 'running' && ending !== 'released')
  const attemptNumber = phase === 'leased' ? attempt : attempt + 1
  return isolationOf(
    lastEnded !== undefined && wasLost(lastEnded),
    attemptNumber,
    retryPolicyOf(firing).maxAttempts,
  )
}

/**
 * Whether the attempt's worker died. A graceful shutdown also reports its runs as lost, but those
 * runs are not suspects.
 */
function wasLost({ ending, reason }: Attempt): boolean {
  return ending === 'lost' && !reason.startsWith(stoppingReason)
}

export class Suspects {
  /** Steady ms, as of the last step of the dispatcher. */
  nowMs = 0
  readonly #placements = new Map<Member, Map<ShardRun, Placement>>()
  /** Workers that get no new runs so that a suspect can run alone, and until when. */
  readonly #reservedUntil = new Map<Member, number>()

  get size(): number {
    return this.#placements.size + this.#reservedUntil.size
  }

  /** Whether a run may start on this worker now. */
  admits(member: Member, isolation: Isolation): boolean {
    if (this.size === 0 && isolation === 'none') return true
    const untilMs = this.#reservedUntil.get(member)
    const isReserved = untilMs !== undefined && this.nowMs < untilMs
    if (isolation === 'alone') {
      if (member.runs.size === 0) return true
      // The worker's other runs did not end in time, so the suspect starts alongside them.
      return untilMs !== undefined && !isReserved && this.#isCompatible(member, 'apart')
    }
    return !isReserved && this.#isCompatible(member, isolation)
  }

  /** Call this before adding the run to the worker's runs. */
  add(member: Member, run: ShardRun, isolation: Isolation): void {
    if (isolation === 'none') return
    const placements = this.#placements.get(member) ?? new Map<ShardRun, Placement>()
    const isFinalAttempt = isolation === 'alone'
    const lossCount = run.attempts.filter(wasLost).length
    placements.set(run, {
      isolation: member.runs.size === 0 ? isolation : 'apart',
      untilMs: this.nowMs + (isFinalAttempt ? maxDrainMs : firstApartMs * 2 ** (lossCount - 1)),
      afterwards: isFinalAttempt ? 'apart' : 'none',
    })
    this.#placements.set(member, placements)
  }

  remove(member: Member, run: ShardRun): void {
    const placements = this.#placements.get(member)
    if (placements?.delete(run) && placements.size === 0) this.#placements.delete(member)
  }

  /**
   * Reserves one worker in each of the given pools, and ends all other reservations.
   * @param pools the worker pools in which a run is waiting to run alone.
   */
  reserve(pools: readonly (readonly Member[])[]): void {
    if (pools.length + this.#reservedUntil.size === 0) return
    const neededWorkers = new Set<Member>()
    for (const members of pools) {
      const member =
        members.find((one) => this.#reservedUntil.has(one)) ??
        members.reduce((one, other) => (other.runs.size < one.runs.size ? other : one))
      if (!this.#reservedUntil.has(member)) this.#reservedUntil.set(member, this.nowMs + maxDrainMs)
      neededWorkers.add(member)
    }
    for (const member of this.#reservedUntil.keys())
      if (!neededWorkers.has(member)) this.#reservedUntil.delete(member)
  }

  #isCompatible(member: Member, isolation: Isolation): boolean {
    for (const placement of this.#placements.get(member)?.values() ?? []) {
      const current = this.nowMs < placement.untilMs ? placement.isolation : placement.afterwards
      if (!mayRunTogether(isolation, current)) return false
    }
    return true
  }
}
