/**
 * Limits on open work. At a limit, enqueues are refused and due times wait; nothing is dropped.
 * Evicted firings count only towards `maxEvicted`, and dead ones have room of their own.
 */
import { defaultMaxDisplacedIds, describeIdShortage } from '@settee/kit/internal'
import { sizeOf } from './firings.ts'
import type { Job, State } from './state.ts'

export interface Limits {
  readonly maxJobs: number
  /**
   * The maximum number of open firings, and also of open runs. One job may use a quarter of this
   * limit.
   */
  readonly maxOpen: number
  /**
   * The maximum total size of the payloads of open firings, in bytes. One job may use a quarter of
   * this limit.
   */
  readonly maxOpenBytes: number
  /** The maximum number of ids that are remembered only because they are not old enough. */
  readonly maxDisplacedIds?: number
  /** How long an id that a caller may use again is known. */
  readonly idRetentionMs?: number
  /** The maximum total size of open workflow histories, which do not count towards `maxOpenBytes`. */
  readonly maxHistoryBytes?: number
  /** The maximum number of signals in one workflow history that no attempt has seen. */
  readonly maxUnseenSignals?: number
  /** The memory for evicted firings, as a number of stubs. Further ones stay in memory. */
  readonly maxEvicted?: number
  /** The maximum size of the blocks of ended firings. Beyond it, the oldest are removed. */
  readonly maxEndedBytes?: number
  /** A deferred firing is evicted after this idle time. With 0, all evicted work is loaded back. */
  readonly evictAfterMs?: number
}

export const defaultLimits: Limits = {
  maxJobs: 200_000,
  maxOpen: 500_000,
  maxOpenBytes: 128 * 2 ** 20,
}

export const defaultHistoryLimits = { maxHistoryBytes: 256 * 2 ** 20, maxUnseenSignals: 2 ** 16 }

export const defaultIdRetentionMs = 72 * 3_600_000

export const defaultMaxEndedBytes = 2 ** 31

export const defaultEvictionLimits = { maxEvicted: 5_000_000, evictAfterMs: 60_000 }

/** Returns why the job cannot accept another firing, or an empty string if it can. */
export function shortageOf(state: State, limits: Limits, job: Job): string {
  const { maxOpen, maxOpenBytes } = limits
  const findJob = (name: string) => state.jobs.get(name)
  // A follow-up firing is never refused. Instead, when a follow-up job is at its limit, the jobs
  // that lead to it are refused.
  const affectedJobs =
    job.policy.next.length === 0
      ? [job]
      : [...withFollowUpJobs([job.name], findJob)].flatMap((name) => findJob(name) ?? [])
  for (const one of affectedJobs) {
    const { name, backlog, policy } = one
    // A job without open firings may always fire, even if other jobs have reached the total limit.
    if (backlog === undefined || backlog.firings.size === 0) continue
    const { deadCount, deadBytes } = backlog
    const shards = policy.shards === 'all' ? 1 : policy.shards
    if (2 * deadCount * shards >= maxOpen || 2 * deadBytes >= maxOpenBytes)
      return `job "${name}" has ${deadCount} dead firings with ${deadBytes} bytes in memory, which is the limit until they are retried or cancelled${describeEvictedLimit(state, limits)}`
    const count = backlog.firings.size - deadCount
    if (count === 0) continue
    if (4 * count * shards >= maxOpen || !waitsWithin(state, one, maxOpenBytes / 4))
      return `job "${name}" has ${count} open firings with ${backlog.sizeBytes - deadBytes} bytes, which is the limit for one job${describeEvictedLimit(state, limits)}`
    const shortage = totalShortageOf(state, limits)
    if (shortage !== '') return shortage
  }
  return ''
}

/** Whether the job's firings in memory that are neither dead nor running are smaller than this. */
function waitsWithin({ leases }: State, job: Job, maxBytes: number): boolean {
  let sizeBytes = job.backlog!.sizeBytes - job.backlog!.deadBytes
  if (sizeBytes < maxBytes) return true
  for (const { firing, shard } of leases.leased)
    if (firing.job === job && shard === 0 && !firing.history) sizeBytes -= sizeOf(firing)
  return sizeBytes < maxBytes
}

