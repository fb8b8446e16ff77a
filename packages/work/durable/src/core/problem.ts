/** What a worker reports when a saga or workflow needs an operator. */
import { isSetteeError } from '@settee/kit/internal'

/**
 * A problem that needs an operator. It is stored as JSON in a checkpoint, so the field names must
 * not change.
 */
export interface Problem {
  readonly key: string
  /** The message. @format */
  readonly sentence: string
  /** Absent for a saga. `mismatch`: the code does not fit the history. `bug`: it has thrown or is stuck. */
  readonly kind?: 'mismatch' | 'bug' | 'step' | 'events' | 'format' | 'full' | undefined
  /** For unused or invalid events: their indexes among the signals. */
  readonly events?: readonly number[]
}

export function encodeProblem(problem: Problem | undefined): string {
  return problem === undefined ? '' : JSON.stringify(problem)
}

/** For a history that a newer release has written. Rethrows any other error. */
export function problemWithFormat(error: unknown): Problem {
  if (!isSetteeError(error, 'SETTEE_FORMAT_NEWER')) throw error
  return { key: '', kind: 'format', sentence: error.message }
}
