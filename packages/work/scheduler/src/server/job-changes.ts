/** Makes the changes that applications ask for; see protocol/job-client.ts. */
import { isSetteeError } from '@settee/kit/internal'
import { failureOf } from '../core/follow-ups.ts'
import type { JobRights } from '../core/roster.ts'
import type { Firing, Job } from '../core/state.ts'
import { jobError } from '../errors.ts'
import type { Change, ChangeRequest, JobStatus } from '../protocol/job-client.ts'
import type { Catalog } from './catalog.ts'
import { requireOrdinary, type JobClientPorts, type JobReads } from './job-reads.ts'
import type { KnownIds } from './known-ids.ts'
import type { Schedules } from './schedules.ts'
import { Turns } from './turns.ts'

interface Dependencies extends JobClientPorts {
  readonly catalog: Pick<Catalog, 'pause' | 'resume' | 'edit'>
  readonly jobReads: Pick<JobReads, 'find'>
  readonly knownIds: Pick<KnownIds, 'list'>
  readonly schedules: Schedules
  readonly requireFormat: (feature: string) => void
}

type BulkChange = Extract<Change, { kind: 'cancelMany' }> | { readonly kind: 'retryDead' }

const statusesBySelection: Readonly<Record<string, readonly JobStatus[]>> = {
  // In the order in which a firing passes them, so that none slips through.
  all: ['deferred', 'waiting', 'running', 'dead'],
  deferred: ['deferred'],
  waiting: ['waiting'],
  dead: ['dead'],
}
const pageLength = 1000

export class JobChanges {
  readonly #scheduler: Dependencies
  readonly #cancellations = new Set<{ readonly job: Job; readonly lastNumber: number }>()
  readonly #turns = new Turns()

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
    scheduler.services.set('job.changeAll', (request: { job: string; change: BulkChange }) =>
      this.#changeAllHere(request.job, request.change),
    )
  }

  /** Returns how many items have changed. */
  async apply({ job, requestId, change }: ChangeRequest, rights: JobRights): Promise<number> {
    const { state, knownIds, writer } = this.#scheduler
    const name = `!change ${requestId}`
    if (requestId !== '' && state.keptIds.find(name) !== undefined) return 0
    const ids =
      requestId === '' ? undefined : knownIds.list(name, { contentHash: 0, isDerived: false })
    const count = await this.#change(requireOrdinary(job), change, rights)
    if (ids !== undefined) await writer.submit('keepIds', { ids })
    return count
  }

  async #change(job: string, change: Change, rights: JobRights): Promise<number> {
    const { state, jobReads, schedules, peers } = this.#scheduler
    switch (change.kind) {
      case 'cancel':
      case 'retry': {
        const firing = await jobReads.find(job, change.id)
        return firing === undefined ? 0 : this.#changeOne(change.kind, firing.job, firing.id)
      }
      case 'cancelKey': {
        const holder = state.jobs.get(job)?.keys?.byKey.get(change.key)
        return holder ? this.#changeOne('cancel', state.jobs.get(job)!, holder.firing) : 0
      }
      case 'cancelMany':
      case 'retryDead': {
        if (peers === undefined) return this.#changeAllHere(job, change as BulkChange)
        const counts = await peers.callAll<number>('job.changeAll', { job, change })
        return counts.reduce((sum, one) => sum + one, 0)
      }
      case 'checkRight':
        if (change.needsDeclaration) this.#requireDeclared(job)
        return 0
      case 'upsertSchedule':
        return this.#inTurn(`${job}/${change.key}`, () => schedules.upsert(job, change, rights))
      case 'removeSchedule':
        return this.#inTurn(`${job}/${change.key}`, () => schedules.remove(job, change.key))
      case 'pause':
      case 'resume':
      case 'setConcurrency':
        return this.#inTurn(job, () => this.#changeDefinition(job, change, rights))
    }
  }

  async #changeOne(kind: 'cancel' | 'retry', job: Job, firing: number): Promise<number> {
    const { jobFirings, writer } = this.#scheduler
    await jobFirings.recall(job, firing)
    return writer.submit(kind, { job: job.name, firing, isDeadOnly: false })
  }

  async #changeAllHere(name: string, change: BulkChange): Promise<number> {
    const { state, writer, requireFormat } = this.#scheduler
    const job = state.jobs.get(name)
    if (job === undefined) return 0
    if (change.kind === 'retryDead') return writer.submit('retry', { job: name, firing: 0 })
    const { selection, lastNumbers } = change
    if (lastNumbers !== undefined)
      return this.#cancelUpTo(job, selection, lastNumbers[state.partition?.index ?? 0] ?? 0)
    if (reachesFailureCalls(selection))
      return writer.submit('cancel', { job: name, firing: 0, isDeadOnly: selection === 'dead' })
    requireFormat('cancelling all waiting firings')
    return writer.submit('cancelWaiting', { job: name, isDeferred: selection === 'deferred' })
  }

  /** Whether a cancellation that is in progress may still reach this firing. */
  mayCancel(job: Job, firing: number): boolean {
    return this.#cancellations.values().some((one) => one.job === job && firing <= one.lastNumber)
  }

  async #cancelUpTo(job: Job, selection: string, lastNumber: number): Promise<number> {
    const cancellation = { job, lastNumber }
    const isSelected = (one: Firing): boolean =>
      one.id <= lastNumber && (reachesFailureCalls(selection) || failureOf(one) === undefined)
    let count = 0
    this.#cancellations.add(cancellation)
    try {
      for (const status of statusesBySelection[selection]!) {
        for (let after = 0; after < lastNumber;) {
          const page = await this.#scheduler.jobFirings.list(job, status, after, pageLength)
          const cancelling = page
            .filter(isSelected)
            .map(({ id }) => this.#changeOne('cancel', job, id))
          count += (await Promise.all(cancelling)).reduce((sum, one) => sum + one, 0)
          after = page.at(-1)?.id ?? Infinity
        }
      }
      return count
    } finally {
      this.#cancellations.delete(cancellation)
    }
  }

  #requireDeclared(name: string): Job {
    const job = this.#scheduler.state.jobs.get(name)
    if (job?.version) return job
    throw jobError('SETTEE_JOB_NOT_FOUND', `no application has declared job "${name}" yet`)
  }

  async #changeDefinition(name: string, change: Change, { owner }: JobRights): Promise<number> {
    const { catalog, peers, log } = this.#scheduler
    const job = this.#requireDeclared(name)
    const isChanged =
      change.kind === 'setConcurrency'
        ? job.policy.concurrency !== change.concurrency
        : job.isPaused !== (change.kind === 'pause')
    if (isChanged) {
      if (change.kind === 'setConcurrency')
        await catalog.edit(name, { concurrency: change.concurrency })
      else await (change.kind === 'pause' ? catalog.pause(name) : catalog.resume(name, true))
      log.info(`an application has called ${change.kind}()`, { job: name, caller: owner?.name })
    }
    await peers?.waitForDefinitions()
    return Number(isChanged)
  }

  /** An operator or a due time can still interfere. The client repeats a request that is refused as busy. */
  async #inTurn(name: string, change: () => Promise<number>): Promise<number> {
    try {
      return await this.#turns.run(name, change)
    } catch (error) {
      if (!isSetteeError(error, 'SETTEE_JOB_CONFLICT')) throw error
      throw jobError('SETTEE_JOB_BUSY', error.message)
    }
  }
}

function reachesFailureCalls(selection: string): boolean {
  return selection === 'all' || selection === 'dead'
}
