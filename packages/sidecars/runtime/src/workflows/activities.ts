/** The activities that one attempt of a workflow has handed to the application. */
import type { Problem } from '@settee/durable/internal/core'
import { writeTrace, type Clock, type RequestContext } from '@settee/kit/internal'
import type { Operation } from '@settee/workflow/internal/external'
import { actionOf } from './events.ts'
import type { Instance } from './instance.ts'
import type { ActivityResponse } from './messages.ts'
import { propagate, readReceivedHistory } from './propagation.ts'
import { readValueText } from './stored.ts'
import type { WorkItem, WorkItems } from './work-items.ts'

/** An activity has no time limit. After this time, an operator can repeat or skip it. */
const overdueMs = 3_600_000
/** Within an attempt that other work keeps running: the pause between offers of a missing activity. */
const offerPauseMs = 60_000
/** A worker that has not refused an activity by then is running it. */
const refusalMs = 10_000

export class Activities {
  /** The responses that the history does not have yet. */
  readonly results: (readonly [Operation, ActivityResponse])[] = []
  /** The activities that no worker has got yet. */
  readonly unsent = new Set<Operation>()
  hasStarted = false
  readonly #running = new Map<Operation, { readonly item: WorkItem; readonly sinceMs: number }>()
  readonly #host: { readonly items: WorkItems; readonly clock: Clock }
  readonly #instance: Instance
  readonly #context: RequestContext
  readonly #onChange: () => void
  #nextOfferMs = -Infinity

  constructor(
    host: { items: WorkItems; clock: Clock },
    instance: Instance,
    context: RequestContext,
    onChange: () => void,
  ) {
    this.#host = host
    this.#instance = instance
    this.#context = context
    this.#onChange = onChange
  }

  get isIdle(): boolean {
    return this.#running.size + this.results.length === 0
  }

  get problem(): Problem | undefined {
    const nowMs = this.#host.clock.monotonic()
    for (const operation of this.#instance.blocked)
      if (nowMs - (this.#running.get(operation)?.sinceMs ?? nowMs) < refusalMs)
        return describeBlocked(operation)
    const [oldest] = this.#running
    if (oldest === undefined || nowMs - oldest[1].sinceMs < overdueMs) return undefined
    const { key } = oldest[0]
    return {
      key,
      kind: 'step',
      cause: `${actionOf(oldest[0]).name!.slice(0, 100)} Overdue`,
      message: `activity "${key}" has not ended for an hour; if it hangs, retry or skip it`,
    }
  }

  start(operation: Operation): void {
    const { identity, start, history, unstarted, propagatedCounts } = this.#instance
    const { id: taskId, name = '', version, executionId, propagation } = actionOf(operation)
    // An activity for another application has the id of the workflow that called it.
    const { id } = start.activity === undefined ? identity : start.parent!
    const { traceparent, tracestate } = writeTrace(this.#context, 'http')
    const trace = traceparent === undefined ? undefined : { parent: traceparent, state: tracestate }
    const input = readValueText(operation.begin.value)
    const propagated =
      start.activity === undefined
        ? propagate(this.#instance, propagation, propagatedCounts.get(operation))
        : readReceivedHistory(this.#instance)
    const item: WorkItem = {
      name,
      executionId: this.#instance.executionId,
      message: {
        activity: {
          name,
          input,
          instance: { id },
          taskId,
          executionId,
          trace,
          version,
          propagated,
        },
      },
      onSent: () => {
        if (this.unsent.delete(operation) && history.close !== undefined) this.#onChange()
      },
      onResponse: (response: ActivityResponse) => {
        this.results.push([operation, response])
        this.#remove(operation)
      },
      onRelease: () => {
        unstarted.add(operation)
        this.#remove(operation)
      },
    }
    this.hasStarted = true
    this.unsent.add(operation)
    this.#running.set(operation, { item, sinceMs: this.#host.clock.monotonic() })
    this.#host.items.offer(item)
  }

  /** Offers the activities that a worker has lacked. This adds no entry, so the history does not grow. */
  offerMissing(): void {
    const [{ blocked, unstarted }, nowMs] = [this.#instance, this.#host.clock.monotonic()]
    if (nowMs < this.#nextOfferMs) return
    this.#nextOfferMs = nowMs + offerPauseMs
    for (const operation of blocked) {
      const isStarted = this.#running.has(operation) || unstarted.has(operation)
      if (operation.outcome!.incident === 'mistake' && !isStarted) this.start(operation)
    }
  }

  /** An operator has given up on its running attempt. */
  abandon(operation: Operation): void {
    const running = this.#running.get(operation)
    if (running !== undefined) this.#host.items.withdraw(running.item, true)
    this.#remove(operation)
  }

  withdrawAll(): void {
    for (const { item } of this.#running.values()) this.#host.items.withdraw(item)
  }

  #remove(operation: Operation): void {
    this.#running.delete(operation)
    this.unsent.delete(operation)
    this.#onChange()
  }
}

function describeBlocked(operation: Operation): Problem {
  const { key, error, cause, incident } = operation.outcome!
  return {
    key,
    kind: 'step',
    message: `activity "${key}" waits, because ${error}`,
    cause: `${actionOf(operation).name!.slice(0, 100)} ${cause}`,
    ...(incident === 'mistake' && { awaitsNewCode: true }),
  }
}
