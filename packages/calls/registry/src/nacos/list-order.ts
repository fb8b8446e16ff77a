/**
 * Keeps the HTTP responses and the UDP pushes of one subscription from overtaking each other. Java
 * clients 1.x apply them in two threads, and keep the last list even if its `lastRefTime` is older.
 */
import { sleep, type Clock } from '@settee/kit/internal'

/** A client does not acknowledge a response, so it gets this time to apply one. */
const responseMarginMs = 500

export class ListOrder {
  readonly #clock: Clock
  #lastPush: Promise<unknown> | undefined
  #openResponseCount = 0
  #nextPushMs = -Infinity

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Calls `read` when no push is on its way. */
  async respond<List>(read: () => Promise<List>): Promise<List> {
    this.#openResponseCount++
    try {
      await this.#lastPush
      const list = await read()
      this.#nextPushMs = this.#clock.monotonic() + responseMarginMs
      return list
    } finally {
      this.#openResponseCount--
    }
  }

  /**
   * Calls `send` when no response is on its way.
   *
   * @param send reads the list, and settles at the acknowledgement or its timeout.
   */
  async push<Result>(send: () => Promise<Result>): Promise<Result> {
    for (let ms = this.#waitMs(); ms > 0; ms = this.#waitMs()) await sleep(ms, this.#clock)
    const sent = send()
    this.#lastPush = sent.catch(() => {})
    return sent
  }

  #waitMs(): number {
    if (this.#openResponseCount > 0) return responseMarginMs
    return this.#nextPushMs - this.#clock.monotonic()
  }
}
