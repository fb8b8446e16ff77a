/** The API that the workflow pages call, and the links between those pages. */
import { linkTo } from '@settee/console/internal/web'
import { workflowApi } from '../src/api.ts'

export const workflows = { module: 'workflow', contract: workflowApi } as const

/** Without `run` and `generation`, the page shows the latest run. */
export function linkToWorkflow(
  { workflow, id }: Record<'workflow' | 'id', string>,
  fields: Partial<Record<'run' | 'runNumber' | 'generation' | 'from', number | undefined>> = {},
): string {
  return linkTo('/workflows/:workflow/:id', { workflow, id, ...fields })
}
