/** Lets test support wrap the functions of workflows, without being loaded in production. */
import type { AppContext } from '@settee/boot/internal'
import type { InternalWorkflow } from './workflow-types.ts'

export const testHook: {
  wrap?: (ctx: AppContext, workflow: InternalWorkflow) => InternalWorkflow
} = {}
