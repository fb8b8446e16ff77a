/**
 * The running calls of one connection, as an intrusive doubly linked ring: the calls themselves
 * hold the pointers. Every call enters and leaves the ring, which costs four pointer writes,
 * compared with about 150 ns for a Map. The ring is searched only when a call is cancelled.
 */
export class RingEntry {
  /** The neighbours in the ring; undefined while the entry is not in a ring. */
  previous: RingEntry | undefined
  /** Only for this package. */
  following: RingEntry | undefined
}

export class CallRing<Call extends RingEntry> {
  readonly #head = new RingEntry()

  constructor() {
    this.#head.previous = this.#head
    this.#head.following = this.#head
  }

  add(call: Call): void {
    const last = this.#head.previous!
    call.previous = last
    call.following = this.#head
    last.following = call
    this.#head.previous = call
  }

  /** Has no effect if the call is not in the ring. */
  remove(call: Call): void {
    if (call.following === undefined) return
    call.previous!.following = call.following
    call.following.previous = call.previous
    call.previous = undefined
    call.following = undefined
  }

  /** Iterates over the calls, oldest first. */
  *[Symbol.iterator](): Generator<Call> {
    for (let entry = this.#head.following!; entry !== this.#head; entry = entry.following!) {
      yield entry as Call
    }
  }
}
