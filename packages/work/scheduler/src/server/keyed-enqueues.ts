/** The leader's part of unique and debounced enqueues; see core/keys.ts. */
import { idOfCall } from '../core/call-ids.ts'
import type { Content } from '../core/commands.ts'
import { findHolder } from '../core/keyed-calls.ts'
import { indexOf } from '../core/partitions/layout.ts'
import type { Job } from '../core/state.ts'
import { jobError } from '../errors.ts'
import { familyOf } from '../protocol/job-name.ts'
import type { Call } from '../protocol/worker-api.ts'
import type { Catalog } from './catalog.ts'
import type { JobClientPorts } from './job-reads.ts'

interface Dependencies extends JobClientPorts {
  readonly catalog: Pick<Catalog, 'checkJobLimit'>
  readonly jobChanges: { mayCancel(job: Job, firing: number): boolean }
  readonly isSecondary: boolean
}

export class KeyedEnqueues {
  readonly #scheduler: Dependencies

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
    scheduler.services.set('job.useKeys', (job: string) => this.#useKeys(job))
  }

  /** Whether the enqueue would create no firing, so that no limit applies to it. */
  wouldJoin({ job: name, keying }: Call): boolean {
    const job = keying && this.#scheduler.state.jobs.get(name)
    return job !== undefined && findHolder(job, keying!) !== undefined
  }

  /** Resolves like `callKeyed`. */
  async submit(content: Content<'callKeyed'>): Promise<number> {
    const { state, writer, jobFirings } = this.#scheduler
    const job = state.jobs.get(content.job)
    if (state.partition !== undefined && (job?.keys === undefined || this.#isSpread(job.name)))
      await this.gather(content.job)
    const holder = job && findHolder(job, content.keying)
    if (holder && this.#scheduler.jobChanges.mayCancel(job, holder.firing))
      throw jobError(
        'SETTEE_JOB_BUSY',
        `the firing with the key "${holder.key}" is being cancelled`,
      )
    const isDebounce = holder !== undefined && content.keying.mode === 'debounce'
    const recalling = isDebounce ? jobFirings.recall(job!, holder.firing) : undefined
    if (recalling !== undefined) await recalling
    return writer.submit('callKeyed', content)
  }

  /** Returns the id of the other firing that an enqueue has joined, or an empty string. */
  findJoinedId({ job: name, id }: Call): string {
    const { state } = this.#scheduler
    const number = idOfCall(state, name, id) ?? 0
    const joinedId =
      state.firings.get(number)?.key ?? state.jobs.get(name)?.keys?.byFiring.get(number)?.id
    return joinedId === undefined || joinedId === id ? '' : joinedId
  }

  /**
   * A key must be in one place, so partition 0 takes all new firings of a job that has keys. Throws
   * SETTEE_JOB_BUSY until the layout says so.
   */
  async gather(job: string): Promise<void> {
    const { isSecondary, peers } = this.#scheduler
    await (isSecondary ? peers?.call(0, 'job.useKeys', job) : this.#useKeys(job))
    if (isSecondary || this.#isSpread(job))
      throw jobError('SETTEE_JOB_BUSY', `job "${job}" has keys, so it is moving to partition 0`)
  }

  async #useKeys(job: string): Promise<void> {
    const { state, writer, catalog } = this.#scheduler
    catalog.checkJobLimit(job)
    if (state.jobs.get(job)?.keys === undefined) await writer.submit('useKeys', { job })
  }

  #isSpread(job: string): boolean {
    const { partition } = this.#scheduler.state
    return partition !== undefined && indexOf(partition.layout).spread.has(familyOf(job))
  }
}
