/** Applies the commands that create a partition and change its layout. */
import type { Content } from '../commands.ts'
import type { State } from '../state.ts'
import { waitsForTurn } from './ownership.ts'
import { firingIdsPerPartition, PartitionState } from './state.ts'

export function identify(state: State, { index, journalId }: Content<'identify'>): number {
  if (state.partition !== undefined) return 0
  state.partition = new PartitionState(index, journalId)
  state.lastFiringId = index * firingIdsPerPartition
  return 1
}

export function adoptLayout(state: State, layout: Content<'layout'>): number {
  const partition = (state.partition ??= new PartitionState(0, ''))
  if (layout.version <= partition.layout.version) return 0
  const busyJobs = [...state.jobs.values()].filter((job) => job.backlog !== undefined)
  const wasWaiting = busyJobs.map((job) => waitsForTurn(state, job))
  partition.layout = layout
  for (const [i, job] of busyJobs.entries())
    if (waitsForTurn(state, job) !== wasWaiting[i]) state.notify('onJob', job)
  state.notify('onLayoutApplied')
  return 1
}
