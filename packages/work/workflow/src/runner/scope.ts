/** Marks the request context in which a workflow's function runs. */
import { currentContext } from '@settee/kit/internal'

export const scopeKey: unique symbol = Symbol('settee.workflowScope')

export function isInWorkflowFunction(): boolean {
  return scopeKey in currentContext()
}
