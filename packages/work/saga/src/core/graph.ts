/**
 * The graph that the engine runs, built by `defineSaga` or from Seata's state language. Its JSON
 * form, without the functions, is the {@link Outline} that the checker and the console use.
 */
import type { StepDefaults } from '@settee/durable/internal'
import type {
  classifyFailure,
  CallResult,
  FailurePolicy,
  StepEnding,
} from '@settee/durable/internal/core'

export type Variables = Record<string, unknown>

/**
 * - `compensable`: can be undone.
 * - `pivot`: cannot be undone and may be refused. After it the saga can only go forward.
 * - `retriable`: cannot be undone, but eventually succeeds.
 * - `query`: changes nothing.
 * - `update`: changes data and declares nothing more; Seata's `IsForUpdate` without a compensation.
 */
export type StepKind = 'compensable' | 'pivot' | 'retriable' | 'query' | 'update'

/** Seata's SU, FA (the step certainly had no effect), UN and SK. */
export type Status = StepEnding['status']

export interface Graph extends Flow {
  readonly name: string
  readonly version: string
  /** Time limit from the first step; 0 means no limit. */
  readonly timeoutMs: number
  /** What the saga does after its timeout. */
  readonly recover: 'compensate' | 'forward'
  /**
   * Whether a failure starts the compensation. In Seata's language only a CompensationTrigger does.
   */
  readonly compensatesFailures: boolean
  /** The names of the initial variables, if they are declared. */
  readonly inputs?: readonly string[]
  readonly variablesOf: (input: unknown) => Variables
}

export interface Flow {
  readonly start: string
  readonly states: readonly State[]
}

export type State = Task | Choice | Sleep | Wait | Scope | Marker

interface Named {
  readonly name: string
  /** The next state; empty ends the flow. */
  readonly next: string
  /** `FILE:LINE:COLUMN`. */
  readonly position?: string
  /** The variables that the state reads and writes, if known. */
  readonly reads?: readonly string[]
  readonly writes?: readonly string[]
  /** The variables in `reads` that the state allows to be missing. */
  readonly mayLack?: readonly string[]
}

/** The outcome of an attempt, as stored in the saga log. The field names must not change. */
export interface Ending extends StepEnding {
  readonly writes?: Variables
  /** The state to continue at, if it is not the usual next state. Without it, an error that is not retried stops the flow. */
  readonly next?: string
  /** The index of the Retry rule that matched; each rule counts its own attempts. */
  readonly rule?: number
}

/** A function of the application. */
export interface Action {
  readonly name: string
  readonly timeoutMs: number
  readonly reads?: readonly string[]
  readonly writes?: readonly string[]
  /** Only for compensations; see `decideUnrecorded`. */
  readonly ifUnrecorded?: 'compensate' | 'skip'
  /** @internal Takes the application's defaults. As a function, it is not part of the outline. */
  readonly findPolicy?: (stepDefaults: StepDefaults | undefined) => FailurePolicy
  /** @param step the `Step` that the application sees. */
  readonly run: (variables: Variables, step: never) => unknown
  /**
   * Classifies the outcome of an attempt.
   * @param earlier the outcomes of the previous attempts.
   */
  readonly judge: (
    outcome: CallResult,
    variables: Variables,
    earlier: readonly Ending[],
    context?: JudgeContext,
  ) => Ending
}

export interface JudgeContext {
  /** The engine provides it, so that a definition does not load the lists of mistakes. */
  readonly classifyFailure: typeof classifyFailure
  /** By the clock of the control plane. */
  readonly now: number
  /** Those of the application. */
  readonly stepDefaults: StepDefaults | undefined
}

export interface Task extends Named, Action {
  readonly type: 'task'
  readonly kind: StepKind
  readonly money?: 'debit' | 'credit'
  readonly undo?: Action
  /** The states at which the flow may continue after a failure. */
  readonly catches?: readonly string[]
}

/** A conditional transition. `next` is the default. */
export interface Choice extends Named {
  readonly type: 'choice'
  readonly hasDefault: boolean
  readonly choices: readonly { readonly label: string; readonly next: string }[]
  /** Returns the next state; called once. Throws if no condition matches. */
  readonly choose: (variables: Variables) => string
}

export interface Sleep extends Named {
  readonly type: 'sleep'
  /** Returns when the sleep ends, in ms since the Unix epoch. Called only once. */
  readonly until: (variables: Variables, now: number) => number
}

/** Waits for an event, and stores its data under the state's own name. */
export interface Wait extends Named {
  readonly type: 'wait'
  readonly event: string
  /** 0 means no limit. */
  readonly timeoutMs: number
  /** Whether the flow continues after the timeout. Otherwise the wait fails. */
  readonly isOptional: boolean
  /** Whether an unused event with this name is dropped without raising an incident. */
  readonly mayBeUnused?: boolean
  /** Set together with `check`, because the outline has no functions. */
  readonly hasSchema?: boolean
  /** @internal For operators: the type of the event's data, or '' if the schema does not give it. */
  readonly dataType?: string
  /** Validates the data of an event. The runner calls it, because it may be asynchronous. */
  readonly check?: (
    data: unknown,
    isJson: boolean,
  ) => Promise<{ readonly value?: unknown; readonly problem?: string | undefined }>
}

/** A state with nested flows: parallel branches, a loop over items, or a called state machine. */
export interface Scope extends Named {
  readonly type: 'parallel' | 'loop' | 'sub'
  readonly flows: readonly Flow[]
  /** How many branches may run concurrently. */
  readonly concurrency: number
  /**
   * Returns the initial variables for each branch, where every branch runs `flows[0]`. Called only
   * once. In a loop, these variables override the outer variables. Without this function, each flow
   * is one branch.
   */
  readonly enter?: (variables: Variables) => readonly Variables[]
  /** Whether no further branch needs to start. */
  readonly isComplete?: (
    variables: Variables,
    counts: Record<'all' | 'active' | 'completed', number>,
  ) => boolean
  /**
   * Combines the branches that have started into the outcome of the scope. Called only once.
   * Without this function, the variables of all branches are merged into the outer variables.
   */
  readonly leave?: (branches: readonly Branch[], variables: Variables) => Ending
  /** If set, this compensation runs instead of the compensations of the nested steps. */
  readonly undo?: Action
  /** Returns the variables to set in a branch before it is compensated. */
  readonly undoWith?: (outside: Variables, own: Variables) => Variables
  readonly catches?: readonly string[]
}

export interface Branch {
  readonly status: Status
  readonly error: string | undefined
  /** The outcome of the branch's last state. Its `next` may name a state outside the branch. */
  readonly ending: Ending | undefined
  readonly variables: Variables
}

/**
 * A state that calls no function. A `compensate` marker undoes the steps that its flow has run so
 * far.
 */
export interface Marker extends Named {
  readonly type: 'compensate' | 'succeed' | 'fail'
  readonly message?: string
  readonly sets?: Readonly<Record<string, string>>
}

/** A graph after a JSON round trip, which removes the functions. */
export type Outline<Value = Graph> = Value extends readonly (infer Item)[]
  ? readonly Outline<Item>[]
  : Value extends object
    ? {
        readonly [
          Key in keyof Value as NonNullable<Value[Key]> extends (...all: never) => unknown
            ? never
            : Key
        ]: Outline<Value[Key]>
      }
    : Value
