/** Drafts the shard counts that a job records for its past times; see core/past-shards.ts. */
import { policy as policies, type Content } from '../core/commands.ts'
import { withFollowUpJobs } from '../core/limits.ts'
import type { PastShards } from '../core/options.ts'
import { lastPendingAt, recordShards, unknownUntil } from '../core/past-shards.ts'
import type { Job, ShardRun } from '../core/state.ts'
import { jobError } from '../errors.ts'
import type { SchedulerCore } from './scheduler-core.ts'

type Dependencies = Pick<SchedulerCore, 'state' | 'roster' | 'dispatcher' | 'now'>

export class ShardCounts {
  readonly #scheduler: Dependencies
  /** One entry for each replay that is writing shard counts. */
  readonly #rewindingJobs: Job[] = []

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
  }

  record(job: Job, pendingUntil = 0): PastShards | undefined {
    const { state, roster, dispatcher } = this.#scheduler
    const countOf = (run: ShardRun): number => dispatcher.shardCountOf(run)
    return recordShards(state, job, roster.workersOf(job).length, countOf, pendingUntil)
  }

  /** Updates a draft that changes the shard count, because firings may have been split since. */
  refresh(draft: Content<'define'>, job: Job): Content<'define'> {
    if (draft.policy.shards === job.policy.shards) return draft
    return { ...draft, policy: policies.share({ ...draft.policy, pastShards: this.record(job) }) }
  }

  /** Returns the definitions that the job and its follow-up jobs need before a replay. */
  draftReplay(job: Job, from: number): Content<'define'>[] {
    const { state, now } = this.#scheduler
    const followUpNames = withFollowUpJobs(job.policy.next, (one) => state.jobs.get(one))
    const jobs = [job.name, ...followUpNames].flatMap((one) => state.jobs.get(one) ?? [])
    // Times that are being written to the journal have no firing yet.
    const firingAt = job.plan === 'firing' ? now : 0
    const pendingUntil = Math.max(lastPendingAt(jobs, Math.max(now, job.firedAt)), firingAt)
    const drafts = jobs.flatMap((one) => this.#draft(one, from, pendingUntil) ?? [])
    if (drafts.length === 0 || drafts[0]!.job === job.name) return drafts
    // A new version keeps a concurrent change of the schedule from firing the job during the write.
    // Such a time would be replayed without a recorded count.
    return [withPastShards(job, job.policy.pastShards), ...drafts]
  }

  /**
   * Keeps the job from firing until the returned function is called. A time that fired between the
   * counts of a replay and the move of the cursor would be replayed without a recorded count.
   */
  beginRewind(job: Job): () => void {
    this.#rewindingJobs.push(job)
    return () => void this.#rewindingJobs.splice(this.#rewindingJobs.indexOf(job), 1)
  }

  isRewinding(job: Job): boolean {
    return this.#rewindingJobs.includes(job)
  }

  /** Returns undefined if the job has already recorded all its shard counts. */
  #draft(job: Job, from: number, pendingUntil: number): Content<'define'> | undefined {
    const pastShards =
      // A job that no application has declared yet has no shard count, and must stay undefined.
      job.version === 0 ? undefined : this.record(job, pendingUntil)
    const unknownAt = unknownUntil(pastShards)
    if (unknownAt > 0 && from <= unknownAt) {
      throw jobError(
        'SETTEE_JOB_REFUSED',
        `the scheduler no longer knows how many shards job "${job.name}" had before ` +
          `${new Date(unknownAt + 1).toISOString()}, so work could be done twice; replay from that time`,
      )
    }
    if (JSON.stringify(pastShards) === JSON.stringify(job.policy.pastShards)) return undefined
    return withPastShards(job, pastShards)
  }
}

function withPastShards(job: Job, pastShards: PastShards | undefined): Content<'define'> {
  const { name, version, timing, payload, declared, edits } = job
  const policy = policies.share({ ...job.policy, pastShards })
  return { job: name, version, timing, policy, payload, declared, edits, cursor: 0, pauses: false }
}
