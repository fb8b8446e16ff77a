/** Reports the messages between workflows that one partition cannot deliver. */
import { oneLine, several } from '@settee/kit/internal'
import { incidentDelayMs } from '../admin/status.ts'
import type { PartitionState } from '../core/partitions/state.ts'
import type { ModuleIncident } from '../server/shared-incidents.ts'

/**
 * Returns at most one incident, which names the oldest message.
 * @param problems why the last attempt for each target has failed.
 */
export function findUndelivered(
  partition: PartitionState | undefined,
  problems: ReadonlyMap<string, string>,
  now: number,
): ModuleIncident[] {
  const stuck = [...problems].flatMap(([name, problem]) => {
    const queue = partition?.queues.get(name)
    const first = queue?.values().next().value
    const isStuck = first !== undefined && now - first.sentAt >= incidentDelayMs
    return isStuck ? { first, problem: oneLine(problem), count: queue!.size } : []
  })
  if (stuck.length === 0) return []
  const { first, problem } = stuck.reduce((one, other) =>
    other.first.sequence < one.first.sequence ? other : one,
  )
  const count = stuck.reduce((sum, one) => sum + one.count, 0)
  const [job, id] = [first.target.job, oneLine(first.target.id)]
  const message = `${several(count, 'message')} between workflows cannot be delivered, and delivery is retried; the oldest is for "${job}" with id "${id}": ${problem}`
  const values = { count, job, id, problem }
  const [kind, since] = ['partitionUndelivered', first.sentAt]
  return [{ id: 'partition/undelivered', kind, message, values, since, page: '/nodes' }]
}
