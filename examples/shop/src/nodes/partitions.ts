/** Checks that the scheduler's partitions have leaders, and that these are spread evenly. */
import { callApi } from '../call-api.ts'
import type { CheckResults } from '../checks.ts'
import type { ControlPlane } from '../control-plane.ts'

export interface Placement {
  /** The number of partitions that have a leader and get new work. */
  readonly workingCount: number
  /** How many partitions each node leads. */
  readonly leaderCounts: readonly number[]
  /** The sagas, workflows and jobs that are spread by id. */
  readonly spread: readonly string[]
}

interface PartitionList {
  readonly items: readonly { readonly leader: string; readonly share: number }[]
  readonly spread: readonly string[]
}

export async function fetchPlacement(plane: ControlPlane): Promise<Placement> {
  const { items, spread } = await callApi<PartitionList>(plane.urls[0]!, 'partition/partitions')
  const countOf = (index: number): number =>
    items.filter(({ leader }) => leader === plane.addressOf(index, 'cluster')).length
  return {
    workingCount: items.filter(({ leader, share }) => leader !== '' && share > 0).length,
    leaderCounts: plane.nodes.map((_, index) => countOf(index)),
    spread,
  }
}

export function isEven({ workingCount, leaderCounts }: Placement, partitionCount: number): boolean {
  const difference = Math.max(...leaderCounts) - Math.min(...leaderCounts)
  return workingCount === partitionCount && difference <= 1
}

export function checkPlacement(placement: Placement, partitionCount: number): CheckResults {
  const { workingCount, leaderCounts, spread } = placement
  const hasBothKinds = ['saga:', 'workflow:'].every((kind) =>
    spread.some((name) => name.startsWith(kind)),
  )
  return {
    counts: { partitions: workingCount },
    checks: [
      ['partitions led by each node', leaderCounts.join(' + '), isEven(placement, partitionCount)],
      ['spread over the partitions', spread.join(', ') || 'nothing', hasBothKinds],
    ],
  }
}