/** Like {@link shortageOf}, for all jobs together. Dead firings may add half of each limit. */
export function totalShortageOf(state: State, limits: Limits): string {
  const { firings, leases, sizeBytes, deadBytes } = state
  const { maxOpen, maxOpenBytes } = limits
  const count = Math.max(firings.size, leases.size) - Math.min(leases.dead.size, maxOpen / 2)
  if (count < maxOpen && sizeBytes - Math.min(deadBytes, maxOpenBytes / 2) < maxOpenBytes) return ''
  return `there are ${firings.size} open firings with ${sizeBytes} bytes, which is the limit${describeEvictedLimit(state, limits)}`
}

/** The memory that each takes, in stubs. */
const weights = { packedFiring: 0.1, block: 10, key: 4 }

/** Whether more firings may be evicted. */
export function hasRoomInTable(state: State, { maxEvicted = 0 }: Limits): boolean {
  const { stubs, blocks } = state
  const blockCount = blocks.byWrite.size - blocks.ended.size
  const packed = weights.packedFiring * blocks.openCount + weights.block * blockCount
  return stubs.size + packed + weights.key * countPackedKeys(state) < maxEvicted
}

/** Returns an upper bound of the keys whose holders are in blocks. */
export function countPackedKeys({ blocks }: State): number {
  let count = 0
  for (const { keys, backlog } of blocks.openCount > 0 ? blocks.byJob.keys() : [])
    count += Math.min(keys?.byKey.size ?? 0, backlog?.evictedCount ?? 0)
  return count
}

/** Returns the end of a sentence about a limit, if that is reached because eviction has stopped. */
export function describeEvictedLimit(state: State, limits: Limits): string {
  const count = state.stubs.size + state.blocks.openCount
  if (count === 0 || hasRoomInTable(state, { maxEvicted: Infinity, ...limits })) return ''
  return ` (and ${count} more are in the table, which is the limit of --job.max-evicted)`
}

/** Whether firings of the job's blocks may come into memory, and leave room for new ones. */
export function hasRoomToUnpack(state: State, limits: Limits, job: Job): boolean {
  const { maxOpen, maxOpenBytes, evictAfterMs } = limits
  const { firings, deadCount } = job.backlog!
  if (evictAfterMs === 0) return shortageOf(state, limits, job) === ''
  if (
    2 * state.firings.size > maxOpen ||
    4 * (state.sizeBytes - state.deadBytes) > 3 * maxOpenBytes
  )
    return false
  return 8 * (firings.size - deadCount) < maxOpen && waitsWithin(state, job, maxOpenBytes / 8)
}

/** Whether idle firings should be evicted early, well before a job reaches a limit. */
export function hasMemoryPressure(
  { firings, sizeBytes, histories }: State,
  limits: Limits,
): boolean {
  const { maxOpen, maxOpenBytes, maxHistoryBytes = defaultHistoryLimits.maxHistoryBytes } = limits
  if (16 * firings.size > maxOpen || 8 * sizeBytes > maxOpenBytes) return true
  return 16 * (histories?.sizeBytes ?? 0) > maxHistoryBytes
}

/** Whether evicted firings of the job that are not due fit into memory. */
export function hasRoomToWake(state: State, limits: Limits, job: Job): boolean {
  const { maxHistoryBytes = defaultHistoryLimits.maxHistoryBytes } = limits
  return (
    shortageOf(state, limits, job) === '' && 2 * (state.histories?.sizeBytes ?? 0) < maxHistoryBytes
  )
}

/** Returns why no new id can be remembered, or an empty string if it can. */
export function findIdShortage({ recentCalls }: State, limits: Limits, steadyMs: number): string {
  const { maxDisplacedIds = defaultMaxDisplacedIds } = limits
  const count = recentCalls.countDisplaced(steadyMs)
  return describeIdShortage(count, maxDisplacedIds, '--job.max-remembered')
}

/** Returns these job names and those of all their direct and indirect follow-up jobs. */
export function withFollowUpJobs(
  rootNames: readonly string[],
  findJob: (name: string) => Pick<Job, 'policy'> | undefined,
): Set<string> {
  const names = new Set(rootNames)
  for (const name of names) for (const next of findJob(name)?.policy.next ?? []) names.add(next)
  return names
}
