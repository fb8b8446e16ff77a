/** What a worker reports when a saga or workflow needs an operator. */
import { isSetteeError } from '@settee/kit/internal'

/**
 * A problem that needs an operator. It is stored as JSON in a checkpoint, so the stored names must
 * not change; see {@link toStoredForm}.
 */
export interface Problem {
  readonly key: string
  readonly message: string
  /** Absent for a saga. `mismatch`: the code does not fit the history. `bug`: it has thrown or is stuck. */
  readonly kind?:
    | 'mismatch'
    | 'bug'
    | 'step'
    | 'events'
    | 'format'
    | 'full'
    | 'overdue'
    | Report['kind']
    | undefined
  /** For unused or invalid events: their indexes among the signals. */
  readonly events?: readonly number[]
  /** Has no ids or counters, so that it is equal for all problems with one cause. */
  readonly cause?: string | undefined
  /** The code of the error, if `cause` does not end with it. */
  readonly errorCode?: string
  readonly stack?: string | undefined
  /** A process that starts later may solve the problem. */
  readonly awaitsNewCode?: true
  /** A step of a workflow is waiting for the end of an outage. */
  readonly isOutage?: true
}

/** What an operator must learn about a run, although it does not stop the run. It is stored. */
export interface Report {
  /**
   * - `failed`: the run has failed, and not because of a refusal.
   * - `cleanUp`: its clean-up has failed.
   * - `unreadError`: an operation has failed, and the code has not looked at the error.
   * - `leftEffect`: an operation that the code has left behind may have taken effect.
   */
  readonly kind: 'failed' | 'cleanUp' | 'unreadError' | 'leftEffect'
  /** The key of the operation, or empty. */
  readonly key: string
  /** Like {@link Problem.cause}. */
  readonly cause: string
  readonly message: string
}

export function encodeProblem(problem: Problem | undefined): string {
  return problem === undefined ? '' : JSON.stringify(toStoredForm(problem))
}

/** Throws if the text is no JSON object. */
export function decodeProblem(json: string): Problem {
  return fromStoredForm(JSON.parse(json) as object) as Problem
}

/** The field `message` of a problem or report is stored as `sentence`. @format */
export function toStoredForm(value: Problem | Report): object {
  return renameField(value, 'message', 'sentence')
}

export function fromStoredForm(stored: object): object {
  return renameField(stored, 'sentence', 'message')
}

function renameField(fields: object, from: string, to: string): object {
  const entries = Object.entries(fields) as [string, unknown][]
  return Object.fromEntries(entries.map(([name, value]) => [name === from ? to : name, value]))
}

/** For a history that a newer release has written. Rethrows any other error. */
export function problemWithFormat(error: unknown): Problem {
  if (!isSetteeError(error, 'SETTEE_FORMAT_NEWER')) throw error
  return { key: '', kind: 'format', message: error.message }
}
