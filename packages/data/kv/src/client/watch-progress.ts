/**
 * Learns up to which revision the waiting watches of one connection and range have no events. One
 * request serves all of them, so a quiet watch causes no messages.
 */
import { isSetteeError } from '@settee/kit/internal'
import type { AdminRequest, Request } from '../protocol/messages.ts'
import type { Answer, CallSettings, WatchSlot } from './call.ts'

/** The part of the router that sends the requests. */
interface Sender {
  request(range: number, request: Request, settings: CallSettings): Promise<Answer<'events'>>
  after(delayMs: number, callback: () => void): unknown
}

export function createWatchSlot(): WatchSlot {
  return { progress: undefined, serial: 0 }
}

/** So many ids fit into the smallest message that a node can be limited to. */
const maxEndedPerRequest = 800
const retryDelayMs = 100

export class WatchProgress {
  readonly #router: Sender
  readonly #range: number
  readonly #address: string
  /** The ids of the requests that the node still holds, although their watch has ended. */
  readonly #ended: number[] = []
  #waitingCount = 0
  #lastSerial = 0
  /** The newest answer. It covers the watches that were sent before its request. */
  #latest: { readonly answer: Answer<'events'>; readonly serial: number } | undefined
  #pendingCount = 0
  #isScheduled = false
  #isClosed = false

  constructor(router: Sender, range: number, address: string) {
    this.#router = router
    this.#range = range
    this.#address = address
  }

  /** Call when the request of a watch has been sent. */
  add(slot: WatchSlot): void {
    slot.progress = this
    slot.serial = ++this.#lastSerial
    this.#waitingCount++
    if (this.#pendingCount === 0) this.#schedule()
  }

  /** @param endedId the id of the request, if the node has not answered it. */
  remove(slot: WatchSlot, endedId: number | undefined): void {
    slot.progress = undefined
    this.#waitingCount--
    if (endedId === undefined || this.#isClosed) return
    this.#ended.push(endedId)
    this.#schedule()
  }

  /** Returns the answer without events that the node could have given to a waiting watch. */
  read({ serial }: WatchSlot): Answer<'events'> | undefined {
    return serial <= (this.#latest?.serial ?? 0) ? this.#latest?.answer : undefined
  }

  close(): void {
    this.#isClosed = true
  }

  readonly #schedule = (): void => {
    if (this.#isScheduled || this.#isClosed) return
    this.#isScheduled = true
    queueMicrotask(() => {
      this.#isScheduled = false
      if (this.#isClosed) return
      while (this.#ended.length > 0) void this.#ask(this.#ended.splice(-maxEndedPerRequest))
      if (this.#pendingCount === 0 && this.#waitingCount > 0) void this.#ask([])
    })
  }

  async #ask(ended: readonly number[]): Promise<void> {
    const serial = this.#lastSerial
    const json = JSON.stringify({ call: 'watchProgress', ended } satisfies AdminRequest)
    const settings = { address: this.#address, timeoutMs: Infinity, watch: createWatchSlot() }
    this.#pendingCount++
    try {
      const request = { type: 'admin', json } as const
      const answer = await this.#router.request(this.#range, request, settings)
      this.#latest = { answer, serial }
      this.#schedule()
    } catch (error) {
      // A node that does not know the call refuses it, and answers each watch from time to time.
      if (!isSetteeError(error, 'SETTEE_KV_UNAVAILABLE')) this.close()
      else if (!this.#isClosed) this.#router.after(retryDelayMs, this.#schedule)
    } finally {
      this.#pendingCount--
    }
  }
}
