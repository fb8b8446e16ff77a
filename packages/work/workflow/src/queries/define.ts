/** `workflowQuery`. */
import { findDefinitionProblem } from '@settee/durable/internal'
import { checkOptionNames, type StandardSchema } from '@settee/kit/internal'
import { badOption } from '../errors.ts'

/** A query definition, created by {@link workflowQuery}. */
export interface WorkflowQuery<Value = void, Answer = unknown> {
  readonly kind: 'query'
  readonly name: string
  readonly schema?: StandardSchema<Value>
  /** Exists only for type inference, and is never set. */
  readonly types?: { readonly value: Value; readonly answer: Answer }
}

/** Options of `workflows(ctx).query`. */
export interface QueryOptions {
  /** Aborts the wait for the answer. */
  readonly signal?: AbortSignal | undefined
}

/**
 * Defines a query, which reads the variables of a workflow and changes nothing:
 * `workflowQuery<void, Item[]>('contents')`. The workflow answers it with `flow.answer`, and
 * `workflows(ctx).query` asks. A `schema` validates the value that the caller passes.
 */
export function workflowQuery<Value = void, Answer = unknown>(
  name: string,
  options: { readonly schema?: StandardSchema<Value> } = {},
): WorkflowQuery<Value, Answer> {
  const problem = findDefinitionProblem('a query', name)
  if (problem !== undefined) throw badOption(problem)
  checkOptionNames('workflowQuery()', options, { schema: true }, badOption)
  const { schema } = options
  if (schema !== undefined && typeof schema?.['~standard']?.validate !== 'function')
    throw badOption('schema must be a Standard Schema, such as one of Valibot or Zod')
  return { kind: 'query', name, ...(schema && { schema }) }
}
