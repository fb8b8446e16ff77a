export type { AttributeValues } from '@settee/durable/internal/client'
export type {
  ListedWorkflow,
  StartedWorkflow,
  WorkflowListOptions,
  WorkflowPage,
  WorkflowProgress,
  WorkflowRunOptions,
  WorkflowRequestOptions,
  Workflows,
  WorkflowStartOptions,
  WorkflowStatus,
} from './client/client-types.ts'
export { defineWorkflow, workflowEvent, workflowQuery, workflowRequest } from './client/define.ts'
export type {
  ChildOptions,
  Flow,
  FlowStartOptions,
  FlowStepOptions,
  WorkflowStep,
} from './client/flow-types.ts'
export type {
  Workflow,
  WorkflowModuleOptions,
  WorkflowOptions,
  WorkflowSchedule,
} from './client/workflow-types.ts'
export type { WorkflowRequest } from './client/request-types.ts'
export { workflows } from './client/workflows.ts'
export { workflowErrors, type WorkflowErrorCode } from './errors.ts'
export { daprWorkflow } from './external/define.ts'
export type { WorkflowQuery, WorkflowQueryOptions } from './queries/types.ts'
