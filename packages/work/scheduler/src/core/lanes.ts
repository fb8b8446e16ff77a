/** The queues of the dispatcher, their order, and the choice of a worker. */
import type { Isolation, MinHeap } from '@settee/kit/internal'
import { maxConcurrency } from '../protocol/worker-api.ts'
import type { Policy } from './options.ts'
import type { Member, SharedLoad } from './roster.ts'
import type { Firing, Job, ShardRun } from './state.ts'
import type { Suspects } from './suspects.ts'

/** A run that is being dispatched. Heaps may still contain stale tickets, whose phase is `over`. */
export interface Ticket {
  /** A placeholder while the ticket is reserved. */
  run: ShardRun
  readonly policy: Policy
  readonly isolation: Isolation
  phase: 'limited' | 'admitted' | 'placed' | 'over'
  /** The limiter that counts this ticket, once it is admitted. */
  limiter: JobLimiter | undefined
  lane: Lane | undefined
  member: Member | undefined
  token: number
}

export interface JobLimiter {
  passedCount: number
  /** The tickets that are admitted but have not started. */
  readonly admitted: Set<Ticket>
  /** An upper bound of the ranks of the tickets in `admitted`. */
  lastRank: number
  readonly waiting: MinHeap<Ticket>
}

export interface Lane {
  readonly key: string
  readonly policy: Policy
  /** Set if the lane holds only this job, because some workers of its pool must not run it. */
  readonly job: Job | undefined
  readonly priority: number
  readonly home: string
  readonly isUnsplit: boolean
  readonly isolation: Isolation
  readonly tickets: MinHeap<Ticket>
  count: number
  /**
   * The newest token at the time when the lane last started a run, or else when the lane was
   * created. Among lanes of equal priority, the lane with the oldest token goes first.
   */
  lastToken: number
}

/** What a run requires of its worker. */
type Requirements = Pick<Lane, 'policy' | 'home' | 'isolation'>

/** Greater than any run id, so that the priority outweighs the id in a run's rank. */
const priorityWeight = 2 ** 48

/** The workflows that need a slot after a decision run, with the times of their next timers. */
export const slotWaits = new WeakMap<Firing, { readonly place: number; readonly dueAt: number }>()

/**
 * A run that is bound to a worker can be assigned only to that worker. If that worker is
 * unavailable, any worker may take the run.
 */
export function candidatesOf(
  members: readonly Member[],
  { home }: Requirements,
): readonly Member[] {
  const boundWorker = home === '' ? undefined : members.find(({ id }) => id === home)
  return boundWorker === undefined ? members : [boundWorker]
}

/**
 * Returns the least busy worker that has a free slot. On a tie, returns the worker that has waited
 * longest for a run.
 */
export function pickWorker(
  members: readonly Member[],
  lane: Requirements,
  suspects: Suspects,
  needsPoll = true,
): Member | undefined {
  let bestWorker: Member | undefined
  let bestLoad = Infinity
  for (const member of candidatesOf(members, lane)) {
    if (
      (needsPoll && !member.isPolling) ||
      !suspects.admits(member, lane.isolation) ||
      !hasRoom(member, lane.policy)
    )
      continue
    const load = (member.runs.size + (member.foreign?.total ?? 0)) / member.profile!.concurrency
    if (load < bestLoad || (load === bestLoad && member.lastToken < (bestWorker?.lastToken ?? 0))) {
      bestWorker = member
      bestLoad = load
    }
  }
  return bestWorker
}

function hasRoom(member: Member, { handler, batch }: Policy): boolean {
  const { counts, runs, foreign, profile, decisionTokens, batchedCount } = member
  const handlerLimit = shareOf(
    member.offerOf(handler)!.concurrency,
    foreign?.countOf(handler),
    foreign,
  )
  if ((counts.get(handler) ?? 0) >= handlerLimit) return false
  if (batch) return batchedCount < shareOf(maxConcurrency, foreign?.total, foreign)
  const count = runs.size - decisionTokens.size - batchedCount
  return count < shareOf(profile!.concurrency, foreign?.total, foreign)
}

/**
 * A partition may use what the others leave of a worker's limit, and always its equal share, so
 * that none starves. The worker's client holds back the runs that exceed the limit.
 */
function shareOf(limit: number, foreignCount = 0, foreign?: SharedLoad): number {
  if (foreign === undefined || limit === 0) return limit
  return Math.max(limit - foreignCount, Math.floor(limit / foreign.partitionCount), 1)
}

export function takeFirst(tickets: MinHeap<Ticket>): Ticket | undefined {
  let ticket = tickets.pop()
  while (ticket?.phase === 'over') ticket = tickets.pop()
  return ticket
}

export function priorityOf({ firing }: ShardRun): number {
  return firing.priority || firing.job.policy.priority
}

/** The id of the run, or of the earlier run whose place in the queue it has. */
export function placeOf({ firing, offset }: ShardRun): number {
  return (firing.history && slotWaits.get(firing)?.place) ?? offset
}

export function rankOf(run: ShardRun): number {
  return placeOf(run) - priorityOf(run) * priorityWeight
}

export function adjustCount(counts: Map<string, number>, name: string, sign: 1 | -1): void {
  const count = (counts.get(name) ?? 0) + sign
  if (count === 0) counts.delete(name)
  else counts.set(name, count)
}
