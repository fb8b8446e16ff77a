/** What the runner of a saga or workflow provides for one attempt of a step or compensation. */
import type { Clock } from '@settee/kit/internal'
import type { Attempt } from '@settee/scheduler/internal/durable'
import type { StepEnding } from '../core/step-ending.ts'
import type { FailurePolicy } from '../core/step-failure.ts'
import type { Release, UndoneStep } from '../core/unrecorded.ts'
import type { AttributeWriter } from '../runner/attribute-writer.ts'

/**
 * What the attempts of a step store for later attempts. Notes belong to the step's idempotency key,
 * so they stay for as long as a step with that key can run again.
 */
export interface StepNotes {
  /** The notes of earlier attempts, oldest first. A compensation also gets those of its step. */
  list(): readonly unknown[]
  /**
   * Appends a note, which `writeValue` can encode, and resolves when it is durable. Rejects if the
   * attempt has ended, or if this process no longer runs the saga or workflow.
   */
  add(note: unknown): Promise<void>
  /** How many bytes all further notes may have. Default: no limit. */
  readonly roomBytes?: () => number
}

export interface StepAttempt {
  /** The id of the saga or workflow. */
  readonly id: string
  /** The step's key in logs and messages, such as `pay` or `pay!undo`. */
  readonly key: string
  /** The name of the step or compensation, without the counters of its key. */
  readonly spanName: string
  /** The limit whose permit the attempt has. */
  readonly limitName?: string | undefined
  /** The same object for all runs of one definition in this application. */
  readonly scope: object
  readonly idempotencyKey: string
  readonly undoes: string | undefined
  readonly attempt: number
  /** How the earlier attempts ended. */
  readonly earlier: readonly StepEnding[]
  readonly uses: unknown
  readonly timeoutMs: number
  readonly clock: Clock
  readonly run: Attempt
  /**
   * For a compensation: what the history says about its step.
   * @param hasCommitted whether a global transaction of the step has, or may have, committed.
   */
  readonly readUndoneStep: (hasCommitted: boolean) => UndoneStep
  readonly release: Release | undefined
  /** Returns undefined for a compensation, and for a state machine's task. */
  readonly findPolicy: () => FailurePolicy | undefined
  /** Whether a pivot may have taken effect, so that the step is retried beyond its policy. */
  readonly mustSucceed: () => boolean
  /** Its `now` is the time of the control plane. */
  readonly channel: { readonly now: number }
  /** Tells the operator what to do if the barrier of a compensation has no record of its step. */
  readonly describeUnrecorded: () => string
  readonly notes: StepNotes
  /** Set if the step may change the attributes, as in a saga. */
  readonly owner?: { readonly attributes: AttributeWriter }
  /** Whether `once(step, work)` returns the result of `work`, as in a step of a workflow. */
  readonly returnsBarrierResult?: boolean
  /** What an earlier attempt has reported. This one may then skip some of that attempt's work. */
  readonly progress?: unknown
  /** Receives the `Step` object and the value of each `step.report`. */
  readonly onReport?: ((step: never, value: unknown) => void) | undefined
}
