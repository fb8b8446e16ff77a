/**
 * Decides what a compensation does when its barrier has no record of the step. The rules are those
 * of sagas: it is skipped only if the history shows that the step cannot have run without a barrier.
 */
import type { RecordedAttempt } from '../core/operation.ts'
import { messageCatalog } from '../message-catalog.ts'
import type { Call } from './instance.ts'

export interface Release {
  /** A hash of the application's version and of the source text of the workflow. */
  readonly code: number
  /** When the process started, by the clock of the control plane. */
  readonly startedAt: number
}

export function decideUnrecorded(
  { operation, code }: Call,
  release: Release,
  hasCommitted: boolean,
): 'run' | 'skip' | 'ask' {
  if (code.ifUnrecorded === 'skip') return 'skip'
  // An operator has requested this attempt, after an earlier one had stopped for this reason.
  if (operation.undoAttempts.some(({ outcome }) => outcome?.isUnrecorded)) return 'run'
  const status = operation.outcome?.status
  if (status === 'succeeded') return code.ifUnrecorded === 'compensate' ? 'run' : 'ask'
  if (hasCommitted || status === 'skipped' || operation.predecessor !== undefined) return 'ask'
  return operation.attempts.some((one) => mayHaveRunOtherCode(one, release)) ? 'ask' : 'skip'
}

export function describeUnrecorded(key: string): string {
  return messageCatalog.format('workflow.unrecorded', { key })
}

function mayHaveRunOtherCode({ begin, outcome }: RecordedAttempt, release: Release): boolean {
  if (outcome?.status === 'failed') return false
  if (begin?.code !== release.code) return true
  // The hash does not cover the functions that a step calls, which a restart may have changed.
  return outcome !== undefined && outcome.hasPassed !== true && outcome.at < release.startedAt
}
