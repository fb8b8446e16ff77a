/**
 * Where a push consumer without an offset starts. It asks for the end of each queue some time after
 * its `start()` has returned, and an orderly one asks twice. It would miss the messages sent
 * meanwhile, so it is told the end that the topic had when its heartbeat first named the topic.
 */
import type { QueueState } from '@settee/mq/internal/broker'

interface Start {
  readonly offset: number
  /** One bit for each queue for which the consumer has no offset yet. */
  openQueues: bigint
}

export class StartOffsets {
  /** By topic. */
  #starts = new Map<string, Start>()

  /** A broadcast consumer keeps its own offsets, so it may lack one for any queue. */
  onHeartbeat(topics: Iterable<string>, isBroadcast: boolean, state: QueueState): void {
    const previous = this.#starts
    const openQueues = isBroadcast ? ~0n : 0n
    this.#starts = new Map()
    for (const topic of topics) {
      const offset = state.topics.get(topic)?.end ?? 0
      this.#starts.set(topic, previous.get(topic) ?? { offset, openQueues })
    }
  }

  /** Call this when the consumer is told that its group has no offset. */
  open(topic: string, queue: number): void {
    const start = this.#starts.get(topic)
    if (start !== undefined) start.openQueues |= 1n << BigInt(queue)
  }

  /** Call this when the consumer has an offset. */
  close(topic: string, queue: number): void {
    const start = this.#starts.get(topic)
    if (start?.openQueues) start.openQueues &= ~(1n << BigInt(queue))
  }

  /** Returns undefined unless the consumer is choosing its start in this queue. */
  find(topic: string, queue: number): number | undefined {
    const start = this.#starts.get(topic)
    return start !== undefined && start.openQueues & (1n << BigInt(queue))
      ? start.offset
      : undefined
  }
}
