/** An operation as the workflow's code has requested it. For a caller's requests, see request-handlers.ts. */
import type { SagaEvent, Step, StepSettings } from '@settee/durable/internal'
import type { Attributes } from '@settee/scheduler/internal/histories'
import type { Begin, Feature } from '../core/entries.ts'
import type { LimitUse } from '../core/limited-steps.ts'
import type { RunSettings } from '../run-settings.ts'
import type { BranchEnding } from '../core/scope-tree.ts'
import type { FlowPromise } from './flow-promise.ts'

export interface StepCode extends StepSettings {
  readonly name: string
  readonly limit?: LimitUse | undefined
  readonly silenceMs: number | undefined
  readonly ifInterrupted: 'retry' | 'fail' | undefined
  readonly run: (step: Step<unknown>) => unknown
  readonly compensate: ((step: Step<unknown>, result: unknown) => unknown) | undefined
}

export interface WaitCode {
  readonly events: readonly (readonly [key: string, event: SagaEvent<unknown>])[]
  /** Builds what the code gets for the event with this key. */
  readonly present: (key: string, value: unknown) => unknown
}

export interface ScopeCode {
  readonly functions: readonly (readonly [branch: string, run: () => unknown])[]
  /** Builds what the code gets for the result of this branch. */
  readonly present: (branch: string, value: unknown) => unknown
}

export interface Message {
  readonly job: string
  /** Undefined if the id of a new workflow is derived. */
  readonly id: string | undefined
  /** The payload or the signal. */
  readonly text: string
  /** For a start that needs a head. With `payload`, it precedes the signal. */
  readonly start?: RunSettings & { readonly payload?: string }
  /** Those of the new workflow. */
  readonly attributes?: Attributes | undefined
}

export interface Draft {
  readonly feature?: Feature | undefined
  /** With a counter, it gives the key. */
  readonly label: string
  readonly begin: Omit<Begin, 'is' | 'key' | 'target'>
  /** Gives `begin.until` when the operation is recorded. */
  readonly delayMs?: number | undefined
  readonly step?: StepCode
  readonly wait?: WaitCode
  readonly scope?: ScopeCode
  readonly condition?: () => unknown
  readonly message?: Message
}

/** Where code runs. */
export interface Place {
  readonly branch: BranchRun
  /** Inside `flow.cleanUp`, so that no abort of this branch or an outer one applies. */
  readonly isShielded: boolean
}

export interface BranchRun extends BranchEnding {
  readonly scope: string
  readonly parent: Place | undefined
  hasFailed: boolean
  isInterrupted: boolean
  /** What its function has returned or thrown. */
  result: unknown
  /** The position of its `abort` in the script. */
  abortPosition: number | undefined
  refusalCount: number
}

export interface Request {
  readonly key: string
  readonly draft: Draft
  readonly isCleanUp: boolean
  readonly place: Place | undefined
  readonly promise: FlowPromise
}

/** Identifies one generation of a workflow. */
export interface Identity {
  readonly name: string
  readonly id: string
  readonly generation: number
  /** See `runMarkOf`. */
  readonly runMark?: string
}
