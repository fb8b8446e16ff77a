/**
 * Committed transactions whose AT branches are told together. Pure and ephemeral, a part of
 * phase-two.ts. Original: DefaultCoordinator.handleAsyncCommitting, which does so once a second.
 *
 * Nobody waits for these calls: the decision is durable and answered, the rows are free, and only
 * undo logs are left to delete. One by one, each would wake its application, and cost a record in
 * the journal. Where little happens there is nothing to save, and they go at once.
 */

/** Longest that a transaction is kept, in ms. */
const periodMs = 100
/** Commits within a period from which on those of the next one are kept. */
const busyCount = 4
/** Transactions that wait no longer: half the calls that one resource gets at once by default. */
const fullCount = 128

export class CommitBatch {
  readonly #xids: string[] = []
  #periodEndsAt = -Infinity
  #count = 0
  #isBusy = false
  #dueAt = Infinity

  /** Instant in ms at which there is something to take; 0 at once, Infinity never. */
  get nextDueAt(): number {
    return this.#dueAt
  }

  /** False when the transaction is not kept, and its branches are to be called now. */
  keep(xid: string, now: number): boolean {
    if (now >= this.#periodEndsAt) {
      this.#isBusy = this.#count >= busyCount && now < this.#periodEndsAt + periodMs
      this.#periodEndsAt = now + periodMs
      this.#count = 0
    }
    this.#count++
    if (!this.#isBusy) return false
    this.#xids.push(xid)
    this.#dueAt = this.#xids.length >= fullCount ? 0 : Math.min(this.#dueAt, this.#periodEndsAt)
    return true
  }

  /** The xids whose branches are to be called now: all or none. */
  takeDue(now: number): string[] {
    if (now < this.#dueAt) return []
    this.#dueAt = Infinity
    return this.#xids.splice(0)
  }
}
