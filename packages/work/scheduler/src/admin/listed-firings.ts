/**
 * Limits a bulk action to the firings that a list has counted. The list's `listed` value has the
 * newest firing id and the time of each partition: `ID@TIME,ID@TIME`.
 */
import { partitionOfFiring } from '../core/partitions/state.ts'
import type { Block, Job } from '../core/state.ts'
import { jobError } from '../errors.ts'
import { messageCatalog } from '../message-catalog.ts'
import type { Scheduler } from '../server/scheduler.ts'
import type { JobScan } from './job-scan.ts'

export function formatListed({ lastFiringId, at }: JobScan): string {
  return `${lastFiringId}@${Math.floor(at)}`
}

/**
 * Returns the ids of the listed firings, or `[0]`, which stands for all, if the job has evicted
 * firings and none is newer than the list. A firing that has died again since is left out.
 */
export function findListedIds(
  { state }: Scheduler,
  job: Job,
  listed: string,
  isDeadOnly: boolean,
): readonly number[] {
  const partition = partitionOfFiring(state.lastFiringId)
  const [lastId = 0, at = 0] =
    listed
      .split(',')
      .map((part) => part.split('@').map(Number))
      .find(([id]) => partitionOfFiring(id!) === partition) ?? []
  const resident = [...(job.backlog?.firings ?? [])]
  const ids = resident
    .filter(
      ({ id, phase, endedAt }) =>
        id <= lastId && (!isDeadOnly || (phase === 'dead' && endedAt <= at)),
    )
    .map(({ id }) => id)
  const isSelected = ({ kind }: Block) => !isDeadOnly || kind === 'dead'
  const blocks = state.blocks.byJob.get(job)?.filter(isSelected, true) ?? []
  const stubs = isDeadOnly ? undefined : state.stubs.tables.get(job)
  if (stubs === undefined && blocks.length === 0) return ids
  // Evicted firings can only be changed all together.
  const areAllListed =
    !stubs?.countAfter(lastId) &&
    blocks.every((one) => one.lastId <= lastId && (!isDeadOnly || one.at <= at))
  const residentCount = isDeadOnly ? job.backlog!.deadCount : resident.length
  if (areAllListed && ids.length === residentCount) return [0]
  throw jobError('SETTEE_JOB_REFUSED', messageCatalog.format('job.moreThanListed'))
}
