/**
 * Decides what a compensation does when its barrier has no record of the step. Usually the step had
 * no effect, and the compensation is skipped. However, the record is also missing if the step ran
 * before a deployment added the barrier or renamed the barrier call, or if `forget` has deleted the
 * record. The history shows whether any of these is possible.
 */
import type { StepEnding } from './step-ending.ts'

/** Identifies the release of the application that runs in this process. */
export interface Release {
  /** A hash that changes when the application's version or the source text of the steps changes. */
  readonly code: number
  /** When the process started, by the clock of the control plane. */
  readonly startedAt: number
}

/** What a history and a definition say about the step that is being compensated. */
export interface UndoneStep {
  readonly ifUnrecorded: 'compensate' | 'skip' | undefined
  readonly status: StepEnding['status'] | undefined
  readonly attempts: readonly PastAttempt[]
  /** How the earlier attempts of the compensation ended. */
  readonly undoEndings: readonly StepEnding[]
  /** Whether it may have had an effect outside `attempts`, or in a global transaction. */
  readonly mayHaveOtherEffect: boolean
}

export interface PastAttempt {
  /** The {@link Release.code} of the process that made it. */
  readonly code: number | undefined
  readonly ending: (StepEnding & { readonly at: number }) | undefined
}

/** With `ask`, the compensation stops so that an operator can decide. */
export type UnrecordedDecision = 'run' | 'skip' | 'ask'

export function decideUnrecorded(
  step: UndoneStep,
  release: Release | undefined,
): UnrecordedDecision {
  const { ifUnrecorded, status, attempts } = step
  if (ifUnrecorded === 'skip') return 'skip'
  // An operator has requested this attempt, after an earlier one had stopped for this reason.
  if (step.undoEndings.some(({ isUnrecorded }) => isUnrecorded)) return 'run'
  // A successful step may have no record because it had nothing to do and returned before calling
  // its barrier.
  if (status === 'succeeded') return ifUnrecorded === 'compensate' ? 'run' : 'ask'
  if (step.mayHaveOtherEffect || status === 'skipped') return 'ask'
  const isInDoubt =
    release !== undefined && attempts.some((each) => mayHaveRunOtherCode(each, release))
  return isInDoubt ? 'ask' : 'skip'
}

function mayHaveRunOtherCode({ code, ending }: PastAttempt, release: Release): boolean {
  if (ending?.status === 'failed') return false
  if (code !== release.code) return true
  // The hash does not cover the functions that a step calls. A barrier may have been added to such
  // a function after an attempt that ended before this process started.
  return ending !== undefined && ending.hasPassed !== true && ending.at < release.startedAt
}
