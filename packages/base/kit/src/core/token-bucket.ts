/** A token bucket that holds the allowance of one second. It starts full, and reads no clock. */
export class TokenBucket {
  #perSecond: number
  #tokens: number
  #refilledAtMs = -Infinity

  constructor(perSecond: number) {
    this.#perSecond = perSecond
    this.#tokens = perSecond
  }

  get perSecond(): number {
    return this.#perSecond
  }

  /** The tokens that were left at the last refill. */
  get tokens(): number {
    return this.#tokens
  }

  /** Whether less than one token was left at the last refill. */
  get isEmpty(): boolean {
    return this.#tokens < 1
  }

  /** How long the refill of the tokens takes that were taken beyond those in the bucket. */
  get debtMs(): number {
    return this.#tokens < 0 ? (-this.#tokens * 1000) / this.#perSecond : 0
  }

  /** Adds the tokens of the time since the last refill. A clock that goes back adds none. */
  refill(nowMs: number): void {
    if (nowMs <= this.#refilledAtMs) return
    const addedTokens = ((nowMs - this.#refilledAtMs) / 1000) * this.#perSecond
    this.#tokens = Math.min(this.#tokens + addedTokens, this.#perSecond)
    this.#refilledAtMs = nowMs
  }

  /** Takes the tokens even if the bucket has fewer; see `debtMs`. */
  take(count: number): void {
    this.#tokens -= count
  }

  /** The tokens that have been taken and not refilled yet count towards the new rate. */
  changeRate(perSecond: number): void {
    this.#tokens += perSecond - this.#perSecond
    this.#perSecond = perSecond
  }
}
