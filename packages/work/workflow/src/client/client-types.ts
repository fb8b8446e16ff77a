/** The public types of the workflow client. */
import type { SagaEvent } from '@settee/durable/internal'
import type {
  AttributeValues,
  ListOptions,
  SagaProgress,
  Searchable,
} from '@settee/durable/internal/client'
import type { Stored } from '@settee/kit/internal'
import type { Enqueued, EnqueueOptions } from '@settee/scheduler/internal'
import type { WorkflowQueryOptions, WorkflowQuery } from '../queries/types.ts'
import type { WorkflowRequest } from './request-types.ts'
import type { Workflow } from './workflow-types.ts'

/**
 * See `workflows`. Inside `tx.run`, a start, a signal and a cancellation happen if and only if the
 * transaction commits. The functions can be destructured, and throw the errors of a job's `enqueue`.
 */
export interface Workflows {
  /**
   * Starts a workflow, and resolves when the start is durable. Pass the business key as `id`: a
   * workflow starts only once per id across all versions, and `isDuplicate` is set if the id was
   * already used. The input can have up to 4 MiB.
   * @throws SETTEE_ID_CONFLICT if the id was used with another input.
   */
  readonly start: <Input>(
    workflow: Workflow<Input>,
    ...rest: undefined extends Input
      ? [input?: NoInfer<Input>, options?: WorkflowStartOptions]
      : [input: NoInfer<Input>, options?: WorkflowStartOptions]
  ) => Promise<StartedWorkflow>
  /**
   * Sends an event, and resolves when it is durable. The event is kept until the workflow waits for
   * it. It is delivered once per `signalId`; `isDuplicate` means that this call stored nothing.
   * @throws SETTEE_WORKFLOW_NOT_FOUND before the workflow has started, SETTEE_WORKFLOW_CONFLICT
   *   after it has ended or when it has too many unread events, SETTEE_WORKFLOW_BAD_OPTION if
   *   `value` does not match the event's schema, SETTEE_ID_CONFLICT if the `signalId` was used
   *   with another event or value.
   */
  readonly signal: <Value>(
    workflow: Workflow,
    id: string,
    event: SagaEvent<Value>,
    value: NoInfer<Value>,
    options?: { readonly signalId?: string },
  ) => Promise<{ readonly isDuplicate?: true }>
  /**
   * Sends an event, and starts the workflow with `input` if the id is new, both or neither.
   * @throws SETTEE_WORKFLOW_CONFLICT if the workflow has ended, unless `ifEnded` is set.
   */
  readonly signalWithStart: <Input, Value>(
    workflow: Workflow<Input>,
    id: string,
    event: SagaEvent<Value>,
    value: NoInfer<Value>,
    options: WorkflowRunOptions & { readonly signalId?: string } & (undefined extends Input
        ? { readonly input?: NoInfer<Input> }
        : { readonly input: NoInfer<Input> }),
  ) => Promise<{ readonly hasStarted: boolean; readonly run?: number }>
  /**
   * Sends a request, and waits without a time limit for the answer of its handler. It is refused
   * inside `tx.run`.
   * @throws a copy of the handler's error; the errors of `signal` if no handler has run;
   *   SETTEE_WORKFLOW_FAILED if the workflow has ended without an answer; SETTEE_WORKFLOW_ANSWER_GONE.
   */
  readonly request: <Input, Value, Answer>(
    workflow: Workflow<Input>,
    id: string,
    request: WorkflowRequest<Value, Answer>,
    ...rest: undefined extends Value
      ? [value?: NoInfer<Value>, options?: WorkflowRequestOptions<NoInfer<Input>>]
      : [value: NoInfer<Value>, options?: WorkflowRequestOptions<NoInfer<Input>>]
  ) => Promise<Stored<Answer>>
  /**
   * Asks the workflow to clean up and to compensate its steps. The call can be repeated. `pending`
   * means that the request is stored, but no worker has decided on it yet. `reason` can have up to
   * 200 characters.
   * @throws SETTEE_WORKFLOW_CONFLICT if a pivot may have taken effect or the workflow has succeeded,
   *   SETTEE_WORKFLOW_NOT_FOUND.
   */
  readonly cancel: (
    workflow: Workflow,
    id: string,
    options?: { readonly reason?: string },
  ) => Promise<{ readonly outcome: 'accepted' | 'pending' }>
  /**
   * Waits for the workflow to end, without a time limit, and returns its result. `signal` aborts
   * the wait, not the workflow. `run` names a run of the id; the default is the latest.
   * @throws SETTEE_WORKFLOW_FAILED, with the workflow's error as its `cause`, or
   *   SETTEE_WORKFLOW_NOT_FOUND if not even the archive has the workflow.
   */
  readonly result: <Result>(
    workflow: Workflow<never, Result>,
    id: string,
    options?: { readonly signal?: AbortSignal; readonly run?: number | undefined },
  ) => Promise<Result>
  /**
   * Returns the status, without a worker. It first waits up to `waitMs` for the workflow to end;
   * the default is 0.
   * @throws SETTEE_WORKFLOW_NOT_FOUND, like `result`.
   */
  readonly status: <Result>(
    workflow: Workflow<never, Result>,
    id: string,
    options?: { readonly waitMs?: number; readonly run?: number | undefined },
  ) => Promise<WorkflowStatus<Result>>
  /**
   * Returns one page of the workflows of all versions: the stuck ones and the other running ones,
   * each oldest first, and then the ended ones, newest first.
   */
  readonly list: (workflow: Workflow, options?: WorkflowListOptions) => Promise<WorkflowPage>
  /**
   * Returns what the workflow's `flow.answer` gives for its stored history, also after its end. It
   * changes nothing, and needs a worker with the workflow's version. It first waits up to 5 s for
   * the effect of an earlier start or event.
   * @throws a copy of the handler's error, SETTEE_WORKFLOW_UNAVAILABLE, SETTEE_WORKFLOW_NOT_FOUND,
   *   or SETTEE_WORKFLOW_BAD_OPTION for an unknown query or an invalid value.
   */
  readonly query: <Value, Answer>(
    workflow: Workflow,
    id: string,
    query: WorkflowQuery<Value, Answer>,
    ...rest: undefined extends Value
      ? [value?: NoInfer<Value>, options?: WorkflowQueryOptions]
      : [value: NoInfer<Value>, options?: WorkflowQueryOptions]
  ) => Promise<Stored<Answer>>
}

