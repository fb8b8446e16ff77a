/**
 * A lane is a part of a resource that can fail alone, as a topic of the queue. Settee's own; it stands
 * in applicationData: `{"lane":"orders",…}`.
 *
 * Its branches hold no rows, so nothing slows their transactions down while it fails. Without a
 * limit they would fill the coordinator, and no transaction of anybody could begin. Ephemeral.
 */
import { readBranch } from './application-data.ts'
import { isCommitting, type Branch, type Transaction } from './transaction.ts'

/** A branch counts once for each so many characters of its applicationData. */
const lengthPerCount = 4096

/** With its resource, as people read it; undefined for a branch without one. */
export function laneOf({
  resourceId,
  marks,
}: Pick<Branch, 'resourceId' | 'marks'>): string | undefined {
  return marks.lane && `${resourceId} for ${marks.lane}`
}

/** Counts what is committed and not yet confirmed. */
export class LaneBacklog {
  readonly #maxCount: number
  readonly #counts = new Map<string, number>()
  /** By xid and branch id. */
  readonly #counted = new Map<string, Map<number, { lane: string; count: number }>>()

  constructor(maxCount: number) {
    this.#maxCount = maxCount
  }

  /** Harmless when it has joined, does not commit, or has no lanes. */
  join({ xid, status, branches }: Transaction): void {
    if (this.#counted.has(xid) || !isCommitting(status)) return
    for (const branch of branches) {
      const lane = branch.isEnded ? undefined : laneOf(branch)
      if (lane === undefined) continue
      const count = Math.ceil(branch.applicationData.length / lengthPerCount)
      if (!this.#counted.has(xid)) this.#counted.set(xid, new Map())
      this.#counted.get(xid)!.set(branch.branchId, { lane, count })
      this.#counts.set(lane, (this.#counts.get(lane) ?? 0) + count)
    }
  }

  /** A branch has ended; without `branchId` all of the transaction have. */
  leave(xid: string, branchId?: number): void {
    const counted = this.#counted.get(xid)
    if (counted === undefined) return
    for (const id of branchId === undefined ? counted.keys() : [branchId]) {
      const one = counted.get(id)
      if (one === undefined) continue
      counted.delete(id)
      const left = this.#counts.get(one.lane)! - one.count
      if (left === 0) this.#counts.delete(one.lane)
      else this.#counts.set(one.lane, left)
    }
    if (counted.size === 0) this.#counted.delete(xid)
  }

  /** Why a new branch is refused; undefined when there is room. */
  shortageOf({
    resourceId,
    applicationData,
  }: Pick<Branch, 'resourceId' | 'applicationData'>): string | undefined {
    if (this.#counts.size === 0 || !applicationData.includes('"lane"')) return undefined
    const lane = laneOf({ resourceId, marks: readBranch(applicationData).marks })
    if (lane === undefined || (this.#counts.get(lane) ?? 0) < this.#maxCount) return undefined
    return (
      `too much of ${lane} is committed and not confirmed, the limit maxUnconfirmedPerLane; ` +
      'the transactions that are retrying say why'
    )
  }
}
