/** Stores the layout and the job definitions that partition 0 sends, and reports what this one runs. */
import { policy as policies, timing as timings } from '../core/commands.ts'
import { defaultTiming } from '../core/options.ts'
import { indexOf, type Layout } from '../core/partitions/layout.ts'
import { unitOf } from '../core/partitions/ownership.ts'
import { continuesLayout } from '../core/partitions/reconcile.ts'
import type { PartitionReport } from '../core/partitions/revise.ts'
import type { Job } from '../core/state.ts'
import { jobError } from '../errors.ts'
import type { Scheduler } from '../server/scheduler.ts'
import type { Pause } from './pause.ts'
import type { Definition, SyncRequest } from './services.ts'

export class LayoutFollower {
  readonly #scheduler: Scheduler
  readonly #index: number
  readonly #pause: Pause
  #last: Promise<unknown> = Promise.resolve()

  constructor(scheduler: Scheduler, index: number, pause: Pause) {
    this.#scheduler = scheduler
    this.#index = index
    this.#pause = pause
  }

  sync(request: SyncRequest): Promise<PartitionReport> {
    const syncing = this.#last.then(() => this.#sync(request))
    this.#last = syncing.catch(() => {})
    return syncing
  }

  async #sync({ journalId, update }: SyncRequest): Promise<PartitionReport> {
    const { state, writer, random } = this.#scheduler
    const index = this.#index
    if (index > 0 && state.partition === undefined && journalId === '') {
      const newId = Array.from({ length: 3 }, () => random.u32().toString(36))
      await writer.submit('identify', { index, journalId: newId.join('') })
    }
    if (
      state.partition?.index !== index ||
      (journalId !== '' && journalId !== state.partition.journalId)
    )
      throw jobError('SETTEE_JOB_CONFLICT', `the leader of partition ${index} uses another journal`)
    const own = state.partition.layout
    if (index > 0 && journalId === '' && own.version > 0) {
      const message = `the journal of partition ${index} has the work of an earlier cluster; delete its rows, or use another database`
      throw jobError('SETTEE_JOB_CONFLICT', message)
    }
    const isNewer = (layout: Layout): boolean =>
      layout.version > own.version && continuesLayout(layout, own)
    const keptLayout = update === undefined || isNewer(update.layout) ? undefined : own
    if (update !== undefined && keptLayout === undefined) {
      this.#pause.check()
      await Promise.all(this.#define(update.definitions))
      this.#pause.check()
      // JSON omits the holder of a vacant turn, and a command must equal its decoded form.
      const turns = update.layout.turns.map((turn) => ({ ...turn, holder: turn.holder }))
      await writer.submit('layout', { ...update.layout, turns })
    }
    const { version, turns } = state.partition.layout
    // A start that was decided under an earlier layout may still wait for its flush.
    if (turns.length > 0 && writer.pendingCount > 0) await writer.durable()
    const { lastToken } = state.leases
    return {
      journalId: state.partition.journalId,
      version,
      lastToken,
      units: this.#reportUnits(),
      keptLayout,
    }
  }

  #define(definitions: readonly Definition[]): Promise<number>[] {
    const { state, writer } = this.#scheduler
    const writes: Promise<number>[] = []
    for (const { isPaused, ...definition } of definitions) {
      const job = state.jobs.get(definition.job)
      const policy = policies.share(definition.policy)
      const isSame = (key: 'payload' | 'declared' | 'edits'): boolean =>
        job?.[key] === definition[key]
      const hasSamePolicy = JSON.stringify(job?.policy) === JSON.stringify(policy)
      if (!hasSamePolicy || !isSame('payload') || !isSame('declared') || !isSame('edits')) {
        const [timing, version] = [timings.share(defaultTiming), job?.version ?? 0]
        writes.push(
          writer.submit('define', {
            ...definition,
            policy,
            timing,
            version,
            cursor: 0,
            pauses: isPaused,
          }),
        )
      }
      if (isPaused !== (job?.isPaused ?? false))
        writes.push(writer.submit('pause', { job: definition.job, isPaused }))
    }
    // A removed job that still has firings here stays, so that they can end.
    const names = new Set(definitions.map(({ job }) => job))
    for (const { name, backlog, version } of state.jobs.values())
      if (version > 0 && backlog === undefined && !names.has(name))
        writes.push(writer.submit('remove', { job: name }))
    return writes
  }

  #reportUnits(): PartitionReport['units'] {
    const { state } = this.#scheduler
    const { turns } = indexOf(state.partition!.layout)
    if (turns.size === 0) return []
    const units = new Map(
      turns.keys().map((unit) => [unit, { unit, runningCount: 0, waitingSince: 0 }]),
    )
    for (const { firing } of state.leases.leased) {
      const unit = units.get(unitOf(firing.job) ?? '')
      if (unit !== undefined) unit.runningCount++
    }
    for (const job of this.#index === 0 ? [] : state.jobs.values()) {
      const unit = units.get(unitOf(job) ?? '')
      const since = unit && this.#findWaitingSince(job)
      if (since) unit.waitingSince = Math.min(unit.waitingSince || since, since)
    }
    return [...units.values()]
  }

  /**
   * The later firings of a job with an order wait for the earlier ones. So those keep the turn also
   * between their attempts, and while their workers connect to a new leader.
   */
  #findWaitingSince(job: Job): number | undefined {
    const isOrdered = job.policy.overlap !== 'beside'
    if (!isOrdered && this.#scheduler.roster.workersOf(job).length === 0) return undefined
    for (const { runs, scheduledAt, cause, phase } of job.backlog?.firings ?? []) {
      if (job.isPaused && cause !== 'person') continue
      const isWaiting = isOrdered
        ? phase === 'queued' || phase === 'active'
        : runs.some((run) => run.phase === 'ready')
      if (isWaiting) return Math.max(scheduledAt, 1)
    }
    return undefined
  }
}
