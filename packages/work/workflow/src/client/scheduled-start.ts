/** Starts a workflow for one time of its schedule, or reports why it has not. */
import type { AppContext } from '@settee/boot/internal'
import { describeError } from '@settee/kit/internal'
import type { Run } from '@settee/scheduler/internal'
import {
  attachReport,
  HandledRun,
  NotAttemptedError,
  scheduledIdOf,
  scheduledIdPrefix,
  workerOf,
} from '@settee/scheduler/internal/durable'
import type { ListedWorkflow, Workflows } from './client-types.ts'
import type { Workflow, WorkflowSchedule } from './workflow-types.ts'

interface Starter<Input> {
  readonly ctx: AppContext
  readonly client: Workflows
  readonly workflow: Workflow<Input>
  readonly timing: WorkflowSchedule<Input>
}

/** As for a job, a time that is older than this is being caught up. */
const lateMs = 5000
const pollIntervalMs = 1000
/** Then the run gives up its worker's slot, which the earlier workflow may need. */
const maxPolls = 30
const attemptsBeforeReport = 5
/** Withdraws what an earlier attempt has reported. */
const noReport = { from: 0, entries: [], seen: 0, wakeAt: 0, problemJson: '' }

/** The id consists of the time, so a repeated run starts nothing more. */
export async function startOnTime<Input>(starter: Starter<Input>, run: Run): Promise<void> {
  const { client, workflow, timing } = starter
  const attempt = HandledRun.attemptOf(run)
  const { scheduledAt, startedAt } = attempt.start
  const id = scheduledIdOf(scheduledAt)
  const report = (cause: string, message: string): void => {
    attempt.checkpoint = attachReport(noReport, { kind: 'missedTime', cause, message })
  }
  try {
    const running = timing.overlap === 'beside' ? undefined : await findScheduled(client, workflow)
    if (running !== undefined && running.id !== id) {
      const isLate = startedAt > scheduledAt + lateMs || running.startedAt.getTime() >= scheduledAt
      if (timing.catchUp !== 'all' || !isLate) {
        if (timing.catchUp !== 'none') report('overlap', `"${running.id}" was still running`)
        return run.log('skipped this time, because an earlier workflow is still running', {
          runningId: running.id,
        })
      }
      await waitForEnd(starter, running.id, run.signal)
    }
    await client.start(workflow, timing.input?.(run.scheduledAt) as Input, { id })
  } catch (error) {
    if (run.attempt >= attemptsBeforeReport && !(error instanceof NotAttemptedError))
      report('start', `the start keeps failing: ${describeError(error)}`)
    throw error
  }
  attempt.checkpoint = noReport
  run.log('started a workflow', { id })
}

/** Later times wait in the job's queue. The wait uses up none of the run's attempts. */
async function waitForEnd<Input>(
  { ctx, client, workflow }: Starter<Input>,
  id: string,
  signal: AbortSignal,
): Promise<void> {
  for (let i = 0; i < maxPolls; i++) {
    const { status } = await client.status(workflow, id, { waitMs: pollIntervalMs })
    if (signal.aborted || workerOf(ctx).isDraining) break
    if (status !== 'running') return
  }
  throw new NotAttemptedError(`waiting for the workflow "${id}" to end`)
}

async function findScheduled(
  client: Workflows,
  workflow: Workflow,
): Promise<ListedWorkflow | undefined> {
  let cursor: string | undefined
  do {
    const { items, next } = await client.list(workflow, { status: 'running', limit: 1000, cursor })
    const running = items.find(({ id }) => id.startsWith(scheduledIdPrefix))
    if (running !== undefined) return running
    cursor = next
  } while (cursor !== undefined)
  return undefined
}
