/** Counts and lists the open firings of a job that are in the table, for operators. */
import { isEndedKind } from '../core/blocks/block.ts'
import { lateMs } from '../core/catch-up.ts'
import type { Block, Firing, Job, State } from '../core/state.ts'
import type { Scheduler } from '../server/scheduler.ts'
import { statuses, type Status } from '../statuses.ts'

/** All firings of a block have the status of its newest one. */
function statusOfBlock({ kind, job, at }: Block, now: number): Status {
  if (kind === 'deferred' || kind === 'dead' || kind === 'retrying') return kind
  if (kind === 'revived' || kind === 'unreadable') return 'waiting'
  return !job.isPaused && now > at + lateMs ? 'late' : 'waiting'
}

/** Takes one step for each block. */
export function countEvicted({ stubs, blocks }: State, job: Job, now: number): Map<Status, number> {
  const counts = new Map<Status, number>()
  if (!job.backlog?.evictedCount) return counts
  if (stubs.tables.has(job)) counts.set('deferred', stubs.tables.get(job)!.size)
  for (const block of blocks.byJob.get(job)?.filter(() => true, true) ?? []) {
    const status = statusOfBlock(block, now)
    counts.set(status, (counts.get(status) ?? 0) + block.count)
  }
  return counts
}

/** Returns the ids of the first evicted firings: the worst status first, and then the oldest. */
export function listEvictedIds(
  { state, eviction, now }: Scheduler,
  job: Job,
  limit: number,
  only?: Status,
): number[] {
  let ids: number[] = []
  for (const status of only ? [only] : statuses) {
    if (ids.length >= limit || !job.backlog?.evictedCount) break
    const isWanted = (one: Block) => !isEndedKind(one.kind) && statusOfBlock(one, now) === status
    const stubs = status === 'deferred' ? state.stubs.tables.get(job)?.list(0, limit) : undefined
    const packed = eviction.blocks.finder.listIds(job, isWanted, 0, limit - ids.length)
    ids = ids.concat(stubs?.map(({ id }) => id) ?? [], packed)
  }
  return ids.slice(0, Math.max(limit, 0))
}

/** Returns copies without their payloads, and leaves out the firings whose rows are lost. */
export async function readEvicted(
  { state, eviction }: Scheduler,
  job: Job,
  ids: readonly number[],
): Promise<Firing[]> {
  const stubs = ids.flatMap((id) => state.stubs.get(job, id) ?? [])
  const heads = await Promise.all(stubs.map((stub) => eviction.peekHead(stub)))
  const others = ids.filter((id) => !stubs.some((stub) => stub.id === id))
  const packed = await eviction.blocks.finder.findAll(job, others, true)
  return [...heads.filter((one) => one !== undefined), ...packed.firings]
}

/** Like {@link readEvicted}, for the first ones. */
export function listEvicted(scheduler: Scheduler, job: Job, limit: number): Promise<Firing[]> {
  return readEvicted(scheduler, job, listEvictedIds(scheduler, job, limit))
}
