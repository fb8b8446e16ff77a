/** The public types of queries. */
import type { StandardSchema } from '@settee/kit/internal'

/** A query definition, created by `workflowQuery`. */
export interface WorkflowQuery<Value = void, Answer = unknown> {
  readonly kind: 'query'
  readonly name: string
  readonly schema?: StandardSchema<Value>
  /** Exists only for type inference, and is never set. */
  readonly types?: { readonly value: Value; readonly answer: Answer }
}

/** Options of `workflows(ctx).query`. */
export interface WorkflowQueryOptions {
  /** A run of this id, as `start` returns it. Default: the latest. */
  readonly run?: number | undefined
  /** Aborts the wait for the answer. */
  readonly signal?: AbortSignal | undefined
}
