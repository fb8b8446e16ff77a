/** What an operator must learn about a Dapr workflow, although the workflow does not wait for it. */
import type { Report } from '@settee/durable/internal/core'
import type { Operation } from '@settee/workflow/internal/external'
import { actionOf, findFailure } from './events.ts'
import type { Instance } from './instance.ts'
import { readFailure } from './stored.ts'

/** A workflow that runs for longer than this after an unread failure shows it as a problem. */
const unreadDelayMs = 3_600_000
const maxMessageLength = 500

/** The history must be closed. */
export function findFinalReport(instance: Instance): Report | undefined {
  const { start, history, results } = instance
  // The workflow that has called the activity reports on it.
  if (start.activity !== undefined) return undefined
  // A parent may retry or handle the failure of its child. Otherwise it reports.
  if (history.close!.how === 'failed' && start.parent === undefined) return reportFailure(instance)
  const left = [...results.pending.map(({ operation }) => operation), ...history.open].filter(
    ({ begin, isChildCancelled }) =>
      begin.kind === 'step' || (begin.kind === 'child' && !isChildCancelled),
  )
  const [unread = left.find(({ end }) => end?.status === 'failed')] = results.unread
  if (unread !== undefined) return reportUnread(instance, unread)
  const operation = left.find(
    ({ begin, attempts }) => begin.kind === 'child' || attempts.length > 0,
  )
  return (
    operation && {
      kind: 'leftEffect',
      key: operation.key,
      cause: causeOf(start.name, actionOf(operation).name),
      message: `the workflow has ended without the result of "${operation.key}", which may have taken effect`,
    }
  )
}

/** Returns when the oldest unread failure becomes a problem, or Infinity. */
export function findUnreadDueAt({
  results: {
    unread: [oldest],
  },
}: Instance): number {
  return oldest === undefined ? Infinity : oldest.end!.at + unreadDelayMs
}

export function findOverdueReport(instance: Instance, now: number): Report | undefined {
  const [oldest] = instance.results.unread
  return now < findUnreadDueAt(instance) ? undefined : reportUnread(instance, oldest!)
}

/** An SDK wraps all errors of activities in one type, so the cause has the original type too. */
function reportFailure({ start, history, signals }: Instance): Report {
  const { key = '', reason, value } = history.close!
  const { type } = readFailure(value!)
  const operation = history.operations.get(key)
  const origin = operation ? [actionOf(operation).name, findFailure(operation, signals)!.type] : []
  return {
    kind: 'failed',
    key,
    cause: causeOf(start.name, ...origin, type),
    message: reason || causeOf(type),
  }
}

function reportUnread({ start, signals }: Instance, operation: Operation): Report {
  const { type, message } = findFailure(operation, signals)!
  return {
    kind: 'unreadError',
    key: operation.key,
    cause: causeOf(start.name, actionOf(operation).name, type),
    message: `"${operation.key}" has failed, and the code has not reacted to it: ${message.slice(0, maxMessageLength)}`,
  }
}

/** All workflows of an application share one job, so a cause begins with the workflow's name. */
function causeOf(...parts: readonly (string | undefined)[]): string {
  return parts
    .map((part = '') => part.slice(-60))
    .join(' ')
    .toWellFormed()
}
