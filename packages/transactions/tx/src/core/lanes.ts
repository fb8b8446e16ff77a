/**
 * A lane is a part of a resource that can fail independently, such as a topic of the queue. This is
 * a Settee extension; the lane is in applicationData: `{"lane":"orders",…}`.
 *
 * Branches in a lane hold no locks, so nothing slows their transactions down while the lane fails.
 * Without a limit they would fill the coordinator, and no application could begin a transaction.
 * The counts are not persisted.
 */
import { readBranch } from './application-data.ts'
import { isCommitting, type Branch, type Transaction } from './transaction.ts'

/**
 * Towards the limit of its lane, a branch counts once for every this many characters of its
 * applicationData.
 */
const lengthPerCount = 4096

/** The lane's name, including its resource; undefined for a branch without a lane. */
export function laneOf({
  resourceId,
  marks,
}: Pick<Branch, 'resourceId' | 'marks'>): string | undefined {
  return marks.lane && `${resourceId} for ${marks.lane}`
}

/** Counts, per lane, the branches that are committed but not yet confirmed. */
export class LaneBacklog {
  readonly #maxCount: number
  readonly #counts = new Map<string, number>()
  /** By xid and branch id. */
  readonly #countedBranches = new Map<string, Map<number, { lane: string; count: number }>>()

  constructor(maxCount: number) {
    this.#maxCount = maxCount
  }

  /** Does nothing if the transaction has already joined, is not committing, or has no lanes. */
  join({ xid, status, branches }: Transaction): void {
    if (this.#countedBranches.has(xid) || !isCommitting(status)) return
    for (const branch of branches) {
      const lane = branch.isEnded ? undefined : laneOf(branch)
      if (lane === undefined) continue
      const count = Math.ceil(branch.applicationData.length / lengthPerCount)
      if (!this.#countedBranches.has(xid)) this.#countedBranches.set(xid, new Map())
      this.#countedBranches.get(xid)!.set(branch.branchId, { lane, count })
      this.#counts.set(lane, (this.#counts.get(lane) ?? 0) + count)
    }
  }

  /** Removes an ended branch or, without `branchId`, all branches of the transaction. */
  leave(xid: string, branchId?: number): void {
    const countedBranches = this.#countedBranches.get(xid)
    if (countedBranches === undefined) return
    for (const id of branchId === undefined ? countedBranches.keys() : [branchId]) {
      const entry = countedBranches.get(id)
      if (entry === undefined) continue
      countedBranches.delete(id)
      const remainingCount = this.#counts.get(entry.lane)! - entry.count
      if (remainingCount === 0) this.#counts.delete(entry.lane)
      else this.#counts.set(entry.lane, remainingCount)
    }
    if (countedBranches.size === 0) this.#countedBranches.delete(xid)
  }

  /** Whether any lane refuses new branches. It is optional only because this type is released. */
  isAnyFull?(): boolean {
    for (const count of this.#counts.values()) if (count >= this.#maxCount) return true
    return false
  }

  /** Returns the reason for refusing a new branch; undefined if its lane is below the limit. */
  shortageOf({
    resourceId,
    applicationData,
  }: Pick<Branch, 'resourceId' | 'applicationData'>): string | undefined {
    if (this.#counts.size === 0 || !applicationData.includes('"lane"')) return undefined
    const lane = laneOf({ resourceId, marks: readBranch(applicationData).marks })
    if (lane === undefined || (this.#counts.get(lane) ?? 0) < this.#maxCount) return undefined
    return (
      `too many branches of ${lane} are committed but not confirmed, the limit maxUnconfirmedPerLane; ` +
      'see the retrying transactions for the cause'
    )
  }
}
