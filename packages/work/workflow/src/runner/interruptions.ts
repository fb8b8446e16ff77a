/** What becomes of an attempt of a step whose process has died or is stopping. */
import type { HistoryChannel } from '@settee/durable/internal/runner'
import type { OutcomeEntry } from '../core/entries.ts'
import type { History } from '../core/history.ts'
import type { RecordedAttempt } from '../core/operation.ts'
import { findProgress, findReported, hasOpenAttempt } from '../core/progress.ts'
import { decodeSummary } from '../core/summary.ts'
import { workflowError } from '../errors.ts'
import { messageCatalog } from '../message-catalog.ts'
import { encodeError } from '../values.ts'

const error = messageCatalog.format('workflow.interrupted')

export function describeInterruption(
  { begin, progress }: RecordedAttempt,
  isShutdown = false,
): OutcomeEntry {
  const { key, failsIfInterrupted } = begin!
  const outcome = { is: 'outcome', key, status: 'unknown', error, progress } as const
  const isUncounted = isShutdown || progress !== undefined
  if (failsIfInterrupted !== true)
    return { ...outcome, retryMs: 0, ...(isUncounted && { isUncounted }) }
  const cause = 'SETTEE_WORKFLOW_INTERRUPTED'
  const value = encodeError(workflowError(cause, `step "${key}" was interrupted: ${error}`))
  return { ...outcome, isHopeless: true, cause, value }
}

/** Gives the attempts that have no outcome what they had reported. Call it before any decision. */
export async function restoreProgress(history: History, channel: HistoryChannel): Promise<void> {
  const interrupted = history.open.values().filter(hasOpenAttempt).toArray()
  if (interrupted.length === 0) return
  const { summary } = await channel.readSummary()
  if (summary === '') channel.log('warn', 'the newest progress cannot be read')
  const { progress } = decodeSummary(summary)
  for (const operation of interrupted) {
    const reported = findReported(operation, progress)
    if (reported !== findProgress(operation)) operation.attempts.at(-1)!.progress = reported
  }
}
