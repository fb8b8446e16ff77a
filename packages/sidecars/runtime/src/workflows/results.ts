/**
 * Follows the results of activities and children to the workflow's code. An SDK does not say which
 * results the code reads, so a failure counts as unread if the code takes no action when it gets it.
 */
import type { Operation } from '@settee/workflow/internal/external'
import { actionOf } from './events.ts'

export interface Result {
  readonly operation: Operation
  /** Of its event, among all events of the inbox. */
  position: number
}

export class Results {
  /** No turn has got them yet. */
  pending: Result[] = []
  /** The code has got them, and has begun no operation since. */
  unansweredFailures: Result[] = []
  /** Failures that an operator must learn of, the oldest first. */
  readonly unread = new Set<Operation>()

  /** Notes a turn that has got the events before the position `takenCount`. */
  deliver(takenCount: number, hasActions: boolean, open: ReadonlySet<Operation>): void {
    const count = this.pending.findLastIndex(({ position }) => position < takenCount) + 1
    for (const result of this.pending.splice(0, count)) {
      const { operation } = result
      if (operation.end!.status !== 'failed') continue
      this.unansweredFailures.push(result)
      if (!hasActions && !this.#hasSibling(operation, open)) this.unread.add(operation)
    }
  }

  /** Code that waits for all calls of a fan-out may react only after the last one. */
  #hasSibling(operation: Operation, open: ReadonlySet<Operation>): boolean {
    const isSibling = (other: Operation): boolean =>
      actionOf(other).name === actionOf(operation).name
    return open.values().some(isSibling) || this.pending.some((one) => isSibling(one.operation))
  }
}
