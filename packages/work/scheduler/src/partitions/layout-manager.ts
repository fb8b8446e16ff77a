/** On the leader of partition 0: writes each new layout, and sends it to the other partitions. */
import { messageOf, runWithContext } from '@settee/kit/internal'
import { emptyLayout, indexOf, type Layout } from '../core/partitions/layout.ts'
import { reconcileLayouts } from '../core/partitions/reconcile.ts'
import { hashDefinitions, listPlacedJobs, reviseLayout } from '../core/partitions/revise.ts'
import type { PartitionReport, RevisionInput } from '../core/partitions/revise.ts'
import type { Job } from '../core/state.ts'
import { familyOf, parseJobName } from '../protocol/job-name.ts'
import type { Scheduler } from '../server/scheduler.ts'
import type { Pause } from './pause.ts'
import type { CallPartition, Definition, SyncRequest } from './services.ts'

export class LayoutManager {
  /** The number of partitions to grow to. */
  wantedCount = 1
  /** The newest report of each partition, and why its last request has failed. */
  readonly reports: (PartitionReport | undefined)[] = []
  readonly problems: (string | undefined)[] = []
  readonly #scheduler: Scheduler
  readonly #call: CallPartition
  readonly #pause: Pause
  /** Most jobs of a large scheduler are not declared in code, and never leave partition 0. */
  readonly #jobs = new Map<string, Job>()
  readonly #syncing = new Set<number>()
  #isWriting = false
  #isScheduled = false
  #isStopped = false

  constructor(scheduler: Scheduler, call: CallPartition, pause: Pause) {
    this.#scheduler = scheduler
    this.#call = call
    this.#pause = pause
  }

  get #layout(): Layout {
    return this.#scheduler.state.partition?.layout ?? emptyLayout
  }

  /** The partitions that do not have the current definitions and layout yet. */
  get laggingPartitions(): number[] {
    const { journalIds, version } = this.#layout
    const isDue = this.#isWriting || reviseLayout(this.#buildInput()) !== undefined
    return [...journalIds.keys()].filter((one) => isDue || this.reports[one]?.version !== version)
  }

  start(): void {
    for (const job of this.#scheduler.state.jobs.values()) this.noteJob(job)
    this.schedule()
  }

  stop(): void {
    this.#isStopped = true
  }

  /** It may be called in the middle of a command. */
  noteJob(job: Job): void {
    const isPlaced = indexOf(this.#layout).families.has(familyOf(job.name))
    if (job.declared === '' && !parseJobName(job.name).isDurable && !isPlaced) return
    this.#jobs.set(job.name, job)
    this.schedule()
  }

  schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    runWithContext({}, () => queueMicrotask(() => this.step(false)))
  }

  /** @param isPeriodic also repeats failed requests, and asks for the reports that turns depend on. */
  step(isPeriodic: boolean): void {
    this.#isScheduled = false
    if (this.#isStopped || Math.max(this.wantedCount, this.#layout.journalIds.length) === 1) return
    const input = this.#buildInput()
    const { layout } = input
    const next = this.#isWriting || this.#pause.isActive ? undefined : reviseLayout(input)
    if (next !== undefined) return void this.#write(next)
    if (this.#isWriting || layout.version === 0) return
    const jobs = listPlacedJobs(input, indexOf(layout).families)
    // The version of a layout also orders the definitions that are sent with it.
    if (hashDefinitions(jobs) !== layout.definitions) return
    for (const [partition, journalId] of layout.journalIds.entries()) {
      const isBehind = this.reports[partition]?.version !== layout.version
      const isDue = isPeriodic
        ? isBehind || layout.turns.length > 0
        : isBehind && this.problems[partition] === undefined
      if (!isDue || this.#syncing.has(partition)) continue
      const update =
        isBehind && journalId !== '' ? { layout, definitions: jobs.map(toDefinition) } : undefined
      void this.#sync(partition, { journalId, update })
    }
  }

  #buildInput(): RevisionInput {
    const { state } = this.#scheduler
    for (const [name, job] of this.#jobs) if (state.jobs.get(name) !== job) this.#jobs.delete(name)
    return {
      layout: this.#layout,
      count: this.wantedCount,
      jobs: [...this.#jobs.values()],
      findJob: (name) => state.jobs.get(name),
      reports: this.reports,
    }
  }

  async #write(layout: Layout): Promise<void> {
    const { writer, dispatcher, log } = this.#scheduler
    const lastEarlyToken =
      layout.version === 1 ? dispatcher.enablePartitions() : layout.lastEarlyToken
    const minToken = Math.max(layout.minToken, lastEarlyToken)
    this.#isWriting = true
    try {
      await writer.submit('layout', { ...layout, lastEarlyToken, minToken })
      if (layout.grownIn === layout.version)
        log.info(`new work is now spread over ${layout.journalIds.length} partitions`)
      this.schedule()
    } catch {
      // The journal reports its own problems, and the next periodic step tries again.
    } finally {
      this.#isWriting = false
    }
  }

  async #sync(partition: number, request: SyncRequest): Promise<void> {
    this.#syncing.add(partition)
    try {
      const previous = JSON.stringify(this.reports[partition])
      const { keptLayout, ...report } = await this.#call(partition, 'sync', request)
      const repaired = keptLayout && reconcileLayouts(this.#layout, keptLayout)
      if (repaired !== undefined) {
        if (!this.#isWriting && !this.#pause.isActive) void this.#write(repaired)
        return
      }
      this.reports[partition] = report
      this.problems[partition] = undefined
      if (JSON.stringify(this.reports[partition]) !== previous) this.schedule()
    } catch (error) {
      this.problems[partition] = messageOf(error)
    } finally {
      this.#syncing.delete(partition)
    }
  }
}

/** Only partition 0 fires schedules, so the others get neither a schedule nor its records. */
function toDefinition({ name, policy, payload, declared, edits, isPaused }: Job): Definition {
  const { owner: _owner, heldAt: _heldAt, pastShards: _pastShards, ...rest } = policy
  return { job: name, policy: rest, payload, declared, edits, isPaused }
}
