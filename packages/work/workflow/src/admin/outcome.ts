/** Reads a workflow's summary and result. Workers wrote them, so they may be unreadable. */
import { sanitize, unreadable } from '@settee/durable/internal/server'
import { isTerminated, type Firing } from '@settee/scheduler/internal/module'
import { endings, type WorkflowView } from '../api.ts'
import { decodeResult, decodeSummary, type Summary } from '../core/summary.ts'

type WorkflowOutcome = Pick<WorkflowView, 'status' | 'why'>

const outcomeCache = new WeakMap<Firing, WorkflowOutcome>()

/** Returns the status and reason of a workflow that has ended. */
export function outcomeOf(firing: Firing): WorkflowOutcome {
  if (!outcomeCache.has(firing)) outcomeCache.set(firing, readOutcome(firing))
  return outcomeCache.get(firing)!
}

function readOutcome(firing: Firing): WorkflowOutcome {
  const { isContinued, result = '' } = firing.memory!
  if (isContinued === true) return { status: 'continued', why: '' }
  if (isTerminated(firing)) return { status: 'terminated', why: '' }
  try {
    const { status, reason = '' } = decodeResult(result)
    if (endings.includes(status)) return { status, why: sanitize(reason) }
  } catch {
    // Reported below.
  }
  return { status: 'unreadable', why: unreadable }
}

/** Returns undefined if the text is unreadable. */
export function readSummary(text = ''): Summary | undefined {
  try {
    const summary = decodeSummary(text)
    return Array.isArray(summary.open) && Array.isArray(summary.awaitedEvents) ? summary : undefined
  } catch {
    return undefined
  }
}
