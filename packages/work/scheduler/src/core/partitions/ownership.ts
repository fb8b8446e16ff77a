/** Which ids and runs belong to this partition. Without partitions, all of them do. */
import { familyOf } from '../../protocol/job-name.ts'
import { callName, familyCallName, idOfCall } from '../call-ids.ts'
import { hasSchedule, type Policy } from '../options.ts'
import type { Job, State } from '../state.ts'
import { earlierOwnersOf, indexOf, ownerOf } from './layout.ts'

/**
 * Whether requests for this id must come here. A receipt holds an id too, so that a repeated message
 * finds its receipt. A partition that no longer owns an id and does not hold it never holds it again.
 */
export function holdsId(state: State, job: string, id: string): boolean {
  if (idOfCall(state, job, id) !== undefined) return true
  const name = callName(job, id)
  return state.partition?.receiptCounts.has(name) === true || state.keptIds.find(name) !== undefined
}

/** Before it creates a firing as the owner, the leader must also have asked the earlier owners. */
export function mayCreate(state: State, job: string, id: string): boolean {
  const { partition } = state
  if (partition === undefined) return true
  return (
    ownerOf(partition.layout, job, familyCallName(job, id)) === partition.index ||
    holdsId(state, job, id)
  )
}

/** Whether a message to this id must go through the outbox, also so that it overtakes no other. */
export function mustSend(state: State, job: string, id: string): boolean {
  const { partition } = state
  if (partition === undefined) return false
  const { layout, index, queues } = partition
  const name = callName(job, id)
  if (queues.has(name)) return true
  if (holdsId(state, job, id)) return false
  return ownerOf(layout, job, name) !== index || earlierOwnersOf(layout, job, name).length > 0
}

/** Whether the runs of a job depend on each other, or on those of other jobs. */
function hasLimit({ concurrency, group, overlap }: Policy): boolean {
  return concurrency > 0 || group !== '' || overlap !== 'beside'
}

/** Whether the firings of a job can be in different partitions without any change of behaviour. */
export function isSpreadable({ declared, policy, timing, keys }: Job): boolean {
  const isIndependent = !hasLimit(policy) && policy.next.length === 0 && policy.shards !== 'all'
  return declared !== '' && isIndependent && !hasSchedule(timing) && keys === undefined
}

/** Returns the name under which the jobs that share a limit take turns; undefined without a limit. */
export function unitOf({ name, policy }: Job): string | undefined {
  if (!hasLimit(policy)) return undefined
  return policy.group === '' ? `job ${name}` : `group ${policy.group}`
}

/**
 * Whether no run of the job may start here now. If a job gets a limit after it was spread, several
 * partitions have its firings, and only one at a time may run them.
 */
export function waitsForTurn({ partition }: State, job: Job): boolean {
  const unit = partition && unitOf(job)
  if (unit === undefined) return false
  const { turns, families } = indexOf(partition!.layout)
  const turn = turns.get(unit)
  return turn === undefined ? families.has(familyOf(job.name)) : turn.holder !== partition!.index
}
