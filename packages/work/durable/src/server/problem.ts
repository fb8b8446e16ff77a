/** Reads the problem that a worker has reported for a saga or workflow. */
import { hideSecretsOf, oneLine } from '@settee/kit/internal'
import type { Firing } from '@settee/scheduler/internal/module'
import { decodeProblem, type Problem } from '../core/problem.ts'

const maxMessageLength = 1000

export const unreadable = 'the data that the worker stored cannot be read'

export function hasUnhandledEvents(firing: Firing): boolean {
  return Array.isArray(reportedProblemOf(firing)?.events)
}

/** Whether an operator can end the firing's problem by dismissing it. */
export function isDismissible(firing: Firing): boolean {
  const { kind, events } = reportedProblemOf(firing) ?? {}
  return (
    Array.isArray(events) || kind === 'unreadError' || kind === 'leftEffect' || kind === 'overdue'
  )
}

/** Returns why the firing is stuck, ready for display, or undefined if it is not. */
export function problemOf(firing: Firing): Problem | undefined {
  const { phase, runs } = firing
  const problem =
    phase === 'dead' ? { key: '', message: runs[0]?.reason ?? '' } : reportedProblemOf(firing)
  return problem && { ...problem, message: sanitize(problem.message) }
}

/** Returns the problem of the last checkpoint. Its message may contain secrets. */
export function reportedProblemOf({ history, phase }: Firing): Problem | undefined {
  // The last checkpoint of a firing that has ended may carry a report, which blocks nothing.
  if (history!.problemJson === '' || phase === 'succeeded') return undefined
  try {
    const problem = decodeProblem(history!.problemJson)
    return {
      ...problem,
      key: problem.key.toWellFormed(),
      message: problem.message.toWellFormed(),
    }
  } catch {
    return { key: '', message: unreadable }
  }
}

/** Makes a worker's text safe to display: one line, limited length, and no secrets. */
export function sanitize(text: string): string {
  const ellipsis = text.length > maxMessageLength ? '…' : ''
  return oneLine(hideSecretsOf('', text.slice(0, maxMessageLength))) + ellipsis
}
