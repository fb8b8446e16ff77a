/** Delivers the events of a streaming subscription, and matches them with their responses. */
import type { GrpcStream } from '@settee/grpc/internal'
import { textOf } from './cloud-event.ts'
import { toVerdict, type Deliver, type Delivery, type Verdict } from './delivery.ts'
import { encodeEvent, type Dialect } from './grpc-event.ts'
import { streamRequest, streamResponse } from './messages.ts'

const closed: Verdict = { status: 'DOWN', reason: 'the stream has ended' }

export class EventStream {
  readonly #stream: GrpcStream
  readonly #dialect: Dialect
  /** By the id of the event, which is all that a response names. */
  readonly #pending = new Map<string, PromiseWithResolvers<Verdict>>()
  #hasEnded = false

  constructor(stream: GrpcStream, dialect: Dialect) {
    this.#stream = stream
    this.#dialect = dialect
  }

  readonly deliver: Deliver = async ([delivery], limit) => {
    const { signal } = delivery!
    return [
      await this.#send(delivery!, limit.signal ? AbortSignal.any([signal, limit.signal]) : signal),
    ]
  }

  async #send(delivery: Delivery, signal: AbortSignal): Promise<Verdict> {
    const { event } = delivery
    const id = textOf(event, 'id')
    // Publishers choose the ids, so two events may have the same one.
    while (this.#pending.has(id)) await this.#pending.get(id)!.promise.catch(() => {})
    if (this.#hasEnded || signal.aborted) return closed
    const bytes = streamResponse.encode({ event: encodeEvent(this.#dialect, delivery) })
    const response = Promise.withResolvers<Verdict>()
    this.#pending.set(id, response)
    signal.addEventListener('abort', () => response.reject(signal.reason))
    void this.#stream.send(bytes).then((isSent) => isSent || response.resolve(closed))
    try {
      return await response.promise
    } finally {
      this.#pending.delete(id)
    }
  }

  /** Resolves when the application has closed the stream. */
  async readResponses(requests: AsyncIterator<Buffer>): Promise<void> {
    try {
      for (let next = await requests.next(); !next.done; next = await requests.next()) {
        const { processed } = streamRequest.decode(next.value)
        if (processed)
          this.#pending.get(processed.id)?.resolve(toVerdict(processed.response.status))
      }
    } finally {
      this.#hasEnded = true
      for (const { reject } of this.#pending.values())
        reject(new Error('the stream ended before the application responded'))
    }
  }
}
