/**
 * Connects the arbiter, in partition 0, to the clock, the journal and the partitions. The claims of its
 * own partition need no request. Without a claim or a quota it is silent.
 */
import { runWithContext, type Meter, type Timer } from '@settee/kit/internal'
import { countOwners } from '../../core/partitions/layout.ts'
import { Arbiter, type ClaimUpdate } from '../../core/permits/arbiter.ts'
import type { QuotaUse } from '../../core/permits/stored-quotas.ts'
import { jobError } from '../../errors.ts'
import { metrics } from '../../metrics.ts'
import type { Claim, ClaimTable } from './claim-table.ts'
import { callService, type PermitHost, type SessionReport } from './ports.ts'

/** A partition that has claims reports at every sweep. */
const maxSilentSweeps = 4
const maxMeasuredLimits = 200
/** For a longer wait, a later sweep sets the timer. */
const maxTimerMs = 1000
/** This write also stores the steady time, so a restart prolongs a quota by at most this much. */
const pruneIntervalMs = 10_000

export class LimitOwner {
  readonly arbiter = new Arbiter((name) => this.#measure(name))
  /** Counts the commands that store uses of quotas. */
  storeCount = 0
  readonly #host: PermitHost
  readonly #table: ClaimTable
  readonly #meter: Meter
  readonly #measured = new Set<string>()
  /** The partitions that were prompted since their last report and the last sweep. */
  readonly #prompted = new Set<number>()
  #durableStoreCount = 0
  #prunedMs = 0
  #isScheduled = false
  #timer: Timer | undefined

  constructor(host: PermitHost, table: ClaimTable, meter: Meter) {
    this.#host = host
    this.#table = table
    this.#meter = meter
    this.arbiter.open(0).isComplete = true
    host.services.set('limit.open', this.#open)
    host.services.set('limit.report', this.#report)
  }

  /** The steady time, and the wall time that corresponds to it. */
  get time(): { readonly steadyMs: number; readonly now: number } {
    return this.#host
  }

  /** The partitions whose claims are unknown or out of date. */
  listMissing(): number[] {
    if (this.arbiter.queues.size === 0) return []
    return Array.from({ length: this.#partitionCount - 1 }, (_, i) => i + 1).filter((partition) => {
      const session = this.arbiter.sessions.get(partition)
      return session?.isComplete !== true || session.silentSweeps >= maxSilentSweeps
    })
  }

  start(): void {
    const { state, steadyMs } = this.#host
    if (state.jobs.size + state.permitHolders.size > 0) this.arbiter.restartedMs = steadyMs
    for (const stored of state.quotas.values()) this.arbiter.restore(stored, steadyMs)
  }

  stop(): void {
    this.#timer?.cancel()
  }

  sweep(): void {
    const { arbiter } = this
    const { state, writer, steadyMs, now } = this.#host
    if (state.quotas.size > 0 && steadyMs >= this.#prunedMs + pruneIntervalMs && !writer.refusal) {
      this.#prunedMs = steadyMs
      writer.decide('pruneQuotas', {})
    }
    if (arbiter.queues.size === 0) return
    this.#prompted.clear()
    for (const [partition, session] of arbiter.sessions) {
      if (partition > 0 && session.claims.size > 0 && ++session.silentSweeps === maxSilentSweeps)
        arbiter.suspend(session)
    }
    arbiter.sweep(steadyMs, now)
    this.decide()
  }

  /** Decides once for all changes in this turn. */
  schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    queueMicrotask(this.#decideScheduled)
  }

  /** Gives a new claim of this partition its permit, if nothing waits that could use it instead. */
  admit(update: ClaimUpdate): boolean {
    const { steadyMs } = this.#host
    this.#applyOwnChanges(steadyMs)
    if (!this.arbiter.admit(this.#partitionCount, update, steadyMs)) return false
    this.#storeUses(update.limit.name)
    return true
  }

  /** Stores a start in this partition, ahead of the command or the response that allows it. */
  noteStart({ limit }: Claim): void {
    if (this.arbiter.queues.get(limit.name)?.quota.isStored !== true) return
    this.#applyOwnChanges(this.#host.steadyMs)
    this.#storeUses(limit.name)
  }

  /** Makes the offers that are possible now. Those of this partition arrive before it returns. */
  decide(): void {
    const [{ arbiter }, host, table] = [this, this.#host, this.#table]
    if (!host.isRunning || arbiter.queues.size + table.changed.size === 0) return
    const { steadyMs } = host
    this.#applyOwnChanges(steadyMs)
    arbiter.apply(0, { updates: [], stalledJobs: table.listStalled(), isComplete: true }, steadyMs)
    // A journal that refuses writes would let offers use up a quota without a start.
    const waitMs = host.writer.refusal
      ? Infinity
      : arbiter.makeOffers(this.#partitionCount, steadyMs)
    for (const id of arbiter.takeOffers(0)) table.offer(id)
    for (const name of arbiter.takeChangedQuotas()) this.#storeUses(name)
    this.#timer?.cancel()
    this.#timer = undefined
    if (waitMs <= maxTimerMs) {
      const decide = (): void => this.decide()
      this.#timer = runWithContext({}, () => host.clock.after(Math.ceil(waitMs), decide))
    }
    this.#promptPartitions()
  }

  readonly #decideScheduled = (): void => {
    this.#isScheduled = false
    this.decide()
  }

  get #partitionCount(): number {
    const { partition } = this.#host.state
    return partition === undefined ? 1 : countOwners(partition.layout)
  }

  #applyOwnChanges(steadyMs: number): void {
    if (this.#table.changed.size === 0) return
    for (const update of this.#table.takeUpdates(Infinity)) this.arbiter.update(0, update, steadyMs)
  }

  #storeUses(name: string): void {
    const queue = this.arbiter.queues.get(name)
    queue?.quota.takeUses(queue.limit, this.#store)
  }

  readonly #store = (use: QuotaUse): void => {
    this.storeCount++
    this.#host.writer.decide('useQuota', use)
  }

  readonly #open = async ({ partition }: { readonly partition: number }): Promise<string> => {
    const { writer, random } = this.#host
    // A leader that has been replaced cannot write, so no partition returns to it.
    await writer.durable()
    const session = this.arbiter.open(partition)
    return (session.id = `${this.#host.now}.${random.u32()}`)
  }

  readonly #report = async (report: SessionReport): Promise<number[]> => {
    const { partition } = report
    const session = this.arbiter.sessions.get(partition)
    const isNext = session?.id === report.session && session.reportCount + 1 === report.sequence
    if (!isNext || !this.#host.isRunning)
      throw jobError('SETTEE_JOB_CONFLICT', 'the session for limits has ended')
    session.reportCount++
    session.silentSweeps = 0
    this.arbiter.apply(partition, report, this.#host.steadyMs)
    this.#prompted.add(partition)
    this.decide()
    this.#prompted.delete(partition)
    const [offers, { storeCount }] = [this.arbiter.takeOffers(partition), this]
    if (offers.length === 0 || storeCount === this.#durableStoreCount) return offers
    await this.#host.writer.durable()
    this.#durableStoreCount = storeCount
    return offers
  }

  #promptPartitions(): void {
    for (let partition = 1; partition < this.#partitionCount; partition++) {
      const session = this.arbiter.sessions.get(partition)
      const isCurrent = session?.isComplete && session.unsent.size === 0 && session.silentSweeps < 2
      if (isCurrent || this.#prompted.has(partition)) continue
      this.#prompted.add(partition)
      // The next sweep asks again, and a partition that stays away is an incident of its own.
      runWithContext({}, () => callService(this.#host, partition, 'limit.prompt', {})).catch(
        () => {},
      )
    }
  }

  #measure(limit: string): void {
    if (this.#measured.has(limit) || this.#measured.size === maxMeasuredLimits) return
    this.#measured.add(limit)
    const { queues } = this.arbiter
    const readers = {
      settee_job_limit_used: (): number => queues.get(limit)?.usedCount ?? 0,
      settee_job_limit_waiting: (): number => queues.get(limit)?.waitingCount ?? 0,
    }
    metrics.register(this.#meter, readers, { limit })
  }
}
