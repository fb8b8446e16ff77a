/** The scheduler's side of protocol/attributes.ts. */
import { jobError } from '../errors.ts'
import type { AttributeUpdate } from '../protocol/attributes.ts'
import { maxTraceLength } from '../protocol/worker-api.ts'
import type { SchedulerCore } from './scheduler-core.ts'

/** Returns false if the attempt no longer owns its run. */
export async function updateAttributes(
  scheduler: Pick<SchedulerCore, 'state' | 'roster' | 'writer'>,
  worker: string,
  update: AttributeUpdate,
): Promise<boolean> {
  if (update.headers.length > maxTraceLength)
    throw jobError('SETTEE_JOB_TOO_LARGE', `the attributes exceed ${maxTraceLength} characters`)
  const run = scheduler.roster.members.get(worker)?.runs.get(update.token)
  if (run === undefined) return false
  return (await scheduler.writer.submit('setAttributes', { ...update, run: run.offset })) > 0
}
