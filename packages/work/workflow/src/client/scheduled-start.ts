/** Starts a workflow for one time of its schedule. */
import type { Run } from '@settee/scheduler/internal'
import type { Workflows } from './client-types.ts'
import type { Workflow, WorkflowSchedule } from './workflow-types.ts'

const idPrefix = 'scheduled-'

/** The id consists of the time, so a repeated run starts nothing more. */
export async function startOnTime<Input>(
  client: Workflows,
  workflow: Workflow<Input>,
  { input, overlap }: Pick<WorkflowSchedule<Input>, 'input' | 'overlap'>,
  { scheduledAt, log }: Run,
): Promise<void> {
  const id = idPrefix + scheduledAt.toISOString()
  const runningId = overlap === 'skip' ? await findScheduled(client, workflow) : undefined
  if (runningId !== undefined && runningId !== id)
    return log('skipped this time, because an earlier workflow is still running', { runningId })
  await client.start(workflow, input?.(scheduledAt) as Input, { id })
  log('started a workflow', { id })
}

async function findScheduled(client: Workflows, workflow: Workflow): Promise<string | undefined> {
  let cursor: string | undefined
  do {
    const { items, next } = await client.list(workflow, { status: 'running', limit: 1000, cursor })
    const running = items.find(({ id }) => id.startsWith(idPrefix))
    if (running !== undefined) return running.id
    cursor = next
  } while (cursor !== undefined)
  return undefined
}
