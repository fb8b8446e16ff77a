/**
 * Finds out whether an operator has dismissed a run. A run's result says whether it was reported, and
 * the report ends only by a dismissal or a retry. So the mark needs no storage, and lasts as long as
 * the run's record.
 */
import { callPartition, defineService, isOpen } from '@settee/durable/internal/admin'
import { selectReports, splitName } from '@settee/durable/internal/server'
import type { Instances, Monitor } from '@settee/durable/internal/server'
import { partitionOfFiring, type Firing } from '@settee/scheduler/internal/module'
import { wasReported } from './outcome.ts'

/** `unknown`: the partition has more reports than it stores ids for. */
type Dismissal = 'none' | 'dismissed' | 'unknown'

export const dismissalService = defineService(
  'dismissal',
  ({ monitor }, { job, key }: Record<'job' | 'key', string>) => judgeReports(monitor, job, key),
)

function judgeReports(monitor: Monitor, job: string, key: string): Dismissal {
  const groups = selectReports(monitor, { name: splitName({ name: job }).name }).map(
    ([, one]) => one,
  )
  if (groups.some(({ firings }) => firings.has(key))) return 'none'
  const hasUnlisted = groups.some((one) => one.kind !== 'missedTime' && one.unlistedCount > 0)
  return hasUnlisted ? 'unknown' : 'dismissed'
}

/** @param firing the latest run of its id. Its report is in the partition in which it has ended. */
export async function findDismissal(instances: Instances, firing: Firing): Promise<Dismissal> {
  if (isOpen(firing) || !wasReported(firing)) return 'none'
  const request = { job: firing.job.name, key: firing.key }
  return callPartition(instances, partitionOfFiring(firing.id), dismissalService, request)
}
