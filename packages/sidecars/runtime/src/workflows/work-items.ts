/**
 * Hands turns and activities to the streams of the application's workers, and matches their responses.
 *
 * Not every SDK returns the token of a work item. Until a stream has shown that it does, its
 * connection gets no item while an earlier one with the same key is unanswered. So the response to
 * an earlier turn or generation cannot be taken for that of a later one. If an activity of an
 * earlier generation or run still has the key, the new one is sent with another task id.
 */
import { randomUUID } from 'node:crypto'
import type { GrpcStream } from '@settee/grpc/internal'
import type { GrpcCall } from '@settee/grpc/internal/server'
import type { Clock } from '@settee/kit/internal'
import type { WorkflowSettings } from '../config/model.ts'
import { workItem, type WorkItemMessage } from './messages.ts'
import { WorkLimits } from './work-limits.ts'

export interface WorkItem {
  /** Of the workflow or activity. */
  readonly name: string
  /** Of the generation that awaits the response. */
  readonly executionId: string
  readonly message: WorkItemMessage
  readonly onSent?: () => void
  /** One of these two is called once, unless the item is withdrawn. After a release no worker is left. */
  readonly onResponse: (response: never) => void
  readonly onRelease: () => void
}

interface WorkStream {
  readonly stream: GrpcStream
  readonly connection: GrpcCall['connection']
  readonly deliveries: Set<Delivery>
  readonly maxDeliveries: number
  readonly end: () => void
  unsentBytes: number
  returnsTokens: boolean
}

/** What a response without a token is matched by. */
interface Address {
  readonly key: string
  readonly taskId: number | undefined
}

interface Delivery extends Address {
  readonly item: WorkItem
  readonly token: string
  readonly stream: WorkStream
}

/** The JavaScript SDK drops the items that it gets beyond 110. */
const maxDeliveriesByAgent = { node: 100, other: 1000 }
/** Activities leave this many places of a stream to turns. */
const turnReserve = 10
const maxUnsentBytes = 2 ** 18
/** How long a worker may still answer a turn after its stream has ended. */
const lateTurnMs = 10_000
/** Larger than the task ids of any history. A thousand such steps fit into an int32. */
const taskIdStep = 1_000_000

/** @param taskId undefined for a turn. */
export function keyOf(id: string, taskId?: number): string {
  return `${taskId ?? ''} ${id}`
}

export class WorkItems {
  readonly #clock: Clock
  readonly #onPresence: (hasWorkers: boolean) => void
  readonly #streams = new Set<WorkStream>()
  /** The items whose response is awaited, and those of them that no stream has. */
  readonly #wanted = new Set<WorkItem>()
  readonly #queuedTurns = new Set<WorkItem>()
  readonly #queuedActivities = new Set<WorkItem>()
  readonly #deliveries = new Map<string, Delivery[]>()
  readonly #lastDeliveries = new Map<WorkItem, Delivery>()
  readonly #turnLimits: WorkLimits<WorkItem>
  readonly #activityLimits: WorkLimits<WorkItem>
  readonly #tokenPrefix = `${randomUUID().slice(0, 13)}-`
  #tokenCount = 0

  constructor(
    clock: Clock,
    settings: WorkflowSettings | undefined,
    onPresence: (hasWorkers: boolean) => void,
  ) {
    this.#clock = clock
    this.#turnLimits = new WorkLimits(settings?.turnLimits)
    this.#activityLimits = new WorkLimits(settings?.activityLimits)
    this.#onPresence = onPresence
  }

