/** The scheduler's side of protocol/attributes.ts. */
import { jobError } from '../errors.ts'
import type { AttributeUpdate } from '../protocol/attributes.ts'
import { maxTraceLength } from '../protocol/worker-api.ts'
import type { NodeReleases } from './run-keys.ts'
import type { SchedulerCore } from './scheduler-core.ts'

/**
 * After the first attribute, the state already needs the new release, so nothing is checked.
 * @throws SETTEE_JOB_REFUSED.
 */
export function requireAttributeSupport(
  scheduler: Pick<SchedulerCore, 'state'> & NodeReleases,
): void {
  const node = scheduler.state.attributeIndex ? undefined : scheduler.findEarlierNode(4)
  if (node !== undefined)
    throw jobError('SETTEE_JOB_REFUSED', `attributes need 0.4.0 on every node, but ${node}`)
}

/** Returns false if the attempt no longer owns its run. */
export async function updateAttributes(
  scheduler: Pick<SchedulerCore, 'state' | 'roster' | 'writer'> & NodeReleases,
  worker: string,
  update: AttributeUpdate,
): Promise<boolean> {
  requireAttributeSupport(scheduler)
  if (update.headers.length > maxTraceLength)
    throw jobError('SETTEE_JOB_TOO_LARGE', `the attributes exceed ${maxTraceLength} characters`)
  const run = scheduler.roster.members.get(worker)?.runs.get(update.token)
  if (run === undefined) return false
  return (await scheduler.writer.submit('setAttributes', { ...update, run: run.offset })) > 0
}
