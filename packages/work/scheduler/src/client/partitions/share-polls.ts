/** Splits a worker's poll into those of its partitions, in one pass over its runs. */
import { adjustCount } from '../../core/lanes.ts'
import { partitionOfToken, type PartitionMap } from '../../protocol/partition-map.ts'
import type { SharePoll } from '../../protocol/partitions.ts'
import type { HeldRuns } from '../../protocol/worker-api.ts'
import type { WorkerSlots } from './worker-slots.ts'

export interface WorkerRuns {
  readonly held: HeldRuns
  readonly slots: WorkerSlots
  /** The stops that the worker has yet to get, by token. */
  readonly stops: ReadonlyMap<number, unknown>
}

class PartitionRuns {
  readonly running: number[] = []
  readonly ending: number[] = []
  readonly unnamed: number[] = []
  /** The slots of each handler. */
  readonly counts = new Map<string, number>()
  slotCount = 0
}

export function buildSharePolls(
  map: PartitionMap,
  partitions: readonly number[],
  { held, slots, stops }: WorkerRuns,
): Omit<SharePoll, 'joinId'>[] {
  const byPartition: (PartitionRuns | undefined)[] = []
  for (const partition of partitions) byPartition[partition] = new PartitionRuns()
  const runsOf = (token: number): PartitionRuns | undefined =>
    token > 0 ? byPartition[partitionOfToken(map, token)] : undefined
  const allCounts = new Map<string, number>()
  for (const group of [slots.running, slots.waiting]) {
    for (const [token, { handler }] of group) {
      if (handler !== undefined) adjustCount(allCounts, handler, 1)
      const runs = runsOf(token)
      if (runs === undefined) continue
      runs.slotCount++
      if (handler === undefined) runs.unnamed.push(token)
      else adjustCount(runs.counts, handler, 1)
    }
  }
  for (const tokens of [held.running, slots.waiting.keys()])
    for (const token of tokens) if (!stops.has(token)) runsOf(token)?.running.push(token)
  for (const tokens of [held.ending, stops.keys()])
    for (const token of tokens) runsOf(token)?.ending.push(token)
  return partitions.map((partition) => {
    const { running, ending, unnamed, counts, slotCount } = byPartition[partition]!
    const handlers = [...allCounts]
      .map(([name, count]) => ({ name, count: count - (counts.get(name) ?? 0) }))
      .filter(({ count }) => count > 0)
    return {
      partition,
      held: { running, ending, isDraining: held.isDraining },
      foreign: { total: slots.running.size + slots.waiting.size - slotCount, handlers },
      unnamed,
    }
  })
}
