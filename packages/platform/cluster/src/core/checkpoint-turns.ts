/**
 * Lets the journals of a node take their checkpoints one after the other, because each checkpoint
 * needs a thread and a second copy of its state. A journal asks again until it gets its turn.
 */

/** A checkpoint that takes longer counts as hanging. It goes on, but the next one starts. */
const maxTurnMs = 300_000
/** How long a free turn is kept for the journal that has waited longest, which may be stalled. */
const keptMs = 1000
const goldenRatio = (Math.sqrt(5) - 1) / 2

export class CheckpointTurns {
  /** In the order of their first request. */
  readonly #waiting = new Set<object>()
  #holder: object | undefined
  #freeAtMs = -Infinity

  /** Whether the journal would get the turn now. If not, it joins the queue. */
  request(journal: object, nowMs: number): boolean {
    const [first] = this.#waiting.add(journal)
    return nowMs >= this.#freeAtMs + (first === journal ? 0 : keptMs)
  }

  /** To be called after a successful `request`. */
  take(journal: object, nowMs: number): void {
    // A journal that has missed its turn loses its place.
    const [first] = this.#waiting
    this.#waiting.delete(first!)
    this.#waiting.delete(journal)
    this.#holder = journal
    this.#freeAtMs = nowMs + maxTurnMs
  }

  /** Ends the journal's turn, or its wait. */
  release(journal: object, nowMs: number): void {
    this.#waiting.delete(journal)
    if (this.#holder !== journal) return
    this.#holder = undefined
    this.#freeAtMs = nowMs
  }
}

/**
 * The part of the usual growth, above a half, after which a partition takes its first checkpoint.
 * Hashed ids fill all journals evenly, so otherwise they would always be due together.
 */
export function firstCheckpointShare(partition: number): number {
  return 1 - ((partition * goldenRatio) % 1) / 2
}