  /** Resolves when the stream has ended. Its unanswered items go to other streams. */
  async serve(stream: GrpcStream, { connection, metadata, signal }: GrpcCall): Promise<void> {
    const { promise, resolve: end } = Promise.withResolvers<void>()
    const agent = /grpc-node/.test(metadata['user-agent'] ?? '') ? 'node' : 'other'
    // prettier-ignore
    const one: WorkStream = {
      stream, connection, end, deliveries: new Set(), maxDeliveries: maxDeliveriesByAgent[agent],
      unsentBytes: 0, returnsTokens: false,
    }
    if (signal.aborted) return
    signal.addEventListener('abort', () => end(), { once: true })
    if (this.#streams.add(one).size === 1) this.#onPresence(true)
    this.#dispatch()
    await promise
    this.#streams.delete(one)
    for (const delivery of one.deliveries) {
      const { item } = delivery
      if (this.#wanted.has(item)) this.#queueOf(item).add(item)
      if (item.message.turn === undefined || one.returnsTokens) this.#forget(delivery)
      else this.#clock.after(lateTurnMs, () => this.#expire(delivery))
    }
    if (this.#streams.size > 0) return this.#dispatch()
    this.#onPresence(false)
    this.releaseAll()
  }

  offer(item: WorkItem): void {
    this.#wanted.add(item)
    if (!this.#limitsOf(item).acquire(item)) return
    this.#queueOf(item).add(item)
    this.#dispatch()
  }

  /**
   * Its response will be ignored.
   * @param isLost frees its place, and lets the same activity be delivered again at once.
   */
  withdraw(item: WorkItem, isLost = false): void {
    this.#wanted.delete(item)
    this.#queueOf(item).delete(item)
    if (isLost) for (const delivery of this.#findCopies(item)) this.#forget(delivery)
    // An activity that is still running counts against the limits.
    if (item.message.turn !== undefined || !this.#lastDeliveries.has(item)) this.#release(item)
  }

  /** Ignores a response that is late or repeated. */
  respond(key: string, response: { readonly token: string }, { connection }: GrpcCall): void {
    const { token } = response
    const deliveries = this.#deliveries.get(key) ?? []
    const delivery =
      token === ''
        ? (deliveries.find(({ stream }) => stream.connection === connection) ?? deliveries[0])
        : deliveries.find((one) => one.token === token)
    if (delivery === undefined) return
    const { item, stream } = delivery
    stream.returnsTokens ||= token !== ''
    this.#forget(delivery)
    if (this.#wanted.has(item)) {
      this.withdraw(item)
      item.onResponse(response as never)
    }
    this.#dispatch()
  }

  releaseAll(): void {
    for (const item of this.#wanted) {
      this.withdraw(item)
      item.onRelease()
    }
  }

  /** Ends them without an error, after which every SDK connects again. */
  endStreams(): void {
    for (const { end } of this.#streams) end()
  }

  #queueOf({ message }: WorkItem): Set<WorkItem> {
    return message.turn === undefined ? this.#queuedActivities : this.#queuedTurns
  }

  #limitsOf({ message }: WorkItem): WorkLimits<WorkItem> {
    return message.turn === undefined ? this.#activityLimits : this.#turnLimits
  }

  /** Includes the deliveries that an earlier attempt has made of the same activity. */
  #findCopies({ executionId, message }: WorkItem): Delivery[] {
    return [...this.#lastDeliveries.values()].filter(
      ({ item }) =>
        item.executionId === executionId &&
        item.message.activity?.taskId === message.activity!.taskId,
    )
  }

  #release(item: WorkItem): void {
    const admitted = this.#limitsOf(item).release(item)
    for (const next of admitted) this.#queueOf(next).add(next)
    // The caller may be about to withdraw those too.
    if (admitted.length > 0) queueMicrotask(() => this.#dispatch())
  }

  #dispatch(): void {
    this.#dispatchFrom(this.#queuedTurns, 0)
    this.#dispatchFrom(this.#queuedActivities, turnReserve)
  }

  #dispatchFrom(queue: Set<WorkItem>, reserve: number): void {
    for (const item of queue) {
      let best: WorkStream | undefined
      let hasRoom = false
      for (const one of this.#streams) {
        if (one.deliveries.size + reserve >= one.maxDeliveries || one.unsentBytes > maxUnsentBytes)
          continue
        hasRoom = true
        if (!one.returnsTokens && this.#findAddress(item, one) === undefined) continue
        if (best === undefined || one.deliveries.size < best.deliveries.size) best = one
      }
      if (!hasRoom) return
      if (best === undefined) continue
      queue.delete(item)
      this.#send(item, best)
    }
  }

  /** Returns undefined if the item must wait for an earlier response. */
  #findAddress({ message, executionId }: WorkItem, target: WorkStream): Address | undefined {
    const id = (message.turn ?? message.activity!.instance!).id!
    for (let taskId = message.activity?.taskId; ; taskId += taskIdStep) {
      const key = keyOf(id, taskId)
      const earlier = this.#deliveries
        .get(key)
        ?.find(({ stream }) => stream.connection === target.connection)
      if (earlier === undefined || target.returnsTokens) return { key, taskId }
      if (taskId === undefined || earlier.item.executionId === executionId) return undefined
    }
  }

  #send(item: WorkItem, stream: WorkStream): void {
    const { key, taskId } = this.#findAddress(item, stream)!
    const delivery = { key, taskId, item, stream, token: this.#tokenPrefix + this.#tokenCount++ }
    this.#deliveries.set(key, [...(this.#deliveries.get(key) ?? []), delivery])
    this.#lastDeliveries.set(item, delivery)
    stream.deliveries.add(delivery)
    const { turn, activity } = item.message
    const bytes = workItem.encode({
      turn,
      activity: activity && { ...activity, taskId },
      token: delivery.token,
    })
    stream.unsentBytes += bytes.length
    void stream.stream.send(bytes).then((isSent) => {
      const wasFull = stream.unsentBytes > maxUnsentBytes
      stream.unsentBytes -= bytes.length
      if (!isSent) return stream.end()
      item.onSent?.()
      return wasFull ? this.#dispatch() : undefined
    })
  }

  #expire(delivery: Delivery): void {
    this.#forget(delivery)
    this.#dispatch()
  }

  #forget(delivery: Delivery): void {
    const { key, item } = delivery
    const others = this.#deliveries.get(key)?.filter((one) => one !== delivery) ?? []
    if (others.length > 0) this.#deliveries.set(key, others)
    else this.#deliveries.delete(key)
    delivery.stream.deliveries.delete(delivery)
    if (this.#lastDeliveries.get(item) === delivery) this.#lastDeliveries.delete(item)
    if (!this.#wanted.has(item)) this.#release(item)
  }
}