/** The options of every call that can start a workflow. They apply only if it does. */
export interface WorkflowRunOptions {
  /** From 1 to 9; higher runs first. */
  readonly priority?: number | undefined
  /** Starts another run if the workflow with this id has ended. Not inside `tx.run`. */
  readonly ifEnded?: 'restart'
  /** With `ifEnded`: a call that is repeated with this id starts no further run. */
  readonly requestId?: string | undefined
  /**
   * Cancels the workflow this long after it was due to start, with SETTEE_WORKFLOW_TIMEOUT as the
   * cause. After a pivot, it raises an incident instead.
   */
  readonly timeoutMs?: number
  /** Values by which `list`, the commands and the console find it, from its start on. */
  readonly attributes?: AttributeValues | undefined
}

/**
 * Options of {@link Workflows.start}. `ifEnded` needs a `requestId`. That may be undefined only in a
 * step, job or consumer, which derives one.
 */
export type WorkflowStartOptions = EnqueueOptions &
  WorkflowRunOptions &
  ({ readonly ifEnded?: undefined } | { readonly requestId: string | undefined })

/** The result of {@link Workflows.start}. */
export interface StartedWorkflow extends Enqueued {
  /** With `ifEnded`: the run that the call has started or found, from 1. */
  readonly run?: number
}

/** Options of {@link Workflows.request}. */
export interface WorkflowRequestOptions<Input = void> {
  /** A request with the same name and id gets the first answer, and runs no handler. */
  readonly requestId?: string | undefined
  /** Starts the workflow if its id is new. The start and the request are stored together. */
  readonly orStart?: WorkflowRunOptions & {
    readonly requestId?: undefined
  } & (undefined extends Input ? { readonly input?: Input } : { readonly input: Input })
  /** Aborts the wait, not the request. */
  readonly signal?: AbortSignal | undefined
}

/** Where a running workflow is. */
export interface WorkflowProgress extends SagaProgress {
  /** The last value of `flow.setStatus`. */
  readonly customStatus?: unknown
  /** What `steps` have last reported with `step.report`, by key. */
  readonly progress?: Readonly<Record<string, unknown>>
  /** Why the workflow needs an operator. */
  readonly problem?: string
}

/**
 * `failed` means that nothing had to be compensated. A `cancelled` workflow has been compensated. A
 * `terminated` one was ended by an operator, and has run no further code. An ended workflow has a
 * `problem` if it has ignored an error, left an effect behind, or failed to clean up.
 */
export type WorkflowStatus<Result> =
  | ({ readonly status: 'running' } & WorkflowProgress)
  | { readonly status: 'succeeded'; readonly result: Result; readonly problem?: string }
  | {
      readonly status: 'compensated' | 'failed' | 'cancelled' | 'terminated'
      readonly reason: string
      /** Set if its time limit has cancelled the workflow. */
      readonly errorCode?: 'SETTEE_WORKFLOW_TIMEOUT'
      readonly problem?: string
    }

/** Options of {@link Workflows.list}. */
export interface WorkflowListOptions extends ListOptions {
  readonly status?: WorkflowStatus<unknown>['status'] | undefined
}

/** The result of {@link Workflows.list}. */
export interface WorkflowPage {
  readonly items: readonly ListedWorkflow[]
  /** Absent on the last page. Any page may have fewer items than the limit. */
  readonly next?: string
}

/** A workflow in a {@link WorkflowPage}. */
export interface ListedWorkflow extends WorkflowProgress, Searchable {
  readonly id: string
  readonly version: string
  /** `unreadable` means that the workflow has ended and the control plane cannot read its result. */
  readonly status: WorkflowStatus<unknown>['status'] | 'unreadable'
  readonly startedAt: Date
  /** Why the workflow ended without success. */
  readonly reason?: string
}
