/**
 * The source of a broadcast consumer. It reads the topic from a position that only this process
 * holds, and keeps the attempts, retry delays and order of its messages in memory.
 */
import type { AppContext } from '@settee/boot/internal'
import { hash53, Leases, several } from '@settee/kit/internal'
import { mqError } from '../errors.ts'
import type { BroadcastBatch, BroadcastRequest } from '../protocol/broadcast.ts'
import { defaultMaxAttempts } from '../protocol/engine.ts'
import type { Delivery, Engine, Outcome, ReceiveRequest } from '../protocol/engine.ts'
import { maxPropertyBytes, type Envelope } from '../protocol/message.ts'
import type { Plan } from './consumer.ts'
import { FrameEngine } from './frame-engine.ts'

/**
 * While this many messages or bytes are being handled or wait for a retry, later messages stay in
 * the queue.
 */
const maxHeldCount = 10_000
const maxHeldBytes = 64 * 2 ** 20
/** The estimated size of a message without its body. */
const overheadBytes = maxPropertyBytes / 4
const leaseTerms = { consumer: '', dueMs: Infinity, graceMs: 0 }

type Context = Pick<AppContext, 'clock' | 'log'>

/**
 * Resolves when the consumer has its position, so that it receives every later message.
 * @throws SETTEE_MQ_UNSUPPORTED, or the error of the request.
 */
export async function openBroadcast(
  ctx: Context,
  engine: Engine,
  topic: string,
  { group, tags, filter = '', startsAtEnd, maxAttempts }: Plan,
): Promise<BroadcastSource> {
  if (!(engine instanceof FrameEngine)) {
    throw mqError(
      'SETTEE_MQ_UNSUPPORTED',
      `topic "${topic}" cannot be consumed with broadcast, because RocketMQ's gRPC protocol has none; give each instance its own group`,
    )
  }
  const request = { topic, group, tags, filter, position: { offset: 0, previousAt: 0 }, waitMs: 0 }
  const { position } = await engine.readBroadcast(
    { ...request, from: startsAtEnd ? 'now' : 'oldest' },
    new AbortController().signal,
  )
  const first = { ...request, position, from: 'position' } as const
  return new BroadcastSource(ctx, engine, first, maxAttempts || defaultMaxAttempts)
}

class BroadcastSource {
  /** The leases are local and never expire. */
  readonly renewEveryMs = Infinity
  readonly #ctx: Context
  readonly #engine: FrameEngine
  readonly #maxAttempts: number
  /** Tasks are numbered locally, because the offsets of a topic repeat after a restore. */
  readonly #leases = new Leases()
  readonly #messages = new Map<number, Envelope>()
  #request: BroadcastRequest
  #lastNumber = 0
  #heldBytes = 0
  #isReading = false
  #failure: Error | undefined
  #onChange: (() => void) | undefined

  constructor(ctx: Context, engine: FrameEngine, request: BroadcastRequest, maxAttempts: number) {
    this.#ctx = ctx
    this.#engine = engine
    this.#request = request
    this.#maxAttempts = maxAttempts
  }

  async receive({ maxCount, waitMs }: ReceiveRequest, signal: AbortSignal): Promise<Delivery[]> {
    while (!signal.aborted) {
      const deliveries = this.#leaseReady(maxCount)
      if (deliveries.length > 0) return deliveries
      const failure = this.#failure
      this.#failure = undefined
      if (failure !== undefined) throw failure
      const hasRoom = this.#messages.size < maxHeldCount && this.#heldBytes < maxHeldBytes
      if (hasRoom && !this.#isReading) void this.#read(waitMs, signal)
      await this.#waitForChange(waitMs, signal)
    }
    return []
  }

  async settle(group: string, { offset, receipt }: Delivery, outcome: Outcome): Promise<string> {
    const task = this.#leases.open.get(offset)!
    this.#leases.settle(task, outcome, this.#ctx.clock.monotonic(), this.#maxAttempts)
    if (task.phase === 'dead') {
      const { topic, id: messageId } = this.#messages.get(offset)!
      this.#ctx.log.error(
        `this instance skips a broadcast message of topic "${topic}" after ${several(task.attempt, 'attempt')}: ${task.reason}`,
        { topic, group, messageId },
      )
      this.#leases.remove(task)
    }
    if (task.phase === 'done') {
      this.#messages.delete(offset)
      this.#heldBytes -= task.sizeBytes
    }
    this.#onChange?.()
    return receipt
  }

  #leaseReady(maxCount: number): Delivery[] {
    const leases = this.#leases
    const deliveries: Delivery[] = []
    // No lease expires, so this only ends the retry delays that have passed.
    leases.takeExpired(this.#ctx.clock.monotonic())
    for (let task; deliveries.length < maxCount && (task = leases.takeReady());) {
      leases.lease(task, leaseTerms)
      const { offset, at: storedAt, attempt } = task
      const message = this.#messages.get(offset)!
      deliveries.push({
        message,
        offset,
        storedAt,
        attempt,
        receipt: '',
        maxAttempts: this.#maxAttempts,
      })
    }
    return deliveries
  }

  async #waitForChange(maxWaitMs: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.#ctx
    const { promise, resolve } = Promise.withResolvers<void>()
    const wake = (this.#onChange = () => resolve())
    const untilRetryMs = Math.ceil(this.#leases.nextDueMs - clock.monotonic())
    const timer = clock.after(Math.max(Math.min(untilRetryMs, maxWaitMs), 0), wake)
    signal.addEventListener('abort', wake)
    await promise
    signal.removeEventListener('abort', wake)
    timer.cancel()
  }

  /** Never rejects. After a failure, the next read starts at the same position. */
  async #read(waitMs: number, signal: AbortSignal): Promise<void> {
    this.#isReading = true
    try {
      this.#accept(await this.#engine.readBroadcast({ ...this.#request, waitMs }, signal))
    } catch (error) {
      this.#failure = error as Error
    }
    this.#isReading = false
    this.#onChange?.()
  }

  #accept({ items, position, missedCount, isReset }: BroadcastBatch): void {
    const { log } = this.#ctx
    const { topic } = this.#request
    this.#request = { ...this.#request, position }
    if (isReset) {
      log.warn(
        `topic "${topic}" was restored or created again; this instance continues with the broadcast messages that were sent since its last one`,
      )
    }
    if (missedCount > 0) {
      log.error(
        `this instance has missed ${several(missedCount, 'broadcast message')} of topic "${topic}", which the queue has removed or cannot read`,
      )
    }
    for (const { message, storedAt: at } of items) {
      const offset = ++this.#lastNumber
      const order = message.orderKey === '' ? 0 : hash53(message.orderKey) + 1
      const sizeBytes = message.body.length + overheadBytes
      this.#messages.set(offset, message)
      this.#heldBytes += sizeBytes
      this.#leases.add({ offset, order, sizeBytes, at })
    }
  }
}
