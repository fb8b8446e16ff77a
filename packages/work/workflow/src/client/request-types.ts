/** The public type of a request's definition. */
import type { StandardSchema } from '@settee/kit/internal'

/** A request definition, created by `workflowRequest`. */
export interface WorkflowRequest<Value = void, Answer = void> {
  readonly kind: 'request'
  readonly name: string
  readonly schema?: StandardSchema<Value>
  /** Exists only for type inference, and is never set. */
  readonly types?: { readonly value: Value; readonly answer: Answer }
}
