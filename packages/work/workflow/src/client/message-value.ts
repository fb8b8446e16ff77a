/** Validates the value of a request or query before it is sent. */
import { checkQuietly } from '@settee/kit/internal'
import { workflowError } from '../errors.ts'
import type { WorkflowQuery } from '../queries/types.ts'
import type { WorkflowRequest } from './request-types.ts'

/** The value is sent unchanged, because the worker applies the schema's transformations. */
export async function checkMessageValue(
  { kind, name, schema }: WorkflowRequest<unknown, unknown> | WorkflowQuery<unknown>,
  value: unknown,
): Promise<void> {
  const { problem } = schema ? await checkQuietly(schema, value, 'value') : {}
  if (problem === undefined) return
  const message = `the value of ${kind} "${name}" is invalid: ${problem}`
  throw workflowError('SETTEE_WORKFLOW_BAD_OPTION', message, {
    status: 400,
    details: { cause: 'invalid' },
  })
}
