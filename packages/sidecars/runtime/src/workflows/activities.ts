/** The activities that one attempt of a workflow has handed to the application. */
import type { Problem } from '@settee/durable/internal/core'
import { writeTrace, type Clock, type RequestContext } from '@settee/kit/internal'
import type { Operation } from '@settee/workflow/internal/external'
import { actionOf } from './events.ts'
import type { Instance } from './instance.ts'
import type { ActivityResponse } from './messages.ts'
import { readValueText } from './stored.ts'
import { keyOf, type WorkItem, type WorkItems } from './work-items.ts'

/** An activity has no time limit. After this time, an operator can repeat or skip it. */
const overdueMs = 3_600_000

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
    const [oldest] = this.#running
    if (oldest === undefined || this.#host.clock.monotonic() - oldest[1].sinceMs < overdueMs)
      return undefined
    const { key } = oldest[0]
    return {
      key,
      kind: 'step',
      sentence: `activity "${key}" has not ended for an hour; if it hangs, retry or skip it`,
    }
  }

  start(operation: Operation): void {
    const { identity, start, history, unstarted } = this.#instance
    const { id: taskId, name, executionId } = actionOf(operation)
    // An activity for another application has the id of the workflow that called it.
    const { id } = start.activity === undefined ? identity : start.parent!
    const { traceparent, tracestate } = writeTrace(this.#context, 'http')
    const trace = traceparent === undefined ? undefined : { parent: traceparent, state: tracestate }
    const input = readValueText(operation.begin.value)
    const item: WorkItem = {
      key: keyOf(id, taskId),
      message: { activity: { name, input, instance: { id }, taskId, executionId, trace } },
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
