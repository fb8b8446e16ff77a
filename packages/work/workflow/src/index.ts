export type { Workflow, WorkflowOptions } from './client/workflow-types.ts'
export type { ChildOptions, Flow, FlowStepOptions } from './client/flow-types.ts'
export { workflowErrors, type WorkflowErrorCode } from './errors.ts'
