/** The embedded queue over our frames. */
import { Caller, type CallerOptions } from '@settee/bolt'
import { maxReasonLength } from '../protocol/engine.ts'
import type { Delivery, Engine, Outcome, ReceiveRequest, Stored } from '../protocol/engine.ts'
import { exchanges, protocol } from '../protocol/frames.ts'
import type { Envelope } from '../protocol/message.ts'

export class FrameEngine implements Engine {
  readonly renewEveryMs = 1000
  readonly #caller: Caller

  constructor(options: CallerOptions) {
    this.#caller = new Caller(protocol, options)
  }

  send(message: Envelope): Promise<Stored> {
    return this.#caller.bulk(exchanges.send, message, message.body.length)
  }

  recall(topic: string, recallHandle: string): Promise<boolean> {
    return this.#caller.call(exchanges.recall, { topic, recallHandle })
  }

  async receive(request: ReceiveRequest, signal: AbortSignal): Promise<readonly Delivery[]> {
    if (signal.aborted) return []
    signal.addEventListener('abort', this.#interrupt)
    try {
      return await this.#caller.poll(exchanges.receive, request, request.waitMs, [])
    } finally {
      signal.removeEventListener('abort', this.#interrupt)
    }
  }

  async settle(group: string, { message, receipt }: Delivery, outcome: Outcome): Promise<string> {
    const { kind, afterMs } = outcome
    const reason = outcome.reason.slice(0, maxReasonLength)
    await this.#caller.call(exchanges.settle, {
      topic: message.topic,
      group,
      receipt,
      kind,
      afterMs,
      reason,
    })
    return receipt
  }

  async close(): Promise<void> {
    this.#caller.close()
  }

  /** All receives end without messages; those that are still wanted are made again. */
  readonly #interrupt = (): void => {
    this.#caller.endUnsentPolls()
    // If it fails, so do they.
    if (this.#caller.isOpen) this.#caller.call(exchanges.interrupt, {}).catch(() => {})
  }
}
