/** The steps and compensations that are ready, but need a permit of a limit to start. */
import type { History } from './history.ts'
import type { Operation } from './operation.ts'

/** The options `limit` and `key` of a step. */
export interface LimitUse {
  readonly limit: { readonly name: string }
  readonly key: string
}

export interface LimitedStep extends LimitUse {
  /** Differs for each attempt, so that none inherits a permit. */
  readonly tag: string
  /** The key of the step or compensation. */
  readonly step: string
  readonly operation: Operation
}

export class LimitedSteps {
  /** By the name of the limit, and then by `step`. No queue is empty. */
  readonly #queues = new Map<string, Map<string, LimitedStep>>()
  readonly #steps = new Map<string, LimitedStep>()

  get(step: string): LimitedStep | undefined {
    return this.#steps.get(step)
  }

  add(history: History, operation: Operation, step: string, use: LimitUse): void {
    const tag = `${history.rewindCount}/${operation.attemptsOf(step).length}/${step}`
    const limited = { ...use, tag, step, operation }
    const queue = this.#queues.get(use.limit.name) ?? new Map<string, LimitedStep>()
    this.#queues.set(use.limit.name, queue.set(step, limited))
    this.#steps.set(step, limited)
  }

  delete(step: string): void {
    const name = this.#steps.get(step)?.limit.name
    if (name === undefined) return
    const queue = this.#queues.get(name)!
    this.#steps.delete(step)
    queue.delete(step)
    if (queue.size === 0) this.#queues.delete(name)
  }

  /** Returns the oldest steps of each limit, and drops those that are paused. */
  list(maxPerLimit: number, isPaused: (step: LimitedStep) => boolean): LimitedStep[] {
    const steps: LimitedStep[] = []
    for (const queue of this.#queues.values()) {
      const end = steps.length + maxPerLimit
      for (const one of queue.values()) {
        if (steps.length >= end) break
        if (isPaused(one)) this.delete(one.step)
        else steps.push(one)
      }
    }
    return steps
  }
}
