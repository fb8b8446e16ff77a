/**
 * How much of a processor the store may take. What comes while it has had its share is refused before
 * it is unpacked, which costs next to nothing; so a rush costs traces, and never the coordinator.
 */

/** Share of one processor. */
const share = 0.6
/** What may be taken at once after a calm time, in ms of work. */
const maxCreditMs = 2000

export class LoadLimit {
  #creditMs = maxCreditMs
  #lastMs: number

  /** @param nowMs on a clock that only runs forward. */
  constructor(nowMs: number) {
    this.#lastMs = nowMs
  }

  /** @param isUrgent lets it run into debt, which the others pay off. */
  hasRoom(nowMs: number, isUrgent = false): boolean {
    this.#creditMs = Math.min(maxCreditMs, this.#creditMs + (nowMs - this.#lastMs) * share)
    this.#lastMs = nowMs
    return this.#creditMs > (isUrgent ? -maxCreditMs : 0)
  }

  /** @param workMs how long something has kept the thread busy. */
  spend(workMs: number): void {
    this.#creditMs -= workMs
  }
}
