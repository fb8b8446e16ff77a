/**
 * Decides which outcomes still hold when a retry continues a failed workflow. The function gets
 * them again, and their steps are not called.
 */
import type { EntryData } from './entries.ts'
import { hasSucceeded, type Operation } from './operation.ts'

/**
 * @param operation a retry is discarding it.
 * @param failed the operation whose failure the retry repairs, if any.
 */
export function findKeptOutcome(
  operation: Operation,
  failed: Operation | undefined,
): EntryData | undefined {
  const { key, outcome, end, isUndone } = operation
  // What began after the failure may be a reaction to it, and its key may now name other work.
  if (outcome === undefined || operation.position > (failed?.endPosition ?? Infinity))
    return undefined
  const { status, error, value } = outcome
  if (hasSucceeded(outcome)) return isUndone ? undefined : { is: 'outcome', key, status, value }
  // The code has handled this failure, for example by charging another card, and must do so again.
  if (end?.status !== 'failed' || operation.endPosition > (failed?.position ?? -1)) return undefined
  return { is: 'outcome', key, status: isUndone ? 'failed' : status, error: error ?? '', value }
}
