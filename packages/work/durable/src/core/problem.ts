/** What a worker reports when a saga or workflow needs an operator. */

/**
 * A problem that needs an operator. It is stored as JSON in a checkpoint, so the field names must
 * not change.
 */
export interface Problem {
  readonly key: string
  /** The message. @format */
  readonly sentence: string
  /** For unused events: their indexes among the signals. */
  readonly events?: readonly number[]
}
