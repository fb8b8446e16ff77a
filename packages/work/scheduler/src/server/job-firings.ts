/** Finds, counts and lists the firings of an ordinary job for applications, wherever they are kept. */
import { statusOfKind } from '../core/blocks/block.ts'
import { keepsOutcome } from '../core/blocks/outcomes.ts'
import { findOrdinaryStub, idOfCall } from '../core/call-ids.ts'
import { endedFiringsOf } from '../core/ended-lists.ts'
import { wasFailureCall } from '../core/follow-ups.ts'
import { jobStatusOf } from '../core/job-status.ts'
import { isOpen, type Firing, type Job, type State } from '../core/state.ts'
import type { JobStatus } from '../protocol/job-client.ts'
import type { Eviction } from './eviction/eviction.ts'

interface Dependencies {
  readonly state: State
  readonly eviction: Pick<Eviction, 'blocks' | 'peekById' | 'recallById'>
}

export class JobFirings {
  readonly #scheduler: Dependencies

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
  }

  /**
   * Returns the open or ended firing with this enqueue id, or a copy of it, and writes nothing. It has
   * its attempts, and the results of its runs. Throws SETTEE_JOB_BUSY if the table cannot be read.
   */
  async find(job: Job, id: string): Promise<Firing | undefined> {
    const { state, eviction } = this.#scheduler
    const number = idOfCall(state, job.name, id) ?? findOrdinaryStub(state, job, id)?.id
    return number === undefined
      ? eviction.blocks.finder.findById(job, id)
      : this.findByNumber(job, number)
  }

  /** Like {@link find}. */
  async findByNumber(job: Job, number: number): Promise<Firing | undefined> {
    const { state, eviction } = this.#scheduler
    const kept = await eviction.blocks.finder.findByNumber(job, number)
    if (kept !== undefined) return kept
    const firing = await eviction.peekById(job, number)
    // The job's list may still have a firing whose outcome is gone, but without its results.
    const isGone = firing !== undefined && !isOpen(firing) && keepsOutcome(state, firing)
    return firing?.job !== job || isGone ? undefined : firing
  }

  /**
   * Brings an open firing into memory, and keeps it there for some seconds, so that a command can
   * change it. Returns undefined if there is nothing to wait for.
   */
  recall(job: Job, number: number): Promise<void> | undefined {
    return this.#scheduler.eviction.recallById(job, number)
  }

  /** Of the ended firings, only those count that are still kept. */
  count(job: Job): Record<JobStatus, number> {
    const { blocks, leases } = this.#scheduler.state
    const { firings, queuedCount = 0, activeCount = 0, deadCount = 0 } = job.backlog ?? {}
    const own = blocks.byJob.get(job)
    const none = { deferred: 0, waiting: 0, dead: 0, succeeded: 0, cancelled: 0 }
    const running = new Set<Firing>()
    for (const { firing } of activeCount > 0 ? leases.leased : [])
      if (firing.job === job) running.add(firing)
    const counts = { ...(own?.counts ?? none), running: running.size }
    counts.deferred += (firings?.size ?? 0) - queuedCount - activeCount - deadCount
    counts.deferred += this.#listStubs(job).count
    counts.waiting += queuedCount + activeCount - running.size
    counts.dead += deadCount
    counts.succeeded += own?.outcomes.succeeded.size ?? 0
    counts.cancelled += own?.outcomes.cancelled.size ?? 0
    for (const status of this.#listOtherEnded(job).map(jobStatusOf)) if (status) counts[status]++
    return counts
  }

  /**
   * Returns the first firings with this status whose number is above `after`, by rising number. They
   * may lack their results, and the page ends early once its payloads have 16 Mi characters.
   */
  async list(job: Job, status: JobStatus, after: number, limit: number): Promise<Firing[]> {
    const { state, eviction } = this.#scheduler
    const { finder } = eviction.blocks
    const isEnded = status === 'succeeded' || status === 'cancelled'
    const resident = isEnded
      ? [...(state.blocks.byJob.get(job)?.outcomes[status] ?? []), ...this.#listOtherEnded(job)]
      : [...(job.backlog?.firings ?? [])]
    const inMemory = new Map(
      resident
        .filter((one) => one.id > after && jobStatusOf(one) === status)
        .map((one) => [one.id, one]),
    )
    const stubIds = status === 'deferred' ? this.#listStubs(job).list(after, limit) : []
    const ids = [
      ...inMemory.keys(),
      ...stubIds,
      ...finder.listIds(job, ({ kind }) => statusOfKind[kind] === status, after, limit),
    ]
      .sort((one, other) => one - other)
      .slice(0, limit)
    const packedIds = ids.filter((id) => !inMemory.has(id))
    const packed = await finder.findAll(job, packedIds)
    const copies = await Promise.all(stubIds.map((id) => this.findByNumber(job, id)))
    for (const one of [...packed.firings, ...copies]) if (one) inMemory.set(one.id, one)
    const end = packedIds[packed.count] ?? Infinity
    const page = ids
      .flatMap((id) => (id < end && inMemory.get(id)) || [])
      .filter((one) => jobStatusOf(one) === status)
    // Some have changed while rows were read, and a short page would look like the last one.
    if (page.length === ids.length || ids.length < limit || end < Infinity) return page
    return [...page, ...(await this.list(job, status, ids.at(-1)!, limit - page.length))]
  }

  /** The ended firings that only the job's list has, such as those of its schedule, without calls of `onFailure`. */
  #listOtherEnded(job: Job): Firing[] {
    const { state } = this.#scheduler
    return endedFiringsOf(state, job).filter(
      (one) => !keepsOutcome(state, one) && !wasFailureCall(one),
    )
  }

  /** Earlier releases have evicted delayed jobs one by one. */
  #listStubs(job: Job) {
    const table = this.#scheduler.state.stubs.tables.get(job)
    const list = (after: number, limit: number): number[] =>
      table?.list(Math.max(after, table.cancelledUpTo), limit).map(({ id }) => id) ?? []
    return { count: table?.countAfter(table.cancelledUpTo) ?? 0, list }
  }
}
