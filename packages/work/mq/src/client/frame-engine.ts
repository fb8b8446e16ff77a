/** The client of the embedded queue, over Settee's own protocol. */
import { Caller, createPrecheck, type CallerOptions } from '@settee/bolt/internal'
import { isSetteeError, type AttemptNote, type Clock } from '@settee/kit/internal'
import type { Position } from '../core/position.ts'
import type { BroadcastBatch, BroadcastRequest } from '../protocol/broadcast.ts'
import { cutReason } from '../protocol/engine.ts'
import type {
  Delivery,
  Engine,
  Outcome,
  ReceiveRequest,
  Stored,
  TopicList,
} from '../protocol/engine.ts'
import { exchanges, protocol } from '../protocol/frames.ts'
import { deadLetterTopicOf, type Envelope } from '../protocol/message.ts'
import type { ExportBatch, ExportRequest, ImportRequest } from '../protocol/transfer.ts'

/** Time limit of `hasId`, so that a transaction does not depend on the queue being available. */
const hasIdLimitMs = 1000
const topicWaitMs = 5000

export class FrameEngine implements Engine {
  readonly renewEveryMs = 1000
  readonly #caller: Caller
  readonly #clock: Clock
  readonly #precheck: (topic: string) => Promise<void>

  constructor(options: CallerOptions) {
    this.#caller = new Caller(protocol, options)
    this.#clock = options.clock
    this.#precheck = createPrecheck(options.clock, (topic) =>
      this.#caller.call(exchanges.hasId, { topic, id: '' }),
    )
  }

  async check({ topic }: Envelope): Promise<void> {
    // The coordinator checks the topic's own right. Only the queue knows those of a group's topics.
    if (topic.startsWith(deadLetterTopicOf('')))
      await this.#caller.call(exchanges.hasId, { topic, id: '' })
    else await this.#precheck(topic)
  }

  send(message: Envelope): Promise<Stored> {
    return this.#caller.bulk(exchanges.send, message, message.body.length)
  }

  async hasId(topic: string, id: string, contentHash?: number): Promise<boolean> {
    const { promise, resolve, reject } = Promise.withResolvers<boolean>()
    const timer = this.#clock.after(hasIdLimitMs, () => resolve(false))
    this.#caller
      .call(exchanges.hasId, { topic, id, contentHash })
      .then(resolve, (error: unknown) =>
        isSetteeError(error, 'SETTEE_MQ_CONFLICT') ? reject(error) : resolve(false),
      )
    return promise.finally(() => timer.cancel())
  }

  hasGroup(topic: string, group: string): Promise<boolean> {
    return this.#caller.call(exchanges.hasGroup, { topic, group })
  }

  async skipHold(topic: string, group: string): Promise<void> {
    await this.#caller.call(exchanges.skipHold, { topic, group })
  }

  /** Waits while the list has this digest. An abort ends the wait. */
  async listTopics(prefix: string, digest: string, signal: AbortSignal): Promise<TopicList> {
    const waitMs = topicWaitMs
    signal.addEventListener('abort', this.#interrupt)
    try {
      return await this.#caller.poll(exchanges.listTopics, { prefix, digest, waitMs }, waitMs)
    } finally {
      signal.removeEventListener('abort', this.#interrupt)
    }
  }

  recall(topic: string, recallHandle: string): Promise<boolean> {
    return this.#caller.call(exchanges.recall, { topic, recallHandle })
  }

  async receive(request: ReceiveRequest, signal: AbortSignal): Promise<readonly Delivery[]> {
    if (signal.aborted) return []
    signal.addEventListener('abort', this.#interrupt)
    try {
      const { filter, waitMs } = request
      if (filter === undefined)
        return await this.#caller.poll(exchanges.receive, request, waitMs, [])
      return await this.#caller.poll(exchanges.receiveFiltered, { ...request, filter }, waitMs, [])
    } finally {
      signal.removeEventListener('abort', this.#interrupt)
    }
  }

  /** An abort ends the wait. If the queue is unreachable, only a request for a position rejects. */
  async readBroadcast(request: BroadcastRequest, signal: AbortSignal): Promise<BroadcastBatch> {
    const { from, position, waitMs } = request
    const nothing = { items: [], position, missedCount: 0, isReset: false }
    signal.addEventListener('abort', this.#interrupt)
    return this.#caller
      .poll(exchanges.broadcast, request, waitMs, from === 'position' ? nothing : undefined)
      .finally(() => signal.removeEventListener('abort', this.#interrupt))
  }

  async settle(group: string, { message, receipt }: Delivery, outcome: Outcome): Promise<string> {
    const { kind, afterMs } = outcome
    const reason = cutReason(outcome.reason)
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

  async note(group: string, { message, receipt }: Delivery, note: AttemptNote): Promise<void> {
    await this.#caller.call(exchanges.note, { topic: message.topic, group, receipt, note })
  }

  exportMessages(request: ExportRequest): Promise<ExportBatch> {
    return this.#caller.poll(exchanges.export, request, request.waitMs)
  }

  importMessages(request: ImportRequest): Promise<Position> {
    const sizeBytes = request.items.reduce((sum, one) => sum + (one.message?.body.length ?? 0), 0)
    return this.#caller.bulk(exchanges.import, request, sizeBytes)
  }

  flush(): void {
    this.#caller.flush()
  }

  async close(): Promise<void> {
    this.#caller.close()
  }

  /**
   * Makes all pending receives return without messages. Consumers that are still running then start
   * a new receive.
   */
  readonly #interrupt = (): void => {
    this.#caller.endUnsentPolls()
    // Ignore errors: if this call fails, the pending receives fail too, which also ends them.
    if (this.#caller.isOpen) this.#caller.call(exchanges.interrupt, {}).catch(() => {})
  }
}
