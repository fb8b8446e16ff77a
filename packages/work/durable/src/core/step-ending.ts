/** How an attempt of a step or compensation ends. */

/** What the function of a step returned or threw. */
export type CallResult = { readonly result: unknown } | { readonly error: unknown }

/** What a history stores about a {@link CallResult}. The field names must not change. */
export interface StepEnding {
  /** `failed` means that the step certainly had no effect. An operator causes `skipped`. */
  readonly status: 'succeeded' | 'failed' | 'unknown' | 'skipped'
  /** Why the attempt failed. */
  readonly error?: string
  /** If set, the step is retried after this pause. */
  readonly retryMs?: number
  /** If true, the step is not retried automatically, but only by an operator action. */
  readonly isHopeless?: boolean
  /** Set if the outcome is unknown and the attempt reached a barrier. */
  readonly hasPassed?: true
  /** Set if a compensation stopped because its barrier has no record of the step. */
  readonly isUnrecorded?: true
  /**
   * Set if the attempt stopped because nobody knows whether this global transaction of an earlier
   * attempt has committed. The step is then an incident: it is neither retried nor compensated
   * until an operator acts.
   */
  readonly undecided?: string
}
