/** Reads a workflow's summary and result. Workers wrote them, so they may be unreadable. */
import { sanitize, unreadable } from '@settee/durable/internal/server'
import { isTerminated, type Firing } from '@settee/scheduler/internal/module'
import { endings, type WorkflowView } from '../api.ts'
import { decodeResult, decodeSummary, describeReport, type Summary } from '../core/summary.ts'

type WorkflowOutcome = Pick<WorkflowView, 'status' | 'why'>

const outcomeCache = new WeakMap<Firing, WorkflowOutcome>()
const problemCache = new WeakMap<Firing, string>()
const reported = new WeakSet<Firing>()

/** Returns the status and reason of a workflow that has ended. */
export function outcomeOf(firing: Firing): WorkflowOutcome {
  if (!outcomeCache.has(firing)) outcomeCache.set(firing, readOutcome(firing))
  return outcomeCache.get(firing)!
}

function readOutcome(firing: Firing): WorkflowOutcome {
  const { isContinued, result = '' } = firing.history!
  if (isContinued === true) return { status: 'continued', why: '' }
  if (isTerminated(firing)) return { status: 'terminated', why: '' }
  try {
    const decoded = decodeResult(result)
    const { status, reason = '' } = decoded
    if (decoded.report !== undefined) reported.add(firing)
    const problem = describeReport(decoded)
    if (problem !== undefined) problemCache.set(firing, sanitize(problem))
    if (endings.includes(status)) return { status, why: sanitize(reason) }
  } catch {
    // Reported below.
  }
  return { status: 'unreadable', why: unreadable }
}

/** Like {@link outcomeOf}, with the report, for operators. */
export function explainOutcome(firing: Firing): WorkflowOutcome {
  const { status, why } = outcomeOf(firing)
  const problem = problemCache.get(firing)
  return { status, why: [why, problem].filter(Boolean).join('; ') }
}

/** Whether the end of the workflow has raised a report, which may have been dismissed since. */
export function wasReported(firing: Firing): boolean {
  outcomeOf(firing)
  return reported.has(firing)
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
