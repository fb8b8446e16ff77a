/** `flow.answer`. Only the run of the function that serves a query keeps the handlers. */
import type { StandardSchema } from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import type { WorkflowQuery } from './types.ts'

export interface QueryHandler {
  readonly schema: StandardSchema<unknown> | undefined
  readonly handle: (value: never) => unknown
}

export interface QueryHandlers {
  readonly byName: Map<string, QueryHandler>
  /** Set when the replay has ended, and a handler is called. */
  isAnswering: boolean
}

export function addQueryHandler(
  handlers: QueryHandlers | undefined,
  query: WorkflowQuery<unknown>,
  handle: QueryHandler['handle'],
): void {
  if (query?.kind !== 'query' || typeof handle !== 'function')
    throw badOption('flow.answer() needs the result of workflowQuery(), and a function')
  handlers?.byName.set(query.name, { schema: query.schema, handle })
}
