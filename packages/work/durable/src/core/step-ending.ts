/** How an attempt of a step or compensation ends. */

import type { CallRecord } from './call-record.ts'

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
  /**
   * Without `retryMs`: the pause of `retryAfter`, in case the step or compensation must succeed.
   * @internal
   */
  readonly askedMs?: number
  /**
   * The attempt was interrupted by a shutdown, or after it had made progress, so the retry policy
   * ignores it.
   * @internal
   */
  readonly isUncounted?: true
  /** If true, the step is not retried automatically, but only by an operator action. */
  readonly isHopeless?: boolean
  /** @internal Set by the retry policy for a refusal. It is not stored. */
  readonly isRefusal?: true
  /** Set if the outcome is unknown and the attempt reached a barrier. */
  readonly hasPassed?: true
  /** @internal Set if the function of a step has thrown, and the outcome is unknown. */
  readonly calls?: CallRecord
  /** Set if a compensation stopped because its barrier has no record of the step. */
  readonly isUnrecorded?: true
  /**
   * Set if the attempt stopped because nobody knows whether this global transaction of an earlier
   * attempt has committed. The step is then an incident: it is neither retried nor compensated
   * until an operator acts. Together with `incident`, it is no xid, and only stops workers of 0.3.0.
   */
  readonly undecided?: string
  /**
   * If set, the step raises an incident, and neither fails nor is compensated. It is retried after
   * `retryMs`, if that is set, or by an operator. After a `mistake` in the code or the deployment,
   * a newer process retries it too.
   * @internal
   */
  readonly incident?: 'mistake' | 'outage'
  /** @internal For a mistake: when the process that made it had started. */
  readonly processStartedAt?: number
  /**
   * The `code` of the error, or else its name. Failures with one cause are one incident.
   * @internal
   */
  readonly cause?: string
  /**
   * Where the error was thrown. An attempt that repeats an earlier `cause` may omit it.
   * @internal
   */
  readonly stack?: string
}
