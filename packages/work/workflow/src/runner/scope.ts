/** Marks the request context in which a workflow's function runs. */
export const scopeKey: unique symbol = Symbol('settee.workflowScope')
