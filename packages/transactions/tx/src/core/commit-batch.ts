/**
 * Batches the phase-two calls of committed AT transactions. Pure and not persisted; used by
 * phase-two.ts. Based on Seata's DefaultCoordinator.handleAsyncCommitting, which runs once a
 * second.
 *
 * No client waits for these calls: the decision is durable and acknowledged, the locks are
 * released, and only the undo logs remain to be deleted. Sent one by one, each call would wake its
 * application and cost a journal record. When commits pause, batching saves nothing, so the batch
 * is sent early, and the rest of the period is not batched.
 */

export const defaultCleanUpPeriodMs = 1000
/** If a period has this many commits, the commits of the next period are batched. */
const minCommitsToBatch = 2
/** The part of a period without a commit that counts as a pause. */
const pauseShare = 0.25
/**
 * A batch that reaches this size is sent immediately. The size is half the default limit of
 * concurrent calls per resource.
 */
const maxBatchSize = 128

export class CommitBatch {
  readonly #periodMs: number
  readonly #xids: string[] = []
  #periodEndsAt = -Infinity
  #commitsInPeriod = 0
  #isBatching = false
  /** When the batch is sent even if commits keep coming, in ms. */
  #latestAt = Infinity
  /** When the batch is sent unless another commit comes, in ms. */
  #pauseAt = Infinity

  /** @param periodMs the longest time for which a transaction is held back; 0 for no batches. */
  constructor(periodMs: number) {
    this.#periodMs = periodMs
  }

  /** The time in ms at which work is next due: 0 for now, Infinity for never. */
  get nextDueAt(): number {
    return Math.min(this.#latestAt, this.#pauseAt)
  }

  /** Adds a transaction to the batch. Returns false if its branches must be called now instead. */
  keep(xid: string, now: number): boolean {
    if (now >= this.#periodEndsAt) {
      this.#isBatching =
        this.#commitsInPeriod >= minCommitsToBatch && now < this.#periodEndsAt + this.#periodMs
      this.#periodEndsAt = now + this.#periodMs
      this.#commitsInPeriod = 0
    }
    this.#commitsInPeriod++
    if (!this.#isBatching) return false
    const isFull = this.#xids.push(xid) >= maxBatchSize
    this.#latestAt = isFull ? 0 : Math.min(this.#latestAt, this.#periodEndsAt)
    this.#pauseAt = now + Math.ceil(this.#periodMs * pauseShare)
    return true
  }

  /** Makes the current batch due now. */
  release(): void {
    if (this.#xids.length > 0) this.#latestAt = 0
  }

  /** Returns the whole batch if it is due, and otherwise nothing. */
  takeDue(now: number): string[] {
    if (now < this.nextDueAt) return []
    if (now >= this.#pauseAt) this.#isBatching = false
    this.#latestAt = Infinity
    this.#pauseAt = Infinity
    return this.#xids.splice(0)
  }
}
