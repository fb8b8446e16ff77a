/** Connects the arbiter, in partition 0, to the clock and the partitions. Without a claim it is silent. */
import type { Meter, Timer } from '@settee/kit/internal'
import { countOwners } from '../../core/partitions/layout.ts'
import { Arbiter } from '../../core/permits/arbiter.ts'
import { jobError } from '../../errors.ts'
import { metrics } from '../../metrics.ts'
import { callService, type PermitHost, type SessionReport } from './ports.ts'

/** A partition that has claims reports at every sweep. */
const maxSilentSweeps = 4
const maxMeasuredLimits = 200

export class LimitOwner {
  readonly arbiter = new Arbiter()
  readonly #host: PermitHost
  readonly #meter: Meter
  readonly #measured = new Set<string>()
  /** The partitions that were prompted since their last report and the last sweep. */
  readonly #prompted = new Set<number>()
  #timer: Timer | undefined

  constructor(host: PermitHost, meter: Meter) {
    this.#host = host
    this.#meter = meter
    host.services.set('limit.open', this.#open)
    host.services.set('limit.report', this.#report)
  }

  /** The partitions whose claims are unknown or out of date. */
  listMissing(): number[] {
    if (this.arbiter.queues.size === 0) return []
    return Array.from({ length: this.#partitionCount }, (_, i) => i).filter((partition) => {
      const session = this.arbiter.sessions.get(partition)
      return session?.isComplete !== true || session.silentSweeps >= maxSilentSweeps
    })
  }

  stop(): void {
    this.#timer?.cancel()
  }

  sweep(): void {
    const { arbiter } = this
    if (arbiter.queues.size === 0) return
    this.#prompted.clear()
    for (const session of arbiter.sessions.values()) {
      if (session.claims.size > 0 && ++session.silentSweeps === maxSilentSweeps)
        arbiter.suspend(session, this.#host.steadyMs)
    }
    arbiter.dropIdleLimits(this.#host.steadyMs)
    this.#decide()
  }

  get #partitionCount(): number {
    const { partition } = this.#host.state
    return partition === undefined ? 1 : countOwners(partition.layout)
  }

  readonly #open = async ({ partition }: { readonly partition: number }): Promise<string> => {
    const { writer, random } = this.#host
    // A leader that has been replaced cannot write, so no partition returns to it.
    if (partition > 0) await writer.durable()
    const session = this.arbiter.open(partition, this.#host.steadyMs)
    return (session.id = `${this.#host.now}.${random.u32()}`)
  }

  readonly #report = (report: SessionReport): number[] => {
    const { partition } = report
    const session = this.arbiter.sessions.get(partition)
    const isNext = session?.id === report.session && session.reportCount + 1 === report.sequence
    if (!isNext || !this.#host.isRunning)
      throw jobError('SETTEE_JOB_CONFLICT', 'the session for limits has ended')
    session.reportCount++
    session.silentSweeps = 0
    this.arbiter.apply(partition, report, this.#host.steadyMs)
    for (const { limit } of report.updates) this.#measure(limit.name)
    this.#prompted.add(partition)
    this.#decide()
    this.#prompted.delete(partition)
    const offers = Array.from(session.unsent, ({ id }) => id)
    session.unsent.clear()
    return offers
  }

  readonly #decide = (): void => {
    const [host, count] = [this.#host, this.#partitionCount]
    const waitMs = this.arbiter.makeOffers(count, host.steadyMs)
    this.#timer?.cancel()
    this.#timer = waitMs < Infinity ? host.clock.after(Math.ceil(waitMs), this.#decide) : undefined
    for (let partition = 0; partition < count; partition++) {
      const session = this.arbiter.sessions.get(partition)
      const isCurrent = session?.isComplete && session.unsent.size === 0 && session.silentSweeps < 2
      if (isCurrent || this.#prompted.has(partition)) continue
      this.#prompted.add(partition)
      // The next sweep asks again, and a partition that stays away is an incident of its own.
      callService(host, partition, 'limit.prompt', {}).catch(() => {})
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
