/**
 * Records how many shards each past time of a job had. A run's idempotency key includes its shard,
 * so a replayed time must get its original shard count, whatever the job's options are now.
 *
 * Old ended firings are dropped. The counts are therefore copied from them into the job's
 * policy before a replay, and before the shard count changes. A firing that has no shard count yet
 * is assigned a count at that point, because its replay may start before the counts are copied
 * again.
 */
import { maxShards } from '../protocol/worker-api.ts'
import { endedFiringsOf, mayHaveDroppedEnded } from './ended-lists.ts'
import { failureOf } from './follow-ups.ts'
import type { PastShards } from './options.ts'
import type { Firing, Job, ShardRun, State } from './state.ts'

/**
 * The count for times that had one shard per worker, when the number of workers is no longer known.
 */
const unknownCount = 0
const maxRanges = 200

/**
 * Returns the job's recorded ranges, extended by the firings that have started since the ranges
 * were last written.
 * @param workerCount how many workers the job has now.
 * @param countOf a run's shard count, including a split that is not applied yet, or 0.
 * @param pendingUntil times up to this instant that have not started get the job's current shard
 *   count.
 */
export function recordShards(
  state: State,
  job: Job,
  workerCount: number,
  countOf: (run: ShardRun) => number,
  pendingUntil = 0,
): PastShards | undefined {
  const { shards, pastShards = [] } = job.policy
  const ranges = [...pastShards]
  const addRange = (untilAt: number, count: number): void => {
    const [lastAt = 0, lastCount] = ranges.at(-1) ?? []
    if (untilAt <= lastAt) return
    if (count === lastCount) ranges.pop()
    ranges.push([untilAt, count])
  }
  // Without a worker, the last known count is the best estimate of "all".
  const estimateWorkerCount = (): number =>
    Math.min(workerCount, maxShards) || ranges.at(-1)?.[1] || 1
  const startedFirings = [...endedFiringsOf(state, job), ...(job.backlog?.firings ?? [])]
    .filter((firing) => canRepeat(firing) && hasBegun(firing))
    .sort((one, other) => one.scheduledAt - other.scheduledAt || one.id - other.id)
  if (mayHaveDroppedEnded(state, job)) {
    const evictedUntil =
      startedFirings.length > 0 ? startedFirings[0]!.scheduledAt - 1 : job.firedAt
    if (shards === 'all') addRange(evictedUntil, unknownCount)
    else if (startedFirings.length === 0) addRange(evictedUntil, shards)
  }
  for (const { scheduledAt, runs } of startedFirings)
    addRange(scheduledAt, countOf(runs[0]!) || estimateWorkerCount())
  addRange(pendingUntil, shards === 'all' ? estimateWorkerCount() : shards)
  if (ranges.length <= maxRanges) return ranges.length > 0 ? ranges : undefined
  return [[ranges.at(-maxRanges)![0], unknownCount], ...ranges.slice(1 - maxRanges)]
}

/**
 * The latest time up to `maxAt` for which one of the jobs has a firing that has not ended, or 0.
 */
export function lastPendingAt(jobs: readonly Job[], maxAt: number): number {
  let lastAt = 0
  for (const firing of jobs.flatMap(({ backlog }) => [...(backlog?.firings ?? [])])) {
    if (canRepeat(firing) && firing.scheduledAt <= maxAt)
      lastAt = Math.max(lastAt, firing.scheduledAt)
  }
  return lastAt
}

/** Returns the last time whose shard count is no longer known, or 0. */
export function unknownUntil(ranges: PastShards | undefined): number {
  return ranges?.findLast(([, count]) => count === unknownCount)?.[0] ?? 0
}

/**
 * Returns the shard count that a firing must use because its scheduled time has fired before.
 * Returns undefined if no count is recorded for that time.
 */
export function pastShardCount(firing: Firing): number | undefined {
  const { pastShards } = firing.job.policy
  if (pastShards === undefined || !canRepeat(firing)) return undefined
  return pastShards.find(([untilAt]) => firing.scheduledAt <= untilAt)?.[1] || undefined
}

export function isUnstarted({ runs }: Firing): boolean {
  return runs.every(({ phase, attempts }) => phase === 'ready' && attempts.length === 0)
}

/**
 * An active firing counts as begun even if it has no shard count yet, because it may still be
 * waiting to be split among all workers.
 */
function hasBegun({ phase, runs }: Firing): boolean {
  return phase === 'active' || (runs[0]?.shardCount ?? 0) > 0
}

/**
 * Whether a replay can repeat the firing. A replay repeats scheduled firings and their follow-up
 * jobs.
 */
function canRepeat(firing: Firing): boolean {
  return firing.cause === 'time' || (firing.cause === 'step' && failureOf(firing) === undefined)
}
