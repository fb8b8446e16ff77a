/** Applies the time limit of a whole workflow: it cancels, or after a pivot it tells the operator. */
import type { Problem } from '@settee/durable/internal/core'
import { messageCatalog } from '../message-catalog.ts'
import type { Host } from './agenda.ts'
import type { History } from './history.ts'

/**
 * Returns when {@link passDeadline} is due. While a bug stops the function, the limit waits for the
 * fix, because a mistake in the code must undo nothing.
 */
export function findDeadline(host: Host): number {
  const { history } = host
  if (history.deadlineAt === undefined || host.isBlocked || isWindingUp(history)) return Infinity
  // A pivot that is running may yet be refused.
  return history.isOverdue && findPivot(history) !== undefined ? Infinity : history.deadlineAt
}

export function passDeadline(host: Host): void {
  if (findPivot(host.history) !== undefined) return host.add({ is: 'overdue' })
  host.add({ is: 'cancel', reason: messageCatalog.format('workflow.timedOut'), isTimeout: true })
}

export function findOverdueProblem(history: History): Problem | undefined {
  const key = history.isOverdue && !isWindingUp(history) ? findPivot(history) : undefined
  if (key === undefined) return undefined
  return { key: '', kind: 'overdue', message: messageCatalog.format('workflow.overdue', { key }) }
}

function isWindingUp({ close, cancellation }: History): boolean {
  return (close ?? cancellation) !== undefined
}

function findPivot({ pivots, start }: History): string | undefined {
  return pivots.keys().next().value ?? start?.pivot
}
